"""Converts Opsgenie's schedules, with their overrides, forwardings and final timelines."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.oncall.importing.model import (
    ImportedOverride,
    ImportedRotation,
    ImportedSchedule,
    ImportedShift,
    ImportFinding,
)

from ..source import COMPARED_PERIOD
from ..times import clip_shifts
from . import shapes
from .fetching import OpsgenieAccount
from .restrictions import convert_time_restriction

_TURN_UNITS = {"hourly": timedelta(hours=1), "daily": timedelta(days=1), "weekly": timedelta(weeks=1)}


def convert_opsgenie_schedules(
    account: OpsgenieAccount, now: datetime, findings: list[ImportFinding]
) -> tuple[ImportedSchedule, ...]:
    """Return the enabled schedules, and add findings about what was left out."""
    readers = [_ScheduleReader(each, account, now, findings) for each in account.schedules]
    for reader in readers:
        if not reader.stored.enabled:
            reader.note(
                "This schedule is disabled in Opsgenie, so nobody is on call in it, and it was left out.",
                "If you need it, enable it in Opsgenie and import again.",
                affects_paging=False,
            )
    return tuple(reader.schedule() for reader in readers if reader.stored.enabled)


@dataclass(frozen=True, slots=True)
class _ScheduleReader:
    stored: shapes.OpsgenieSchedule
    account: OpsgenieAccount
    now: datetime
    findings: list[ImportFinding]

    def note(self, problem: str, advice: str, *, affects_paging: bool = True) -> None:
        name = self.stored.name
        self.findings.append(
            ImportFinding(kind="schedule", subject=name, problem=problem, advice=advice, affects_paging=affects_paging)
        )

    def schedule(self) -> ImportedSchedule:
        current = dict(self._current_rotations())
        rotations = [self._rotation(name, each) for name, each in current.items()]
        overrides = list(self._overrides(current))
        people = {person for each in rotations for turn in each.turns for person in turn}
        people.update(person for each in overrides for person in each.people)
        return ImportedSchedule(
            id=self.stored.id,
            name=self.stored.name,
            time_zone=self.stored.timezone,
            rotations=tuple(rotations),
            overrides=(*overrides, *self._forwardings(people)),
            final_shifts=self._final_shifts(),
            unread="overrides" if self.account.overrides[self.stored.id] is None else "nothing",
        )

    def _current_rotations(self) -> Iterator[tuple[str, shapes.OpsgenieRotation]]:
        """Yield the rotations that have not ended, each under a unique name, by which overrides refer to it."""
        names = [each.name for each in self.stored.rotations]
        for number, each in enumerate(self.stored.rotations, 1):
            name = each.name if each.name and names.count(each.name) == 1 else f"{each.name or 'Rotation'} ({number})"
            if (each.end_date and each.end_date <= self.now) or not each.participants:
                continue
            if each.type in _TURN_UNITS:
                yield name, each
            else:
                self.note(
                    f"The rotation {name} has the unknown type {each.type}, and was left out.",
                    "Add a layer for it to the schedule.",
                )

    def _rotation(self, name: str, stored: shapes.OpsgenieRotation) -> ImportedRotation:
        return ImportedRotation(
            name=name,
            turns=tuple(map(self._people, stored.participants)),
            turn_length=_TURN_UNITS[stored.type] * (stored.length or 1),
            first_turn_at=stored.start_date,
            ends_at=stored.end_date,
            time_zone=self.stored.timezone,
            windows=convert_time_restriction(stored.time_restriction, self.stored.timezone),
        )

    def _people(self, participant: shapes.OpsgenieReference) -> tuple[str, ...]:
        if participant.type == "none":
            return ()
        if participant.type in ("user", ""):
            return (participant.id,)
        if participant.type == "team" and (team := self.account.teams.get(participant.id)):
            self.note(
                f"The team {team.name} takes turns in this schedule. All of its current members are on call then.",
                "Remove the people who should not be paged from these turns.",
            )
            return team.member_ids
        self.note(
            f"The {participant.type} {participant.title} takes turns in this schedule. Only people can take turns "
            "here, so these turns are empty.",
            "Put people into these turns, or add a later step to the routes that page this schedule.",
        )
        return ()

    def _overrides(self, rotations: dict[str, shapes.OpsgenieRotation]) -> Iterator[ImportedOverride]:
        for each in self.account.overrides[self.stored.id] or ():
            ids = {rotation.id for rotation in each.rotations}
            names = tuple(name for name, rotation in rotations.items() if rotation.id in ids)
            if each.end_date <= self.now:
                continue
            if ids and not names:
                self.note(
                    f"The override for {each.user.title} was left out, because its rotation was not imported.",
                    "Add the override yourself if it is still needed.",
                )
                continue
            people = self._people(each.user)
            yield ImportedOverride(people=people, starts_at=each.start_date, ends_at=each.end_date, rotations=names)

    def _forwardings(self, people: set[str]) -> Iterator[ImportedOverride]:
        for each in self.account.forwardings:
            end = each.end_date or self.now + COMPARED_PERIOD
            if each.from_user.id in people and end > max(self.now, each.start_date):
                yield ImportedOverride(
                    people=(each.to_user.id,), starts_at=each.start_date, ends_at=end, replaces=each.from_user.id
                )

    def _final_shifts(self) -> tuple[ImportedShift, ...] | None:
        timeline = self.account.timelines[self.stored.id]
        if timeline is None:
            return None
        shifts = (
            ImportedShift(person=person, name=name, starts_at=period.start_date, ends_at=period.end_date)
            for rotation in timeline.final_timeline.rotations
            for period in rotation.periods
            for person, name in self._on_call(period.recipient)
        )
        return clip_shifts(shifts, self.now, self.now + COMPARED_PERIOD)

    def _on_call(self, recipient: shapes.OpsgenieReference) -> list[tuple[str, str]]:
        """Return the IDs and names in a shift. An escalation is listed as itself, so that the comparison shows it."""
        if recipient.type == "team" and (team := self.account.teams.get(recipient.id)):
            return [(member.user.id, member.user.title) for member in team.members]
        return [] if recipient.type == "none" or not recipient.id else [(recipient.id, recipient.title)]
