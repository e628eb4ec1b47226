"""Resolves overlapping shifts into a sequence of turns that says who is on call at each moment."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import pairwise


@dataclass(frozen=True, slots=True)
class Cover:
    """A period, `start <= t < end`, in which a shift or an override puts people on call.

    Attributes:
        rank: The cover's precedence. Where covers overlap, only the highest-ranked covers apply.
        override: The ID of the override that created this cover, if any.
    """

    start: datetime
    end: datetime
    people: tuple[str, ...]
    rank: tuple[int, int] = (0, 0)
    override: str = ""


@dataclass(frozen=True, slots=True)
class Turn:
    """A period, `start <= t < end`, in which the same people are on call. A turn without people is a gap.

    Attributes:
        overridden: Whether an override applies to all or part of the turn.
    """

    start: datetime
    end: datetime
    people: tuple[str, ...]
    overridden: bool = False


def turns_of(covers: Iterable[Cover], start: datetime, end: datetime, order: Sequence[str]) -> tuple[Turn, ...]:
    """Divide a time range into consecutive turns.

    Adjacent turns with the same people are merged. The people in each turn are sorted according to `order`.
    """
    waiting = sorted((each for each in covers if each.start < end and each.end > start), key=lambda each: each.start)
    edges = sorted({start, end, *(at for each in waiting for at in (each.start, each.end) if start < at < end)})
    waiting.reverse()
    active: list[Cover] = []
    turns: list[Turn] = []
    for begin, until in pairwise(edges):
        while waiting and waiting[-1].start <= begin:
            active.append(waiting.pop())
        active = [each for each in active if each.end > begin]
        highest = max((each.rank for each in active), default=None)
        used = [each for each in active if each.rank == highest]
        named = {person for each in used for person in each.people}
        people = tuple(person for person in order if person in named)
        overridden = any(each.override for each in used)
        if turns and turns[-1].people == people:
            turns[-1] = replace(turns[-1], end=until, overridden=turns[-1].overridden or overridden)
        else:
            turns.append(Turn(begin, until, people, overridden))
    return tuple(turns)
