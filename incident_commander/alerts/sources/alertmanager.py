"""Parses the webhooks of Alertmanager and Grafana. Grafana uses the same format with additional fields.

https://prometheus.io/docs/alerting/latest/configuration/#webhook_config
https://grafana.com/docs/grafana/latest/alerting/configure-notifications/manage-contact-points/integrations/webhook-notifier/
"""

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from functools import partial

from pydantic import JsonValue

from incident_commander.core.alert import Alert

from ..parsing.bad_alert import Parsed
from ..parsing.fields import (
    convert_json_to_text,
    read_annotations,
    read_ends_at,
    read_labels,
    read_object,
    read_start_time,
    read_url,
)
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_LABELS
from ..parsing.lists import read_alerts, read_list
from ..parsing.other_formats import build_wrong_endpoint_error
from ..words.severity import determine_severity, note_unknown_severity
from ..words.status import read_status
from .endpoint import AlertEndpoint

UNNAMED = "unnamed alert"
"""The name that is given to an alert that has no `alertname` label."""

_GRAFANA_LINKS = {
    "dashboardURL": "dashboard_url",
    "panelURL": "panel_url",
    "silenceURL": "silence_url",
    "imageURL": "image_url",
}
"""The link fields of Grafana's alerts, mapped to the annotations in which they are stored."""


def parse_alertmanager(body: JsonValue, received_at: datetime) -> Parsed:
    """Parse a webhook body, regardless of its format version. Unknown keys are accepted.

    The fingerprint is computed here, so that an alert has the same fingerprint at every endpoint.

    Raises:
        BadAlert: The body is not a valid webhook body.
    """
    if not isinstance(body, dict) or "alerts" not in body:
        raise build_wrong_endpoint_error(body, "the webhook of Alertmanager or Grafana, an object with `alerts`")
    parsed = read_alerts(read_list(body["alerts"], "alerts"), "alerts", partial(_read, body.get("status"), received_at))
    truncated = body.get("truncatedAlerts")
    return replace(parsed, truncated=truncated) if isinstance(truncated, int) and truncated > 0 else parsed


def _read(
    group_status: JsonValue, received_at: datetime, entry: JsonValue, field: str, notes: list[str]
) -> Alert | None:
    fields = read_object(entry, field)
    labels = read_labels(fields.get("labels"), f"{field}.labels", MAX_LABELS, notes)
    status = read_status(fields.get("status") or group_status, f"{field}.status", notes)
    if status is None:
        return None
    note_unknown_severity(labels, field, notes)
    ends_at = read_ends_at(fields.get("endsAt"), f"{field}.endsAt", received_at, notes)
    return Alert(
        fingerprint=compute_fingerprint(labels),
        name=labels.get("alertname", UNNAMED),
        service=find_service_in_labels(labels),
        severity=determine_severity(labels),
        status=status,
        labels=labels,
        annotations=_of_grafana(fields) | read_annotations(fields.get("annotations"), f"{field}.annotations", notes),
        starts_at=read_start_time(fields.get("startsAt"), f"{field}.startsAt", received_at, notes),
        ends_at=ends_at or received_at if status == "resolved" else ends_at,
        source="alertmanager",
        generator_url=read_url(fields.get("generatorURL"), f"{field}.generatorURL", notes),
        received_at=received_at,
    )


def _of_grafana(fields: Mapping[str, JsonValue]) -> dict[str, str]:
    """Convert Grafana's additional fields into annotations.

    The fields hold links and the values that triggered the alert.
    """
    read = {
        name: address
        for field, name in _GRAFANA_LINKS.items()
        if isinstance(address := fields.get(field), str) and address.startswith(("https://", "http://"))
    }
    values = fields.get("values")
    if isinstance(values, dict) and values:
        read["values"] = ", ".join(f"{name} = {convert_json_to_text(value)}" for name, value in values.items())
    return read


ALERT_SCHEMA: JsonValue = {
    "type": "object",
    "required": ["labels"],
    "properties": {
        "status": {"type": "string", "example": "firing"},
        "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        "annotations": {"type": "object", "additionalProperties": {"type": "string"}},
        "startsAt": {"type": "string", "format": "date-time"},
        "endsAt": {"type": "string", "format": "date-time"},
        "generatorURL": {"type": "string"},
    },
    "example": {
        "status": "firing",
        "labels": {"alertname": "HighErrorRate", "service": "checkout", "severity": "critical"},
        "annotations": {"summary": "5 % of checkouts fail"},
        "startsAt": "2026-01-31T12:00:00Z",
    },
}
ENDPOINT = AlertEndpoint(
    path="/api/alerts/alertmanager",
    takes="webhooks from Alertmanager or Grafana",
    about="Accepts any version of the webhook payload. Unknown keys are allowed.",
    bodies={
        "application/json": {
            "type": "object",
            "required": ["alerts"],
            "properties": {"alerts": {"type": "array", "items": ALERT_SCHEMA}},
        }
    },
    read=lambda post: parse_alertmanager(post.body, post.received_at),
)
