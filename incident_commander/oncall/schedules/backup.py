"""Computes the backup of a rotation: the next person in it who is neither on call nor away."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from .model import Schedule
from .turns import Cover, Turn, segments


@dataclass(frozen=True, slots=True)
class Absence:
    """A period, `start <= t < end`, in which an override covers for people."""

    start: datetime
    end: datetime
    people: frozenset[str]
    override: str


def backup_covers(
    rotation: Schedule, covers: Sequence[Cover], turns: Sequence[Turn], absences: Sequence[Absence]
) -> Iterator[Cover]:
    """Yield the shifts of a rotation's backup. There is none while everybody else in the rotation is away.

    Args:
        covers: The shifts of the rotation's layers.
        turns: Who is on call for the rotation, including its overrides.
    """
    if not turns:
        return
    periods: list[Cover | Turn | Absence] = [*covers, *turns, *absences]
    for start, end, active in segments(periods, turns[0].start, turns[-1].end):
        busy = {person for each in active if not isinstance(each, Cover) for person in each.people}
        layers = [each for each in active if isinstance(each, Cover)]
        if people := _next_available(rotation, layers, busy):
            yield Cover(start, end, people)


def while_not_on_call(override: Cover, turns: Sequence[Turn]) -> Iterator[Cover]:
    """Yield the parts of an override of the backup in which its person is not on call for the rotation."""
    for turn in turns:
        start, end = max(override.start, turn.start), min(override.end, turn.end)
        if start < end and set(override.people).isdisjoint(turn.people):
            yield replace(override, start=start, end=end)


def _next_available(rotation: Schedule, active: Sequence[Cover], busy: Collection[str]) -> tuple[str, ...]:
    """Return the people of the first turn that is not busy, from the highest layer that has one."""
    for cover in sorted(active, key=lambda each: each.rank, reverse=True):
        order = rotation.layers[cover.layer].people
        for ahead in range(len(order)):
            turn = order[(cover.turn + ahead) % len(order)]
            if available := tuple(person for person in turn if person not in busy):
                return available
    return ()
