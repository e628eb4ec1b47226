"""Matches calendar shifts to people in the routes file, and reports the shifts that match nobody."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from .names import ShiftNameMatcher, ShiftPeople
from .shifts import Shift
from .turns import OnCallCover


@dataclass(frozen=True, slots=True)
class Matched:
    """The result of matching shifts to people: the matched periods, and the shifts with unknown names."""

    covers: tuple[OnCallCover, ...]
    unmatched: tuple[tuple[Shift, ShiftPeople], ...]

    def problems(self, now: datetime) -> tuple[str, ...]:
        """Return a message for each unknown name in a current or future shift.

        Some events, such as a team lunch, might not be shifts. Such an event is not reported if a shift in the same or
        a higher layer covers that period.
        """
        strangers: dict[str, None] = {}
        for shift, named in self.unmatched:
            if shift.end > now and named.stranger not in strangers and (named.certain or not self._covered(shift, now)):
                strangers[named.stranger] = None
        return tuple(
            f"{stranger[:120]!r} is not in the routes file; add the person, or add this name to a person's 'names'."
            for stranger in strangers
        )

    def _covered(self, shift: Shift, now: datetime) -> bool:
        reached = max(shift.start, now)
        for cover in self.covers:
            if cover.start > reached or reached >= shift.end:
                break
            if cover.rank >= _rank(shift):
                reached = max(reached, cover.end)
        return reached >= shift.end


def match_shifts_to_people(shifts: Sequence[Shift], people: Mapping[str, Sequence[str]], schedule: str) -> Matched:
    """Match shifts to people.

    `people` maps each person to their aliases. A shift that matches nobody does not override any other shift.
    """
    names = ShiftNameMatcher(people, schedule, shifts)
    found = [(shift, names.of(shift)) for shift in sorted(shifts, key=lambda shift: shift.start)]
    return Matched(
        tuple(_cover(shift, named) for shift, named in found if named.people),
        tuple((shift, named) for shift, named in found if named.stranger),
    )


def _cover(shift: Shift, named: ShiftPeople) -> OnCallCover:
    return OnCallCover(shift.start, shift.end, named.people, _rank(shift), replaces=named.replaced)


def _rank(shift: Shift) -> tuple[int, int]:
    return int(shift.override), shift.layer
