"""Resolves overlapping shifts into a sequence of turns that says who is on call at each moment."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import groupby, pairwise


@dataclass(frozen=True, slots=True)
class Cover:
    """A period, `start <= t < end`, in which a shift or an override puts people on call.

    Attributes:
        rank: The cover's precedence. Where covers overlap, only the highest-ranked covers apply.
        override: The ID of the override that created this cover, if any.
        replaces: The people whose place this cover takes. The others in lower ranks stay on call. If none of these
            people is on call, an override has no effect, and a calendar event replaces everybody.
    """

    start: datetime
    end: datetime
    people: tuple[str, ...]
    rank: tuple[int, int] = (0, 0)
    override: str = ""
    replaces: frozenset[str] = frozenset()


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
        named, overridden = _on_call(active)
        people = tuple(person for person in order if person in named)
        if turns and turns[-1].people == people:
            turns[-1] = replace(turns[-1], end=until, overridden=turns[-1].overridden or overridden)
        else:
            turns.append(Turn(begin, until, people, overridden))
    return tuple(turns)


def _on_call(covers: Iterable[Cover]) -> tuple[set[str], bool]:
    """Return who is on call while all of these covers overlap, and whether an override applies."""
    people: set[str] = set()
    overridden = False
    for _, group in groupby(sorted(covers, key=lambda each: each.rank), key=lambda each: each.rank):
        if used := [each for each in group if not (each.override and each.replaces and not each.replaces & people)]:
            staying = people if all(each.replaces & people for each in used) else set()
            people = staying.difference(*(each.replaces for each in used)).union(*(each.people for each in used))
            overridden = any(each.override for each in used)
    return people, overridden
