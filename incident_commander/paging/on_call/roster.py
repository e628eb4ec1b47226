"""Determines who is on call.

Calendars are read every few minutes. If a calendar cannot be read, its last valid copy is used.
"""

import asyncio
import logging
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

from pydantic import SecretStr

from ...domain.override import Override
from ..routes.routing_file import Person
from ..schedules.copies import load_copy, source_of, store_copy
from ..schedules.matching import Matched, matched
from ..schedules.mistakes import people_without_shifts
from ..schedules.model import LONGEST_TURN, Schedule
from ..schedules.rotation import rotation_covers
from ..schedules.shifts import AHEAD, BEHIND, CalendarShifts, CalendarUnreadable
from ..schedules.turns import Cover, Turn, turns_of
from ..schedules.wording import gaps_text
from .calendars import read_ical, read_pagerduty

REFRESH_SECONDS = 300.0
WEEK = timedelta(days=7)
"""How far ahead to look for periods in which nobody is on call."""
MOST_PROBLEMS = 10
"""The maximum number of problems with events to list for one calendar. Further problems are only counted."""

_OVERRIDE_RANK = 2
"""The rank of a manual override. Where shifts overlap, the highest rank takes precedence.

A schedule's layers have rank 0, and overrides from its calendar have rank 1.
"""

log = logging.getLogger(__name__)


class OnCall:
    """The on-call schedules of a routing file, with their overrides.

    Args:
        folder: Where the last valid copies are stored.
        pagerduty_api, pagerduty_token: The URL and the key of PagerDuty's API.

    Attributes:
        overrides: The overrides, oldest first. Where they overlap, the newest is used.
        troubles: The reason why the last read failed, for each schedule that could not be read.
        revision: A counter that is incremented whenever the result of a lookup may have changed.
    """

    def __init__(
        self,
        schedules: Mapping[str, Schedule],
        people: Mapping[str, Person],
        folder: Path,
        pagerduty_api: str = "",
        pagerduty_token: SecretStr | None = None,
    ) -> None:
        self.schedules = schedules
        self.people = people
        self.overrides: tuple[Override, ...] = ()
        self.troubles: dict[str, str] = {}
        self.revision = 0
        self._folder = folder
        self._pagerduty = (pagerduty_api, pagerduty_token)
        self._readings: dict[str, CalendarShifts | None] = {}
        self._tried: set[str] = set()
        self._matched: dict[str, Matched] = {}
        self._turns: dict[str, tuple[Turn, ...]] = {}

    async def prepare(self, schedules: Mapping[str, Schedule]) -> None:
        """Download the calendars of new or changed schedules, so that copies exist before `configure` is called."""
        new = {name: each for name, each in schedules.items() if self.schedules.get(name) != each}
        await OnCall(new, self.people, self._folder, *self._pagerduty).refresh()

    def configure(self, schedules: Mapping[str, Schedule], people: Mapping[str, Person]) -> None:
        """Replace the schedules and the people. Call `refresh` afterwards to read new calendars."""
        before = {name: source_of(schedule) for name, schedule in self.schedules.items()}
        same = {name for name, schedule in schedules.items() if before.get(name) == source_of(schedule)}
        self._readings = {name: reading for name, reading in self._readings.items() if name in same}
        self.troubles = {name: why for name, why in self.troubles.items() if name in same}
        self._tried &= same
        self.schedules, self.people = schedules, people
        self._matched.clear()
        self._changed()

    def without_schedules(self) -> "OnCall":
        """Return a separate instance with the same overrides and the same stored copies of calendars."""
        other = OnCall({}, {}, self._folder, *self._pagerduty)
        other.set_overrides(self.overrides)
        return other

    def set_overrides(self, overrides: Sequence[Override]) -> None:
        """Replace the overrides of all schedules."""
        if tuple(overrides) != self.overrides:
            self.overrides = tuple(overrides)
            self._changed()

    async def run(self) -> None:
        """Refresh the schedules regularly until cancelled."""
        while True:
            await asyncio.sleep(REFRESH_SECONDS)
            await self.refresh()

    async def refresh(self) -> None:
        """Read every calendar once. If a calendar cannot be read, its last valid copy stays in use."""
        await asyncio.gather(*(self._refresh(name, each) for name, each in self.schedules.items() if not each.layers))

    def people_of(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """Return the people from the routes file who are on call for a schedule at `now`. The result may be empty."""
        return self._turn_at(schedule, now).people

    def next_change(self, schedule: str, now: datetime) -> datetime | None:
        """Return the time at which the people on call next change, or None if that is more than a year away."""
        turn = self._turn_at(schedule, now)
        if turn is self._turns[schedule][-1] and turn.end < now + LONGEST_TURN:
            self._turns[schedule] = self.turns(schedule, now - BEHIND, now + LONGEST_TURN + AHEAD)
            turn = self._turn_at(schedule, now)
        return None if turn is self._turns[schedule][-1] else turn.end

    def turns(self, schedule: str, start: datetime, end: datetime) -> tuple[Turn, ...]:
        """Return the on-call turns in a time range, including the gaps in which nobody is on call."""
        return turns_of(self._covers(schedule, start, end), start, end, tuple(self.people))

    def event_starts(self, schedule: str, person: str) -> set[datetime]:
        """Return the times at which a person's events begin in a schedule's calendar. A rotation has no events."""
        return {cover.start for cover in self._match(schedule).covers if person in cover.people}

    def gaps(self, schedule: str, now: datetime) -> tuple[Turn, ...]:
        """Return the periods in the coming week in which nobody is on call."""
        return tuple(turn for turn in self.turns(schedule, now, now + WEEK) if not turn.people)

    def is_known(self, schedule: str) -> bool:
        """Return whether a schedule's shifts are available from a rotation, a calendar or a stored copy."""
        return bool(self.schedules[schedule].layers) or self._reading(schedule) is not None

    def awaits_reading(self, schedule: str) -> bool:
        """Return whether a schedule's calendar is awaiting its first read attempt in this process.

        The schedule's data may be out of date until that attempt.
        """
        return not self.schedules[schedule].layers and schedule not in self._tried

    def zone(self, schedule: str) -> ZoneInfo:
        """Return the time zone in which a schedule's times are shown."""
        known = self.schedules[schedule]
        return ZoneInfo(known.time_zone or (known.layers[0].time_zone if known.layers else None) or "UTC")

    def problems(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """Return a message for each problem with a schedule. Gaps in coverage are listed last."""
        found = list(people_without_shifts(self.schedules[schedule], now.date()))
        if schedule in self.troubles:
            copy = "Its last copy is used" if self.is_known(schedule) else "There is no earlier copy to use"
            found.append(f"It could not be read: {self.troubles[schedule]}. {copy}.")
        if reading := self._reading(schedule):
            events = (*reading.problems, *self._match(schedule).problems(now))
            found += events[:MOST_PROBLEMS]
            if len(events) > MOST_PROBLEMS:
                found.append(f"{len(events) - MOST_PROBLEMS} more problems with its events are not listed.")
        found += (
            f"An override is ignored because {each.person!r} is no longer in the routes file; remove the override."
            for each in self.overrides
            if each.schedule == schedule and each.ends_at > now and each.person not in self.people
        )
        if self.schedules[schedule].warn_of_gaps and (gaps := self.gaps(schedule, now)):
            found.append(gaps_text(gaps, self.zone(schedule), now, now + WEEK))
        return tuple(found)

    def _turn_at(self, schedule: str, now: datetime) -> Turn:
        turns = self._turns.get(schedule)
        if turns is None or not turns[0].start <= now < turns[-1].end:
            turns = self._turns[schedule] = self.turns(schedule, now - BEHIND, now + AHEAD)
        return turns[bisect_right(turns, now, key=lambda turn: turn.start) - 1]

    def _covers(self, name: str, start: datetime, end: datetime) -> Iterator[Cover]:
        schedule = self.schedules.get(name)
        if schedule is None:
            return
        yield from rotation_covers(schedule, start, end) if schedule.layers else self._match(name).covers
        for number, each in enumerate(self.overrides):
            if each.schedule == name and each.person in self.people:
                replaces = frozenset([each.replaces] if each.replaces else [])
                yield Cover(each.starts_at, each.ends_at, (each.person,), (_OVERRIDE_RANK, number), each.id, replaces)

    def _match(self, name: str) -> Matched:
        if name not in self._matched:
            names = {person: known.names for person, known in self.people.items()}
            self._matched[name] = matched((self._reading(name) or CalendarShifts()).shifts, names, name)
        return self._matched[name]

    def _reading(self, name: str) -> CalendarShifts | None:
        if name not in self._readings:
            schedule = self.schedules[name]
            self._readings[name] = None if schedule.layers else load_copy(self._folder, name, schedule)
        return self._readings[name]

    def _changed(self) -> None:
        self._turns.clear()
        self.revision += 1

    async def _refresh(self, name: str, schedule: Schedule) -> None:
        try:
            reading = await self._read(schedule, datetime.now(UTC))
        except Exception as error:  # no calendar may stop the notifications, which run in the same task group
            foreseen = isinstance(error, CalendarUnreadable)
            why = str(error) if foreseen else f"its content caused an unexpected {type(error).__name__}"
            log.warning("schedule=<%s>, reason=<%s> | schedule could not be read", name, why, exc_info=not foreseen)
            if self.schedules.get(name) == schedule:
                self.troubles[name] = why
                self._tried.add(name)
            return
        if self.schedules.get(name) != schedule:  # the file was reloaded in the meantime
            return
        self.troubles.pop(name, None)
        self._tried.add(name)
        if self._reading(name) != reading:
            self._readings[name] = reading
            self._matched.pop(name, None)
            self._changed()
            await asyncio.to_thread(store_copy, self._folder, name, schedule, reading)

    async def _read(self, schedule: Schedule, now: datetime) -> CalendarShifts:
        if schedule.pagerduty:
            return await read_pagerduty(*self._pagerduty, schedule.pagerduty, now)
        main = await read_ical(schedule.ical, now, schedule.time_zone)
        if not schedule.ical_overrides:
            return main
        try:
            second = await read_ical(schedule.ical_overrides, now, schedule.time_zone)
        except CalendarUnreadable as error:
            raise CalendarUnreadable(f"for 'ical_overrides', {error}") from error
        overrides = (shift.updated({"override": True}) for shift in second.shifts)
        return CalendarShifts(shifts=(*main.shifts, *overrides), problems=(*main.problems, *second.problems))
