"""Lets matchers refer to the fields of Opsgenie alerts and PagerDuty events, as in `opsgenie:tags="database"`.

These fields are stored in annotations. They are not labels, so they have no effect on fingerprints or grouping. For an
alert from another endpoint, a field has the value of the closest label, or the alert's name.
"""

import json
import re
from collections.abc import Mapping
from contextlib import suppress

from incident_commander.alerts.opsgenie.alerts import ALIAS, DETAIL_PREFIX, KEY_TEAM, extract_opsgenie_details
from incident_commander.core.alert import INTEGRATION_ANNOTATION, INTEGRATION_LABEL, SENT_PAYLOAD, Alert

from .payload_fields import PAYLOAD_PREFIX, build_example_payload

PREFIXES = ("opsgenie:", "pagerduty:")
TEAM = "opsgenie:team"
INTEGRATION = "oncall:integration"
"""The integration at whose URL an alert arrived. Except in a mute, another alert can name one in a label."""
KEY_DIGITS = 12
"""The number of hex digits of a routing key's hash that are stored with an alert."""
_PAGERDUTY_PLACE = re.compile(r"(?:^|, )(source|component|group|class) = ")


def read_sent_field(
    label: str, name: str, labels: Mapping[str, str], annotations: Mapping[str, str]
) -> tuple[str, ...]:
    """Return the values of a field whose label has one of the `PREFIXES`, for the alert with this name."""
    tool, _, field = label.partition(":")
    read = _opsgenie if tool == "opsgenie" else _pagerduty
    return tuple(filter(None, read(field, name, labels, annotations)))


def apply_example_fields(alert: Alert) -> Alert:
    """Return an example alert as if it had been sent as its labels `oncall:integration` and `payload:PATH` say.

    Raises:
        ValueError: A field of the payload has a filter.
    """
    if name := alert.labels.get(INTEGRATION):
        labels, annotations = {INTEGRATION_LABEL: name}, {INTEGRATION_ANNOTATION: name}
        alert = alert.updated({"labels": alert.labels | labels, "annotations": alert.annotations | annotations})
    if name or any(label.startswith(PAYLOAD_PREFIX) for label in alert.labels):
        return alert.updated({"originals": {SENT_PAYLOAD: build_example_payload(alert.labels, alert.annotations)}})
    return alert


def split_annotations_by_team(annotations: Mapping[str, str]) -> list[Mapping[str, str]]:
    """Return a copy of an alert's annotations for each of its teams, or none unless it has several teams."""
    if KEY_TEAM in annotations or len(teams := _responding_teams(annotations)) <= 1:
        return []
    return [{**annotations, "opsgenie_responders": json.dumps([team])} for team in teams]


def _opsgenie(field: str, name: str, labels: Mapping[str, str], annotations: Mapping[str, str]) -> list[str | None]:
    details = extract_opsgenie_details(annotations) if ALIAS in annotations else labels
    match field:
        case "team":
            return _teams(labels, annotations)
        case "message":
            return [annotations.get("summary", name)]
        case "description":
            return [annotations.get("description")]
        case "tags" | "actions":
            return [each for each in _parse_list_annotation(annotations, field) if isinstance(each, str)]
        case "detail-keys" | "detail-values":
            return [*(details if field == "detail-keys" else details.values())]
        case _ if field.startswith(DETAIL_PREFIX):
            return [details.get(field.removeprefix(DETAIL_PREFIX))]
    return [annotations.get(f"opsgenie_{field}")]


def _teams(labels: Mapping[str, str], annotations: Mapping[str, str]) -> list[str | None]:
    """Return the names and IDs of an alert's teams. As in Opsgenie, the team that owns the key takes precedence."""
    if KEY_TEAM in annotations:
        return [annotations[KEY_TEAM]]
    teams = _responding_teams(annotations)
    return [str(team[key]) for team in teams for key in ("name", "id") if key in team] or [labels.get("team")]


def _responding_teams(annotations: Mapping[str, str]) -> list[dict[str, object]]:
    responders = [each for each in _parse_list_annotation(annotations, "responders") if isinstance(each, dict)]
    return [each for each in responders if each.get("type") == "team"]


def _parse_list_annotation(annotations: Mapping[str, str], field: str) -> list[object]:
    # Another endpoint can store any text under the same name.
    with suppress(ValueError, RecursionError):
        if isinstance(listed := json.loads(annotations.get(f"opsgenie_{field}", "[]")), list):
            return listed
    return []


def _pagerduty(field: str, name: str, labels: Mapping[str, str], annotations: Mapping[str, str]) -> list[str | None]:
    # The labels of an event from Alertmanager or Grafana are those of its alerts, and its own fields are set aside.
    set_aside = annotations.get("labels of the event")
    match field:
        case "key":
            return [annotations.get("pagerduty_integration", "")[-KEY_DIGITS:]]
        case "dedup_key":
            return [annotations.get("pagerduty_dedup_key")]
        case "summary":
            return [name if set_aside is None else annotations.get("summary")]
        case _ if field.startswith(DETAIL_PREFIX):
            detail = field.removeprefix(DETAIL_PREFIX)
            return [annotations.get(detail) or labels.get(detail)]
    if set_aside is None:
        return [labels.get(field)]
    _, *parts = _PAGERDUTY_PLACE.split(set_aside)
    return [dict(zip(parts[::2], parts[1::2], strict=True)).get(field)]
