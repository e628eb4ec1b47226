"""Holds back a forecast while the growth is likely to end by itself, and enough time would be left to act later.

The thresholds were chosen on even seeds of `bench risks` and of the lab's series.
"""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from incident_commander.core.diagnosis.risk import RiskKind
from incident_commander.core.telemetry import FloatArray

from .cycles import find_restart_indices
from .steady_growth import DAY, ProjectedGrowth, measure_resource_size

_FREED_BY_RELEASE: frozenset[RiskKind] = frozenset(("memory", "descriptors", "connections"))
_MAX_LEAK_SECONDS = 6 * DAY
"""How far ahead a leak is reported. Most services are released within that time, which frees what has leaked."""
_MAX_LEAK_SECONDS_AFTER_RELEASES = 1.5 * DAY
"""The same time for a resource whose history shows that it is freed from time to time."""
_MIN_FREED_SHARE = 0.02
"""The share of a resource that a release frees at least."""
_HOURS_BEFORE_RELEASE = 12
"""The usage was higher for this long before a release. Otherwise, the drop ended a spike."""
_HOURS_AFTER_RELEASE = 24
"""The usage stays lower for this long after a release. Otherwise, the drop is part of a daily pattern."""
_MAX_UNEVEN_SECONDS = 7 * DAY
"""How far ahead uneven growth is reported. It often belongs to data whose retention period has yet to begin."""
_MAX_UNEVENNESS = 0.18
"""The unevenness that is allowed just beyond that time. It falls with the square of the time left."""


def is_premature(kind: RiskKind, growth: ProjectedGrowth, times: FloatArray, values: FloatArray, limit: float) -> bool:
    """Return whether it is too early to report some growth. `times` and `values` are the whole series."""
    seconds_left = growth.seconds_until(limit)
    if kind not in _FREED_BY_RELEASE:
        max_unevenness = _MAX_UNEVENNESS * (_MAX_UNEVEN_SECONDS / seconds_left) ** 2
        return seconds_left > _MAX_UNEVEN_SECONDS and growth.unevenness > max_unevenness
    if seconds_left <= _MAX_LEAK_SECONDS_AFTER_RELEASES or find_restart_indices(values, limit):
        return False
    return seconds_left > _MAX_LEAK_SECONDS or _was_freed_by_release(times, values, limit)


def _was_freed_by_release(times: FloatArray, values: FloatArray, limit: float) -> bool:
    hourly = np.interp(np.arange(times[0], times[-1], 3600.0), times, values)
    hours = _HOURS_BEFORE_RELEASE + _HOURS_AFTER_RELEASE
    if hourly.size < hours:
        return False
    periods = sliding_window_view(hourly, hours)
    drops = periods[:, :_HOURS_BEFORE_RELEASE].min(axis=1) - periods[:, _HOURS_BEFORE_RELEASE:].max(axis=1)
    return bool(drops.max() > _MIN_FREED_SHARE * measure_resource_size(values, limit))
