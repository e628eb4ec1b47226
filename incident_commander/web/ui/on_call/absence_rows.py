"""Converts absences to the text that the page shows, in the reader's time zone."""

from collections.abc import Sequence
from datetime import datetime, time, timedelta

from incident_commander.core.access import Operator
from incident_commander.core.base import Value
from incident_commander.core.oncall.absence import Absence
from incident_commander.core.texts.reader_zone import convert_to_reader_zone
from incident_commander.oncall.duty.absences.decisions import AbsenceSituation
from incident_commander.oncall.duty.absences.requests import Actor
from incident_commander.oncall.duty.absences.shifts import AbsentShift, is_free, may_volunteer
from incident_commander.oncall.duty.absences.stored import StoredAbsence
from incident_commander.oncall.schedules.wording import format_people
from incident_commander.web.views.on_call.absences import AbsenceOverview, build_absence_overview
from incident_commander.web.views.operations import Operations

from .times import format_shift_time

MAX_LISTED = 25
"""How many absences the page lists. The viewer's own come first, and then those that still need cover."""
_MAX_NAMED = 5
"""How many of the colleagues who were asked are named. The rest are only counted."""


class AbsentShiftRow(Value):
    """A shift in an absence. `state` says who is on call for it."""

    schedule: str
    when: str
    state: str
    is_covered: bool


class AbsenceRow(Value):
    """An absence.

    Attributes:
        status: Whether the person is still on call, in a sentence.
        coverable: The schedules with uncovered shifts that the viewer may take or give to somebody.
        may_decline, may_give_back: Whether the viewer has an open request for cover, and whether they cover.
    """

    id: str = ""
    person: str = ""
    when: str = ""
    reason: str = ""
    status: str = ""
    is_covered: bool = False
    shifts: list[AbsentShiftRow] = []
    warnings: list[str] = []
    coverable: list[str] = []
    may_decline: bool = False
    may_give_back: bool = False
    may_cancel: bool = False


async def read_absences(operations: Operations, viewer: Operator) -> dict[str, object]:
    """Return the values of `OnCallState` that concern absences."""
    actor = Actor.of(viewer, operations.notifications.routing)

    def place(absence: StoredAbsence) -> tuple[bool, bool, bool, datetime]:
        is_asked = bool(absence.announced) and actor.person in absence.asked
        return absence.person != actor.person, not is_asked, not absence.announced, absence.starts_at

    def list_absences(situation: AbsenceSituation) -> dict[str, object]:
        current = sorted(situation.current, key=place)
        rows = [_row(situation, each, actor) for each in current[:MAX_LISTED]]
        return {"absences": rows, "unlisted_absences": len(current) - len(rows)}

    own = {"own_person": actor.person, "acts_for_others": actor.acts_for_others}
    return await operations.absences.read(list_absences) | own


def build_absence_row(absence: AbsenceOverview, now: datetime, *, is_preview: bool = False) -> AbsenceRow:
    """Convert an absence to its row, without any buttons."""
    return AbsenceRow(
        id=absence.id,
        person=absence.person,
        when=_period(absence),
        reason=absence.reason,
        status=_status(absence, "will be" if is_preview else ""),
        is_covered=all(each.is_covered for each in absence.shifts),
        shifts=[_shift(each, absence.person, now) for each in absence.shifts],
        warnings=[] if is_preview else list(absence.warnings),
    )


def _row(situation: AbsenceSituation, absence: StoredAbsence, actor: Actor) -> AbsenceRow:
    def may_take(shift: AbsentShift) -> bool:
        on_call, person = situation.on_call, actor.person
        return bool(person) and may_volunteer(on_call, absence, person, [shift]) and is_free(on_call, person, shift)

    overview = build_absence_overview(situation, absence, actor)
    uncovered = (each for each in overview.shifts if not each.is_covered)
    coverable = list(dict.fromkeys(each.schedule for each in uncovered if actor.acts_for_others or may_take(each)))
    is_covering = any(cover.person == actor.person for cover in absence.covers)
    needs_cover = not all(shift.is_covered for shift in overview.shifts)
    buttons = {
        "coverable": coverable,
        "may_decline": needs_cover and not is_covering and actor.person in absence.asked,
        "may_give_back": is_covering,
        "may_cancel": actor.may_act_for(absence.person),
    }
    return build_absence_row(overview, situation.now).updated(buttons)


def _status(absence: AbsenceOverview, tense: str) -> str:
    uncovered = sum(not each.is_covered for each in absence.shifts)
    if uncovered:
        shifts = f"{uncovered:,} shifts" if uncovered > 1 else "1 shift"
        return (
            f"{absence.person} stays on call for {shifts} until somebody accepts. "
            f"{_describe_people_asked(absence.asked, tense)}"
        )
    if not absence.shifts:
        return f"{absence.person} has no shifts in this period."
    colleagues = list(dict.fromkeys(name for each in absence.shifts for name in each.covered_by))
    return f"{absence.person} {tense or 'is'} off call, with cover from {format_people(colleagues)}."


def _describe_people_asked(people: Sequence[str], tense: str) -> str:
    if not people:
        return "No colleague is left to ask, so a responder has to choose somebody."
    others = [f"{len(people) - _MAX_NAMED} more"] if len(people) > _MAX_NAMED else []
    verb = tense or ("have been" if len(people) > 1 else "has been")
    return f"{format_people([*people[:_MAX_NAMED], *others])} {verb} asked."


def _shift(shift: AbsentShift, person: str, now: datetime) -> AbsentShiftRow:
    start = "Now" if shift.start <= now else format_shift_time(shift.start)
    state = f"Covered by {format_people(shift.covered_by)}" if shift.covered_by else "No backup"
    return AbsentShiftRow(
        schedule=shift.schedule,
        when=f"{start} to {format_shift_time(shift.end)}",
        state=state if shift.is_covered else f"{person} is on call",
        is_covered=bool(shift.covered_by),
    )


def _period(absence: Absence) -> str:
    """Format the period, without times if it consists of whole days in the reader's time zone."""
    start, end = convert_to_reader_zone(absence.starts_at), convert_to_reader_zone(absence.ends_at)
    if start.time() != time() or end.time() != time():
        return f"{format_shift_time(start)} to {format_shift_time(end)}"
    days = dict.fromkeys(f"{day:%a} {day.day} {day:%b}" for day in (start, end - timedelta(days=1)))
    return " to ".join(days)
