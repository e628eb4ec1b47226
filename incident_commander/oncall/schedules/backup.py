"""Computes the backup of a rotation: the next person in it who is neither on call nor away."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from .model import Schedule
from .turns import OnCallCover, Turn, split_at_period_bounds


@dataclass(frozen=True, slots=True)
class CoveredPeriod:
    """A period, `start <= t < end`, in which an override covers for people."""

    start: datetime
    end: datetime
    people: frozenset[str]
    override: str


def compute_backup_covers(
    rotation: Schedule, covers: Sequence[OnCallCover], turns: Sequence[Turn], absences: Sequence[CoveredPeriod]
) -> Iterator[OnCallCover]:
    """Yield the shifts of a rotation's backup. There is none while everybody else in the rotation is away.

    Args:
        covers: The shifts of the rotation's layers.
        turns: Who is on call for the rotation, including its overrides.
    """
    if not turns:
        return
    periods: list[OnCallCover | Turn | CoveredPeriod] = [*covers, *turns, *absences]
    for start, end, active in split_at_period_bounds(periods, turns[0].start, turns[-1].end):
        busy = {person for each in active if not isinstance(each, OnCallCover) for person in each.people}
        layers = [each for each in active if isinstance(each, OnCallCover)]
        if people := _next_available(rotation, layers, busy):
            yield OnCallCover(start, end, people)


def clip_backup_override(override: OnCallCover, turns: Sequence[Turn]) -> Iterator[OnCallCover]:
    """Yield the parts of an override of the backup in which its person is not on call for the rotation."""
    for turn in turns:
        start, end = max(override.start, turn.start), min(override.end, turn.end)
        if start < end and set(override.people).isdisjoint(turn.people):
            yield replace(override, start=start, end=end)


def _next_available(rotation: Schedule, active: Sequence[OnCallCover], busy: Collection[str]) -> tuple[str, ...]:
    """Return the people of the first turn that is not busy, from the highest layer that has one."""
    for cover in sorted(active, key=lambda each: each.rank, reverse=True):
        order = rotation.layers[cover.layer].people
        for ahead in range(len(order)):
            turn = order[(cover.turn + ahead) % len(order)]
            if available := tuple(person for person in turn if person not in busy):
                return available
    return ()
