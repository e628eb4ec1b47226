"""Converts PagerDuty's schedules, with their overrides and final shifts."""

from datetime import datetime, timedelta

from incident_commander.oncall.importing.model import (
    ImportedOverride,
    ImportedRotation,
    ImportedSchedule,
    ImportedShift,
    ImportFinding,
    WeeklyWindow,
)

from ..source import COMPARED_PERIOD
from ..times import EVERY_DAY, build_weekly_windows, clip_shifts
from . import shapes
from .fetching import OVERRIDES_PERIOD, PagerDutyAccount
from .shift_based import convert_shift_based_schedule


def convert_pagerduty_schedules(
    account: PagerDutyAccount, now: datetime, findings: list[ImportFinding]
) -> tuple[ImportedSchedule, ...]:
    """Return the schedules, without the layers and overrides that have ended."""
    layered = (
        ImportedSchedule(
            id=each.id,
            name=each.title,
            time_zone=each.time_zone,
            rotations=_rotations(each, now),
            overrides=_overrides(account.overrides[each.id] or [], now),
            unread="overrides" if account.overrides[each.id] is None else "nothing",
            final_shifts=_final_shifts(each.final_schedule, now) if each.final_schedule else None,
        )
        for each in account.schedules
    )
    shift_based = (
        convert_shift_based_schedule(each, overrides, now, findings) for each, overrides in account.shift_based
    )
    unread = (
        ImportedSchedule(id=listed.id, name=listed.title, time_zone="UTC", unread="everything")
        for listed in account.unread_schedules.values()
    )
    return (*layered, *shift_based, *unread)


def _rotations(schedule: shapes.PagerDutySchedule, now: datetime) -> tuple[ImportedRotation, ...]:
    current = [each for each in schedule.schedule_layers if each.users and (each.end is None or each.end > now)]
    return tuple(_rotation(layer, level, schedule.time_zone) for level, layer in enumerate(reversed(current)))


def _rotation(layer: shapes.PagerDutyLayer, level: int, zone: str) -> ImportedRotation:
    return ImportedRotation(
        name=layer.name or f"Layer {level + 1}",
        level=level,
        turns=tuple((each.user.id,) for each in layer.users),
        turn_length=timedelta(seconds=layer.rotation_turn_length_seconds),
        first_turn_at=layer.rotation_virtual_start,
        starts_at=layer.start,
        ends_at=layer.end,
        time_zone=zone,
        windows=tuple(window for each in layer.restrictions for window in _windows(each, zone)),
    )


def _windows(restriction: shapes.PagerDutyRestriction, zone: str) -> tuple[WeeklyWindow, ...]:
    days = [restriction.start_day_of_week - 1] if restriction.type == "weekly_restriction" else EVERY_DAY
    start = restriction.start_time_of_day
    return build_weekly_windows(
        days, start.hour * 60 + start.minute, max(1, round(restriction.duration_seconds / 60)), zone
    )


def _overrides(entries: list[shapes.PagerDutyScheduleEntry], now: datetime) -> tuple[ImportedOverride, ...]:
    return tuple(
        ImportedOverride(people=(each.user.id,), starts_at=each.start, ends_at=each.end or now + OVERRIDES_PERIOD)
        for each in entries
        if each.end is None or each.end > now
    )


def _final_shifts(final: shapes.Rendered, now: datetime) -> tuple[ImportedShift, ...]:
    until = now + COMPARED_PERIOD
    shifts = (
        ImportedShift(person=each.user.id, name=each.user.title, starts_at=each.start, ends_at=each.end or until)
        for each in final.rendered_schedule_entries
    )
    return clip_shifts(shifts, now, until)
