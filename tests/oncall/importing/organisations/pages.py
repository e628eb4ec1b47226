"""Example alerts, with whom the old tool would page first."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class ExpectedPage:
    """An alert sent at `at` to an integration, and the first step's targets.

    `format` is "opsgenie", "pagerduty" (Events API v2), "alertmanager" or "webhook". `targets` holds names of
    schedules and teams, and people's email addresses, because people's names are not unique. It is empty when the
    old tool would page nobody. `service` and `team` say where the alert ends up, if anywhere.
    """

    why: str
    integration: str
    format: str
    payload: dict
    at: datetime
    targets: list[str]
    team: str | None = None
    service: str | None = None
    key: str | None = None


def alertmanager(at, **labels):
    """A Prometheus Alertmanager notification with one firing alert."""
    annotations = {"summary": f"{labels['alertname']} is firing"}
    alert = {
        "status": "firing",
        "labels": labels,
        "annotations": annotations,
        "startsAt": at.isoformat(),
        "endsAt": "0001-01-01T00:00:00Z",
        "generatorURL": "https://prometheus.example.com/graph",
        "fingerprint": labels["alertname"].encode().hex()[:16],
    }
    return {
        "version": "4",
        "status": "firing",
        "receiver": "oncall",
        "truncatedAlerts": 0,
        "alerts": [alert],
        "groupKey": f'{{}}:{{alertname="{labels["alertname"]}"}}',
        "groupLabels": {"alertname": labels["alertname"]},
        "commonLabels": labels,
        "commonAnnotations": annotations,
        "externalURL": "https://alertmanager.example.com",
    }
