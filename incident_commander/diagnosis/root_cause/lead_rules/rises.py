"""Measures how fast a series rose, and whether a rise stands out from the series' earlier variation."""

import math
from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.diagnosis.anomalies.deviations import clean_series
from incident_commander.diagnosis.anomalies.medians import compute_running_median

_MIN_SAMPLES = 20
"""With fewer samples, the usual level cannot be told apart from the current one."""
_RECENT_SAMPLES = 5
"""The number of latest samples whose median is the current level."""
_SMOOTHING_SAMPLES = 3
"""The width of the running median, which is the least that removes a single spike."""
_RISE_START_SHARE = 0.1
"""The share of a rise at which it starts, by the usual definition of rise time."""
_RISE_END_SHARE = 0.9
"""The share of a rise at which it ends, by the usual definition of rise time."""

_BASELINE_SECONDS = 600.0
"""The period before a rise whose median is the earlier level. It is long, so that the level is stable."""
_RECENT_SECONDS = 120.0
"""The period whose median is the later level. It is short, so that a new rise shows."""
_MIN_MEDIAN_SAMPLES = 3
"""With fewer samples, a single outlier would move a median."""
_MIN_COMPARISONS = 4
"""The number of earlier periods that are needed to estimate how much the growth usually varies."""
_MIN_GROWTH_SPREAD = 0.01
"""The least standard deviation of the logarithm of growth, so that a flat series does not magnify a tiny change."""


@dataclass(frozen=True, slots=True)
class Rise:
    """The rise of a series to its current value.

    Attributes:
        factor: The current value as a multiple of the usual one.
        added: The difference from the usual value, in the series' unit.
        seconds: The time from 10% to 90% of the rise.
        start: When 10% of the rise was reached, in seconds since the epoch.
    """

    factor: float
    added: float
    seconds: float
    start: float


def measure_rise(series: MetricSeries) -> Rise | None:
    """Return the rise of a series from its usual value, or None if it did not rise or has too few points."""
    times, values = clean_series(series.timestamps, series.values)
    if values.size < _MIN_SAMPLES:
        return None
    usual = float(np.median(values[: values.size // 2]))
    current = float(np.median(values[-_RECENT_SAMPLES:]))
    if current <= usual or usual <= 0:
        return None
    progress = (compute_running_median(values, _SMOOTHING_SAMPLES) - usual) / (current - usual)
    end = int(np.argmax(progress >= _RISE_END_SHARE))
    at_baseline = np.flatnonzero(progress[:end] < _RISE_START_SHARE)
    start = int(at_baseline[-1]) if at_baseline.size else 0
    return Rise(
        factor=current / usual,
        added=current - usual,
        seconds=float(times[end] - times[start]),
        start=float(times[start]),
    )


def compute_growth_z_score(summands: list[MetricSeries], since: float) -> float | None:
    """Return how unusual the growth of a sum of series since a time is, in standard deviations.

    The growth is compared with the growth over earlier periods of the same length. The result is None if there is too
    little data for that.
    """
    total = _sum_of(summands)
    if total is None:
        return None
    times, values = total
    step_seconds = float(np.median(np.diff(times)))
    baseline_samples = max(_MIN_MEDIAN_SAMPLES, round(_BASELINE_SECONDS / step_seconds))
    recent_samples = max(_MIN_MEDIAN_SAMPLES, round(_RECENT_SECONDS / step_seconds))
    onset_index = int(np.searchsorted(times, since))
    period_samples = times.size - 1 - onset_index
    if period_samples < recent_samples or onset_index < baseline_samples:
        return None

    def log_growth(start: int) -> float:
        end = start + period_samples + 1
        before = np.median(values[start - baseline_samples : start])
        after = np.median(values[end - recent_samples : end])
        return math.log(float(after / before))

    earlier_starts = range(baseline_samples, onset_index - period_samples, max(1, recent_samples // 2))
    if len(earlier_starts) < _MIN_COMPARISONS:
        return None
    earlier_growth = [log_growth(start) for start in earlier_starts]
    spread = max(float(np.std(earlier_growth, ddof=1)), _MIN_GROWTH_SPREAD)
    return (log_growth(onset_index) - float(np.mean(earlier_growth))) / spread


def _sum_of(summands: list[MetricSeries]) -> tuple[FloatArray, FloatArray] | None:
    """Return the times and the sum of several series.

    The result is None if they are too short, if their sample times differ, or if the sum is not always positive.
    """
    if not summands:
        return None
    samples = [clean_series(series.timestamps, series.values) for series in summands]
    times, _ = samples[0]
    if times.size < _MIN_SAMPLES or not all(np.array_equal(other_times, times) for other_times, _ in samples):
        return None
    total: FloatArray = np.sum([values for _, values in samples], axis=0)
    return (times, total) if float(total.min()) > 0 else None
