"""Keeps the body of a request with its alerts, so that routes can match any of its fields."""

import json
from dataclasses import replace

from pydantic import JsonValue

from incident_commander.core.alert import SENT_PAYLOAD, Alert
from incident_commander.core.base import JsonObject

from ..parsing.bad_alert import Parsed
from ..parsing.limits import MAX_TEXT_CHARACTERS

GROUPED_TYPES = ("alertmanager", "grafana_alerting")
"""The types of Grafana OnCall's integrations that route a whole group of alerts as one payload."""
MAX_COPIED_CHARACTERS = 262_144
"""The total length of a payload's copies. Each alert has one, which is masked and stored before anybody is paged."""
MAX_SHORTENED_CHARACTERS = 500
"""How much of each text remains in a payload that is too long to keep."""


def add_sent_payload(parsed: Parsed, body: JsonValue, integration_type: str) -> Parsed:
    """Give each alert the JSON text on which an integration of this type in Grafana OnCall would choose its route."""
    listed = body.get("alerts") if isinstance(body, dict) else None
    entries = [entry for entry in listed if isinstance(entry, dict)] if isinstance(listed, list) else []
    if entries and integration_type == "grafana":
        by_labels = {_identify_entry(entry.get("labels")): entry for entry in entries}
        payloads = (by_labels.get(_identify_entry({**alert.labels})) for alert in parsed.alerts)
        return replace(parsed, alerts=tuple(map(_with_payload, parsed.alerts, payloads)))
    if integration_type in GROUPED_TYPES and isinstance(body, dict) and "numFiring" not in body:
        statuses = [entry.get("status") for entry in entries]
        body = body | {"numFiring": statuses.count("firing"), "numResolved": statuses.count("resolved")}
    limit = min(MAX_TEXT_CHARACTERS, MAX_COPIED_CHARACTERS // max(len(parsed.alerts), 1))
    if len(text := json.dumps(body)) <= limit:
        return replace(parsed, alerts=tuple(_with_text(alert, text) for alert in parsed.alerts))
    if entries and isinstance(body, dict):
        return replace(parsed, alerts=_with_part_of_group(parsed.alerts, body | {"alerts": [entries[0]]}))
    if len(parsed.alerts) == 1:
        return replace(parsed, alerts=(_with_payload(parsed.alerts[0], body),))
    return parsed


def _with_part_of_group(alerts: tuple[Alert, ...], group: JsonObject) -> tuple[Alert, ...]:
    """Give each alert of a large group the group's own fields and first alert, followed by its own labels."""
    shared = _shorten_texts(group)
    if not isinstance(shared, dict) or not isinstance(first := shared["alerts"], list):
        return alerts
    if len(json.dumps(shared)) > MAX_TEXT_CHARACTERS:
        return alerts
    kept = []
    for alert in alerts:
        own: JsonObject = {"status": alert.status, "labels": {**alert.labels}, "annotations": {**alert.annotations}}
        kept.append(_with_payload(alert, shared | {"alerts": [*first, own]}))
    return tuple(kept)


def _with_payload(alert: Alert, payload: JsonValue) -> Alert:
    if payload is None:
        return alert
    if len(text := json.dumps(payload)) > MAX_TEXT_CHARACTERS:
        text = json.dumps(_shorten_texts(payload))
    return _with_text(alert, text) if len(text) <= MAX_TEXT_CHARACTERS else alert


def _with_text(alert: Alert, text: str) -> Alert:
    return alert.model_copy(update={"annotations": alert.annotations | {SENT_PAYLOAD: text}})


def _shorten_texts(value: JsonValue) -> JsonValue:
    if isinstance(value, dict):
        return {name: _shorten_texts(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_shorten_texts(part) for part in value]
    return value[:MAX_SHORTENED_CHARACTERS] if isinstance(value, str) else value


def _identify_entry(labels: JsonValue) -> frozenset[tuple[str, str]]:
    pairs = labels.items() if isinstance(labels, dict) else ()
    return frozenset((name, str(value)) for name, value in pairs if value)
