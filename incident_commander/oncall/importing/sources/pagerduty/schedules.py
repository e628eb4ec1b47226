"""Converts PagerDuty's schedules, with their overrides and final shifts."""

from datetime import datetime, timedelta

from incident_commander.oncall.importing.model import Finding, Override, Rotation, Schedule, Shift, Window

from ..source import COMPARED_PERIOD
from ..times import EVERY_DAY, windows_on, within
from . import shapes
from .fetching import OVERRIDES_PERIOD, Account
from .shift_based import shift_based_schedule


def schedules_of(account: Account, now: datetime, findings: list[Finding]) -> tuple[Schedule, ...]:
    """Return the schedules, without the layers and overrides that have ended."""
    layered = (
        Schedule(
            id=each.id,
            name=each.title,
            time_zone=each.time_zone,
            rotations=_rotations(each, now),
            overrides=_overrides(account.overrides[each.id], now),
            final_shifts=_final_shifts(each.final_schedule, now) if each.final_schedule else None,
        )
        for each in account.schedules
    )
    shift_based = (shift_based_schedule(each, overrides, now, findings) for each, overrides in account.shift_based)
    return (*layered, *shift_based)


def _rotations(schedule: shapes.Schedule, now: datetime) -> tuple[Rotation, ...]:
    current = [each for each in schedule.schedule_layers if each.users and (each.end is None or each.end > now)]
    return tuple(_rotation(layer, level, schedule.time_zone) for level, layer in enumerate(reversed(current)))


def _rotation(layer: shapes.Layer, level: int, zone: str) -> Rotation:
    return Rotation(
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


def _windows(restriction: shapes.Restriction, zone: str) -> tuple[Window, ...]:
    days = [restriction.start_day_of_week - 1] if restriction.type == "weekly_restriction" else EVERY_DAY
    start = restriction.start_time_of_day
    return windows_on(days, start.hour * 60 + start.minute, max(1, round(restriction.duration_seconds / 60)), zone)


def _overrides(entries: list[shapes.Entry], now: datetime) -> tuple[Override, ...]:
    return tuple(
        Override(people=(each.user.id,), starts_at=each.start, ends_at=each.end or now + OVERRIDES_PERIOD)
        for each in entries
        if each.end is None or each.end > now
    )


def _final_shifts(final: shapes.Rendered, now: datetime) -> tuple[Shift, ...]:
    until = now + COMPARED_PERIOD
    shifts = (
        Shift(person=each.user.id, name=each.user.title, starts_at=each.start, ends_at=each.end or until)
        for each in final.rendered_schedule_entries
    )
    return within(shifts, now, until)
