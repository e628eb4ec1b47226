"""Shows absences with their shifts, and who covers each."""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.oncall.absence import Absence
from incident_commander.oncall.duty.absences.decisions import AbsenceDecision, AbsenceSituation
from incident_commander.oncall.duty.absences.requests import Actor
from incident_commander.oncall.duty.absences.shifts import AbsentShift, describe_absence_limits, list_absence_shifts
from incident_commander.oncall.duty.absences.stored import StoredAbsence

MAX_LISTED = 100
"""How many absences one request lists."""


class AbsenceOverview(Absence):
    """An absence with its shifts.

    Attributes:
        reason: It is empty unless the caller is the absent person, or may add overrides.
        asked: The colleagues who have been asked to cover, and have not declined.
        shifts: The person's shifts in all schedules. They stay on call for each one that is not covered.
        warnings: The effects that may be unintended, and the ways in which the person can still be paged.
    """

    reason: str = ""
    asked: tuple[str, ...] = ()
    shifts: tuple[AbsentShift, ...] = ()
    warnings: tuple[str, ...] = ()


class AbsenceList(Value):
    """The current and future absences, earliest first. `next_offset` is where they continue, if there are more."""

    absences: tuple[AbsenceOverview, ...]
    next_offset: int | None = None


def build_absence_list(situation: AbsenceSituation, reader: Actor, part: slice) -> AbsenceList:
    """Return a part of the current and future absences."""
    current = sorted(situation.current, key=lambda each: each.starts_at)
    listed = tuple(build_absence_overview(situation, each, reader) for each in current[part])
    return AbsenceList(absences=listed, next_offset=part.stop if part.stop < len(current) else None)


def build_absence_overview(situation: AbsenceSituation, absence: StoredAbsence, reader: Actor) -> AbsenceOverview:
    """Return an absence as the reader may see it."""
    shifts = list_absence_shifts(situation.on_call, absence, situation.now)
    return _overview(absence, reader, shifts, describe_absence_limits(situation.routing, absence, situation.now))


def build_decided_absence_overview(decision: AbsenceDecision, reader: Actor) -> AbsenceOverview:
    """Return the result of a change to an absence."""
    return _overview(decision.absence, reader, decision.shifts, decision.warnings)


def _overview(
    absence: StoredAbsence, reader: Actor, shifts: Sequence[AbsentShift], warnings: Sequence[str]
) -> AbsenceOverview:
    details = {"reason": absence.reason if reader.may_act_for(absence.person) else "", "asked": absence.asked}
    return AbsenceOverview.model_validate({**absence.payload(), **details, "shifts": shifts, "warnings": warnings})
