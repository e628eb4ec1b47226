"""Reads the alerts that Prometheus and amtool post to an Alertmanager, `POST /api/v2/alerts`.

The format is `postableAlerts` in Alertmanager's OpenAPI. A firing alert has an `endsAt` in the future and is sent again
about every minute. An alert whose `endsAt` has passed is resolved. Only the clock of the alert's environment can tell
whether that time has passed, so this parser marks all alerts as firing, and the intake resolves them later.
"""

from datetime import datetime
from functools import partial

from pydantic import JsonValue

from incident_commander.core.alert import Alert

from ..parsing.bad_alert import Parsed
from ..parsing.fields import read_annotations, read_ends_at, read_labels, read_object, read_start_time, read_url
from ..parsing.labels import compute_fingerprint, find_service_in_labels
from ..parsing.limits import MAX_LABELS, RESOLVE_TIMEOUT
from ..parsing.lists import read_alerts, read_list
from ..parsing.other_formats import build_wrong_endpoint_error
from ..words.severity import determine_severity, note_unknown_severity
from .alertmanager import ALERT_SCHEMA, UNNAMED
from .endpoint import AlertEndpoint


def parse_prometheus(body: JsonValue, received_at: datetime) -> Parsed:
    """Read an array of alerts. Unknown keys are accepted.

    As in Alertmanager, an alert without `startsAt` starts when it is received, and an alert without `endsAt` ends after
    RESOLVE_TIMEOUT unless it is sent again.

    Raises:
        BadAlert: the body is not such an array.
    """
    if not isinstance(body, list):
        raise build_wrong_endpoint_error(body, "a JSON array of alerts, as Prometheus does")
    return read_alerts(read_list(body, "body"), "", partial(_read, received_at))


def _read(received_at: datetime, entry: JsonValue, field: str, notes: list[str]) -> Alert:
    fields = read_object(entry, field)
    labels = read_labels(fields.get("labels"), f"{field}.labels", MAX_LABELS, notes)
    note_unknown_severity(labels, field, notes)
    ends_at = read_ends_at(fields.get("endsAt"), f"{field}.endsAt", received_at, notes)
    return Alert(
        fingerprint=compute_fingerprint(labels),
        name=labels.get("alertname", UNNAMED),
        service=find_service_in_labels(labels),
        severity=determine_severity(labels),
        status="firing",
        labels=labels,
        annotations=read_annotations(fields.get("annotations"), f"{field}.annotations", notes),
        starts_at=read_start_time(fields.get("startsAt"), f"{field}.startsAt", received_at, notes),
        ends_at=ends_at or received_at + RESOLVE_TIMEOUT,
        source="prometheus",
        generator_url=read_url(fields.get("generatorURL"), f"{field}.generatorURL", notes),
        received_at=received_at,
    )


ENDPOINT = AlertEndpoint(
    path="/api/v2/alerts",
    takes="alerts from Prometheus or amtool",
    about="Accepts an array of alerts in the format of Alertmanager's API version 2.",
    bodies={"application/json": {"type": "array", "items": ALERT_SCHEMA}},
    read=lambda post: parse_prometheus(post.body, post.received_at),
)
