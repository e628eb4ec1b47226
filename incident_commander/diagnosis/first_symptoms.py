"""Dates the first symptoms of an incident, so that a later change is treated as a response and not as the cause."""

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import AlertSignal, Change, FloatArray, MetricSeries, Observations

from .anomalies.deviations import clean_series
from .anomalies.excursions import find_true_ranges
from .call_graph import find_reachable_services
from .meaning.metric_kinds import infer_metric_meaning

_MINUTE_SECONDS = 60.0
_SLACK_SECONDS = 90.0
"""How long after a symptom its cause may be dated: one minute for a metric's period, and the rest for clock skew."""
_RESPONSE_SECONDS = 300.0
"""How long after the last error a change still counts as a response to the errors."""
_SAME_WAVE_SECONDS = 300.0
"""An alert that fired more than this long before the present wave of alerts belongs to an earlier problem."""
_MIN_SHARE_TO_THRESHOLD = 0.5
"""An alert's metric shows a symptom once it has moved this share of the way from its usual value to the threshold."""
_FULL_SCALE_BY_UNIT = {"ratio": 1.0, "percent": 100.0}
_MIN_FAILING_SHARE = 0.05
"""Errors are a symptom once this share of the requests fails. Fewer could be routine, and must not clear a change."""
_MIN_TIMES_USUAL = 3.0
"""The share must also be this many times its usual value, because some services always have many errors."""
_MIN_SHARE_OF_PEAK = 0.1
"""It must also reach this share of its peak, so that a small earlier problem does not date a large one."""
_USUAL_QUANTILE = 0.9
"""The quantile of the first half of a series that is its usual value. It is high, so that it covers routine bursts."""
_MIN_FAILING_SECONDS = 60.0
"""A shorter period of errors may be a blip."""
_MIN_RESTING_SAMPLES = 3
"""A metric that equals the threshold this many times in a row is not on its way past it."""
_MIN_SAMPLES = 10
"""A shorter series does not show what is usual."""


@dataclass(frozen=True, slots=True)
class SymptomSpan:
    """The time during which a service had a symptom, in seconds since the epoch."""

    service: ServiceName | None
    start: float
    end: float = math.inf


@dataclass(frozen=True, slots=True)
class FirstSymptoms:
    """When the services of an incident clearly had a problem. Times are seconds since the epoch.

    Attributes:
        alerts: The symptom behind each alert, which usually begins minutes before the alert fires.
        errors: The periods in which a service's own requests failed, with or without an alert.
        callees: The services that each service calls.
    """

    alerts: Sequence[SymptomSpan] = ()
    errors: Sequence[SymptomSpan] = ()
    callees: Mapping[ServiceName, frozenset[ServiceName]] = field(default_factory=dict)

    def before(self, at: float, services: Collection[ServiceName]) -> float | None:
        """Return when the problem around some services began, if that was clearly before `at`. Otherwise None."""
        alerts = [each for each in self.alerts if self._is_connected(each.service, services)] or self.alerts
        errors = [each for each in self.errors if each.service in services and at <= each.end + _RESPONSE_SECONDS]
        first = min((each.start for each in (*alerts, *errors)), default=math.inf)
        return first if is_clearly_after(at, first) else None

    def precede(self, change: Change) -> bool:
        """Return whether the problem had clearly begun when a change started to take effect."""
        started = min((change.at, *(step.finished for step in change.steps)))
        return self.before(started.timestamp(), [change.service] if change.service else []) is not None

    def _is_connected(self, alerting: ServiceName | None, services: Collection[ServiceName]) -> bool:
        if alerting is None or alerting in services:
            return True
        dependencies = find_reachable_services(alerting, self.callees)
        return any(name in dependencies or alerting in find_reachable_services(name, self.callees) for name in services)


def is_clearly_after(at: float, symptom: float) -> bool:
    """Return whether a time is too long after a symptom for a metric's period or clock skew to explain the order."""
    return at > symptom + _SLACK_SECONDS


def find_step_from_threshold(alert: AlertSignal, values: FloatArray) -> int | None:
    """Return the index at which a value that rested exactly on an alert's threshold first passed it, or None.

    Such a value is healthy, even if it is unusual. An alarm for fewer than 4 tasks is quiet after a scale-in to 4.
    """
    if alert.threshold is None or alert.direction is None:
        return None
    past = np.flatnonzero(values > alert.threshold if alert.direction == "above" else values < alert.threshold)
    if not past.size or past[0] < _MIN_RESTING_SAMPLES:
        return None
    first = int(past[0])
    return first if np.all(values[first - _MIN_RESTING_SAMPLES : first] == alert.threshold) else None


def find_alert_spans(alerts: Iterable[AlertSignal], telemetry: Observations) -> list[SymptomSpan]:
    """Return the symptoms behind the present wave of alerts."""
    earliest = telemetry.onset_hint.timestamp() - _SAME_WAVE_SECONDS
    return [
        SymptomSpan(each.service, find_symptom_start(each)) for each in alerts if each.fired_at.timestamp() >= earliest
    ]


def find_error_spans(metrics: Iterable[MetricSeries]) -> list[SymptomSpan]:
    """Return the periods in which a clear share of a service's requests failed.

    The anomaly detector is no help here, because it ignores a short period that a responder has already ended.
    """
    return [span for series in metrics if _is_error_ratio(series) for span in _failing_spans(series)]


def _is_error_ratio(series: MetricSeries) -> bool:
    return series.unit in _FULL_SCALE_BY_UNIT and infer_metric_meaning(series.metric, series.unit).kind == "errors"


def _failing_spans(series: MetricSeries) -> Iterator[SymptomSpan]:
    times, values = clean_series(series.timestamps, series.values)
    if values.size < _MIN_SAMPLES:
        return
    usual = float(np.quantile(values[: values.size // 2], _USUAL_QUANTILE))
    threshold = max(
        _MIN_FAILING_SHARE * _FULL_SCALE_BY_UNIT[series.unit],
        _MIN_TIMES_USUAL * usual,
        _MIN_SHARE_OF_PEAK * float(values.max()),
    )
    for first, end in find_true_ranges(values >= threshold):
        if times[end - 1] - times[first] >= _MIN_FAILING_SECONDS:
            yield SymptomSpan(series.service, start=_latest_start(times, first), end=float(times[end - 1]))


def find_symptom_start(alert: AlertSignal) -> float:
    """Return when an alert's metric began to move towards its threshold or, if that is unknown, when it fired."""
    fired = alert.fired_at.timestamp()
    if alert.series is None or alert.threshold is None or alert.direction is None:
        return fired
    times, values = clean_series(alert.series.timestamps, alert.series.values)
    sign = 1 if alert.direction == "above" else -1  # With this sign, higher is always worse.
    values = sign * values[times <= fired]
    threshold = sign * alert.threshold
    breaches = np.flatnonzero(values >= threshold)
    if not breaches.size:
        return fired
    if (step := find_step_from_threshold(alert, values * sign)) is not None:
        return min(fired, _latest_start(times, step))
    usual = min(float(np.median(values)), threshold)
    symptom_level = usual + _MIN_SHARE_TO_THRESHOLD * (threshold - usual)
    normal_samples = np.flatnonzero(values[: breaches[-1]] < symptom_level)
    if not normal_samples.size:
        return fired
    return min(fired, _latest_start(times, int(normal_samples[-1]) + 1))


def _latest_start(times: FloatArray, index: int) -> float:
    """Return the time of a sample, moved to the last minute of its period. Some sources date a period by its start."""
    period = float(np.median(np.diff(times))) if times.size > 1 else 0.0
    return float(times[index]) + max(0.0, period - _MINUTE_SECONDS)
