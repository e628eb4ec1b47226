"""Writes the messages about an absence. They never include its reason, because their readers may have no account."""

from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple
from zoneinfo import ZoneInfo

from incident_commander.core.oncall.absence import Absence
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.oncall.schedules.wording import format_people, format_schedule_period

from ..changes import ShiftChange
from ..roster import OnCall
from ..shift_notices import MAX_LISTED
from .shifts import AbsentShift


class Letter(NamedTuple):
    """A message for one person. If `offers_cover` is true, it gets a link with which they can accept or decline."""

    person: str
    subject: str
    body: str
    offers_cover: bool = False


def format_absence_period(absence: Absence, now: datetime) -> str:
    return format_schedule_period(absence.starts_at, absence.ends_at, ZoneInfo(absence.time_zone), now)


def format_absence_start(absence: Absence) -> str:
    """Return the day on which an absence starts, as `from 5 Jan`."""
    start = absence.starts_at.astimezone(ZoneInfo(absence.time_zone))
    return f"from {start.day} {start:%b}"


def write_shift_change_subjects(changes: Sequence[ShiftChange], why: str, now: datetime) -> dict[str, str]:
    """Return a subject for each person who gains or loses a shift. A text message may have room for nothing else."""
    own = group_pairs((person, change) for change in changes for person in set(change.before) ^ set(change.after))
    return {person: f"You {_what_changed(person, each, now)}, because {why}" for person, each in own.items()}


def _what_changed(person: str, changes: Sequence[ShiftChange], now: datetime) -> str:
    if len(changes) == 1:
        (only,) = changes
        period = format_schedule_period(only.start, only.end, ZoneInfo(only.time_zone), now)
        return f"are {'' if person in only.after else 'no longer '}on call for {only.schedule} {period}"
    gained = sorted({each.schedule for each in changes if person in each.after})
    lost = sorted({each.schedule for each in changes if person in each.before})
    parts = (("gain", gained), ("lose", lost))
    return " and ".join(f"{verb} shifts in {format_people(schedules)}" for verb, schedules in parts if schedules)


def write_cover_request(
    on_call: OnCall, absence: Absence, colleague: str, shifts: Sequence[AbsentShift], now: datetime
) -> Letter:
    period = format_absence_period(absence, now)
    heading = f"{absence.person} is away {period}, and stays on call until somebody takes these shifts:"
    return Letter(
        colleague,
        f"Can you cover for {absence.person}?",
        _format_shift_list(heading, on_call, absence, shifts, now),
        True,
    )


def describe_remaining_shifts(
    on_call: OnCall, absence: Absence, shifts: Sequence[AbsentShift], asked: Sequence[str], now: datetime
) -> str:
    """Return the text that tells the absent person which shifts are still theirs."""
    if not shifts:
        return "You have no uncovered shifts in this period."
    listed = _format_shift_list(
        "You stay on call for these shifts until somebody accepts them:", on_call, absence, shifts, now
    )
    if not asked:
        return f"{listed}\nNo colleague is left to ask. Ask a responder to choose somebody on the On call page."
    return f"{listed}\n{format_people(asked)} {'have' if len(asked) > 1 else 'has'} been asked."


def _format_shift_list(
    heading: str, on_call: OnCall, absence: Absence, shifts: Sequence[AbsentShift], now: datetime
) -> str:
    lines = []
    for shift in shifts[:MAX_LISTED]:
        zone = on_call.zone(shift.schedule) if shift.schedule in on_call.schedules else ZoneInfo(absence.time_zone)
        lines.append(f"- {shift.schedule} {format_schedule_period(shift.start, shift.end, zone, now)}")
    more = [f"- and {len(shifts) - MAX_LISTED:,} more"] if len(shifts) > MAX_LISTED else []
    return "\n".join((heading, *lines, *more))
