"""Reads PagerDuty's Events API, version 2: https://developer.pagerduty.com/docs/events-api-v2-overview"""

import hashlib
import secrets
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from pydantic import JsonValue, ValidationError

from incident_commander.core.alert import SEVERITIES, Alert, Severity
from incident_commander.core.base import Digest, Fingerprint, ServiceName
from incident_commander.core.change import ReportedChange
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.telemetry import MAX_STARTED_INSTANCES, Change, ChangeKind, ReleaseStep

from ..naming.stages import infer_environment_stage
from ..parsing.alert_groups import AlertGroup, read_alert_group
from ..parsing.bad_alert import BadAlert
from ..parsing.fields import (
    convert_json_to_text,
    read_annotations,
    read_object,
    read_shortened_text,
    read_start_time,
    truncate_alert_text,
    truncate_identifying_text,
)
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_LABEL_CHARACTERS
from ..parsing.stated import add_stated_labels, derive_alert_name, extract_stated_labels
from ..words.severity import (
    UNSTATED,
    find_stated_severity,
    is_assumed,
    note_severity,
    note_unknown_severity,
    parse_severity_word,
)
from .alertmanager import UNNAMED

EventAction = Literal["trigger", "acknowledge", "resolve"]

ROUTING_KEY_CHARACTERS = 32
MAX_DEDUP_KEY_CHARACTERS = 255
MAX_SUMMARY_CHARACTERS = 1024
MAX_LINKS = 100
"""The maximum number of links in one event. The same limit applies to images."""
SEVERITY_WORDS = ("critical", "error", "warning", "info")

_GRAFANA = "Grafana"
_REQUIRED = ("summary", "source", "severity")
_PLACES = ("source", "component", "group", "class")
_DESCRIPTIONS = ("summary", "title", "message", "description", "Description", "details")
"""The details that name an alert whose summary is empty."""
_CHANGE_REFERENCES = ("commit", "revision", "sha", "deployment", "deployment_id", "version", "build_number", "build")
"""The details that can identify a change. The first one that is present is used."""
_CHANGE_KINDS: Mapping[str, ChangeKind] = {
    "deploy": "deploy", "commit": "commit", "flag": "flag", "config": "config", "scaling": "scaling",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class PagerDutyEvent:
    """One event of PagerDuty's Events API.

    Attributes:
        dedup_key: The key that was sent. If a trigger event has no key, a key is generated.
        fingerprint: Identifies the alert by its integration and dedup key.
        alert: The firing or resolved alert, or None for an acknowledgement.
        notes: Warnings for the sender, for example about an unknown severity.
    """

    action: EventAction
    dedup_key: str
    fingerprint: Fingerprint
    alert: Alert | None
    notes: tuple[str, ...] = ()


def hash_routing_key(routing_key: str) -> Digest:
    """Return the ID of an integration, which is the hexadecimal SHA-256 hash of its routing key.

    The key itself is never stored.
    """
    return Digest(hashlib.sha256(routing_key.encode("utf-8", "surrogatepass")).hexdigest())


def parse_pagerduty(
    body: JsonValue, received_at: datetime, integrations: Collection[Digest] = frozenset()
) -> PagerDutyEvent:
    """Parse a PagerDuty alert event. Unknown keys are accepted.

    A resolve event that only identifies the alert produces an alert without labels.

    Args:
        integrations: The integrations that may send events. If empty, all integrations are accepted.

    Raises:
        BadAlert: The event is not valid.
    """
    event = read_object(body, "body")
    sender = _read_integration(event, integrations)
    action = _read_action(event.get("event_action"))
    dedup_key = _read_dedup_key(event.get("dedup_key"), action)
    identity = compute_fingerprint({"pagerduty_integration": sender, "pagerduty_dedup_key": dedup_key})
    url = _read_url(event)
    notes: list[str] = []
    said = _read_payload(
        event.get("payload"),
        convert_json_to_text(event.get("client")),
        received_at,
        notes,
        required=action == "trigger",
    )
    if action == "acknowledge":
        return PagerDutyEvent(action, dedup_key, identity, None, tuple(notes))
    alert = Alert(
        fingerprint=identity,
        name=said.name or dedup_key,
        service=said.service,
        severity=said.severity,
        assumes_severity=said.assumes_severity,
        status="firing" if action == "trigger" else "resolved",
        labels=said.labels,
        annotations={
            **said.annotations,
            "pagerduty_dedup_key": dedup_key,
            "pagerduty_integration": f"SHA-256 {sender[:12]}",
        },
        starts_at=said.at,
        ends_at=None if action == "trigger" else said.at,
        source="pagerduty",
        generator_url=url,
        received_at=received_at,
    )
    return PagerDutyEvent(action, dedup_key, identity, add_stated_labels(alert, said.stated), tuple(notes))


def parse_pagerduty_change(
    body: JsonValue, received_at: datetime, integrations: Collection[Digest] = frozenset()
) -> ReportedChange:
    """Parse a PagerDuty change event.

    Its details may include the `service`, the `kind` of change, the `author` and the rollout `steps`.

    Raises:
        BadAlert: The event is not valid.
    """
    event = read_object(body, "body")
    sender = _read_integration(event, integrations)
    payload = read_object(event.get("payload"), "payload")
    summary = _read_summary(payload)
    source = _read_place(payload, "source")
    notes: list[str] = []
    at = read_start_time(payload.get("timestamp"), "payload.timestamp", received_at, notes)
    details = _read_details(payload.get("custom_details"), notes)
    link = _read_url(event)
    texts = {name.lower(): text for name, text in details.items()}
    reference = next((texts[name] for name in _CHANGE_REFERENCES if texts.get(name)), "")
    listed = [f"{name}={details[name]}" for name in sorted(details)]
    # Two events without a time may be two changes, not one that was sent twice.
    told = "\x00".join((summary, source, link, at.isoformat(), *listed))
    return ReportedChange(
        change=Change(
            at=at,
            service=find_service_in_labels(
                {name: text for name, text in details.items() if len(text) <= MAX_LABEL_CHARACTERS}
            ),
            kind=_CHANGE_KINDS.get(texts.get("kind", "").lower(), "deploy"),
            reference=(reference or redact_secrets(link or summary))[:MAX_SUMMARY_CHARACTERS],
            summary=summary,
            author=redact_secrets(texts.get("author", ""))[:MAX_SUMMARY_CHARACTERS],
            detail=truncate_alert_text("\n".join([f"source={source}", *listed] if source else listed)),
            steps=_read_steps(payload.get("custom_details")),
            environment=infer_environment_stage(texts.get("environment") or texts.get("env", "")),
        ),
        source="pagerduty",
        key=hashlib.sha256(told.encode()).hexdigest(),
        account=sender,
        received_at=received_at,
    )


@dataclass(frozen=True, slots=True)
class _Said:
    """The alert data in an event's payload. If it has no `name` and no labels, the event only resolves the alert."""

    at: datetime
    name: str
    service: ServiceName | None
    severity: Severity
    labels: dict[str, str]
    annotations: dict[str, str]
    stated: Mapping[str, str] = field(default_factory=dict)
    assumes_severity: bool = False


def _read_payload(value: JsonValue, client: str, received_at: datetime, notes: list[str], *, required: bool) -> _Said:
    payload = read_object({} if value is None else value, "payload")
    summary = truncate_alert_text(convert_json_to_text(payload.get("summary")), MAX_SUMMARY_CHARACTERS)
    places = {name: _read_place(payload, name) for name in _PLACES}
    word = convert_json_to_text(payload.get("severity"))
    at = read_start_time(payload.get("timestamp"), "payload.timestamp", received_at, notes)
    custom = payload.get("custom_details")
    details = _read_details(custom, notes)
    group = _read_group(custom, resolved=not required)
    nested = {} if group else extract_stated_labels(custom if isinstance(custom, dict) else {"details": custom})
    stated = parse_severity_word(word, places["source"]) or find_stated_severity(nested | details) or UNSTATED
    note_severity(word, "payload.severity", stated, notes, places["source"])
    if required and not summary.strip():
        texts = (*map(details.get, _DESCRIPTIONS), places["class"], UNNAMED if details or places["component"] else "")
        summary = derive_alert_name(group.common if group else nested | details, *texts) or _read_summary({})
    if not required and not all(payload.get(name) for name in _REQUIRED):
        return _Said(at, summary, None, stated, {}, {})
    annotations = {"summary": summary, **details}
    places = {name: text for name, text in places.items() if text}
    if group is not None:
        stated = _worst(group, stated, notes)
    elif client == _GRAFANA and stated == "critical":
        stated = find_stated_severity(details) or stated
    assumes = is_assumed(stated, _label_sets(nested | details, group), [word], places.get("source", ""))
    if group is not None and group.common:
        listed = {"labels of the event": ", ".join(f"{name} = {text}" for name, text in places.items())}
        return _Said(
            at=at,
            name=group.common.get("alertname", summary),
            service=next(
                (named for labels in (group.common, *group.alerts) if (named := find_service_in_labels(labels))), None
            ),
            severity=stated,
            labels=group.common,
            annotations={**annotations, **listed},
            assumes_severity=assumes,
        )
    labels = {name: text for name, text in details.items() if _fits_label(custom, name)} | places
    return _Said(at, summary, find_service_in_labels(labels), stated, labels, annotations, nested, assumes)


def _label_sets(details: Mapping[str, str], group: AlertGroup | None) -> tuple[Mapping[str, str], ...]:
    return (details, *group.alerts) if group else (details,)


def _worst(group: AlertGroup, of_event: Severity, notes: list[str]) -> Severity:
    """Return the highest severity among the group's alerts.

    The event's own severity is used only for alerts that have no severity. The event's severity is unreliable, because
    by default Alertmanager always sends `error` and Grafana always sends `critical`.
    """
    levels = [find_stated_severity(labels) for labels in group.alerts]
    if UNSTATED in levels:
        note_unknown_severity(group.alerts[levels.index(UNSTATED)], "payload.custom_details", notes)
    return min((level or of_event for level in levels), key=SEVERITIES.index)


def _read_group(custom: JsonValue, *, resolved: bool) -> AlertGroup | None:
    if not isinstance(custom, dict):
        return None
    which = "resolved" if resolved else "firing"
    return read_alert_group(custom.get(which), custom.get(f"num_{which}"), f"payload.custom_details.{which}")


def _read_integration(event: Mapping[str, JsonValue], integrations: Collection[Digest]) -> Digest:
    key = event.get("routing_key")
    if not isinstance(key, str):
        raise BadAlert("routing_key", None, "there is no routing key", f"send {ROUTING_KEY_CHARACTERS} characters")
    if len(key) != ROUTING_KEY_CHARACTERS:
        raise BadAlert(
            "routing_key",
            f"{len(key)} characters",
            "the routing key has the wrong length",
            f"send {ROUTING_KEY_CHARACTERS} characters",
        )
    known = hash_routing_key(key)
    if integrations and known not in integrations:
        raise BadAlert(
            "routing_key",
            f"SHA-256 {known[:12]}",
            "this routing key is not allowed here",
            "send one of IC_PAGERDUTY_ROUTING_KEYS, or add it there and restart",
        )
    return known


def _read_action(value: JsonValue) -> EventAction:
    match value.strip().lower() if isinstance(value, str) else value:
        case "trigger" | "acknowledge" | "resolve" as action:
            return action
    raise BadAlert(
        "event_action", value, "this is not a valid event action", "send 'trigger', 'acknowledge' or 'resolve'"
    )


def _read_dedup_key(value: JsonValue, action: EventAction) -> str:
    if value in (None, "") and action == "trigger":
        return secrets.token_hex(16)
    if value in (None, ""):
        remedy = "send the dedup_key of the trigger event"
        raise BadAlert("dedup_key", value, f"'{action}' does not say which alert it means", remedy)
    return read_shortened_text(value, "dedup_key", MAX_DEDUP_KEY_CHARACTERS)


def _read_summary(payload: Mapping[str, JsonValue]) -> str:
    summary = convert_json_to_text(payload.get("summary"))
    if not summary:
        raise BadAlert("payload.summary", payload.get("summary"), "this is missing", "send a text that is not empty")
    return truncate_alert_text(summary, MAX_SUMMARY_CHARACTERS)


def _read_place(payload: Mapping[str, JsonValue], name: str) -> str:
    return truncate_identifying_text(convert_json_to_text(payload.get(name)), MAX_LABEL_CHARACTERS)


def _read_steps(details: JsonValue) -> tuple[ReleaseStep, ...]:
    """Parse the steps of a rollout.

    Details are free-form, so a `steps` value in any other format remains an ordinary detail.
    """
    steps = details.get("steps") if isinstance(details, dict) else None
    try:
        return (
            tuple(ReleaseStep.model_validate(each) for each in steps[:MAX_STARTED_INSTANCES])
            if isinstance(steps, list)
            else ()
        )
    except ValidationError:
        return ()


def _read_details(value: JsonValue, notes: list[str]) -> dict[str, str]:
    details: JsonValue = value if isinstance(value, dict) else {"details": value}
    return read_annotations(details, "payload.custom_details", notes)


def _fits_label(custom: JsonValue, name: str) -> bool:
    entry = custom.get(name) if isinstance(custom, dict) else None
    return isinstance(entry, str) and len(entry) <= MAX_LABEL_CHARACTERS


def _read_url(event: Mapping[str, JsonValue]) -> str:
    """Return the event's first link, preferring the client's URL. Images are ignored."""
    listed = event.get("links")
    links = [link.get("href") for link in listed if isinstance(link, dict)] if isinstance(listed, list) else []
    addresses = (convert_json_to_text(address) for address in (event.get("client"), event.get("client_url"), *links))
    return next((truncate_alert_text(text) for text in addresses if text.startswith(("https://", "http://"))), "")
