"""Resolves overlapping shifts into a sequence of turns that says who is on call at each moment."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import groupby, pairwise
from typing import Protocol


@dataclass(frozen=True, slots=True)
class OnCallCover:
    """A period, `start <= t < end`, in which a shift or an override puts people on call.

    Attributes:
        rank: The cover's precedence. Where covers overlap, only the highest-ranked covers apply.
        override: The ID of the override that created this cover, if any.
        replaces: The people whose place this cover takes. The others in lower ranks stay on call. If none of these
            people is on call, an override has no effect, and a calendar event replaces everybody.
        turn, layer: For the shift of a layer, how many turns the layer has had before it, and the layer's index.
    """

    start: datetime
    end: datetime
    people: tuple[str, ...]
    rank: tuple[int, int] = (0, 0)
    override: str = ""
    replaces: frozenset[str] = frozenset()
    turn: int = 0
    layer: int = 0


@dataclass(frozen=True, slots=True)
class Turn:
    """A period, `start <= t < end`, in which the same people are on call. A turn without people is a gap.

    Attributes:
        overridden: Whether an override applies to all or part of the turn.
        overrides: The IDs of the overrides that put somebody on call in the turn.
    """

    start: datetime
    end: datetime
    people: tuple[str, ...]
    overridden: bool = False
    overrides: frozenset[str] = field(default=frozenset(), compare=False)


class _Period(Protocol):
    @property
    def start(self) -> datetime: ...

    @property
    def end(self) -> datetime: ...


def compute_turns(
    covers: Iterable[OnCallCover], start: datetime, end: datetime, order: Sequence[str] | Mapping[str, int]
) -> tuple[Turn, ...]:
    """Divide a time range into consecutive turns. Adjacent turns with the same people are merged.

    Args:
        order: The people in the order in which a turn lists them, or the place of each. Anybody else is left out.
    """
    places = order if isinstance(order, Mapping) else {person: place for place, person in enumerate(order)}
    turns: list[Turn] = []
    for begin, until, active in split_at_period_bounds(covers, start, end):
        named, overridden = _on_call(active)
        people = tuple(sorted((person for person in named if person in places), key=places.__getitem__))
        overrides = frozenset(filter(None, named.values()))
        if turns and (last := turns[-1]).people == people:
            turns[-1] = Turn(last.start, until, people, last.overridden or overridden, last.overrides | overrides)
        else:
            turns.append(Turn(begin, until, people, overridden, overrides))
    return tuple(turns)


def clip_turns(turns: Iterable[Turn], start: datetime, end: datetime) -> tuple[Turn, ...]:
    """Return the parts of the turns that are within a time range."""
    overlapping = (turn for turn in turns if turn.start < end and turn.end > start)
    return tuple(replace(turn, start=max(turn.start, start), end=min(turn.end, end)) for turn in overlapping)


def split_at_period_bounds[P: _Period](
    periods: Iterable[P], start: datetime, end: datetime
) -> Iterator[tuple[datetime, datetime, list[P]]]:
    """Cut a time range wherever a period begins or ends, and yield each part with the periods that contain it."""
    waiting = sorted((each for each in periods if each.start < end and each.end > start), key=lambda each: each.start)
    edges = sorted({start, end, *(at for each in waiting for at in (each.start, each.end) if start < at < end)})
    waiting.reverse()
    active: list[P] = []
    for begin, until in pairwise(edges):
        while waiting and waiting[-1].start <= begin:
            active.append(waiting.pop())
        active = [each for each in active if each.end > begin]
        yield begin, until, active


def _on_call(covers: Iterable[OnCallCover]) -> tuple[dict[str, str], bool]:
    """Return who is on call while all of these covers overlap, and whether an override applies.

    Each person is mapped to the ID of the override that put them on call, if any.
    """
    people: dict[str, str] = {}
    overridden = False
    for _, group in groupby(sorted(covers, key=lambda each: each.rank), key=lambda each: each.rank):
        if used := [each for each in group if not (each.override and each.replaces and not _replaces(each, people))]:
            staying = people if all(_replaces(each, people) for each in used) else {}
            replaced = {person for each in used for person in each.replaces}
            people = {person: source for person, source in staying.items() if person not in replaced}
            people |= {person: each.override for each in used for person in each.people}
            overridden = any(each.override for each in used)
    return people, overridden


def _replaces(cover: OnCallCover, people: Iterable[str]) -> bool:
    return not cover.replaces.isdisjoint(people)
