"""Computes each sample's distance from normal for many series at once. Used by incident analysis and `streaming`.

The robust baseline of each series (median and scaled MAD, Rousseeuw & Croux 1993) comes from the quiet start of its
window. Each series is an independent row of a matrix, so ten thousand series need no more numpy calls than one.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .medians import MAD_TO_SIGMA, SMOOTHING_POINTS, compute_row_medians, compute_running_median
from .references import MIN_REFERENCE_POINTS, BoolArray, LengthArray, choose_reference_lengths

THRESHOLD = 4.0
"""A smoothed point is abnormal if it is at least this many robust deviations from the baseline."""
MAX_VALUE = 1e150
"""Values above this are treated as missing, because they would overflow in calculations."""
_MAX_DISTANCE = 50.0
"""Larger distances, in robust deviations, are clipped, so that one extreme point cannot outweigh a lasting change."""
_MIN_ABNORMAL_POINTS = 2
"""A single abnormal point may be a blip."""
_MAX_SMOOTHED_SECONDS = 100.0
"""The longest time that the running median may span, so that a new problem is visible within two minutes."""

_MIN_SPREAD_SHARE = 0.02
"""The minimum spread, as a share of the series' range. Without it, a constant reference would have a spread of zero."""
_ROUNDING_ERROR = 1e-12
"""A series is constant if its range is no more than this share of its values."""
_TAIL_QUANTILE = 0.95
"""The quantile of the distances from the baseline that reveals heavy tails, which the MAD ignores."""
_TAIL_SIGMAS = 1.96
"""The value of that quantile in a normal distribution, in standard deviations."""
_REFERENCE_PARTS = 8
"""The number of equal parts of a reference. Its usual range covers the values reached in two non-adjacent parts."""
_MAX_DISTANCE_IN_RANGE = 2.0
"""The limit on the distance of a value inside the usual range, in robust deviations. Chosen with `bench nab`."""
_DISTANCE_PER_RANGE = 8.0
"""How much that limit grows for each width of the range that a value lies outside it. Chosen with `bench nab`."""

_MAX_SHORT_SERIES_MINUTES = 30
"""A series that spans at most this long might be abnormal from its first sample."""
_STEADY_POINTS = 4
"""Such a series must move in one direction for this many points, which noise rarely does."""
_MAX_FIRST_STEP_SHARE = 0.9
"""If the first step covers this share of the whole change, the first sample is more likely to be an outlier."""

_MIN_LONG_REFERENCE_SECONDS = 6 * 3600.0
"""A shorter reference does not show how much a series normally drifts, so slow changes cannot be judged."""
_MIN_LONG_REFERENCE_POINTS = 100
"""Slow changes are judged on smoothed values, whose spread needs more points than that of single samples."""
_SUSTAINED_POINTS = 13
"""The number of points in the median that reveals a small, lasting shift. This is an hour of five-minute samples."""
_NEAR_THRESHOLD = THRESHOLD - 1
"""A series is only tested for a lasting shift if it stays at least this many robust deviations from its baseline."""
_DAY_SECONDS = 86_400.0
_EARLIER_DAYS_SECONDS = _DAY_SECONDS * np.arange(1, 8)
"""The offsets for comparing a sample with the same time on each of the previous seven days."""
_SAME_TIME_SECONDS = 3600.0
"""The tolerance for matching a sample with the same time on an earlier day."""


@dataclass(frozen=True, slots=True, eq=False)
class Screening:
    """The baselines of k series of n points each, and the distance of each point from its baseline.

    Attributes:
        smooth: The running medians, float64[k, n].
        baseline: The usual value of each series, in its unit, float64[k].
        spread: One robust deviation of each series, in its unit, float64[k].
        distance: The distance of `smooth` from the baseline in robust deviations, clipped to +-50, float64[k, n].
        is_abnormal: Whether each series has at least two points beyond the threshold on the same side, bool[k].
    """

    smooth: FloatArray
    baseline: FloatArray
    spread: FloatArray
    distance: FloatArray
    is_abnormal: BoolArray


class _Normal(NamedTuple):
    """The median, the robust deviation and both ends of the usual range of k references, each as float64[k, 1]."""

    baseline: FloatArray
    spread: FloatArray
    low: FloatArray
    high: FloatArray


def choose_smoothing_width(step_seconds: float) -> int:
    """Return the number of points in the running median, which is smaller if the samples are far apart."""
    for width in (SMOOTHING_POINTS, 3):
        if width * step_seconds <= _MAX_SMOOTHED_SECONDS:
            return width
    return 1


def screen_series(
    timestamps: FloatArray,
    values: FloatArray,
    floors: FloatArray,
    gauges: BoolArray,
    *,
    alerted: float | None = None,
    width: int = SMOOTHING_POINTS,
) -> Screening:
    """Compute the baselines and distances of k cleaned series of n points each.

    Args:
        timestamps: The times in seconds, ascending in each row, float64[k, n].
        values: The finite sample values, float64[k, n].
        floors: The minimum spread to assume, in each series' unit, float64[k].
        gauges: Whether a slow drift at the start of each series indicates a problem, as it does for memory but not for
            traffic, bool[k].
        alerted: The start of the first alert in seconds, if known. It is used to exclude a long-running problem from
            the baseline.
        width: The number of points in the running median.
    """
    smooth = compute_running_median(values, width)
    return compare_with_references(
        timestamps,
        values,
        smooth=smooth,
        lengths=choose_reference_lengths(timestamps, values, smooth, gauges=gauges, alerted=alerted),
        extremes=(smooth.min(axis=1, keepdims=True), smooth.max(axis=1, keepdims=True)),
        floors=floors[:, None],
        width=width,
    )


def compare_with_references(
    timestamps: FloatArray,
    values: FloatArray,
    *,
    smooth: FloatArray,
    lengths: LengthArray,
    extremes: tuple[FloatArray, FloatArray],
    floors: FloatArray | float = 0.0,
    width: int = SMOOTHING_POINTS,
) -> Screening:
    """Compare k series with their reference periods. See `screen_series` for the shared arguments.

    The distance is normally that of the smoothed value. With a long reference, the sustained level and the difference
    from the same time on earlier days are also tested, and the largest distance is used.

    Args:
        lengths: The number of points at the start of each series that form its reference, intp[k].
        extremes: The lowest and highest level of each series (float64[k, 1]), or up to each point (float64[k, n]).
    """
    normal = _normal_of_each(values, smooth, lengths, width)
    lowest, highest = extremes
    min_spread = np.maximum(_MIN_SPREAD_SHARE * (highest - lowest), floors)
    # An infinite divisor gives a constant series a distance of zero.
    min_divisor = np.where(_varies(lowest, highest), min_spread, np.inf)
    distance = _distance(smooth, normal, min_divisor)

    reference_seconds = timestamps[np.arange(len(values)), lengths - 1] - timestamps[:, 0]
    spans_a_day = reference_seconds >= _DAY_SECONDS
    may_change_slowly = (reference_seconds >= _MIN_LONG_REFERENCE_SECONDS) & (lengths >= _MIN_LONG_REFERENCE_POINTS)
    if may_change_slowly.any():
        may_change_slowly &= spans_a_day | _may_be_sustained((smooth - normal.baseline) / min_divisor)
    for row in np.flatnonzero(may_change_slowly).tolist():
        signals = [_sustained_level(smooth[row], normal.baseline[row, 0])]
        if spans_a_day[row]:
            signals.append(_difference_from_earlier_days(timestamps[row], smooth[row]))
        for signal in signals:
            distance[row] = _larger_distance(distance[row], signal, length=lengths[row], min_divisor=min_divisor[row])

    distance = np.clip(distance, -_MAX_DISTANCE, _MAX_DISTANCE)
    n_abnormal = np.maximum((distance >= THRESHOLD).sum(axis=1), (distance <= -THRESHOLD).sum(axis=1))
    return Screening(
        smooth=smooth,
        baseline=normal.baseline[:, 0],
        spread=np.maximum(normal.spread[:, 0], min_spread[:, -1]),
        distance=distance,
        is_abnormal=n_abnormal >= _MIN_ABNORMAL_POINTS,
    )


def _normal_of_each(values: FloatArray, smooth: FloatArray, lengths: LengthArray, width: int) -> _Normal:
    """Describe the reference of each series. A series that was abnormal from the start only has its first value."""
    statistics = np.empty((len(_Normal._fields), len(values), 1))
    for length in np.unique(lengths).tolist():
        rows = lengths == length
        statistics[:, rows] = _normal(values[rows, :length], smooth[rows, :length])
    normal = _Normal(*statistics)

    points_per_minute = 1 if width == 1 else 2
    minutes = values.shape[1] / points_per_minute
    is_short_and_coarse = width < SMOOTHING_POINTS and MIN_REFERENCE_POINTS + 2 < minutes <= _MAX_SHORT_SERIES_MINUTES
    if is_short_and_coarse:
        each_minute = values[:, ::points_per_minute]
        jitter = _jitter_around_trend(each_minute)
        rows = _is_abnormal_from_start(each_minute, jitter)
        normal.baseline[rows] = normal.low[rows] = normal.high[rows] = values[rows, :1]
        normal.spread[rows, 0] = jitter[rows]
    return normal


def _normal(values: FloatArray, smooth: FloatArray) -> _Normal:
    """Describe k references of the same length."""
    n_points = values.shape[1]
    baseline = compute_row_medians(values)[:, None]
    distances = np.sort(np.abs(values - baseline), axis=1)
    scaled_mad = MAD_TO_SIGMA * distances[:, n_points // 2]
    tail_spread = distances[:, int(_TAIL_QUANTILE * (n_points - 1))] / _TAIL_SIGMAS
    spread = np.maximum(scaled_mad, tail_spread)[:, None]
    return _Normal(baseline, spread, low=-_level_reached_twice(-smooth), high=_level_reached_twice(smooth))


def _level_reached_twice(smooth: FloatArray) -> FloatArray:
    """Return the highest level that each reference reached in two of its parts, as float64[k, 1]."""
    part_starts = np.arange(_REFERENCE_PARTS) * smooth.shape[1] // _REFERENCE_PARTS
    peaks = np.maximum.reduceat(smooth, part_starts, axis=1)
    # Adjacent parts are not paired, because a single earlier incident can lie on the border between them.
    earlier_peaks = np.maximum.accumulate(peaks, axis=1)[:, :-2]
    return np.asarray(np.minimum(earlier_peaks, peaks[:, 2:]).max(axis=1, keepdims=True))


def _jitter_around_trend(values: FloatArray) -> FloatArray:
    """Return the noise of each series from its second differences, which have six times the variance of a sample."""
    return np.asarray(compute_row_medians(np.abs(np.diff(values, n=2, axis=1))) * MAD_TO_SIGMA / np.sqrt(6))


def _is_abnormal_from_start(values: FloatArray, jitter: FloatArray) -> BoolArray:
    """Return which series move steadily away from their first value during the reference period."""
    change = compute_row_medians(values[:, MIN_REFERENCE_POINTS:]) - values[:, 0]
    progress = (values - values[:, :1]) * np.sign(change)[:, None]
    is_steady = (np.diff(progress[:, :_STEADY_POINTS], axis=1) >= 0).all(axis=1)
    is_gradual = progress[:, 1] < _MAX_FIRST_STEP_SHARE * np.abs(change)
    stays_far = progress[:, MIN_REFERENCE_POINTS - 2 : -2].min(axis=1) > 2 * THRESHOLD * jitter
    return np.asarray(is_steady & is_gradual & stays_far)


def _varies(lowest: FloatArray, highest: FloatArray) -> BoolArray:
    magnitude = np.maximum(np.abs(lowest), np.abs(highest))
    return highest - lowest > _ROUNDING_ERROR * np.maximum(_ROUNDING_ERROR, magnitude)


def _distance(signal: FloatArray, normal: _Normal, min_divisor: FloatArray) -> FloatArray:
    """Return the signed distances in robust deviations, limited by how far each value lies outside the usual range."""
    outside = np.abs(signal - np.clip(signal, normal.low, normal.high))
    limit = _MAX_DISTANCE_IN_RANGE + outside / np.maximum((normal.high - normal.low) / _DISTANCE_PER_RANGE, min_divisor)
    distance = (signal - normal.baseline) / np.maximum(normal.spread, min_divisor)
    return np.asarray(np.clip(distance, -limit, limit), dtype=np.float64)


def _larger_distance(distance: FloatArray, signal: FloatArray, *, length: int, min_divisor: FloatArray) -> FloatArray:
    """Return the distances of one series, replaced by those of a derived signal wherever these are larger."""
    reference = signal[None, np.flatnonzero(~np.isnan(signal[:length]))]
    if reference.size < _MIN_LONG_REFERENCE_POINTS:
        return distance
    signal_distance = _distance(signal, _normal(reference, reference), min_divisor)[0]
    return np.where(np.abs(signal_distance) > np.abs(distance), signal_distance, distance)


def _may_be_sustained(distance: FloatArray) -> BoolArray:
    """Return whether each series has a window in which most points are close to the threshold or beyond it.

    This cheap test avoids computing the running median for the other series.
    """
    running_count = np.cumsum(np.sign(distance) * (np.abs(distance) >= _NEAR_THRESHOLD), axis=1)
    count_in_window = running_count[:, _SUSTAINED_POINTS:] - running_count[:, :-_SUSTAINED_POINTS]
    return np.asarray(np.abs(count_in_window).max(axis=1) > _SUSTAINED_POINTS // 2)


def _sustained_level(level: FloatArray, baseline: float) -> FloatArray:
    """Return the median of the most recent points at each point of a series.

    Each median is clipped to lie between the baseline and the current level, so that a recovery shows immediately.
    """
    delay = _SUSTAINED_POINTS // 2
    centred = compute_running_median(level, _SUSTAINED_POINTS)
    trailing = np.concatenate((np.full(delay, np.nan), centred[:-delay]))
    return np.asarray(np.clip(trailing, np.minimum(level, baseline), np.maximum(level, baseline)), dtype=np.float64)


def _difference_from_earlier_days(timestamps: FloatArray, level: FloatArray) -> FloatArray:
    """Return the level minus its median at the same time on earlier days, or NaN where there is no earlier day."""
    earlier_times = timestamps - _EARLIER_DAYS_SECONDS[:, None]
    nearest = np.searchsorted(timestamps, earlier_times)
    has_sample = (earlier_times >= timestamps[0]) & (timestamps[nearest] < earlier_times + _SAME_TIME_SECONDS)
    earlier_levels = np.sort(np.where(has_sample, level[nearest], np.nan).T, axis=1)  # NaN sorts last.
    points = np.arange(level.size)
    n_days = has_sample.sum(axis=0)
    usual = (earlier_levels[points, (n_days - 1) // 2] + earlier_levels[points, n_days // 2]) / 2
    return np.asarray(level - usual, dtype=np.float64)
