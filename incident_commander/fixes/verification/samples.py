"""Reads the samples of a metric for a check, allowing for metrics that are sampled rarely."""

from datetime import datetime
from typing import NamedTuple

import numpy as np

from incident_commander.core.telemetry import MetricSeries
from incident_commander.diagnosis.anomalies.deviations import clean_series

MIN_SAMPLES = 3
"""The minimum number of samples before a deadline. Deadlines are extended for metrics that are sampled rarely."""
UP_OR_DOWN_METRICS = frozenset(("probe_success_ratio", "probe_success", "instances"))
"""The metrics of blackbox checks and of Prometheus's `up`. With several targets, they are not just 0 or 1."""
_MIN_SAMPLES_FOR_INTERVAL = 8
"""With fewer samples, gaps could be mistaken for the sampling interval, so the interval is not estimated."""
_MAX_SAMPLE_AGE_SECONDS = 300.0
"""A metric whose newest sample is older than this has no current value. Prometheus has the same default."""
_CURRENT_VALUE_SECONDS = 120.0
"""The current value is the median over this period, so that one spike does not set a threshold."""


class MetricSample(NamedTuple):
    """The value of a metric at a time, which is in seconds since the epoch."""

    at: float
    value: float


def compute_current_value(series: MetricSeries | None, now: datetime) -> float | None:
    """Return the median of the newest samples, or None if there are no recent samples."""
    if series is None:
        return None
    times, values = clean_series(series.timestamps, series.values)
    is_past = times <= now.timestamp()
    times, values = times[is_past], values[is_past]
    if times.size == 0 or now.timestamp() - times[-1] > extend_period_for_samples(series, _MAX_SAMPLE_AGE_SECONDS):
        return None
    return float(np.median(values[times >= times[-1] - _CURRENT_VALUE_SECONDS]))


def select_samples_between(series: MetricSeries | None, after: float, until: float) -> list[MetricSample]:
    """Return the samples between two times, which are in seconds since the epoch. Only `until` is included."""
    if series is None:
        return []
    times, values = clean_series(series.timestamps, series.values)
    is_inside = (times > after) & (times <= until)
    return [
        MetricSample(at, value) for at, value in zip(times[is_inside].tolist(), values[is_inside].tolist(), strict=True)
    ]


def extend_period_for_samples(series: MetricSeries | None, seconds: float) -> float:
    """Return a period in seconds, extended if necessary to contain `MIN_SAMPLES` samples of a metric."""
    if series is None or series.timestamps.size < _MIN_SAMPLES_FOR_INTERVAL:
        return seconds
    interval = float(np.median(np.diff(series.timestamps)))
    return max(seconds, MIN_SAMPLES * interval)


def is_down_signal(series: MetricSeries) -> bool:
    """Return whether a metric's last sample says that no instance of its service answers."""
    return series.metric in UP_OR_DOWN_METRICS and series.values[-1:].tolist() == [0]
