"""Finds the periods in which an imported schedule has nobody on call."""

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta
from itertools import groupby

from incident_commander.oncall.schedules.turns import OnCallCover, split_at_period_bounds

from ..model import ImportedOverride, ImportedRotation
from .schedules_readings import list_rotation_shifts

_PLANNED_GAP_SEARCH = timedelta(weeks=4)
"""How long a rotation is examined for gaps that are part of its design."""


def has_planned_gaps(rotations: Sequence[ImportedRotation], now: datetime) -> bool:
    """Return whether the rotations would leave gaps even if none of them ended and no user had been deleted."""
    lasting = [each for each in rotations if each.ends_at is None] or rotations
    start = max(now, *(each.starts_at or each.first_turn_at for each in lasting))
    end = start + _PLANNED_GAP_SEARCH
    shifts = [shift for each in lasting for shift in list_rotation_shifts(each.updated({"ends_at": None}), start, end)]
    return not all(active for _, _, active in split_at_period_bounds(shifts, start, end))


def find_deleted_user_gaps(
    rotations: Sequence[ImportedRotation],
    overrides: Sequence[ImportedOverride],
    known: Collection[str],
    start: datetime,
    end: datetime,
) -> list[datetime]:
    """Return the start of each period in which people are scheduled, but none of their IDs is known."""
    shifts = [shift for each in rotations for shift in list_rotation_shifts(each, start, end)]
    shifts += (
        OnCallCover(each.starts_at, each.ends_at, each.people) for each in overrides if each.replaces not in known
    )

    def is_gap(segment: tuple[datetime, datetime, list[OnCallCover]]) -> bool:
        scheduled = [person for each in segment[2] for person in each.people]
        return bool(scheduled) and not any(person in known for person in scheduled)

    return [next(run)[0] for is_one, run in groupby(split_at_period_bounds(shifts, start, end), key=is_gap) if is_one]
