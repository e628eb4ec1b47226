"""Searches a series for growth towards an upper limit, in windows of many lengths that end at its last sample."""

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .cycles import fit_line_through_peaks, is_harmless_daily_rise, remove_daily_pattern, remove_restarts
from .steady_growth import BLOCKS, DAY, REACH, GrowthWindow, ProjectedGrowth, are_gradual, find_steady_growth

_BLOCK_SECONDS = DAY * 2.0 ** (np.arange(3, -49, -1) / 3)
"""The lengths of the blocks that are tried, from two days down to about a second, with three for each halving."""
_LONG_REACH = 3.0
"""The horizon as a multiple of the window's length, for straight growth over days or over the whole history."""
_MIN_LONG_WINDOW_SECONDS = 2 * DAY
"""The length from which a window gets the long horizon. It spans the daily pattern more than once."""
_SCREENING_MARGIN = 1.2
"""A window is examined if growth this many times faster than its range suggests would reach the limit."""
_MAX_DELAY_FACTOR = 1.5
"""A longer window is preferred, unless it expects the crossing more than this many times later than another one."""
_STATISTICS = (np.add, np.maximum, np.minimum)
"""The mean, the peak and the trough of a block, in the order in which they are tried."""


def find_growth(times: FloatArray, values: FloatArray, limit: float) -> ProjectedGrowth | None:
    """Return the growth that best supports a crossing, or None. The samples must be clean and sorted by time."""
    if times.size < BLOCKS or values[-1] >= limit:
        return None
    is_out_of_reach = _LONG_REACH * np.ptp(values) < limit - values.max()
    if is_out_of_reach:
        return None
    values = remove_restarts(values, limit)
    candidates = _candidates(times, values, limit)
    growths = [growth for growth in candidates if not is_harmless_daily_rise(times, values, limit, growth)]
    soonest = min((growth.seconds_until(limit) for growth in growths), default=0.0)
    return next((growth for growth in growths if growth.seconds_until(limit) <= _MAX_DELAY_FACTOR * soonest), None)


def _candidates(times: FloatArray, values: FloatArray, limit: float) -> list[ProjectedGrowth]:
    """Return the growth in the series itself, or else that which a daily pattern or a sawtooth hides."""
    if growths := _growths(times, values, limit, min_window_seconds=0.0):
        return growths
    daily_peaks = remove_daily_pattern(times, values)
    if daily_peaks is not None and (growths := _growths(times, daily_peaks, limit, min_window_seconds=DAY)):
        return growths
    peaks = fit_line_through_peaks(times, values)
    if peaks is None:
        return []
    return _growths(times, peaks, limit, min_window_seconds=times[-1] - times[0])


def _growths(times: FloatArray, values: FloatArray, limit: float, min_window_seconds: float) -> list[ProjectedGrowth]:
    """Return the growth in each window that has one, beginning with the longest window."""
    ages = times[-1] - times[::-1]
    blocks, reaches, highs = _promising_windows(ages, values, limit, min_window_seconds)
    starts = np.searchsorted(ages, blocks[:, None] * np.arange(BLOCKS + 1))
    curves = _curves(values[::-1], starts)
    rises = curves[..., 1:] - curves[..., :-1]
    could_cross = rises.max(axis=-1) * BLOCKS * reaches[:, None] >= limit - highs[:, None]
    growths: dict[int, ProjectedGrowth] = {}
    for row, column in np.argwhere(are_gradual(rises) & could_cross).tolist():
        count = starts[row, -1]
        window = GrowthWindow(
            times=times[-count:],
            values=values[-count:],
            block_seconds=float(blocks[row]),
            statistic=_STATISTICS[column],
            curve=curves[row, column].tolist(),
            rises=rises[row, column],
            reach=float(reaches[row]),
        )
        if row not in growths and (growth := find_steady_growth(window, times, values, limit)):
            growths[row] = growth
    return list(growths.values())


def _promising_windows(
    ages: FloatArray, values: FloatArray, limit: float, min_window_seconds: float
) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return the block length, the reach and the peak of each window whose range could reach the limit."""
    # Half a sampling interval is added, so that the longest window includes the oldest sample.
    longest_block = ages[-1] * (1 + 1 / (2 * ages.size)) / BLOCKS
    blocks = np.append(longest_block, _BLOCK_SECONDS[longest_block > _BLOCK_SECONDS])
    window_seconds = blocks * BLOCKS
    counts = np.searchsorted(ages, window_seconds)
    highs = np.maximum.accumulate(values[::-1])[counts - 1]
    lows = np.minimum.accumulate(values[::-1])[counts - 1]
    reaches = np.where((blocks == longest_block) | (window_seconds >= _MIN_LONG_WINDOW_SECONDS), _LONG_REACH, REACH)
    could_cross = _SCREENING_MARGIN * reaches * (highs - lows) > limit - highs
    chosen = could_cross & (counts >= BLOCKS) & (window_seconds >= min_window_seconds)
    return blocks[chosen], reaches[chosen], highs[chosen]


def _curves(newest_first: FloatArray, starts: np.ndarray) -> FloatArray:
    """Return each statistic of each block, float64[n_windows, 3, BLOCKS], with the oldest block first.

    A row of `starts` has the index at which each block of a window begins, and the window's end. A window with an
    empty block gets flat curves.
    """
    sizes = starts[:, 1:] - starts[:, :-1]
    padded = np.append(newest_first, 0.0)  # so that the end of the longest window is a valid index
    curves = np.empty((len(starts), len(_STATISTICS), BLOCKS))
    for column, statistic in enumerate(_STATISTICS):
        curves[:, column] = statistic.reduceat(padded, starts.ravel()).reshape(starts.shape)[:, :-1]
    curves[:, 0] /= np.maximum(sizes, 1)
    curves[~sizes.all(axis=1)] = 0.0
    return curves[..., ::-1]
