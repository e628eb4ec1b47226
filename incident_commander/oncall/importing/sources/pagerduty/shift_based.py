"""Converts PagerDuty's shift-based (v3) schedules. All of their rotations are on call together."""

import re
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from incident_commander.oncall.importing.model import (
    ImportedOverride,
    ImportedRotation,
    ImportedSchedule,
    ImportedShift,
    ImportFinding,
)

from ..source import COMPARED_PERIOD
from ..times import EVERY_DAY, WEEKDAYS, build_weekly_windows, clip_shifts
from . import shapes
from .recurrences import UnusableRecurrence, convert_recurrence

_MINUTE, _DAY, _WEEK = timedelta(minutes=1), timedelta(days=1), timedelta(weeks=1)
_UNITS = {"HOURLY": timedelta(hours=1), "DAILY": _DAY, "WEEKLY": _WEEK}
_WEEKDAY = f"(?:{'|'.join(WEEKDAYS)})"
_RULE_PART = re.compile(
    rf"FREQ=(?:{'|'.join(_UNITS)})|INTERVAL=[1-9][0-9]?|WKST={_WEEKDAY}|BYDAY={_WEEKDAY}(?:,{_WEEKDAY})*"
)
"""The parts of a recurrence rule that a rotation can express."""


def convert_shift_based_schedule(
    stored: shapes.ShiftSchedule,
    overrides: Sequence[shapes.ShiftOverride] | None,
    now: datetime,
    findings: list[ImportFinding],
) -> ImportedSchedule:
    """Convert a schedule, and add a finding for each event that was not imported completely."""

    def note(problem: str, advice: str) -> None:
        findings.append(ImportFinding(kind="schedule", subject=stored.title, problem=problem, advice=advice))

    rotations: list[ImportedRotation] = []
    in_unusable_events: set[str] = set()
    names: dict[str, list[str]] = {}
    for number, (owner, event) in enumerate(_current_events(stored, now), 1):
        name = f"{event.title} ({number})"  # overrides refer to it, so it must be unique
        names.setdefault(owner, []).append(name)
        if rotation := _rotation(event, name):
            rotations.append(rotation)
            continue
        try:
            listed = convert_recurrence(event, name, now)
        except UnusableRecurrence as reason:
            in_unusable_events.update(event.assignment_strategy.everybody)
            note(
                f"The event {event.title} could not be converted, because {reason}. Its people have only the next "
                "shifts that PagerDuty lists.",
                "Add a layer for it on the On call page.",
            )
            continue
        rotations += listed.rotations
        if listed.last_day:
            note(
                f"The shifts of the event {event.title} were imported only up to {listed.last_day}.",
                "If the event goes on after that day, add a layer for it on the On call page.",
            )
    assignments = stored.final_schedule.computed_shift_assignments if stored.final_schedule else []
    staffed = [each for each in assignments if each.member.user_id]
    if custom := [_single(each) for each in staffed if each.source.type.startswith("custom_shift")]:
        note(f"Only the custom shifts of the next {COMPARED_PERIOD.days} days were imported.", "Add any later ones.")
    listed_shifts = [shift for shift in staffed if shift.member.user_id in in_unusable_events]
    custom += map(_single, sorted(listed_shifts, key=lambda shift: shift.start_time))
    shifts = (
        ImportedShift(person=each.member.user_id, starts_at=each.start_time, ends_at=each.end_time) for each in staffed
    )
    return ImportedSchedule(
        id=stored.id,
        name=stored.title,
        time_zone=stored.time_zone,
        rotations=(*rotations, *custom),
        overrides=tuple(
            _override(each, names[each.rotation_id]) for each in overrides or () if each.rotation_id in names
        ),
        unread="overrides" if overrides is None else "nothing",
        final_shifts=clip_shifts(shifts, now, now + COMPARED_PERIOD) if stored.final_schedule else None,
    )


def _current_events(stored: shapes.ShiftSchedule, now: datetime) -> Iterator[tuple[str, shapes.PagerDutyShiftEvent]]:
    """Yield each event that has people and has not ended, with the ID of its rotation."""
    for rotation in stored.rotations:
        for event in rotation.events:
            if event.assignment_strategy.everybody and (event.effective_until is None or event.effective_until > now):
                yield rotation.id, event


def _rotation(event: shapes.PagerDutyShiftEvent, name: str) -> ImportedRotation | None:
    """Return the rotation that has exactly the event's shifts, or None if there is none."""
    parts = ";".join(event.recurrence).removeprefix("RRULE:").split(";")
    rule = dict(each.split("=") for each in parts if _RULE_PART.fullmatch(each))
    if len(rule) < len(parts) or "FREQ" not in rule:
        return None
    zone = ZoneInfo(event.start_time.time_zone)
    start = event.start_time.date_time.astimezone(zone)
    duration = event.end_time.date_time.astimezone(zone) - start  # as the local clock shows it
    unit = _UNITS[rule["FREQ"]]
    period = unit * int(rule.get("INTERVAL", 1))
    days = list(EVERY_DAY) if unit <= _DAY else [start.weekday()]
    if "BYDAY" in rule:
        days = sorted(set(map(WEEKDAYS.index, rule["BYDAY"].split(","))))
    shifts_in_turn = event.assignment_strategy.shifts_per_member
    skips_days = False
    windows = build_weekly_windows(days, start.hour * 60 + start.minute, duration // _MINUTE, zone.key)
    if duration == period and "BYDAY" not in rule:
        turn_length, windows = shifts_in_turn * period, ()
    elif period != unit or unit < _DAY or not timedelta() < duration <= (_DAY if len(days) > 1 else _WEEK):
        return None
    elif shifts_in_turn % len(days):
        turn_length, skips_days = shifts_in_turn * _DAY, True
    else:
        turn_length = shifts_in_turn // len(days) * _WEEK
    rotation = ImportedRotation(
        name=name,
        turns=event.assignment_strategy.turns,
        turn_length=turn_length,
        first_turn_at=_first_shift(start, days, start),
        starts_at=max(event.effective_since, event.start_time.date_time),
        ends_at=event.effective_until,
        time_zone=zone.key,
        windows=windows,
        skips_uncovered_days=skips_days,
    )
    # The API does not say whether turns are counted from the first shift, or from the first one that is in effect.
    since = event.effective_since
    step = period if unit < _DAY else _DAY
    anchors = {_first_shift(start, days, each, step) for each in (since - duration + _MINUTE, since)}
    others = (rotation.updated({"first_turn_at": each}) for each in sorted(anchors - {rotation.first_turn_at}))
    return rotation.updated({"alternatives": tuple(others)})


def _first_shift(start: datetime, days: Sequence[int], earliest: datetime, step: timedelta = _DAY) -> datetime:
    """Return the first time from `earliest` on that is on one of the days, and whole steps after `start`."""
    shift = start + max(0, (earliest - start) // step - 1) * step
    while shift < earliest or shift.weekday() not in days:
        shift += step
    return shift


def _single(shift: shapes.PagerDutyAssignment) -> ImportedRotation:
    return ImportedRotation(
        name="Custom shift",
        turns=(shift.member.people,),
        turn_length=_WEEK,
        first_turn_at=shift.start_time,
        ends_at=shift.end_time,
        time_zone="UTC",
    )


def _override(stored: shapes.ShiftOverride, rotations: Sequence[str]) -> ImportedOverride:
    return ImportedOverride(
        people=stored.overriding_member.people,
        replaces=stored.overridden_member.user_id or None,
        rotations=tuple(rotations),
        starts_at=stored.start_time,
        ends_at=stored.end_time,
    )
