"""Decides whether the growth in one window of a series is steady, is still going on, and will reach the limit.

A window is cut into six blocks. The peaks, the means or the troughs of the blocks must rise from each block to the
next, which rules out steps and plateaus. They must also leave the range of the earlier blocks, which rules out the
rising side of a sawtooth or a daily pattern. The thresholds were chosen on even seeds of `bench risks`.
"""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray

DAY = 86400.0
MAX_HORIZON_SECONDS = 14 * DAY
"""How far ahead a risk is reported. An earlier warning would be less reliable, and nobody would act on it yet."""
BLOCKS = 6
"""The number of blocks in a window. With fewer, noise would often rise from each block to the next."""
REACH = 1.6
"""The usual horizon, as a multiple of the window's length."""
MIN_EVEN_RISE = 0.55
"""The smallest rise between two blocks, as a share of the mean rise, for growth that is close to the noise."""
_MIN_UNEVEN_RISE = 0.1
"""The same share for growth that far exceeds the noise."""
_MIN_STRAIGHT_RISE = 0.8
"""The same share for growth that is straight enough to be followed beyond the usual horizon."""
_MAX_RISE = 2.5
"""The largest rise between two blocks, as a multiple of the mean rise. A larger one is a step."""
_MIN_SHARE_OF_RESOURCE = 0.015
"""Growth by less than this share of the resource's size is too small to be extrapolated."""
_CLEAR_FACTOR = 6.0
"""Growth far exceeds the noise if it is this many times larger."""
_UNPRECEDENTED_FACTOR = 2
"""A rise that is this many times the largest earlier one is not explained by the history."""
_MIN_DRIFT_FACTOR = 3.0
"""The rise from block to block must be this many times the median deviation of the earlier moves between blocks."""
_MAX_STEPS = 3
"""Growth that consists of at most this many jumps is a few separate events, and need not continue."""
_MAX_SHARE_IN_STEPS = 0.65
"""The share of the rise that those jumps may account for."""
_FREED_FACTOR = 1.5
"""A current drop of this many times the largest earlier one, and half a block's rise, means that space was freed."""
_STALLED_FACTOR = 2
"""Growth has stalled if the wait for a new peak is this many times longer than any earlier wait."""
_LONG_HISTORY_WINDOWS = 3
"""A history is long if it has more windows than this. A shorter one has few peaks, so the next may well be higher."""
_MIN_MARGIN_AFTER_LONG_HISTORY = 0.15
"""How far growth must exceed the earlier values at least, as a share of their range."""
_MIN_MARGIN_AFTER_SHORT_HISTORY = 0.35
"""The same share for a short history."""
_MARGIN = 0.4
"""Growth stands out once it exceeds the earlier values by this share of their range, or of the room above them."""
_SLOWING_LAG_BLOCKS = 2.5
"""The number of blocks of slowing that is applied at once, because the rate is a mean over the past blocks."""
_HORIZON_SAMPLES = 16
"""The number of times in the horizon at which a slowing rate is evaluated."""
_MAX_MOVING_POINTS = 400
"""The number of times at which a moving statistic is computed. It bounds the run time for a long series."""


@dataclass(frozen=True, slots=True, eq=False)
class ProjectedGrowth:
    """Growth that is expected to reach the limit.

    Attributes:
        times, values: The samples of the window, float64[n_points].
        statistic: What grows in each block: `np.maximum` for peaks, `np.minimum` for troughs or `np.add` for means.
        level: The current value from which the growth continues.
        rate: The growth per second.
        unevenness: The standard deviation of that rate from block to block, as a share of the rate.
        is_clear: Whether the growth far exceeds the noise.
    """

    times: FloatArray
    values: FloatArray
    statistic: np.ufunc
    block_seconds: float
    level: float
    rate: float
    unevenness: float
    horizon_seconds: float
    is_clear: bool

    def seconds_until(self, limit: float) -> float:
        """Return how long the growth takes to reach a limit at its current rate."""
        return (limit - self.level) / self.rate


@dataclass(frozen=True, slots=True, eq=False)
class GrowthWindow:
    """The latest samples of a series, with a statistic that rises gradually from each of their blocks to the next.

    Attributes:
        curve: The value of the statistic in each block, the oldest first.
        rises: The differences between those values.
        reach: The horizon as a multiple of the window's length, if the growth is straight.
    """

    times: FloatArray
    values: FloatArray
    block_seconds: float
    statistic: np.ufunc
    curve: list[float]
    rises: FloatArray
    reach: float

    @property
    def total_rise(self) -> float:
        """The rise from the first block to the last."""
        return self.curve[-1] - self.curve[0]

    @property
    def mean_rise(self) -> float:
        """The mean rise from one block to the next."""
        return self.total_rise / self.rises.size

    @property
    def in_last_block(self) -> np.ndarray:
        """The mask of the samples in the last block."""
        return np.asarray(self.times > self.times[-1] - self.block_seconds)

    def rises_evenly(self, min_share: float) -> bool:
        """Return whether every rise between two blocks is at least a share of the mean rise."""
        return bool(self.rises.min() >= min_share * self.mean_rise)


def find_steady_growth(
    window: GrowthWindow, times: FloatArray, values: FloatArray, limit: float
) -> ProjectedGrowth | None:
    """Return the growth in a window if it is a risk. `times` and `values` are the whole series, with the window."""
    if _is_negligible(window, values, limit):
        return None
    history = _History.before(window, times, values)
    if history.explains(window, limit):
        return None

    falls = _falls(window.values)
    noise = min(history.largest_rise, 2 * float(falls.max()))
    is_clear = window.total_rise > _CLEAR_FACTOR * noise
    if not is_clear and not window.rises_evenly(MIN_EVEN_RISE):
        return None
    if _is_a_few_steps(window) or _was_freed(window, falls) or _is_one_tooth(window, history):
        return None
    level = _current_level(window)
    return None if level is None else _extrapolate_growth(window, level, limit, is_clear=is_clear)


def are_gradual(rises: FloatArray) -> np.ndarray:
    """Return which curves rise from each block to the next, without a step. The last axis has a curve's rises."""
    mean_rises = rises.sum(axis=-1) / rises.shape[-1]
    is_even = (rises.min(axis=-1) >= _MIN_UNEVEN_RISE * mean_rises) & (rises.max(axis=-1) <= _MAX_RISE * mean_rises)
    return np.asarray(is_even & (mean_rises > 0))


def measure_resource_size(values: FloatArray, limit: float) -> float:
    """Return the size of the resource. If the values count down to zero, it is the most that was ever left."""
    return max(abs(limit), limit - float(values.min()))


def compute_moving_statistic(
    statistic: np.ufunc, times: FloatArray, values: FloatArray, block: float
) -> tuple[FloatArray, FloatArray]:
    """Return up to 400 times, and the statistic of the `block` seconds that end at each of them."""
    if not times.size:
        return times, values
    first = np.searchsorted(times, times[0] + block) - 1
    stride = 1 + times.size // _MAX_MOVING_POINTS
    ends = np.arange(times.size - 1, first - 1, -stride)[::-1]
    starts = np.searchsorted(times, times[ends] - block, side="right")
    # `reduceat` reduces between consecutive indices, so every second result is one of the blocks.
    reduced = statistic.reduceat(values, np.column_stack((starts, ends + 1)).ravel()[:-1])[::2]
    if statistic is np.add:
        reduced = reduced / (ends + 1 - starts)
    return times[ends], reduced


@dataclass(frozen=True, slots=True, eq=False)
class _History:
    """The moving statistic of a series before a window. `largest_rise` is infinite if the history is too short."""

    times: FloatArray
    values: FloatArray
    largest_rise: float

    @classmethod
    def before(cls, window: GrowthWindow, times: FloatArray, values: FloatArray) -> _History:
        count = window.times.size
        moving_times, moving_values = compute_moving_statistic(
            window.statistic, times[:-count], values[:-count], window.block_seconds
        )
        covers_a_window = window.times[0] - times[0] >= BLOCKS * window.block_seconds
        largest_rise = float(_falls(-moving_values).max()) if covers_a_window else np.inf
        return cls(moving_times, moving_values, largest_rise)

    def explains(self, window: GrowthWindow, limit: float) -> bool:
        """Return whether the growth in a window stays within what the series has done before."""
        times, values = self.times, self.values
        if window.total_rise > _UNPRECEDENTED_FACTOR * self.largest_rise:
            # Old peaks do not explain such a rise, but it may only refill a recent drop.
            is_recent = times >= window.times[0] - BLOCKS * window.block_seconds
            times, values = times[is_recent], values[is_recent]
        if not times.size:
            return False
        return not (_leaves_range(window, times, values, limit) and _outpaces_drift(window, times, values))


def _leaves_range(window: GrowthWindow, earlier_times: FloatArray, earlier: FloatArray, limit: float) -> bool:
    """Return whether a window has clearly left the range of some earlier values."""
    swing = float(np.ptp(earlier))
    top = float(earlier.max())
    is_long = earlier_times[-1] - earlier_times[0] > _LONG_HISTORY_WINDOWS * BLOCKS * window.block_seconds
    min_margin = _MIN_MARGIN_AFTER_LONG_HISTORY if is_long else _MIN_MARGIN_AFTER_SHORT_HISTORY
    margin = min(max(_MARGIN * (limit - top), min_margin * swing), _MARGIN * swing)
    return window.curve[-1] >= top + margin


def _outpaces_drift(window: GrowthWindow, earlier_times: FloatArray, earlier: FloatArray) -> bool:
    """Return whether a window rises faster than some earlier values moved from block to block."""
    one_block_before = np.interp(earlier_times - window.block_seconds, earlier_times, earlier)
    moves = (earlier - one_block_before)[earlier_times >= earlier_times[0] + window.block_seconds]
    if not moves.size:
        return True
    drift = np.median(np.abs(moves - np.median(moves)))
    return bool(window.rises.mean() > _MIN_DRIFT_FACTOR * drift)


def _is_negligible(window: GrowthWindow, values: FloatArray, limit: float) -> bool:
    """Return whether growth is too small to be extrapolated. Days of straight growth count, however slow it is."""
    if window.total_rise >= _MIN_SHARE_OF_RESOURCE * measure_resource_size(values, limit):
        return False
    is_straight = window.rises_evenly(_MIN_STRAIGHT_RISE) and _falls(window.values).max() < window.mean_rise
    return not (is_straight and BLOCKS * window.block_seconds >= DAY)


def _is_a_few_steps(window: GrowthWindow) -> bool:
    """Return whether a few jumps account for most of the rise, in a series that has no such falls."""
    if window.values.size <= 2 * BLOCKS:  # with so few samples, every rise is a few jumps
        return False
    jumps = np.sort(np.diff(window.values))
    net_steps = jumps[-_MAX_STEPS:].sum() + min(0.0, jumps[0])
    repeated_falls = -_MAX_STEPS * jumps[_MAX_STEPS - 1]
    return bool(net_steps > _MAX_SHARE_IN_STEPS * window.total_rise > repeated_falls)


def _was_freed(window: GrowthWindow, falls: FloatArray) -> bool:
    """Return whether the series has just dropped much further than it did earlier in the window."""
    usual_fall = falls[~window.in_last_block].max()
    return bool(falls[-1] > _FREED_FACTOR * usual_fall + window.mean_rise / 2)


def _is_one_tooth(window: GrowthWindow, history: _History) -> bool:
    """Return whether the peaks or troughs rise only because the window lies on one tooth of a sawtooth."""
    if window.statistic is np.add or window.total_rise >= _UNPRECEDENTED_FACTOR * history.largest_rise:
        return False
    last_two_thirds = window.values[window.values.size // 3 :]
    return bool(_falls(last_two_thirds).max() < window.mean_rise)


def _current_level(window: GrowthWindow) -> float | None:
    """Return the value from which the growth continues, or None if its peaks rose but have stalled."""
    last_peak = float(window.values[window.in_last_block].max())
    first_peak = window.values[window.times < window.times[0] + window.block_seconds].max()
    peaks_follow_growth = last_peak - first_peak >= window.total_rise / 2
    if not peaks_follow_growth:
        return window.curve[-1]
    return None if _has_stalled(window.times, window.values) else last_peak


def _has_stalled(times: FloatArray, values: FloatArray) -> bool:
    """Return whether the wait for a new peak is much longer than any earlier wait."""
    peaks = times[np.diff(np.maximum.accumulate(values), prepend=-np.inf) > 0]
    return peaks.size < 2 or bool(times[-1] - peaks[-1] > _STALLED_FACTOR * np.diff(peaks).max())


def _extrapolate_growth(window: GrowthWindow, level: float, limit: float, *, is_clear: bool) -> ProjectedGrowth | None:
    """Return the growth if it reaches the limit within its horizon. If it slows, it continues as a geometric series."""
    block_seconds = window.block_seconds
    rise_per_block = float(max(window.rises[1:].mean(), window.rises[-2:].min()))
    is_straight = is_clear or window.rises.min() > _MIN_STRAIGHT_RISE * window.mean_rise
    reach = window.reach if is_straight else REACH
    horizon_seconds = min(reach * BLOCKS * block_seconds, MAX_HORIZON_SECONDS)

    last_block = _SLOWING_LAG_BLOCKS + horizon_seconds / block_seconds
    blocks_ahead = np.linspace(_SLOWING_LAG_BLOCKS, last_block, _HORIZON_SAMPLES)
    mean_slowing = float((_slowing_per_block(window.rises) ** blocks_ahead).mean())
    rise_ahead = rise_per_block * mean_slowing * horizon_seconds / block_seconds
    if not level < limit <= level + rise_ahead:
        return None
    return ProjectedGrowth(
        times=window.times,
        values=window.values,
        statistic=window.statistic,
        block_seconds=block_seconds,
        level=level,
        rate=rise_per_block / block_seconds,
        unevenness=float(window.rises[1:].std()) / rise_per_block,
        horizon_seconds=horizon_seconds,
        is_clear=is_clear,
    )


def _slowing_per_block(rises: FloatArray) -> float:
    """Return the factor by which the rise shrinks with each block, or 1 if it does not shrink."""
    began_in_first_block = rises[0] < rises[1]
    first = 1 if began_in_first_block else 0
    last = rises.size - 2
    ratio = float(rises[last:].sum() / rises[first : first + 2].sum())
    return float(min(1.0, ratio) ** (1 / (last - first)))


def _falls(values: FloatArray) -> FloatArray:
    """Return how far each value is below the highest one so far."""
    return np.maximum.accumulate(values) - values
