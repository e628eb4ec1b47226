"""Converts between Opsgenie's "create alert" requests and alerts."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.alert import INTEGRATION_ANNOTATION, SEVERITIES, Alert, Severity
from incident_commander.core.base import Digest, Fingerprint, JsonObject

from ..naming.identity import (
    find_stage_in_name,
    has_real_value,
    is_identity_label,
    load_identity_rules,
    normalise_label_name,
)
from ..parsing.alert_groups import read_alert_group
from ..parsing.bad_alert import BadAlert
from ..parsing.fields import (
    convert_json_to_text,
    read_annotations,
    read_object,
    truncate_alert_text,
    truncate_identifying_text,
    truncate_labels,
)
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS
from ..parsing.stated import add_stated_labels, derive_alert_name, extract_stated_labels
from ..sources.alertmanager import UNNAMED
from ..words.severity import UNSTATED, find_stated_severity, is_assumed, note_severity, parse_severity_word

SOURCE = "opsgenie"
ALIAS = "opsgenie_alias"
"""The annotation that stores an alert's Opsgenie alias."""
INTEGRATION = "opsgenie_integration"
"""The annotation that stores the start of the API key's SHA-256 hash. The key cannot be recovered from this value."""
KEY_TEAM = "opsgenie_key_team"
"""The annotation that stores the team that owns the API key, if the key's name has the form `TEAM/SENDER`."""
TINY_DIGITS = 7
"""The number of hex digits that are taken from a fingerprint to compute the tiny ID."""

_MAX_ALIAS_CHARACTERS = 512
_MAX_MESSAGE_CHARACTERS = 1024
"""The maximum length of an alert's message. Opsgenie itself truncates messages at 130 characters."""
_MAX_LIST_ITEMS = 100
"""The maximum number of tags, responders or actions of one alert. Opsgenie itself allows 20, 50 and 10 respectively."""
_MAX_TAG_CHARACTERS = 256
_TEXTS = {
    "message": "summary", "description": "description", "note": "note", "entity": "opsgenie_entity",
    "source": "opsgenie_source", "priority": "opsgenie_priority",
}  # fmt: skip
"""The annotation in which each text field of an Opsgenie alert is stored."""
_LISTS = {"tags": "opsgenie_tags", "responders": "opsgenie_responders", "actions": "opsgenie_actions"}
DETAIL_PREFIX = "details."
"""The prefix added to the name of an Opsgenie detail if that name is reserved for another annotation."""
_FIRING = re.compile(r"^(?:Alerts Firing:|\*\*Firing\*\*)\s+(?=Value: |Labels:)", re.MULTILINE)
_RESOLVED = re.compile(r"^(?:Alerts Resolved:|\*\*Resolved\*\*)", re.MULTILINE)
_TAG = re.compile(r"([^:=]+)[:=](?!//)(.+)", re.DOTALL)
_ZABBIX_HOST = re.compile(r"^Host: ([^\r\n]+)", re.MULTILINE)
_HOST = re.compile(r"[\w-]+(?:\.[\w-]+){2,}(?::\d+)?")
_SERIES = re.compile(r"[^/]*=.*|.+:nil", re.DOTALL)
"""Matches an entity that is a time series in Kapacitor's format, such as `cpu:host=db-3`, or `cpu:nil` if there are no
tags.
"""
_SERIES_TAG = re.compile(r'(?<![\w.-])([\w.-]{1,64})="?([^,;"{}\s]+)')
_LINKS = ("url", "link", "problem")
"""The details that may link to the alert in its monitoring tool, such as Grafana's `url` and Zabbix's `Problem`."""


def read_alert(body: JsonValue, key: Digest, received_at: datetime, notes: list[str], key_team: str = "") -> Alert:
    """Parse an Opsgenie request to create an alert. Unknown fields are accepted.

    Args:
        key: The SHA-256 hash of the sender's API key.
        key_team: The team that owns the key, if any.

    Raises:
        BadAlert: The body is not an object, or has neither a message nor anything else that describes the alert.
    """
    fields = read_object(body, "body")
    texts = {name: truncate_alert_text(convert_json_to_text(fields.get(name))).strip() for name in _TEXTS}
    texts["message"] = truncate_alert_text(texts["message"], _MAX_MESSAGE_CHARACTERS)
    alias = _alias(convert_json_to_text(fields.get("alias")))
    identity = compute_alias_fingerprint(key, alias)
    details = read_annotations(fields.get("details"), "details", notes)
    lists = {"tags": _texts(fields.get("tags")), "actions": _texts(fields.get("actions"))}
    group, common = _group(texts["description"])
    priority = texts["priority"]
    if texts["source"] == "Zabbix":
        if host := _ZABBIX_HOST.search(texts["description"]):
            common = {"host": truncate_identifying_text(host[1].strip(), MAX_LABEL_CHARACTERS)}
        # Its media type sends P5, which notifies nobody, if nobody chose a severity.
        if priority == "P5" and "Severity: Not classified" in texts["description"]:
            priority = "Not classified"
    labels = {**common, **dict(_tag_labels(lists["tags"])), **_detail_labels(details)}
    labels = _of_entity(texts["entity"], labels, group) | labels
    stated = extract_stated_labels({**fields, "description": None if group else texts["description"]})
    message = texts["message"] or derive_alert_name(stated | labels, texts["description"], UNNAMED if labels else "")
    if not message:
        raise BadAlert("message", fields.get("message"), "an alert needs a message", "send a text that is not empty")
    # The ID keeps the labels of different aliases apart, and an alert without labels would only name another.
    labels = truncate_labels(labels, MAX_LABELS - 1) | {"opsgenie_tiny_id": compute_tiny_id(identity)}
    listed = {**lists, "responders": _responders(fields.get("responders"))}
    links = [text for name, text in details.items() if name.lower() in _LINKS]
    labelled = ({"alertname": message} | stated | labels, *group)
    level = _severity(priority, labelled, notes)
    alert = Alert(
        fingerprint=identity,
        name=labels.get("alertname", message),
        service=next(filter(None, map(find_service_in_labels, (labels, *group))), None),
        severity=level,
        assumes_severity=is_assumed(level, labelled, [priority[:100]]),
        status="firing",
        labels=labels,
        annotations={
            **{_TEXTS[name]: text for name, text in texts.items() if text},
            **{f"{DETAIL_PREFIX}{name}" if _is_reserved(name) else name: text for name, text in details.items()},
            **{_LISTS[name]: json.dumps(each, ensure_ascii=False) for name, each in listed.items() if each},
            ALIAS: alias,
            INTEGRATION: format_integration_name(key),
            **({KEY_TEAM: key_team} if key_team else {}),
        },
        starts_at=received_at,
        ends_at=None,
        source=SOURCE,
        generator_url=next((text for text in (*links, texts["source"]) if re.match(r"https?://", text)), ""),
        received_at=received_at,
    )
    return add_stated_labels(alert, stated)


def build_opsgenie_fields(alert: Alert) -> JsonObject:
    """Convert an alert back into the fields of the request that created it. This is the inverse of `read_alert`."""
    annotations = alert.as_sent.annotations
    return {
        "alias": annotations[ALIAS],
        **{name: annotations.get(annotation, "") for name, annotation in _TEXTS.items()},
        **{name: json.loads(annotations.get(annotation, "[]")) for name, annotation in _LISTS.items()},
        "details": {**extract_opsgenie_details(annotations)},
    }


def extract_opsgenie_details(annotations: Mapping[str, str]) -> dict[str, str]:
    """Return the `details` of the request that created an alert."""
    return {
        name.removeprefix(DETAIL_PREFIX): text
        for name, text in annotations.items()
        if name.startswith(DETAIL_PREFIX) or not _is_reserved(name)
    }


def compute_alias_fingerprint(key: Digest, alias: str) -> Fingerprint:
    """Return the fingerprint for an alias.

    The fingerprint also depends on the API key, because two keys may use the same alias for different alerts.
    """
    return compute_fingerprint({INTEGRATION: key, ALIAS: _alias(alias)})


def belongs_to_api_key(alert: Alert, key: Digest) -> bool:
    """Return whether an alert was created with the given API key."""
    alias = alert.as_sent.annotations.get(ALIAS)
    return alert.source == SOURCE and alias is not None and compute_alias_fingerprint(key, alias) == alert.fingerprint


def format_integration_name(key: Digest) -> str:
    """Return the display name of an API key, which is the start of its hash."""
    return f"SHA-256 {key[:12]}"


def compute_tiny_id(identity: Fingerprint) -> str:
    """Return the short numeric ID that Opsgenie calls a tiny ID."""
    return str(int(identity[:TINY_DIGITS], 16))


def _alias(text: str) -> str:
    return truncate_identifying_text(text.strip(), _MAX_ALIAS_CHARACTERS)


def _is_reserved(name: str) -> bool:
    return name in (*_TEXTS.values(), INTEGRATION_ANNOTATION) or name.startswith(("opsgenie_", DETAIL_PREFIX))


def _texts(value: JsonValue) -> list[str]:
    """Return the entries of a list or a comma-separated string, without empty entries and duplicates."""
    entries = (
        value[:_MAX_LIST_ITEMS] if isinstance(value, list) else convert_json_to_text(value).split(",", _MAX_LIST_ITEMS)
    )
    return list(
        dict.fromkeys(
            filter(
                None, (truncate_alert_text(convert_json_to_text(each).strip(), _MAX_TAG_CHARACTERS) for each in entries)
            )
        )
    )


def _responders(value: JsonValue) -> list[dict[str, str]]:
    """Return the responders that identify a person or team.

    Zabbix sends a responder with an empty name if no team is set.
    """
    listed = [each for each in value[:_MAX_LIST_ITEMS] if isinstance(each, dict)] if isinstance(value, list) else []
    names = ("type", "id", "name", "username")
    read = (
        {name: truncate_alert_text(convert_json_to_text(each.get(name)).strip(), 128) for name in names}
        for each in listed
    )
    named = ({name: text for name, text in each.items() if text} for each in read)
    return [each for each in named if each.keys() - {"type"}]


def _group(description: str) -> tuple[tuple[dict[str, str], ...], dict[str, str]]:
    """Parse the firing alerts that Alertmanager or Grafana lists in a description.

    Return the labels of each alert, and the labels that they all share.
    """
    heading = _FIRING.search(description)
    listed = _RESOLVED.split(description[heading.end() :], maxsplit=1)[0] if heading else ""
    group = read_alert_group(listed, None, "description")
    return (group.alerts, group.common) if group else ((), {})


def _tag_labels(tags: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Convert tags such as `service:cart` into labels.

    A tag that is only a stage, such as `prod`, becomes the environment.
    """
    pairs = [(pair[1].strip(), pair[2].strip()) for tag in tags if (pair := _TAG.fullmatch(tag))]
    stages = {stage for tag in tags if tag.isalpha() and (stage := find_stage_in_name(tag))}
    if len(stages) == 1:
        # The least preferred label of an environment, so that any other takes precedence.
        yield load_identity_rules().environment.labels[-1], stages.pop()
    yield from pairs


def _detail_labels(details: Mapping[str, str]) -> dict[str, str]:
    return {
        truncate_identifying_text(name, MAX_NAME_CHARACTERS): text
        for name, text in details.items()
        if len(text) <= MAX_LABEL_CHARACTERS
    }


def _of_entity(entity: str, labels: Mapping[str, str], group: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """Convert Opsgenie's `entity` field into a service or host label, unless other labels already identify the affected
    resource.
    """
    reading = load_identity_rules()
    named = {normalise_label_name(name): text for name, text in labels.items() if has_real_value(text)}
    if not has_real_value(entity) or named.keys() & {*reading.service, *reading.workload, *reading.pod}:
        return {}
    if "alertname" in labels and any(map(find_service_in_labels, (labels, *group))):
        return {}
    if _SERIES.fullmatch(entity):
        return {
            name: text for name, text in _SERIES_TAG.findall(entity[:MAX_LABEL_CHARACTERS]) if is_identity_label(name)
        }
    is_host = _HOST.fullmatch(entity) or any(named.get(name) == entity for name in reading.node)
    return {"host" if is_host else "service": truncate_identifying_text(entity, MAX_LABEL_CHARACTERS)}


def _severity(priority: str, labelled: Sequence[Mapping[str, str]], notes: list[str]) -> Severity:
    """Return the severity for an Opsgenie priority. Without a priority, use the highest severity in the labels."""
    if priority and (level := parse_severity_word(priority[:100])):
        return level
    stated: list[Severity] = [level for labels in labelled if (level := find_stated_severity(labels))]
    worst: Severity = min(stated, key=SEVERITIES.index) if stated else UNSTATED
    note_severity(priority[:100], "priority", worst, notes)
    return worst
