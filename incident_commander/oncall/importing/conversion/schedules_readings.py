"""Decides what a rotation means where an API does not say, by trying each plausible reading on the final schedule."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import chain
from zoneinfo import ZoneInfo

from incident_commander.oncall.schedules.model import Schedule
from incident_commander.oncall.schedules.rotation import compute_rotation_covers
from incident_commander.oncall.schedules.turns import OnCallCover, split_at_period_bounds

from ..model import ImportedRotation, ImportedShift
from .schedules_layers import UNUSABLE, convert_rotation_to_layer

_DAY, _WEEK = timedelta(days=1), timedelta(weeks=1)
_MONTH = timedelta(days=30)
_MONTHS_IN_YEAR = 12


def choose_rotation_readings(
    rotations: Sequence[ImportedRotation], final_shifts: Sequence[ImportedShift], now: datetime
) -> list[ImportedRotation]:
    """Return the reading of each rotation that agrees best with the final shifts. In a tie, the rotation is kept."""
    chosen = list(rotations)
    readings = [_readings(each) for each in rotations]
    if not final_shifts or all(len(each) == 1 for each in readings):
        return chosen
    end = max(each.ends_at for each in final_shifts)
    theirs = [OnCallCover(each.starts_at, each.ends_at, (each.person,)) for each in final_shifts]
    ours = [list_rotation_shifts(each, now, end) for each in rotations]
    for place, candidates in enumerate(readings):
        if len(candidates) > 1:
            others = list(chain(*ours[:place], *ours[place + 1 :]))
            shifts = [list_rotation_shifts(each, now, end) for each in candidates]
            errors = [_disagreement([*others, *each], theirs, now, end) for each in shifts]
            best = errors.index(min(errors))
            chosen[place], ours[place] = candidates[best], shifts[best]
    return chosen


def is_clock_change_unproven(rotation: ImportedRotation, final_shifts: Sequence[ImportedShift], now: datetime) -> bool:
    """Return whether the final shifts cannot show what hourly turns do when the clocks next change."""
    if not _may_ignore_clock_changes(rotation):
        return False
    zone = ZoneInfo(rotation.time_zone)
    original = rotation.first_turn_at.astimezone(zone).utcoffset()

    def has_other_offset(times: Iterable[datetime]) -> bool:
        return any(each.astimezone(zone).utcoffset() != original for each in times)

    coming = (now + number * _MONTH for number in range(_MONTHS_IN_YEAR + 1))
    in_use = (each for each in coming if rotation.ends_at is None or each < rotation.ends_at)
    return has_other_offset(in_use) and not has_other_offset(each.starts_at for each in final_shifts)


def list_rotation_shifts(rotation: ImportedRotation, start: datetime, end: datetime) -> list[OnCallCover]:
    """Return a rotation's shifts in a period, with the old tool's IDs. There are none if it cannot be a layer."""
    try:
        layer = convert_rotation_to_layer(rotation, [["anybody"]] * len(rotation.turns), "UTC", start)
        schedule = Schedule.model_validate({"time_zone": "UTC", "layers": [layer]})
    except UNUSABLE:
        return []
    turns = (
        (each, rotation.turns[each.turn % len(rotation.turns)])
        for each in compute_rotation_covers(schedule, start, end)
    )
    return [replace(each, people=people, rank=(1, rotation.level)) for each, people in turns if people]


def _readings(rotation: ImportedRotation) -> list[ImportedRotation]:
    """Return a rotation's plausible readings, beginning with the rotation itself."""
    readings = [rotation, *rotation.alternatives]
    if _may_ignore_clock_changes(rotation):
        readings += [each.updated({"time_zone": "UTC"}) for each in readings]
    has_daily_turns = not rotation.turn_length % _DAY and rotation.turn_length % _WEEK
    if has_daily_turns and rotation.windows:
        readings += [each.updated({"skips_uncovered_days": not each.skips_uncovered_days}) for each in readings]
    return readings


def _may_ignore_clock_changes(rotation: ImportedRotation) -> bool:
    """Turns of whole days keep their local time in every tool. Other turns may count the hours that have elapsed."""
    return bool(rotation.turn_length % _DAY) and rotation.time_zone != "UTC" and len(rotation.turns) > 1


def _disagreement(
    ours: Sequence[OnCallCover], theirs: Sequence[OnCallCover], start: datetime, end: datetime
) -> timedelta:
    """Return the time for which a person is on call on only one side, summed over all people."""
    total = timedelta()
    for begin, until, active in split_at_period_bounds([*ours, *theirs], start, end):
        there = {person for each in active if not each.rank[0] for person in each.people}
        highest = max((each.rank for each in active if each.rank[0]), default=None)
        here = {person for each in active if each.rank == highest for person in each.people}
        total += (until - begin) * len(there ^ here)
    return total
