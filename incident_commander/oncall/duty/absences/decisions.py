"""Decides what a change to an absence or its cover does, and whom to notify. This stores nothing."""

import secrets
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from incident_commander.core.access.rights import Forbidden
from incident_commander.core.oncall.absence import DIRECT_PAGES, AgreedCover
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.schedules.wording import format_people

from ..changes import ShiftComparison
from ..outlook import copy_routing
from ..overrides import require_known_name
from ..roster import OnCall
from ..shift_notices import write_shift_notices
from .following import follow_uncovered_shifts
from .messages import Letter, format_absence_period, write_shift_change_subjects
from .requests import MAX_ABSENCES, AbsenceAsked, Actor, AlreadyCovered, BadAbsence, CoverAsked, UnknownAbsence
from .shifts import (
    AbsentShift,
    describe_absence_limits,
    find_sharers,
    is_free,
    list_absence_shifts,
    list_uncovered_shifts,
    may_volunteer,
)
from .stored import StoredAbsence


@dataclass(frozen=True, slots=True)
class AbsenceDecision:
    """An absence as it is to be stored, with its shifts, the effects to confirm and the messages to send."""

    absence: StoredAbsence
    letters: Sequence[Letter]
    shifts: Sequence[AbsentShift] = ()
    warnings: Sequence[str] = ()
    removes_cover: bool = False


@dataclass(frozen=True)
class AbsenceSituation:
    """The absences, routes and schedules at one moment. `routing` is a snapshot, which this object may change."""

    routing: Routing
    absences: Sequence[StoredAbsence]
    now: datetime
    on_call: OnCall = field(init=False)

    def __post_init__(self) -> None:
        if self.routing.on_call is None:
            raise BadAbsence("request", "", "there are no schedules", "add one on the On call page")
        self.routing.on_call.set_away(self.absences)
        object.__setattr__(self, "on_call", self.routing.on_call)

    @property
    def current(self) -> list[StoredAbsence]:
        """The absences that have not ended."""
        return [each for each in self.absences if each.ends_at > self.now]

    def find(self, absence_id: str) -> StoredAbsence:
        """Return a current or future absence. Raises UnknownAbsence."""
        found = next((each for each in self.current if each.id == absence_id), None)
        if found is None:
            raise UnknownAbsence("this absence was cancelled, has ended or does not exist")
        return found

    def changed(self, absence: StoredAbsence) -> AbsenceSituation:
        """Return the situation with an absence added or replaced."""
        absences = {each.id: each for each in self.absences} | {absence.id: absence}
        return AbsenceSituation(copy_routing(self.routing), list(absences.values()), self.now)


def decide_new_absence(before: AbsenceSituation, actor: Actor, asked: AbsenceAsked) -> AbsenceDecision:
    """Decide on a new absence. Raises BadOverride or Forbidden."""
    person, (start, end) = _person(before, actor, asked.person), asked.period(before.now)
    schedules = before.on_call.schedules_of(person, start, end)
    absence = StoredAbsence(
        id=f"abs-{secrets.token_hex(6)}",
        person=person,
        starts_at=start,
        ends_at=end,
        time_zone=asked.time_zone or (before.on_call.zone(schedules[0]).key if schedules else "UTC"),
        by=actor.name,
        reason=asked.reason,
        ask=tuple(dict.fromkeys(_colleague(before, "ask", each, person) for each in asked.ask)),
    )
    _check_room(before, absence)
    cause = f"{actor.name} marked {person} as away {format_absence_period(absence, before.now)}."
    notified, warnings = [], []
    if asked.cover:
        colleague = _colleague(before, "cover", asked.cover, person)
        shifts = list_uncovered_shifts(before.on_call, absence, before.now)
        _check_present(before, "cover", colleague, shifts)
        if actor.acts_for_others:
            absence = absence.updated({"covers": (AgreedCover(person=colleague, since=before.now),)})
            cause += f" {colleague} covers all of their shifts."
            notified, warnings = [colleague], _warn_of_limited_role(before, absence, colleague, shifts)
        else:
            absence = absence.updated({"ask": tuple(dict.fromkeys((colleague, *absence.ask)))})
    limits = describe_absence_limits(before.changed(absence).routing, absence, before.now)
    return _build_decision(before, absence, f"{person} is away", cause, notified, limits=limits, warnings=warnings)


def decide_cover_acceptance(
    before: AbsenceSituation, actor: Actor, absence_id: str, asked: CoverAsked
) -> AbsenceDecision:
    """Decide on a colleague's acceptance. Raises UnknownAbsence, AlreadyCovered, BadOverride or Forbidden."""
    absence = before.find(absence_id)
    person = _colleague(before, "person", _person(before, actor, asked.person), absence.person)
    schedule = asked.schedule and require_known_name(
        "schedule", asked.schedule, (*before.on_call.schedules, DIRECT_PAGES)
    )
    wanted = _shifts_to_cover(before, absence, schedule)
    if not (actor.acts_for_others or actor.has_link or may_volunteer(before.on_call, absence, person, wanted)):
        raise Forbidden("you can cover only if you were asked, or if you share the schedule")
    _check_present(before, "person", person, wanted)

    agreed = AgreedCover(person=person, schedule=schedule, since=before.now)
    absence = absence.updated({"covers": (*absence.covers, agreed)})
    on_call = before.changed(absence).on_call
    remaining = list_uncovered_shifts(on_call, absence, before.now)
    _check_effect(on_call, person, wanted, remaining)

    subject = f"{person} covers for {absence.person} in {format_people(sorted({each.schedule for each in wanted}))}"
    cause, notified = f"{subject}.", [person]
    if actor.person != person:
        cause += f" {actor.name} entered this."
    if not remaining:
        cause += " No more cover is needed."
        notified += absence.asked
    warnings = _warn_of_limited_role(before, absence, person, wanted)
    return _build_decision(before, absence, subject, cause, notified, warnings=warnings)


def decide_cover_withdrawal(
    before: AbsenceSituation, actor: Actor, absence_id: str, name: str | None
) -> AbsenceDecision:
    """Decide on a colleague who declines, or gives the shifts back. Raises UnknownAbsence, BadOverride or Forbidden."""
    absence, person = before.find(absence_id), _person(before, actor, name)
    covers = tuple(agreed for agreed in absence.covers if agreed.person != person)
    gives_back = covers != absence.covers
    if not gives_back and person not in absence.asked:
        problem = f"{person} does not cover for {absence.person}, and has no open request to do so"
        raise BadAbsence("person", person, problem, "choose a colleague who covers or was asked")

    ask, asked = (tuple(other for other in names if other != person) for names in (absence.ask, absence.asked))
    # Once all chosen colleagues have declined, the shifts count as new, so that those who share them are asked.
    announced = () if absence.ask and not ask else absence.announced
    absence = absence.updated({"covers": covers, "ask": ask, "asked": asked, "announced": announced})

    subject = f"{person} {'no longer covers' if gives_back else 'declined to cover'} for {absence.person}"
    cause = f"{subject}." if actor.person == person else f"{subject}. {actor.name} entered this."
    decision = _build_decision(before, absence, subject, cause, [person] if gives_back else [], declined_by=person)
    return replace(decision, removes_cover=gives_back)


def decide_absence_cancellation(before: AbsenceSituation, actor: Actor, absence_id: str) -> AbsenceDecision:
    """Decide on a cancellation. An absence that has begun ends now. Raises UnknownAbsence or Forbidden."""
    absence, now = before.find(absence_id), before.now
    actor.require(absence.person)
    ended = absence.updated({"ends_at": max(now, absence.starts_at), "announced": ()})
    after = before.changed(ended)
    comparison = ShiftComparison.of(before.routing, after.routing, now, absence)
    cause = (
        f"{actor.name} cancelled the absence of {absence.person} "
        f"{format_absence_period(absence, now)}. No cover is needed."
    )
    notified = [
        absence.person,
        *(each.person for each in absence.covers),
        *(absence.asked if absence.announced else ()),
    ]
    warnings = comparison.warnings()
    texts = dict.fromkeys(notified, cause) | write_shift_notices(cause, comparison.shifts, now)
    subject = f"The absence of {absence.person} was cancelled"
    own = write_shift_change_subjects(comparison.shifts, f"the absence of {absence.person} was cancelled", now)
    letters = _letters(subject, own, texts, comparison.describe_lost_backups())
    return AbsenceDecision(ended, letters, (), warnings)


def review_absences(situation: AbsenceSituation) -> list[AbsenceDecision]:
    """Decide on the requests and reminders that are due, because shifts have changed or time has passed."""
    decisions = []
    for absence in situation.current:
        followed = follow_uncovered_shifts(situation.routing, situation.on_call, absence, situation.now)
        own = [Letter(absence.person, followed.subject, followed.status)] if followed.subject else []
        if followed.absence != absence:
            decisions.append(AbsenceDecision(followed.absence, [*own, *followed.requests]))
    return decisions


def _build_decision(
    before: AbsenceSituation,
    absence: StoredAbsence,
    subject: str,
    cause: str,
    notified: Collection[str],
    *,
    limits: Sequence[str] = (),
    warnings: Sequence[str] = (),
    declined_by: str = "",
) -> AbsenceDecision:
    """Notify the absent person, the people in `notified` and everybody whose shifts change, with the warnings."""
    after, now = before.changed(absence), before.now
    comparison = ShiftComparison.of(before.routing, after.routing, now, absence)
    warnings = [*comparison.describe_lost_backups(), *comparison.describe_absent_on_call(), *warnings]
    followed = follow_uncovered_shifts(after.routing, after.on_call, absence, now, declined_by)
    texts = dict.fromkeys((absence.person, *notified), cause) | write_shift_notices(cause, comparison.shifts, now)
    texts[absence.person] = "\n".join((texts[absence.person], followed.status, *limits))
    own = write_shift_change_subjects(comparison.shifts, f"{absence.person} is away", now)
    own[absence.person] = f"{subject}. You still have uncovered shifts" if followed.absence.announced else subject
    letters = _letters(subject, own, texts, warnings)
    shifts = list_absence_shifts(after.on_call, absence, now)
    return AbsenceDecision(followed.absence, [*letters, *followed.requests], shifts, [*warnings, *limits])


def _letters(subject: str, own: Mapping[str, str], texts: Mapping[str, str], warnings: Sequence[str]) -> list[Letter]:
    """Return a letter for each text. `subject` is for the people who have none of their `own`."""
    notes = ["This change was made despite these warnings:", *(f"- {each}" for each in warnings)] if warnings else []
    return [Letter(person, own.get(person, subject), "\n".join((text, *notes))) for person, text in texts.items()]


def _person(situation: AbsenceSituation, actor: Actor, name: str | None) -> str:
    """Return the person for whom the actor acts."""
    if not (name := name or actor.person):
        actor.require("")
        raise BadAbsence("person", "", "your account is not linked to a person", "choose the person")
    person = require_known_name("person", name, situation.on_call.people)
    actor.require(person)
    return person


def _colleague(situation: AbsenceSituation, part: str, name: str, absent: str) -> str:
    colleague = require_known_name(part, name, situation.on_call.people)
    if colleague == absent:
        raise BadAbsence(part, name, "a person cannot cover for themselves", "choose somebody else")
    if not situation.routing.by_name[colleague].is_reachable:
        problem = f"{colleague} has no channel and cannot be paged"
        raise BadAbsence(part, name, problem, "add one for them, or choose somebody else")
    return colleague


def _warn_of_limited_role(
    situation: AbsenceSituation, absence: StoredAbsence, colleague: str, shifts: Sequence[AbsentShift]
) -> list[str]:
    """Return a warning if a colleague from another team has a limited role, because covering does not extend it."""
    is_outsider = any(colleague not in find_sharers(situation.on_call, absence.person, shift) for shift in shifts)
    account = situation.routing.directory.account_of(colleague)
    if not is_outsider or account is None or account.rights.has("respond"):
        return []
    return [
        f"{colleague} is not a responder for all services. They can acknowledge each page from its link, but need a "
        "role for the affected service to work on the incident."
    ]


def _check_present(situation: AbsenceSituation, part: str, colleague: str, shifts: Sequence[AbsentShift]) -> None:
    if shifts and not any(is_free(situation.on_call, colleague, each) for each in shifts):
        problem = f"these shifts are during the absence of {colleague}"
        raise BadAbsence(part, colleague, problem, "ask another colleague to cover these shifts")


def _shifts_to_cover(situation: AbsenceSituation, absence: StoredAbsence, schedule: str | None) -> list[AbsentShift]:
    """Return the uncovered shifts in one schedule or in all. Raises AlreadyCovered if there are none."""
    shifts = [
        each
        for each in list_absence_shifts(situation.on_call, absence, situation.now)
        if schedule in (None, each.schedule)
    ]
    if uncovered := [each for each in shifts if not each.is_covered]:
        return uncovered
    if colleagues := list(dict.fromkeys(name for each in shifts for name in each.covered_by)):
        raise AlreadyCovered(f"these shifts are already covered by {format_people(colleagues)}")
    raise AlreadyCovered(f"{absence.person} has no matching shifts that need cover")


def _check_effect(
    after: OnCall, colleague: str, wanted: Sequence[AbsentShift], remaining: Sequence[AbsentShift]
) -> None:
    """Refuse cover that relieves the absent person of no shift, or that does not put the colleague on call."""
    turns = (turn for each in wanted for turn in after.turns(each.schedule, each.start, each.end))
    takes_direct_pages = any(shift.schedule == DIRECT_PAGES and shift not in remaining for shift in wanted)
    is_on_call = takes_direct_pages or any(colleague in turn.people for turn in turns)
    if all(each in remaining for each in wanted) or not is_on_call:
        problem = f"{colleague} is already on call during these shifts, or an override replaces them"
        raise BadAbsence("person", colleague, problem, "ask another colleague to cover these shifts")


def _check_room(situation: AbsenceSituation, absence: StoredAbsence) -> None:
    current = situation.current
    for other in current:
        if other.person == absence.person and other.overlaps(absence.starts_at, absence.ends_at):
            problem = f"there is already an absence of {absence.person} {format_absence_period(other, situation.now)}"
            raise BadAbsence("starts_at", absence.starts_at.isoformat(), problem, "cancel it, or choose other days")
    if len(current) >= MAX_ABSENCES:
        raise BadAbsence("request", "", f"there are {MAX_ABSENCES:,} absences, which is the limit", "cancel one first")
