"""Reads the alert of a case from alert.json, the only required file."""

from collections.abc import Sequence
from pathlib import Path

from incident_commander.core.base import ServiceName, UtcDatetime, Value
from incident_commander.core.telemetry import AlertSignal, MetricSeries

from ..fields import (
    SERVICES,
    coerce_number,
    coerce_text,
    format_field_value,
    list_unused_fields,
    parse_service_field,
    parse_time_field,
    pick_field,
)
from .documents import CaseFolderError, UnusableFile, read_object

FILE = "alert.json"
_TIMES = ("fired_at", "firedAt", "starts_at", "startsAt", "started_at", "triggered_at", "timestamp", "time", "at")
_METRICS = ("metric", "metric_name")
_OBSERVED = ("observed", "value", "current_value")
_SUMMARIES = ("summary", "description", "title", "message")
_NAMES = ("alertname", "name", "alert", "monitor", "rule")
_REMEDY = 'give one JSON object with at least "fired_at" (such as "2026-01-31T12:00:00Z") and "service"'


class CaseAlert(Value):
    """The alert of a recorded incident.

    Attributes:
        service: The alert's service, or None if the alert does not specify one.
        threshold: The limit that the metric crossed. Both `threshold` and `observed` are in the metric's unit.
        other: All other fields, as (name, text) pairs.
    """

    service: ServiceName | None
    metric: str = ""
    threshold: float | None = None
    observed: float | None = None
    fired_at: UtcDatetime
    severity: str = ""
    summary: str = ""
    other: tuple[tuple[str, str], ...] = ()

    def signal(self, metrics: Sequence[MetricSeries]) -> AlertSignal:
        """Return the alert as a signal. The signal includes a series if exactly one of `metrics` matches the alert."""
        other = dict(self.other)
        own = [each for each in metrics if each.metric == self.metric and self.service in (None, each.service)]
        excess = 0.0 if self.observed is None or self.threshold is None else self.observed - self.threshold
        return AlertSignal(
            name=next((other[key] for key in _NAMES if other.get(key)), self.metric),
            service=self.service,
            fired_at=self.fired_at,
            text=self.summary,
            labels=self.other,
            metrics=(self.metric,) if self.metric else (),
            series=own[0] if len(own) == 1 else None,
            threshold=self.threshold,
            direction="above" if excess > 0 else "below" if excess < 0 else None,
        )


def read_alert(path: Path) -> CaseAlert:
    """Read the alert from a file.

    Raises:
        CaseFolderError: The file is missing, is not a JSON object, or does not say when the alert fired.
    """
    try:
        fields = read_object(path)
    except UnusableFile as error:
        raise CaseFolderError(f"{path}: {error}; {_REMEDY}") from error
    fired_at = parse_time_field(pick_field(fields, _TIMES))
    if fired_at is None:
        given = pick_field(fields, _TIMES)
        raise CaseFolderError(f'{path}: "fired_at" is {format_field_value(given)}, which is not a time; {_REMEDY}')
    used = (*_TIMES, *SERVICES, *_METRICS, "threshold", *_OBSERVED, "severity", *_SUMMARIES)
    return CaseAlert(
        service=parse_service_field(pick_field(fields, SERVICES)),
        metric=coerce_text(pick_field(fields, _METRICS)),
        threshold=coerce_number(fields.get("threshold")),
        observed=coerce_number(pick_field(fields, _OBSERVED)),
        fired_at=fired_at,
        severity=coerce_text(fields.get("severity")),
        summary=coerce_text(pick_field(fields, _SUMMARIES)),
        other=list_unused_fields(fields, used),
    )
