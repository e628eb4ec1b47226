"""Reads a payload as Grafana OnCall does for each type of integration.

Grafana OnCall makes an alert of any payload, so a payload with missing or unexpected fields still becomes one here.
"""

import json
import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from itertools import islice
from typing import NamedTuple

from pydantic import JsonValue

from incident_commander.core.alert import (
    DEMO_RUN_LABEL,
    INTEGRATION_ANNOTATION,
    INTEGRATION_GROUP,
    INTEGRATION_LABEL,
    INTEGRATION_LIKENESS,
    Alert,
)
from incident_commander.core.base import JsonObject
from incident_commander.core.utilities.json_texts import parse_shallow_json

from ..naming.identity import identify_from_labels
from ..parsing.bad_alert import BadAlert, Parsed, ResolvedGroup, TooManyAlerts
from ..parsing.fields import convert_json_to_text, read_annotations, read_optional_labels, read_url
from ..parsing.labels import find_service_in_labels
from ..parsing.limits import MAX_LABELS
from ..parsing.stated import derive_alert_name, extract_stated_labels
from ..sources.alertmanager import parse_alertmanager
from ..sources.extra_labels import find_identifying_fields
from ..sources.generic import parse_generic
from ..sources.sns import SnsEnvelope, read_notification
from ..words.severity import determine_severity, is_assumed
from ..words.status import means_recovery
from .integrations import Integration
from .sent_payload import add_sent_payload

ALERTMANAGER_TYPES = ("alertmanager", "grafana_alerting", "grafana")
"""The types whose payloads have a list of `alerts`, in Alertmanager's format."""
SNS_TYPE = "amazon_sns"
MAX_FIELD_DEPTH = 4
"""How many levels of a payload become labels. Routing templates rarely read deeper."""
MAX_FIELD_LABELS = MAX_LABELS // 2
"""How many fields of a payload become labels. The rest of the limit is left for the labels that it states."""


class _Format(NamedTuple):
    """How a type groups and resolves its alerts, as its default templates say.

    Attributes:
        identified_by: The field that identifies an alert. If it is empty, the whole payload does.
        resolved: A regular expression for the whole value of `status_field`.
    """

    identified_by: str
    status_field: str
    resolved: str


_BY_GROUP_KEY = _Format("groupKey", "status", "resolved")
_BY_ALERT_UID = _Format("alert_uid", "state", "(?i)ok")
_BY_PAYLOAD = _Format("", "state", "(?i)ok")
_FORMATS = {
    "alertmanager": _BY_GROUP_KEY,
    "grafana_alerting": _BY_GROUP_KEY,
    "grafana": _Format("ruleName", "state", "ok"),
    "formatted_webhook": _BY_ALERT_UID,
    "elastalert": _BY_ALERT_UID,
    "zabbix": _BY_ALERT_UID,
    "kapacitor": _Format("id", "level", "OK.*"),
    "webhook": _BY_PAYLOAD,
    "direct_paging": _BY_PAYLOAD,
}
_TITLES = ("ruleName", "title", "oncall.title", "attachments.0.title", "name", "subject", "summary", "id", "message")
_MESSAGES = ("message", "oncall.message", "attachments.0.text")
_LINKS = ("link_to_upstream_details", "ruleUrl", "url", "attachments.0.title_link")
_STATE = "down|up|ok|problem|firing|alert|alerting|warning|critical|failed|failing|resolved|recovered|recovery|cleared"
_STATE_IN_TITLE = re.compile(rf"^\W*({_STATE}) ?[]:-] | (?:is |has )?(?:back )?[\[(]?({_STATE})\W*$")
"""Matches the state in a title such as `[firing] shop`, `resolved: shop` or `shop is back up`."""


def parse_integration_payload(integration: Integration, body: JsonValue, received_at: datetime) -> Parsed:
    """Return the alerts in a payload that was posted to an integration's URL.

    Raises:
        TooManyAlerts: The payload has more alerts than are allowed in one request.
    """
    payload: JsonObject = body if isinstance(body, dict) else {"message": body}
    known = _read_known_format(integration, payload, received_at)
    parsed = add_sent_payload(known or _read_fields(integration, payload, received_at), body, integration.type)
    parsed = replace(parsed, resolved_group=_read_resolved_group(integration, payload, parsed))
    group_key = _read_field(payload, "groupKey") if known else ""
    return _assign_alerts(integration, parsed, group_key, _read_field(payload, "externalURL"))


def parse_integration_notification(integration: Integration, envelope: SnsEnvelope, received_at: datetime) -> Parsed:
    """Return the alerts in a verified notification from Amazon SNS. Any message is an alert, even plain text."""
    try:
        body = parse_shallow_json(envelope.message)
    except ValueError, RecursionError:
        return parse_integration_payload(integration, {"message": envelope.message}, received_at)
    payload: JsonObject = body if isinstance(body, dict) else {"message": body}
    with suppress(BadAlert):
        if (parsed := read_notification(envelope, received_at)).alerts:
            return _assign_alerts(integration, add_sent_payload(parsed, payload, integration.type))
    return parse_integration_payload(integration, payload, received_at)


def mark_integration_alert(integration: Integration, alert: Alert, group: str) -> Alert:
    """Return an alert that says which integration received it and in which alert group, whatever its payload says."""
    annotations = {name: text for name, text in alert.annotations.items() if name != INTEGRATION_GROUP}
    if not integration.group_related:
        annotations[INTEGRATION_GROUP] = integration.compute_fingerprint("group", group)
    labels = {name: text for name, text in alert.labels.items() if name != DEMO_RUN_LABEL}
    if labels.get(INTEGRATION_LABEL, integration.name) != integration.name:
        labels[f"exported_{INTEGRATION_LABEL}"] = labels[INTEGRATION_LABEL]  # as Prometheus renames such a label
    return alert.updated(
        {
            "labels": labels | {INTEGRATION_LABEL: integration.name},
            "annotations": annotations | {INTEGRATION_ANNOTATION: integration.name},
            "has_integration_token": True,
        }
    )


def _assign_alerts(integration: Integration, parsed: Parsed, group_key: str = "", sender: str = "") -> Parsed:
    """Keep an integration's alerts apart from those of all other senders. Its token cannot report changes."""
    alerts = []
    for alert in parsed.alerts:
        fingerprint = integration.compute_fingerprint("alert", alert.fingerprint)
        own = alert.updated({"fingerprint": fingerprint, "earlier_fingerprints": (), "recognition": None})
        marked = mark_integration_alert(integration, own, _identify_group(integration, alert, group_key))
        alerts.append(_add_likeness(integration, marked, group_key, sender))
    return replace(parsed, alerts=tuple(alerts), changes=())


def _add_likeness(integration: Integration, alert: Alert, group_key: str, sender: str) -> Alert:
    """Let a resolution find an alert by its group or title. The key depends on the token, whatever a payload says."""
    is_grouped = group_key and alert.source == "alertmanager"
    shared = _name_group(group_key, sender) if is_grouped else alert.annotations.get(INTEGRATION_LIKENESS)
    if not shared or (likeness := _compute_likeness(integration, shared)) == alert.likeness:
        return alert
    return alert.updated({"annotations": alert.annotations | {INTEGRATION_LIKENESS: likeness}})


def _name_group(group_key: str, sender: str) -> str:
    """Tell apart the groups of Alertmanagers that have the same configuration. `sender` is the `externalURL`."""
    return f"{group_key} {sender}".strip()


def _compute_likeness(integration: Integration, shared: str) -> str:
    return integration.compute_fingerprint("group", json.dumps(shared))


def _read_resolved_group(integration: Integration, payload: JsonObject, parsed: Parsed) -> ResolvedGroup | None:
    if parsed.truncated:  # Alertmanager computes the status only from the alerts that it lists.
        return None
    group_key = _read_field(payload, "groupKey")
    is_resolved = payload.get("status") == "resolved" and all(alert.status == "resolved" for alert in parsed.alerts)
    if integration.type not in ALERTMANAGER_TYPES or not group_key or not is_resolved:
        return None
    ended_at = max(alert.ends_at or alert.received_at for alert in parsed.alerts)
    scopes = {frozenset(identify_from_labels(alert.labels).scope.items()) for alert in parsed.alerts}
    group = _name_group(group_key, _read_field(payload, "externalURL"))
    return ResolvedGroup(_compute_likeness(integration, group), ended_at, frozenset(scopes))


def _identify_group(integration: Integration, alert: Alert, group_key: str) -> str:
    if integration.type == "grafana" and alert.source == "alertmanager":
        return alert.name
    return json.dumps(group_key) if group_key else alert.fingerprint


def _read_known_format(integration: Integration, payload: JsonObject, received_at: datetime) -> Parsed | None:
    """Read a payload with the parser of another endpoint. Return None if none applies, or if it finds no alert."""
    has_templates = bool(integration.group_by or integration.resolve_when)
    try:
        if integration.type in ALERTMANAGER_TYPES:
            parsed = _read_alert_group(payload, received_at)
        elif integration.type not in _FORMATS and not has_templates:  # only Grafana Cloud has such types
            parsed = parse_generic(payload, received_at)
        else:
            return None
    except TooManyAlerts:
        raise
    except BadAlert:
        return None
    return parsed if parsed.alerts else None


def _read_alert_group(payload: JsonObject, received_at: datetime) -> Parsed:
    # A legacy integration stores each alert of a group as a payload of its own.
    is_single = "alerts" not in payload and "labels" in payload
    return parse_alertmanager({"alerts": [payload]} if is_single else payload, received_at)


def _read_fields(integration: Integration, payload: JsonObject, received_at: datetime) -> Parsed:
    """Read a payload as one alert. Its fields become labels, such as `check.id`, so that routes can match them."""
    notes: list[str] = []
    fields = dict(islice(_list_fields(payload, "", MAX_FIELD_DEPTH), MAX_FIELD_LABELS))
    labels = extract_stated_labels(payload) | read_optional_labels(fields, "body", MAX_LABELS)
    name = derive_alert_name(labels, *(_read_field(payload, path) for path in _TITLES), integration.name)
    labels["alertname"] = name
    form = _FORMATS.get(integration.type, _BY_PAYLOAD)
    is_resolved = _is_resolved(integration, form, payload)
    severity = determine_severity(labels)
    description = _read_first_field(payload, _MESSAGES) or convert_json_to_text(payload)
    alert = Alert(
        fingerprint=integration.compute_fingerprint(*_identify_alert(integration, form, payload)),
        name=name,
        service=find_service_in_labels(labels),
        severity=severity,
        assumes_severity=is_assumed(severity, [labels]),
        status="resolved" if is_resolved else "firing",
        labels=labels,
        annotations=read_annotations({"description": description, "source": integration.name}, "body", notes),
        starts_at=received_at,
        ends_at=received_at if is_resolved else None,
        source="generic",
        generator_url=read_url(_read_first_field(payload, _LINKS), "link", notes),
        received_at=received_at,
    )
    if subject := _identify_by_title(integration, form, payload, alert):
        alert = alert.updated({"annotations": alert.annotations | {INTEGRATION_LIKENESS: subject}})
    return Parsed((alert,), notes=tuple(notes))


def _identify_by_title(integration: Integration, form: _Format, payload: JsonObject, alert: Alert) -> str:
    """Return what "Shop is down" shares with "Shop is up", or an empty string if the title must not be used.

    A resolution needs a title that states the recovery, because unrelated alerts often share a constant title.
    """
    title = _read_first_field(payload, _TITLES)
    values = [_read_field(payload, path) for path in integration.group_by or (form.identified_by,) if path]
    is_identified_otherwise = not values or (any(values) and title not in values)
    if is_identified_otherwise or not title:
        return ""
    states = (first or last for first, last in _STATE_IN_TITLE.findall(title.lower()))
    if alert.status == "resolved" and not any(map(means_recovery, states)):
        return ""
    subject, other_values = _STATE_IN_TITLE.sub("", title.lower()), [value for value in values if value != title]
    return json.dumps([subject, other_values, find_identifying_fields(payload)], sort_keys=True)


def _identify_alert(integration: Integration, form: _Format, payload: JsonObject) -> Sequence[str]:
    """Return the values that payloads about the same alert share. A payload without them is always a new alert."""
    if not integration.group_by and not form.identified_by:
        return [json.dumps(convert_json_to_text(payload))]
    values = [_read_field(payload, path) for path in integration.group_by or (form.identified_by,)]
    # JSON's escapes make any text safe to encode.
    return [json.dumps(values)] if any(values) else [secrets.token_hex()]


def _is_resolved(integration: Integration, form: _Format, payload: JsonObject) -> bool:
    if integration.resolve_when:
        return all(_read_field(payload, path) == value for path, value in integration.resolve_when.items())
    return re.fullmatch(form.resolved, _read_field(payload, form.status_field)) is not None


def _read_first_field(payload: JsonObject, paths: Sequence[str]) -> str:
    return next(filter(None, (_read_field(payload, path) for path in paths)), "")


def _read_field(payload: JsonObject, path: str) -> str:
    """Return the text of a field such as `attachments.0.title`, or an empty string if the payload lacks it."""
    value: JsonValue = payload
    for key in path.split("."):
        if isinstance(value, list) and key.isdecimal() and int(key) < len(value):
            value = value[int(key)]
        else:
            value = value.get(key) if isinstance(value, dict) else None
    return convert_json_to_text(value)


def _list_fields(fields: Mapping[str, JsonValue], prefix: str, depth: int) -> Iterator[tuple[str, JsonValue]]:
    """Yield the path and the value of each field that is not an object, starting with the outermost ones."""
    yield from ((prefix + name, value) for name, value in fields.items() if not isinstance(value, dict))
    for name, value in fields.items():
        if isinstance(value, dict) and depth > 1:
            yield from _list_fields(value, f"{prefix}{name}.", depth - 1)
