"""Computes each sample's distance from normal for many series at once. Used by incident analysis and `streaming`.

The robust baseline of each series (median and scaled MAD, Rousseeuw & Croux 1993) comes from the quiet start of its
window. Each series is an independent row of a matrix, so ten thousand series need no more numpy calls than one.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from ...domain.telemetry import FloatArray

BoolArray = npt.NDArray[np.bool_]
LengthArray = npt.NDArray[np.intp]

THRESHOLD = 4.0
"""A smoothed point is abnormal if it is at least this many robust deviations from the baseline."""
FARTHEST = 50.0
"""The maximum distance from the baseline, in robust deviations. Larger distances are clipped."""
HUGE = 1e150
"""Values above this are treated as missing, because they would overflow in calculations."""
SMOOTHING = 5
"""The number of points in the running median that removes isolated outliers.

Fewer are used if samples are far apart.
"""
_SMOOTHED_SECONDS = 100.0
"""The longest time that the running median may span, so that a new problem is visible within two minutes."""
_REFERENCE_SHARE = 0.4
_SHARE_BEFORE = 0.6
"""The share of the time before the first alert that can serve as the reference period.

Alerts fire with a delay, so the last samples before an alert may already be abnormal.
"""
_SMALLEST_REFERENCE_SHARE = 0.15
_SMALLEST_REFERENCE = 8
"""The minimum number of samples in a reference period."""
_STEP_FACTOR = 4.0
"""If a series steps up to this many times its earlier maximum and stays there, its reference ends at the step."""
_SHORT = 30
"""A series that spans at most this many minutes might be abnormal from its first sample."""
_SHARE_OF_RANGE = 0.02
"""The minimum spread, as a share of the series' range.

Without a minimum, a series that is constant in its reference period would have a spread of zero.
"""
_PARTS = 8
"""The number of equal parts of a reference. Its usual range covers the values reached in two non-adjacent parts."""
_AT_EDGE, _PER_RANGE = 2.0, 8.0
"""The distance limit inside the usual range, and its growth per range width outside it. Chosen with `bench nab`."""
_LONG_SECONDS, _LONG_POINTS = 6 * 3600.0, 100
"""The minimum duration and number of points that a reference period needs for detecting slow changes."""
_SUSTAINED_POINTS = 13
"""The number of points in the median that reveals a small, lasting shift. This is an hour of five-minute samples."""
_DAYS_BEFORE = 86_400.0 * np.arange(1, 8)
"""The offsets in seconds for comparing a sample with the same time on each of the previous seven days."""
_SAME_TIME_SECONDS = 3600.0
"""The tolerance for matching a sample with the same time on an earlier day."""


@dataclass(frozen=True, slots=True, eq=False)
class Courses:
    """The baselines of k series of n points each, and the distance of each point from its baseline.

    Attributes:
        smooth: The running medians, float64[k, n].
        baseline: The usual value of each series, in its unit, float64[k].
        spread: One robust deviation of each series, in its unit, float64[k].
        distance: The distance of `smooth` from the baseline in robust deviations, clipped to +-50, float64[k, n].
        left: Whether each series has at least two points beyond the threshold on the same side, bool[k].
    """

    smooth: FloatArray
    baseline: FloatArray
    spread: FloatArray
    distance: FloatArray
    left: BoolArray


def smoothing(step: float) -> int:
    """Return the number of points in the running median for samples that are `step` seconds apart."""
    return next((width for width in (SMOOTHING, 3) if width * step <= _SMOOTHED_SECONDS), 1)


def courses(
    timestamps: FloatArray,
    values: FloatArray,
    floors: FloatArray,
    gauges: BoolArray,
    alerted: float | None = None,
    width: int = SMOOTHING,
) -> Courses:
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
    smooth = running_median(values, width)
    lengths = _reference_lengths(timestamps, alerted)
    lengths[gauges] = _undrifted_lengths(values[gauges], smooth[gauges], lengths[gauges])
    lengths[~gauges] = _lengths_before_step(smooth[~gauges], lengths[~gauges])
    extremes = smooth.min(axis=1, keepdims=True), smooth.max(axis=1, keepdims=True)
    return compare(timestamps, values, smooth, lengths, extremes, floors[:, None], width)


def compare(
    timestamps: FloatArray,
    values: FloatArray,
    smooth: FloatArray,
    lengths: LengthArray,
    extremes: tuple[FloatArray, FloatArray],
    floors: FloatArray | float = 0.0,
    width: int = SMOOTHING,
) -> Courses:
    """Compare k series with their reference periods. See `courses` for the shared arguments.

    The distance is normally that of the smoothed value. With a long reference, the sustained level and the difference
    from the same time on earlier days are also tested, and the largest distance is used.

    Args:
        lengths: The number of points at the start of each series that form its reference, intp[k].
        extremes: The lowest and highest level of each series (float64[k, 1]), or up to each point (float64[k, n]).
    """
    normal = np.empty((4, len(values)))
    baseline, spread = normal[:2]
    seconds = timestamps[np.arange(len(values)), lengths - 1] - timestamps[:, 0]
    for length in np.unique(lengths).tolist():
        rows = lengths == length
        normal[:, rows] = _normal(values[rows, :length], smooth[rows, :length])
    stride = 1 if width == 1 else 2  # about one sample a minute
    if width < SMOOTHING and (_SMALLEST_REFERENCE + 2) * stride < values.shape[1] <= _SHORT * stride:
        began, jitter = _began_at_once(values[:, ::stride])
        normal[:, began], spread[began] = values[began, 0], jitter[began]
    lowest, highest = extremes
    varies = highest - lowest > 1e-12 * np.maximum(1e-12, np.maximum(np.abs(lowest), np.abs(highest)))
    least = np.maximum(_SHARE_OF_RANGE * (highest - lowest), floors)
    divisor = np.where(varies, least, np.inf)
    distance = _distance(smooth, normal[..., None], divisor)
    long = (seconds >= _LONG_SECONDS) & (lengths >= _LONG_POINTS)
    if long.any():
        long &= (seconds >= _DAYS_BEFORE.min()) | _may_be_sustained((smooth - baseline[:, None]) / divisor)
    for row in np.flatnonzero(long).tolist():
        # The time of day can be compared only if the reference is longer than a day.
        signals = [_sustained(smooth[row], baseline[row])]
        if seconds[row] >= _DAYS_BEFORE.min():
            signals.append(_off_time_of_day(timestamps[row], smooth[row]))
        for signal in signals:
            reference = signal[None, np.flatnonzero(~np.isnan(signal[: lengths[row]]))]
            if reference.size >= _LONG_POINTS:
                slow = _distance(signal, _normal(reference, reference), divisor[row])
                distance[row] = np.where(np.abs(slow) > np.abs(distance[row]), slow, distance[row])
    distance = np.clip(distance, -FARTHEST, FARTHEST)
    beyond = np.maximum((distance >= THRESHOLD).sum(axis=1), (distance <= -THRESHOLD).sum(axis=1))
    return Courses(smooth, baseline, np.maximum(spread, least[:, -1]), distance, beyond >= 2)


def _normal(values: FloatArray, smooth: FloatArray) -> FloatArray:
    """Return the median, the robust deviation and both ends of the usual range of k references, as float64[4, k]."""
    baseline, n = _medians(values), values.shape[1]
    distance = np.sort(np.abs(values - baseline[:, None]), axis=1)
    # The second term increases the scaled MAD of a series with heavy tails.
    spread = np.maximum(1.4826 * distance[:, n // 2], distance[:, int(0.95 * (n - 1))] / 1.96)
    peaks = np.maximum.reduceat(np.stack((-smooth, smooth)), np.arange(_PARTS) * n // _PARTS, axis=2)
    # Adjacent parts are not paired, because a single earlier incident can lie on the border between them.
    twice = np.minimum(np.maximum.accumulate(peaks, axis=2)[..., :-2], peaks[..., 2:]).max(axis=2)
    return np.stack((baseline, spread, -twice[0], twice[1]))


def _distance(signal: FloatArray, normal: FloatArray, least: FloatArray) -> FloatArray:
    """Return the signed distances in robust deviations, limited by how far each value lies outside the usual range."""
    baseline, spread, low, high = normal
    outside = np.abs(signal - np.clip(signal, low, high))
    limit = _AT_EDGE + outside / np.maximum((high - low) / _PER_RANGE, least)
    return np.asarray(np.clip((signal - baseline) / np.maximum(spread, least), -limit, limit), dtype=np.float64)


def _may_be_sustained(distance: FloatArray) -> BoolArray:
    """Return whether each series has a window in which most points are close to the threshold or beyond it.

    This cheap test avoids computing the running median for the other series.
    """
    counts = np.cumsum(np.sign(distance) * (np.abs(distance) >= THRESHOLD - 1.0), axis=1)
    latest = counts[:, _SUSTAINED_POINTS:] - counts[:, :-_SUSTAINED_POINTS]
    return np.asarray(np.abs(latest).max(axis=1) > _SUSTAINED_POINTS // 2)


def _sustained(level: FloatArray, baseline: float) -> FloatArray:
    """Return the median of the most recent points at each point of a series.

    Each median is clipped to lie between the baseline and the current level, so that a recovery shows immediately.
    """
    lasting = running_median(level, _SUSTAINED_POINTS)[: -(_SUSTAINED_POINTS // 2)]
    lasting = np.concatenate((np.full(_SUSTAINED_POINTS // 2, np.nan), lasting))
    return np.clip(lasting, np.minimum(level, baseline), np.maximum(level, baseline))


def _off_time_of_day(timestamps: FloatArray, level: FloatArray) -> FloatArray:
    """Return the level minus its median at the same time on earlier days, or NaN where there is no earlier day."""
    wanted = timestamps - _DAYS_BEFORE[:, None]
    found = np.searchsorted(timestamps, wanted)
    same_time = (wanted >= timestamps[0]) & (timestamps[found] < wanted + _SAME_TIME_SECONDS)
    earlier = np.sort(np.where(same_time, level[found], np.nan).T, axis=1)  # NaN sorts last
    points, days = np.arange(level.size), same_time.sum(axis=0)
    return np.asarray(level - 0.5 * (earlier[points, (days - 1) // 2] + earlier[points, days // 2]), dtype=np.float64)


def running_median(values: FloatArray, width: int = SMOOTHING) -> FloatArray:
    """Return the running median over an odd `width` along the last axis, padding the ends with the edge values."""
    if width == 1:
        return values
    half = width // 2
    first, last = values[..., :1], values[..., -1:]
    padded = np.concatenate((*[first] * half, values, *[last] * half), axis=-1)
    if width == SMOOTHING:
        n = values.shape[-1]
        a, b, c, d, e = (padded[..., place : place + n] for place in range(SMOOTHING))
        # The median of five is that of the fifth and of the middle two of the other four.
        low = np.maximum(np.minimum(a, b), np.minimum(d, e))
        high = np.minimum(np.maximum(a, b), np.maximum(d, e))
        return np.asarray(np.maximum(np.minimum(low, high), np.minimum(np.maximum(low, high), c)), dtype=np.float64)
    windows = np.lib.stride_tricks.sliding_window_view(padded, width, axis=-1)
    return np.asarray(np.partition(windows, half, axis=-1)[..., half], dtype=np.float64)


def _reference_lengths(timestamps: FloatArray, alerted: float | None) -> LengthArray:
    """Return the number of points in each series' reference period, which is at least eight, as intp[k]."""
    first, last = timestamps[:, :1], timestamps[:, -1:]
    length = _REFERENCE_SHARE * (last - first)
    if alerted is not None:
        length = np.where(alerted > first, np.minimum(length, _SHARE_BEFORE * (alerted - first)), length)
    inside = (timestamps < first + length).sum(axis=1)
    return np.asarray(np.clip(inside, _SMALLEST_REFERENCE, timestamps.shape[1]), dtype=np.intp)


def _undrifted_lengths(values: FloatArray, smooth: FloatArray, lengths: LengthArray) -> LengthArray:
    """Shorten each reference until its two halves agree, so that a slow leak does not become the baseline."""
    lengths = lengths.copy()
    if not lengths.size:
        return lengths
    smallest = max(_SMALLEST_REFERENCE, int(_SMALLEST_REFERENCE_SHARE * values.shape[1]))
    jitter = _medians(np.abs(np.diff(values, axis=1))) * 1.4826 / np.sqrt(2.0)
    tolerated = np.maximum(2.0 * jitter, 1e-12)
    drifting = lengths > smallest
    while drifting.any():
        for length in np.unique(lengths[drifting]).tolist():
            rows = np.flatnonzero(drifting & (lengths == length))
            half = length // 2
            drift = np.abs(_medians(smooth[rows, half:length]) - _medians(smooth[rows, :half]))
            settled = drift <= tolerated[rows]
            drifting[rows[settled]] = False
            lengths[rows[~settled]] = max(smallest, int(length * 0.75))
        drifting &= lengths > smallest
    return lengths


def _lengths_before_step(smooth: FloatArray, lengths: LengthArray) -> LengthArray:
    """Shorten each reference period so that it excludes a lasting step in its second half.

    Otherwise, the series that rose first would be missed, because its baseline would include the raised level.
    """
    lengths = lengths.copy()
    for length in np.unique(lengths[lengths > _SMALLEST_REFERENCE]).tolist():
        rows, quiet = np.flatnonzero(lengths == length), max(_SMALLEST_REFERENCE, length // 2)
        earlier = smooth[rows, :quiet].max(axis=1, keepdims=True)
        high = (earlier > 0) & (smooth[rows, quiet : length + quiet] > _STEP_FACTOR * earlier)
        stays = np.logical_and.accumulate(high[:, ::-1], axis=1).sum(axis=1)
        lengths[rows] = np.minimum(length, quiet + high.shape[1] - stays)
    return lengths


def _began_at_once(values: FloatArray) -> tuple[BoolArray, FloatArray]:
    """Return which series move steadily away from their first value during the reference period.

    Also return the noise level of every series.
    """
    jitter = _medians(np.abs(np.diff(values, n=2, axis=1))) * 1.4826 / np.sqrt(6.0)
    later = _medians(values[:, _SMALLEST_REFERENCE:]) - values[:, 0]
    away = (values - values[:, :1]) * np.sign(later)[:, None]
    steady = (np.diff(away[:, :4], axis=1) >= 0).all(axis=1) & (away[:, 1] < 0.9 * np.abs(later))
    return steady & (away[:, _SMALLEST_REFERENCE - 2 : -2].min(axis=1) > 2 * THRESHOLD * jitter), jitter


def median(values: FloatArray) -> float:
    """Return the median of a non-empty array of finite values. This is faster than `np.median` for short series."""
    ordered = np.sort(values)
    return float(ordered[(ordered.size - 1) // 2] + ordered[ordered.size // 2]) / 2


def _medians(matrix: FloatArray) -> FloatArray:
    """Return the median of each row, as float64[k]."""
    n = matrix.shape[1]
    ordered = np.sort(matrix, axis=1)  # vectorised, and so faster than a partition at two places
    middle = ordered[:, n // 2]
    return np.asarray(middle if n % 2 else 0.5 * (ordered[:, n // 2 - 1] + middle), dtype=np.float64)
