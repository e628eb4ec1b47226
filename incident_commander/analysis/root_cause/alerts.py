"""Determines the kind of problem that each firing alert reports, and when the alert's metric began to change."""

from dataclasses import dataclass

import numpy as np

from ...domain.findings import FaultKind
from ...domain.telemetry import AlertSignal, FloatArray
from ..anomalies.deviations import clean, deviation_of_each
from ..meaning.metric_kinds import words_in
from ..weights import fault_named
from ..words import amount, quoted

_LONG_SECONDS = 240.0
"""The minimum time that a metric must have been past its threshold when its alert fires in order to count as steady.

A steady metric must also have been past the threshold since its first sample.
"""
_MOST_READ = 300


@dataclass(frozen=True, slots=True)
class ReadAlert:
    """A firing alert and the conclusions drawn from it.

    Attributes:
        fault: The kind of fault that the alert reports, or `unknown` for a symptom such as errors or latency.
        onset: When its metric began to change, in seconds since the epoch, or None if it did not change or was not
            read.
        is_beyond: Whether its metric is currently past the threshold, or None if the value or the threshold is unknown.
        is_steady: Whether its metric has stayed past the threshold, unchanged, throughout the available data.
        sentence: A description of the alert, including the metric's value.
    """

    alert: AlertSignal
    fault: FaultKind
    onset: float | None
    is_beyond: bool | None
    is_steady: bool
    sentence: str


def read_alert(alert: AlertSignal, data_begins: float, is_queue: bool = False) -> ReadAlert:
    """Interpret an alert.

    `data_begins` is the time of the earliest sample of any metric, in seconds since the epoch.
    """
    fault, subject = _reported(alert, is_queue), f"The alert {quoted(alert.name, 80)}" if alert.name else "An alert"
    fired = f"{subject} fired at {alert.fired_at:%H:%M} UTC"
    series = alert.series
    times, values = clean(series.timestamps, series.values) if series else (np.empty(0), np.empty(0))
    if series is None or not values.size:
        said = f"{fired}: {quoted(alert.text, 160)}." if alert.text else f"{fired}."
        return ReadAlert(alert, fault, None, None, False, f"{fired}. {alert.finding}" if alert.finding else said)
    (moved,) = deviation_of_each((series,))
    onset = moved.onset if moved is not None and moved.ongoing else None
    beyond = beyond_threshold(alert, values)
    if onset is None and beyond is not None and beyond[-1]:
        # The last crossing; a series such as an error ratio may not exist before it.
        crossed = float(times[np.flatnonzero(~beyond)[-1] + 1]) if not beyond.all() else float(times[0])
        onset = crossed if crossed > data_begins + max(series.reach, _LONG_SECONDS / 2) else None
    is_beyond = None if beyond is None else bool(beyond[-1])
    is_steady = bool(is_beyond) and onset is None and times[0] < alert.fired_at.timestamp() - _LONG_SECONDS
    limit = "" if alert.threshold is None else f", and its threshold is {amount(alert.threshold, series.unit)}"
    said = alert.finding or f"Its value is {amount(float(values[-1]), series.unit)}{limit}."
    return ReadAlert(alert, fault, onset, is_beyond, is_steady, f"{fired}. {said}")


def beyond_threshold(alert: AlertSignal, values: FloatArray) -> np.ndarray | None:
    """Return which values reach an alert's threshold, or None if the threshold is unknown."""
    if alert.threshold is None or alert.direction is None:
        return None
    return values >= alert.threshold if alert.direction == "above" else values <= alert.threshold


def _reported(alert: AlertSignal, is_queue: bool) -> FaultKind:
    """Infer the kind of fault that an alert reports.

    The alert's name is tried first, then the metrics in its rule, and finally its text, which is the least reliable.
    """
    own = set(words_in(alert.service or ""))
    for text in (alert.name, " ".join(alert.metrics), alert.text.replace(alert.service or "\0", "")):
        words = words_in(text[:_MOST_READ])
        # In `CacheServiceDown` of cache-service, `cache` is a name and not the resource.
        named = len(own) > 1 and own <= set(words)
        if fault := fault_named("alerts", " ".join(word for word in words if not (named and word in own))):
            return fault
    # What else grows beyond a limit in a queue is its content, whatever the exporter calls it.
    return "queue_backlog" if is_queue and alert.direction == "above" else "unknown"
