"""Finds growth towards an upper limit that is steady, is still going on, and exceeds what the history has seen before.

Windows of many lengths are each cut into six blocks. The peaks, the means or the troughs of the blocks must rise from
each block to the next, which rules out steps and plateaus. They must also leave the range of the earlier blocks, which
rules out the rising side of a sawtooth or a daily pattern. The thresholds were chosen on even seeds of `bench risks`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from ...domain.telemetry import FloatArray

DAY = 86400.0
LONGEST_HORIZON_SECONDS = 14 * DAY
BLOCKS = 6
_BLOCK_SECONDS = DAY * 2.0 ** (np.arange(3, -49, -1) / 3)
_REACH, _LONG_REACH = 1.6, 3.0
"""The horizon as a multiple of the window. The long one is for clear growth over days, or over the whole history."""
_EVEN, _UNEVEN = 0.55, 0.1
"""The smallest rise between two blocks as a share of the mean rise. It may be uneven if it far exceeds the noise."""
_FAR = 6.0
"""Growth far exceeds the noise if it is this many times larger."""
_ALIKE = 0.15
"""The smallest rise on an earlier day, as a share of today's, that counts as the same daily pattern."""
_DRIFT = 3.0
"""The rise from block to block must be this many times the median deviation of the earlier moves between blocks."""


@dataclass(frozen=True, slots=True, eq=False)
class Growth:
    """Growth that is expected to reach the limit.

    Attributes:
        times, values: The samples of the window, float64[n_points].
        statistic: What grows in each block: `np.maximum` for peaks, `np.minimum` for troughs or `np.add` for means.
        level: The current value from which the growth continues.
        rate: The growth per second.
        unevenness: The standard deviation of that rate from block to block, as a share of the rate.
        is_plain: Whether the growth far exceeds the noise.
    """

    times: FloatArray
    values: FloatArray
    statistic: np.ufunc
    block_seconds: float
    level: float
    rate: float
    unevenness: float
    horizon_seconds: float
    is_plain: bool


def find_growth(times: FloatArray, values: FloatArray, limit: float) -> Growth | None:
    """Return the growth that best supports a crossing, or None. The samples must be clean and sorted by time."""
    if times.size < BLOCKS or values[-1] >= limit or _LONG_REACH * np.ptp(values) < limit - values.max():
        return None
    for index in restarts(values, limit):
        # A cycle that ended at the limit does not show that the next one is safe, so the cycles are joined.
        values = np.concatenate((values[: index + 1] - (values[index] - values[index + 1]), values[index + 1 :]))
    found = list(_growths(times, values, limit, 0.0))
    if not found and (adjusted := _without_daily_pattern(times, values)) is not None:
        found = list(_growths(times, adjusted, limit, DAY))
    if not found and (peaks := _line_of_peaks(times, values)) is not None:
        found = list(_growths(times, peaks, limit, times[-1] - times[0]))
    found = [each for each in found if not _ends_with_the_day(times, values, limit, each)]
    soonest = min(((limit - each.level) / each.rate for each in found), default=0.0)
    return next((each for each in found if (limit - each.level) / each.rate <= 1.5 * soonest), None)


def scale_of(values: FloatArray, limit: float) -> float:
    """Return the size of the resource. If the values count down to zero, it is the most that was ever left."""
    return max(abs(limit), limit - float(values.min()))


def restarts(values: FloatArray, limit: float) -> list[int]:
    """Return the indices of the samples after which gradual growth reached the limit and collapsed."""
    scale, steps = scale_of(values, limit), np.diff(values)
    rise, drop, left = steps[:-1], -steps[1:], limit - values[1:-1]
    ends = (left < 0.1 * scale) & (drop > 0.25 * scale) & (rise < drop / 3)
    # The last sample before a restart can be up to one step below the limit.
    if not ends.any() or left[ends].min() > 0.01 * scale + np.clip(np.median(steps), 0.0, 0.03 * scale):
        return []
    stays_full = np.count_nonzero(left < 0.1 * scale) > np.count_nonzero(left < 0.3 * scale) / 2 + 1
    return [] if stays_full else [int(index) + 1 for index in np.flatnonzero(ends)]


def moving(statistic: np.ufunc, times: FloatArray, values: FloatArray, block: float) -> tuple[FloatArray, FloatArray]:
    """Return up to 400 times, and the statistic of the `block` seconds that end at each of them."""
    if not times.size:
        return times, values
    first = np.searchsorted(times, times[0] + block) - 1
    ends = np.arange(times.size - 1, first - 1, -(1 + times.size // 400))[::-1]
    starts = np.searchsorted(times, times[ends] - block, side="right")
    reduced = statistic.reduceat(values, np.column_stack((starts, ends + 1)).ravel()[:-1])[::2]
    return times[ends], reduced / (ends + 1 - starts) if statistic is np.add else reduced


def _growths(times: FloatArray, values: FloatArray, limit: float, shortest_seconds: float) -> Iterator[Growth]:
    """Yield the growth in each window that has one, beginning with the longest window."""
    ages, recent = times[-1] - times[::-1], values[::-1]
    whole = ages[-1] * (1 + 0.5 / ages.size) / BLOCKS
    blocks = np.append(whole, _BLOCK_SECONDS[whole > _BLOCK_SECONDS])
    counts = np.searchsorted(ages, blocks * BLOCKS)
    highs, lows = np.maximum.accumulate(recent)[counts - 1], np.minimum.accumulate(recent)[counts - 1]
    reaches = np.where((blocks == whole) | (blocks * BLOCKS >= 2 * DAY), _LONG_REACH, _REACH)
    could_cross = 1.2 * reaches * (highs - lows) > limit - highs
    screened = could_cross & (counts >= BLOCKS) & (blocks * BLOCKS >= shortest_seconds)
    for block, reach, count in zip(blocks[screened], reaches[screened], counts[screened], strict=True):
        starts = np.searchsorted(ages[:count], block * np.arange(BLOCKS + 1))
        sizes = starts[1:] - starts[:-1]
        if not sizes.all():
            continue
        for statistic in (np.add, np.maximum, np.minimum):
            reduced = statistic.reduceat(recent[:count], starts[:-1])
            curve = (reduced / sizes if statistic is np.add else reduced)[::-1].tolist()
            if sorted(set(curve)) == curve and (
                growth := _growth(times, values, limit, statistic, curve, float(block), float(reach), int(count))
            ):
                yield growth
                break


def _growth(
    times: FloatArray, values: FloatArray, limit: float, statistic: np.ufunc, curve: list[float], block: float,
    reach: float, count: int,
) -> Growth | None:  # fmt: skip
    """Return the growth in the last `count` samples, whose blocks have the rising values `curve`, if it is a risk."""
    rises, rise = np.diff(curve), curve[-1] - curve[0]
    mean = rise / rises.size
    if rises.min() < _UNEVEN * mean or rises.max() > 2.5 * mean or rise < 0.015 * scale_of(values, limit):
        return None
    ends, earlier = moving(statistic, times[:-count], values[:-count], block)
    is_long = times[-count] - times[0] >= BLOCKS * block
    climb = float(_falls(-earlier).max()) if is_long else np.inf
    # Old peaks do not explain a rise that is much larger than every earlier one, unless it only refills a recent drop.
    compared = ends >= (times[-count] - BLOCKS * block if rise > 2 * climb else times[0])
    if compared.any() and not _stands_out(ends[compared], earlier[compared], block, curve, limit):
        return None
    times, values = times[-count:], values[-count:]
    falls, is_last = _falls(values), times > times[-1] - block
    is_plain = rise > _FAR * min(climb, 2 * float(falls.max()))
    jumps = np.sort(np.diff(values))
    is_steps = count > 2 * BLOCKS and jumps[-3:].sum() + min(0.0, jumps[0]) > 0.65 * rise > -3 * jumps[2]
    was_freed = falls[-1] > 1.5 * falls[~is_last].max() + 0.5 * mean
    is_one_tooth = statistic is not np.add and rise < 2 * climb and _falls(values[count // 3 :]).max() < mean
    if is_steps or was_freed or is_one_tooth or (not is_plain and rises.min() < _EVEN * mean):
        return None
    level = float(values[is_last].max())
    if level - values[times < times[0] + block].max() < 0.5 * rise:
        level = curve[-1]
    elif _has_stalled(times, values):
        return None
    rate = float(max(rises[1:].mean(), rises[-2:].min()))
    is_straight = is_plain or rises.min() > 0.8 * mean
    horizon = min((reach if is_straight else _REACH) * BLOCKS * block, LONGEST_HORIZON_SECONDS)
    # Growth that slows is continued as a geometric series. The first block is left out if the growth began within it.
    first = int(rises[0] < rises[1])
    slowing = min(1.0, float(rises[-2:].sum() / rises[first : first + 2].sum())) ** (1 / (3 - first))
    ahead = rate * float((slowing ** np.linspace(2.5, 2.5 + horizon / block, 16)).mean()) * horizon / block
    if not level < limit <= level + ahead:
        return None
    return Growth(
        times, values, statistic, block, level, rate / block, float(rises[1:].std()) / rate, horizon, is_plain
    )


def _stands_out(times: FloatArray, earlier: FloatArray, block: float, curve: list[float], limit: float) -> bool:
    """Return whether a curve has clearly left the range of the earlier values, and rises faster than they drifted."""
    swing, top = float(np.ptp(earlier)), float(earlier.max())
    # A history that is only a few windows long has seen few peaks, so the next one may well be higher.
    least = 0.15 if times[-1] - times[0] > 3 * BLOCKS * block else 0.35
    if curve[-1] < top + min(max(0.4 * (limit - top), least * swing), 0.4 * swing):
        return False
    moves = (earlier - np.interp(times - block, times, earlier))[times >= times[0] + block]
    return not moves.size or bool(np.diff(curve).mean() > _DRIFT * np.median(np.abs(moves - np.median(moves))))


def _ends_with_the_day(times: FloatArray, values: FloatArray, limit: float, growth: Growth) -> bool:
    """Return whether growth is a stronger version of a daily rise, and would end below the limit as that rise does."""
    start, now, rise = growth.times[0], times[-1], float(np.ptp(growth.values))
    days = DAY * np.arange(1, (start - times[0]) // DAY + 1)
    if now - start >= DAY or days.size < 4:
        return False
    before = np.interp(np.linspace(start, now, 12) - days[:, None], times, values)
    after = np.interp(np.linspace(now, start + DAY, 24) - days[:, None], times, values)
    rises = before[:, -1] - before.min(axis=1)
    alike = (rises > _ALIKE * rise) & (after.max(axis=1) - after[:, -1] > rises / 2)
    if alike.mean() < 0.5:
        return False
    return bool(values[-1] + rise * np.median((after.max(axis=1) - before[:, -1])[alike] / rises[alike]) < limit)


def _falls(values: FloatArray) -> FloatArray:
    return np.maximum.accumulate(values) - values


def _has_stalled(times: FloatArray, values: FloatArray) -> bool:
    """Return whether the wait for a new peak is much longer than any earlier wait."""
    peaks = times[np.diff(np.maximum.accumulate(values), prepend=-np.inf) > 0]
    return peaks.size < 2 or bool(times[-1] - peaks[-1] > 2 * np.diff(peaks).max())


def _without_daily_pattern(times: FloatArray, values: FloatArray) -> FloatArray | None:
    """Return the daily peak that each sample implies, or None if there is no daily pattern."""
    days = int((times[-1] - times[0]) / DAY)
    if days < 4:
        return None
    hours = np.arange(48) * DAY / 48
    table = np.interp(times[0] + DAY * np.arange(days)[:, None] + hours, times, values)
    means = table.mean(axis=1)
    table -= means[:, None] + np.median(np.diff(means)) * (hours / DAY - 0.5)
    profile = np.sort(table, axis=0)[days // 2]
    if np.abs(table - profile).mean() >= 0.45 * np.abs(table).mean():
        return None
    return np.asarray(values + profile.max() - np.interp(times - times[0], hours, profile, period=DAY))


def _line_of_peaks(times: FloatArray, values: FloatArray) -> FloatArray | None:
    """Return the line through the peaks of a sawtooth if they climb evenly. Its teeth may be longer than a block."""
    peaks = np.flatnonzero(-np.diff(values) > 0.3 * np.ptp(values))
    gaps = np.diff(times[peaks])
    if not 3 <= gaps.size < 2 * BLOCKS or max(gaps.max(), times[-1] - times[peaks[-1]]) > 1.5 * gaps.min():
        return None
    slopes = np.diff(values[peaks]) / gaps
    if slopes.min() <= _EVEN * abs(slopes.mean()):
        return None
    return np.asarray(values[peaks[-1]] + slopes.mean() * (times - times[peaks[-1]]))
