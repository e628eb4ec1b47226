"""Turns the usage under a limit that has changed into the usage that is forecast against today's limit."""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray

_MIN_CHANGE_SHARE = 0.001
"""A limit has changed if it moved by this share of the room that is left. Smaller moves are rounding."""
_MAX_MANUAL_CHANGES = 6
"""How often people change one limit in two weeks at most."""
_MAX_MANUAL_CUTS = 2
"""How often people lower one limit in two weeks at most."""
_MIN_RAISE_FACTOR = 1.01
"""A limit that grows by this factor from one sample to the next was raised."""
_MAX_TRIGGER_SHARE = 0.92
"""Autoscalers act at a usage of 70% to 90%. A limit that was raised later than this was probably raised by hand."""
_TRIGGER_TOLERANCE = 0.01
"""The share of the limit by which the usage may differ between the raises of one autoscaler."""
_STEP_TOLERANCE = 0.05
"""The share by which the raises of one autoscaler may differ in size, because sizes are rounded."""
_MAX_OVERSHOOT_SHARE = 0.03
"""An autoscaler has stopped working if the usage is this share of the limit above the level at which it used to act."""


@dataclass(frozen=True, slots=True, eq=False)
class Headroom:
    """The usage of a resource in relation to today's limit.

    Attributes:
        used: The values to forecast.
        is_pooled: Whether the limit moves with what others take from a shared pool, as the size of a ZFS dataset does.
        is_autoscaled: Whether the limit is raised automatically, and that still works.
        raises: How often the limit was raised, unless it is pooled.
    """

    used: FloatArray
    is_pooled: bool = False
    is_autoscaled: bool = False
    raises: int = 0


def compute_headroom(used: FloatArray, limits: FloatArray) -> Headroom:
    """Interpret the changes of a limit. Both arrays have one value for each time, and the limits are positive.

    If the limit keeps moving, only the room that is left shows when the resource runs out. If it was changed a few
    times, the room jumps, and the usage shows the trend better.
    """
    raised_at = np.flatnonzero(limits[1:] > _MIN_RAISE_FACTOR * limits[:-1])
    steps = np.diff(limits)
    changes = steps[np.abs(steps) > _MIN_CHANGE_SHARE * abs(limits[-1] - used[-1])]
    keeps_shrinking = np.count_nonzero(changes < 0) > _MAX_MANUAL_CUTS
    trigger_share = None if keeps_shrinking else _autoscaling_trigger(used, limits, raised_at)
    if trigger_share is not None:
        still_works = used[-1] / limits[-1] <= trigger_share + _MAX_OVERSHOOT_SHARE
        return Headroom(used, is_autoscaled=bool(still_works), raises=raised_at.size)
    if keeps_shrinking or changes.size > _MAX_MANUAL_CHANGES:
        return Headroom(limits[-1] - (limits - used), is_pooled=True)
    return Headroom(used, raises=raised_at.size)


def _autoscaling_trigger(used: FloatArray, limits: FloatArray, raised_at: np.ndarray) -> float | None:
    """Return the used share at which a limit is raised, if all its raises follow one rule. Otherwise, return None."""
    if raised_at.size < 2:
        return None
    old_limits = limits[raised_at]
    added = limits[raised_at + 1] - old_limits
    # Each raise happened between two samples, so the usage that triggered it lies between their values.
    lowest = float((used[raised_at] / old_limits).max())
    highest = float((used[raised_at + 1] / old_limits).min())
    has_one_trigger = lowest <= min(highest + _TRIGGER_TOLERANCE, _MAX_TRIGGER_SHARE)
    has_one_step = _are_alike(added) or _are_alike(added / old_limits)
    return max(lowest, highest) if has_one_trigger and has_one_step else None


def _are_alike(values: FloatArray) -> bool:
    return bool(np.ptp(values) <= _STEP_TOLERANCE * values.max())
