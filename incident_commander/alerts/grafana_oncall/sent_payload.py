"""Keeps the body of a request with its alerts, so that routes can match any of its fields."""

import json
from collections.abc import Sequence
from dataclasses import replace

from pydantic import JsonValue

from incident_commander.core.alert import SENT_PAYLOAD, Alert
from incident_commander.core.base import JsonObject
from incident_commander.core.utilities.json_texts import map_json_texts

from ..parsing.bad_alert import Parsed
from ..parsing.limits import MAX_TEXT_CHARACTERS

GROUPED_TYPES = ("alertmanager", "grafana_alerting")
"""The types of Grafana OnCall's integrations that route a whole group of alerts as one payload."""
MAX_COPIED_CHARACTERS = 8 * 1024 * 1024
"""The total length of a payload's copies. Each alert has one, which is encrypted and stored before anybody is paged."""
MAX_SHORTENED_CHARACTERS = 500
"""How much of each text remains in a payload that is too long to keep."""


def add_sent_payload(parsed: Parsed, body: JsonValue, integration_type: str) -> Parsed:
    """Give each alert the JSON text on which an integration of this type in Grafana OnCall would choose its route.

    The text is empty if even a shortened payload is too long. Routes then match the alert's labels and annotations.
    """
    limit = min(MAX_TEXT_CHARACTERS, MAX_COPIED_CHARACTERS // max(len(parsed.alerts), 1))
    texts = _encode_payloads(parsed.alerts, body, integration_type, limit)
    alerts = (
        alert.updated({"originals": {SENT_PAYLOAD: text}}) for alert, text in zip(parsed.alerts, texts, strict=True)
    )
    return replace(parsed, alerts=tuple(alerts))


def _encode_payloads(alerts: Sequence[Alert], body: JsonValue, integration_type: str, limit: int) -> list[str]:
    listed = body.get("alerts") if isinstance(body, dict) else None
    entries = [entry for entry in listed if isinstance(entry, dict)] if isinstance(listed, list) else []
    if entries and integration_type == "grafana":
        by_labels = {_identify_entry(entry.get("labels")): entry for entry in entries}
        own_entries = (by_labels.get(_identify_entry({**alert.labels})) for alert in alerts)
        return [_encode_within(entry, limit) if entry else "" for entry in own_entries]
    if integration_type in GROUPED_TYPES and isinstance(body, dict) and "numFiring" not in body:
        statuses = [entry.get("status") for entry in entries]
        body = body | {"numFiring": statuses.count("firing"), "numResolved": statuses.count("resolved")}
    if len(text := json.dumps(body)) <= limit:
        return [text] * len(alerts)
    if entries and isinstance(body, dict):
        return _encode_parts_of_group(alerts, body | {"alerts": [entries[0]]}, limit)
    return [_encode_within(body, limit)] if len(alerts) == 1 else [""] * len(alerts)


def _encode_parts_of_group(alerts: Sequence[Alert], group: JsonObject, limit: int) -> list[str]:
    """Give each alert of a large group the group's own fields and first alert, followed by its own labels."""
    if not (text := _encode_within(group, limit)):
        return [""] * len(alerts)
    shared = json.loads(text)
    texts = []
    for alert in alerts:
        own = {"status": alert.status, "labels": alert.labels, "annotations": alert.annotations}
        texts.append(_encode_within(shared | {"alerts": [*shared["alerts"], own]}, limit))
    return texts


def _encode_within(payload: JsonValue, limit: int) -> str:
    """Return a payload as JSON, with shortened texts if necessary, or an empty string if it still exceeds the limit."""
    if len(text := json.dumps(payload)) > limit:
        text = json.dumps(map_json_texts(payload, lambda part: part[:MAX_SHORTENED_CHARACTERS]))
    return text if len(text) <= limit else ""


def _identify_entry(labels: JsonValue) -> frozenset[tuple[str, str]]:
    pairs = labels.items() if isinstance(labels, dict) else ()
    return frozenset((name, str(value)) for name, value in pairs if value)
