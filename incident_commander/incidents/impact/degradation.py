"""Estimates lower and upper bounds for the share of a service's requests that were lost at each moment.

Failed requests are certainly lost. Slow requests, missing traffic and periods without data may indicate losses, so they
raise only the upper bound.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray, MetricSeries

NOTICEABLE_SHARE = 0.01
"""An error rate above this value is never treated as normal for a service."""
SLOW_FACTOR, MIN_SLOW_MS = 2.0, 500.0
"""The thresholds at which requests count as slow.

Latency is slow if it exceeds both half a second and twice the usual latency. The usual latency is the highest baseline
among the latency metrics.
"""
_HELD_SECONDS = 30.0
"""How long the newest sample is assumed to remain valid, unless the sampling interval is longer."""
_LATENCIES = ("latency_p99_ms", "latency_mean_ms", "latency_average_ms", "latency_p50_ms")


@dataclass(frozen=True, slots=True)
class LossCurve:
    """The bounds of the share of lost requests over time. Each array is float[n_times] in [0, 1].

    Attributes:
        seen: The upper bound that the available metrics show.
        high: The same as `seen`, but 1 where failures or latency were not measured.
        measured: 1 where failures were measured, and 0 elsewhere.
    """

    low: FloatArray
    seen: FloatArray
    high: FloatArray
    measured: FloatArray

    def within(self, counted: FloatArray) -> LossCurve:
        """Return a copy of the curve with no loss wherever `counted` is 0."""
        return LossCurve(self.low * counted, self.seen * counted, self.high * counted, self.measured)


def compute_loss_curve(series: Sequence[MetricSeries], times: FloatArray, alerted_at: float) -> LossCurve:
    """Return a service's loss curve at `times` (seconds since the epoch).

    Samples before `alerted_at` form the baseline.
    """

    def at(metric: str) -> FloatArray:
        return _at([each for each in series if each.metric == metric], times)

    def usual(metric: str, quantile: float) -> float:
        before = [each.values[each.timestamps < alerted_at] for each in series if each.metric == metric]
        values = np.concatenate([np.empty(0), *before])
        return float(np.quantile(values[np.isfinite(values)], quantile)) if np.isfinite(values).any() else 0.0

    errors = at("error_ratio")
    failed = np.nan_to_num(np.clip(errors - np.clip(usual("error_ratio", 0.5), 0, NOTICEABLE_SHARE), 0, 1))

    # The lower quartile is still a healthy value if the trouble began well before the alert.
    limit = max(MIN_SLOW_MS, SLOW_FACTOR * max(usual(metric, 0.25) for metric in _LATENCIES))
    p99, mean, average, p50 = (at(metric) for metric in _LATENCIES)
    slowest = np.where(np.isnan(p99), np.fmax(np.fmax(mean, average), p50), p99)
    slow = np.where(slowest > limit, np.where(p50 <= limit, 0.5, 1.0), 0.0)

    rate, usual_rate = at("request_rate"), usual("request_rate", 0.5)
    away = np.where(rate < usual_rate / 2, 1 - rate / (usual_rate or 1), 0.0)

    seen = np.clip(failed + slow + away, 0, 1)
    high = np.where(np.isnan(errors) | np.isnan(slowest), 1.0, seen)
    return LossCurve(failed, seen, high, (~np.isnan(errors)).astype(np.float64))


def compute_worst_curve(curves: Sequence[LossCurve]) -> LossCurve:
    """Return the pointwise maximum of several curves."""
    return LossCurve(*np.max([(each.low, each.seen, each.high, each.measured) for each in curves], axis=0))


def _at(series: Sequence[MetricSeries], times: FloatArray) -> FloatArray:
    """Return the values of a series at `times`, with NaN where there is no nearby sample.

    Each sample applies to the interval that ends at the sample's timestamp.
    """
    found = np.full(times.shape, np.nan)
    for each in series:
        valid = np.isfinite(each.values)
        stamps, values = each.timestamps[valid], each.values[valid]
        if not stamps.size:
            continue
        # Two samples on either side of a long gap must not cover it, so the spacing counts only among several.
        step = max(_HELD_SECONDS, float(np.median(np.diff(stamps))) if stamps.size > 3 else 0.0)
        following = np.minimum(np.searchsorted(stamps, times), stamps.size - 1)
        near = np.abs(stamps[following] - times) <= step
        found = np.where(np.isnan(found) & near, values[following], found)
    return found
