"""Turns the cover that colleagues have agreed to into overrides, which apply after all others.

They are derived whenever turns are computed, so they also apply to shifts that an absent person gains later.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.oncall import absence as domain

from .backup import CoveredPeriod
from .turns import OnCallCover, Turn, split_at_period_bounds

_RANK = (3, 0)
"""Above every override. All stand-ins share one rank, so their order does not matter."""


@dataclass(frozen=True, slots=True)
class StandIn:
    """A period in which `person` takes the shifts of `absent`, in one schedule or in all."""

    start: datetime
    end: datetime
    absent: str
    person: str
    schedule: str | None
    absence: str


@dataclass(frozen=True, slots=True)
class StandIns:
    """The stand-ins of each absent person."""

    by_absent: dict[str, list[StandIn]]

    @classmethod
    def of(cls, absences: Iterable[domain.Absence], people: Collection[str]) -> StandIns:
        """Collect the stand-ins of these absences. A colleague who is no longer one of `people` covers nothing."""
        by_absent: dict[str, list[StandIn]] = {}
        for absence in absences:
            if absence.person not in people:
                continue
            for cover in (each for each in absence.covers if each.person in people):
                start = max(absence.starts_at, cover.since)
                stand_in = StandIn(start, absence.ends_at, absence.person, cover.person, cover.schedule, absence.id)
                by_absent.setdefault(absence.person, []).append(stand_in)
        return cls(by_absent)

    def for_shifts(self, shifts: Iterable[OnCallCover], start: datetime, end: datetime) -> list[StandIn]:
        """Return the stand-ins of the people who have these shifts, and the stand-ins of those stand-ins."""
        return self.for_people((person for each in shifts for person in each.people), start, end)

    def for_people(self, people: Iterable[str], start: datetime, end: datetime) -> list[StandIn]:
        """Return the stand-ins of these people in a time range, and the stand-ins of those stand-ins."""
        if not self.by_absent:
            return []
        seen = set(people)
        waiting, found = sorted(seen), []
        while waiting:
            own = [each for each in self.by_absent.get(waiting.pop(), ()) if each.start < end and each.end > start]
            others = {each.person for each in own} - seen
            found += own
            seen |= others
            waiting += sorted(others)
        return found

    def find_direct_recipient(self, person: str, at: datetime) -> str:
        """Return who is paged where a route or a team names a person: their stand-in, or else the person."""
        active = self.for_people([person], at, at + timedelta.resolution)
        return (person, *_chain(person, domain.DIRECT_PAGES, active, ()))[-1]

    def find_covered_people(self, person: str, start: datetime, end: datetime) -> set[str]:
        """Return the people whose shifts can pass to a person in a time range, also through other stand-ins."""
        stand_ins = [each for own in self.by_absent.values() for each in own if each.start < end and each.end > start]
        found = {person}
        while others := {each.absent for each in stand_ins if each.person in found} - found:
            found |= others
        return found - {person}


def compute_stand_in_covers(
    schedule: str, stand_ins: Sequence[StandIn], overrides: Sequence[OnCallCover], rotation: Sequence[Turn]
) -> Iterator[OnCallCover]:
    """Yield the overrides that give the shifts of absent people to their stand-ins.

    Args:
        overrides: The schedule's own overrides. One that replaces a stand-in also applies to the shifts they took.
        rotation: For a backup schedule, the turns of its rotation. Nobody stands in as their own backup.
    """
    for start, end, active, on_call in _parts(stand_ins, rotation):
        for absent, absence in {each.absent: each.absence for each in active}.items():
            if chain := _chain(absent, schedule, active, on_call):
                yield OnCallCover(start, end, (chain[-1],), _RANK, absence, frozenset([absent]))
                yield from (
                    replace(each, start=max(start, each.start), end=min(end, each.end), replaces=frozenset([absent]))
                    for each in overrides
                    if each.start < end and each.end > start and not each.replaces.isdisjoint(chain)
                )


def find_backup_absences(
    backup: str, rotation: str, stand_ins: Sequence[StandIn], turns: Sequence[Turn]
) -> Iterator[CoveredPeriod]:
    """Yield the periods in which a backup skips people, because they have cover but no stand-in can be the backup."""
    for start, end, active, on_call in _parts(stand_ins, turns):
        covered = {each.absent: each.absence for each in active if each.schedule in (None, backup, rotation)}
        for absent, absence in covered.items():
            if (absent, *_chain(absent, backup, active, on_call))[-1] in covered:
                yield CoveredPeriod(start, end, frozenset([absent]), absence)


def _parts(
    stand_ins: Sequence[StandIn], turns: Sequence[Turn]
) -> Iterator[tuple[datetime, datetime, list[StandIn], set[str]]]:
    """Yield each period in which the same stand-ins apply and the same people have a turn, with both."""
    if not stand_ins:
        return
    periods: list[StandIn | Turn] = [*stand_ins, *turns]
    first, last = min(each.start for each in stand_ins), max(each.end for each in stand_ins)
    for start, end, active in split_at_period_bounds(periods, first, last):
        on_call = {person for each in active if isinstance(each, Turn) for person in each.people}
        yield start, end, [each for each in active if isinstance(each, StandIn)], on_call


def _chain(absent: str, schedule: str, active: Sequence[StandIn], excluded: Collection[str]) -> list[str]:
    """Return a person's stand-in, followed by that colleague's stand-in if they are away too, and so on."""
    chain = [absent]
    while True:
        candidates = (each.person for each in active if each.absent == chain[-1] and each.schedule in (None, schedule))
        colleague = next((each for each in candidates if each not in chain and each not in excluded), None)
        if colleague is None:
            return chain[1:]
        chain.append(colleague)
