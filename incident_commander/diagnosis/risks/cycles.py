"""Recognises the cycles that can hide growth or imitate it: restarts, daily patterns and sawtooths.

The thresholds were chosen on even seeds of `bench risks`.
"""

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .steady_growth import BLOCKS, DAY, MIN_EVEN_RISE, ProjectedGrowth, measure_resource_size

_NEARLY_FULL_SHARE = 0.1
"""A resource is nearly full if less than this share of it is left."""
_FILLING_SHARE = 0.3
"""Of the samples with less than this share left, most are nearly full if a resource is kept full, as a cache is."""
_FULL_SHARE = 0.01
"""A cycle reached the limit if at most this share was left, not counting the last step."""
_MAX_LAST_STEP_SHARE = 0.03
"""The share of the resource that may be used up between the last sample and a restart."""
_MIN_RESTART_DROP_SHARE = 0.25
"""The share of the resource that a restart frees at least."""
_MIN_DROP_TO_RISE = 3
"""A restart drops this many times further than the step before it rose. Otherwise, the peak was a spike."""

_MIN_DAYS = 4
"""The number of days that are needed to distinguish a daily pattern from chance."""
_SAMPLES_PER_DAY = 48
"""The resolution of a daily profile, which is half an hour."""
_MAX_UNEXPLAINED_SHARE = 0.45
"""A series has a daily pattern if its profile leaves less than this share of its variation unexplained."""
_MIN_DAILY_RISE_SHARE = 0.15
"""The smallest rise on an earlier day, as a share of today's, that counts as the same daily pattern."""
_SAMPLES_OF_RISE = 12
"""The number of times at which the hours of the current growth are read on each earlier day."""
_SAMPLES_AFTER_RISE = 24
"""The same number for the rest of each earlier day."""

_MIN_TOOTH_DROP_SHARE = 0.3
"""A drop by this share of the series' range ends a tooth."""
_MIN_TEETH = 3
"""The number of whole teeth that are needed to see that their peaks climb evenly."""
_MAX_TEETH = 2 * BLOCKS
"""With this many teeth, each block has a peak, so that the growth shows without a line through them."""
_MAX_TOOTH_RATIO = 1.5
"""How many times longer than the shortest tooth the longest one may be in a regular sawtooth."""


def find_restart_indices(values: FloatArray, limit: float) -> list[int]:
    """Return the indices of the samples after which gradual growth reached the limit and collapsed."""
    scale = measure_resource_size(values, limit)
    steps = np.diff(values)
    rise_before = steps[:-1]
    drop_after = -steps[1:]
    room = limit - values[1:-1]
    is_nearly_full = room < _NEARLY_FULL_SHARE * scale
    collapses = (drop_after > _MIN_RESTART_DROP_SHARE * scale) & (rise_before < drop_after / _MIN_DROP_TO_RISE)
    is_restart = is_nearly_full & collapses
    if not is_restart.any():
        return []

    last_step = np.clip(np.median(steps), 0.0, _MAX_LAST_STEP_SHARE * scale)
    stays_below_limit = room[is_restart].min() > _FULL_SHARE * scale + last_step
    stays_full = np.count_nonzero(is_nearly_full) > np.count_nonzero(room < _FILLING_SHARE * scale) / 2 + 1
    if stays_below_limit or stays_full:
        return []
    return [int(index) + 1 for index in np.flatnonzero(is_restart)]


def remove_restarts(values: FloatArray, limit: float) -> FloatArray:
    """Join the cycles between restarts. A cycle that ended at the limit does not show that the next one is safe."""
    for index in find_restart_indices(values, limit):
        drop = values[index] - values[index + 1]
        values = np.concatenate((values[: index + 1] - drop, values[index + 1 :]))
    return values


def remove_daily_pattern(times: FloatArray, values: FloatArray) -> FloatArray | None:
    """Return the daily peak that each sample implies, or None if there is no daily pattern."""
    n_days = int((times[-1] - times[0]) / DAY)
    if n_days < _MIN_DAYS:
        return None
    times_of_day = np.arange(_SAMPLES_PER_DAY) * DAY / _SAMPLES_PER_DAY
    days = np.interp(times[0] + DAY * np.arange(n_days)[:, None] + times_of_day, times, values)
    daily_means = days.mean(axis=1)
    days_from_middle = times_of_day / DAY - 1 / 2
    trend = daily_means[:, None] + np.median(np.diff(daily_means)) * days_from_middle
    days -= trend
    profile = np.sort(days, axis=0)[n_days // 2]
    if np.abs(days - profile).mean() >= _MAX_UNEXPLAINED_SHARE * np.abs(days).mean():
        return None
    return np.asarray(values + profile.max() - np.interp(times - times[0], times_of_day, profile, period=DAY))


def is_harmless_daily_rise(times: FloatArray, values: FloatArray, limit: float, growth: ProjectedGrowth) -> bool:
    """Return whether growth is a stronger version of a daily rise, and would end below the limit as that rise does."""
    start = growth.times[0]
    now = times[-1]
    seconds_back = DAY * np.arange(1, (start - times[0]) // DAY + 1)
    if now - start >= DAY or seconds_back.size < _MIN_DAYS:
        return False

    # Each row is an earlier day, up to and after the current time of day.
    until_now = np.interp(np.linspace(start, now, _SAMPLES_OF_RISE) - seconds_back[:, None], times, values)
    after_now = np.interp(np.linspace(now, start + DAY, _SAMPLES_AFTER_RISE) - seconds_back[:, None], times, values)
    rise_today = float(np.ptp(growth.values))
    rises = until_now[:, -1] - until_now.min(axis=1)
    peaks = after_now.max(axis=1)
    fell_again = peaks - after_now[:, -1] > rises / 2
    is_similar = (rises > _MIN_DAILY_RISE_SHARE * rise_today) & fell_again
    if is_similar.sum() < is_similar.size / 2:
        return False
    share_still_to_come = np.median((peaks - until_now[:, -1])[is_similar] / rises[is_similar])
    return bool(values[-1] + rise_today * share_still_to_come < limit)


def fit_line_through_peaks(times: FloatArray, values: FloatArray) -> FloatArray | None:
    """Return the line through the peaks of a sawtooth if they climb evenly. Its teeth may be longer than a block."""
    peaks = np.flatnonzero(-np.diff(values) > _MIN_TOOTH_DROP_SHARE * np.ptp(values))
    tooth_seconds = np.diff(times[peaks])
    if not _MIN_TEETH <= tooth_seconds.size < _MAX_TEETH:
        return None
    current_tooth_seconds = times[-1] - times[peaks[-1]]
    if max(tooth_seconds.max(), current_tooth_seconds) > _MAX_TOOTH_RATIO * tooth_seconds.min():
        return None
    slopes = np.diff(values[peaks]) / tooth_seconds
    if slopes.min() <= MIN_EVEN_RISE * abs(slopes.mean()):
        return None
    return np.asarray(values[peaks[-1]] + slopes.mean() * (times - times[peaks[-1]]))
