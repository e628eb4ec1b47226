"""Follows the uncovered shifts of an absence: asks colleagues for new ones, and reminds the person before each."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.oncall.routes.routing import Routing

from ..roster import OnCall
from .messages import Letter, describe_remaining_shifts, write_cover_request
from .shifts import AbsentShift, find_colleagues_to_ask, list_uncovered_shifts
from .stored import AnnouncedShift, StoredAbsence

REMINDER_NOTICE = timedelta(hours=24)
"""How long before an uncovered shift the person is reminded. At short notice, it is half of the time that is left."""
_UNANNOUNCED_GROWTH = timedelta(hours=1)
"""How much later a shift can end without a new request. A shift at the end of what PagerDuty returns keeps growing."""


@dataclass(frozen=True, slots=True)
class Followed:
    """An absence whose uncovered shifts are up to date, with the messages that are due.

    Attributes:
        status: The text that tells the absent person which shifts are still theirs.
        subject: The subject under which `status` must be sent. It is empty if the person knows everything.
    """

    absence: StoredAbsence
    requests: list[Letter]
    status: str
    subject: str


def follow_uncovered_shifts(
    routing: Routing, on_call: OnCall, absence: StoredAbsence, now: datetime, declined_by: str = ""
) -> Followed:
    """Compare the uncovered shifts with those that were announced. It does not matter what has changed them.

    Args:
        declined_by: A colleague who has just declined, and is therefore not asked.
    """
    shifts = list_uncovered_shifts(on_call, absence, now)
    announced = [_build_announced_shift(each, absence.announced, now) for each in shifts]
    new = [each for each in shifts if not any(_is_within(each, known) for known in absence.announced)]
    colleagues = [name for name in find_colleagues_to_ask(routing, absence, new) if name != declined_by]
    asked = tuple(dict.fromkeys((*absence.asked, *colleagues)))
    due = [each for each in announced if each.remind_at and each.remind_at <= now]
    subject = ""
    if new:
        subject = "You have an uncovered shift while you are away"
    elif due:
        subject = "Reminder: nobody has taken your shift yet"
    remaining = tuple(each.updated({"remind_at": None}) if each in due else each for each in announced)
    return Followed(
        absence.updated({"asked": asked, "announced": remaining}),
        [write_cover_request(on_call, absence, each, shifts, now) for each in colleagues],
        describe_remaining_shifts(on_call, absence, shifts, asked, now),
        subject,
    )


def _build_announced_shift(shift: AbsentShift, known: Sequence[AnnouncedShift], now: datetime) -> AnnouncedShift:
    """Return the record of an uncovered shift. One that has not changed keeps its record, also after it has begun."""
    for each in known:
        if each.schedule == shift.schedule and max(each.start, now) == shift.start and each.end > now:
            return each.updated({"end": shift.end})
    notice = min(REMINDER_NOTICE, (shift.start - now) / 2)
    remind_at = shift.start - notice if notice else None
    return AnnouncedShift(schedule=shift.schedule, start=shift.start, end=shift.end, remind_at=remind_at)


def _is_within(shift: AbsentShift, known: AnnouncedShift) -> bool:
    is_contained = known.start <= shift.start < known.end and shift.end <= known.end + _UNANNOUNCED_GROWTH
    return shift.schedule == known.schedule and is_contained
