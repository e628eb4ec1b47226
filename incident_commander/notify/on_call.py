"""Finds out who is on call now. Schedules are read every few minutes, and the last valid copy is used if that fails."""

import asyncio
import hashlib
import re
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path

import structlog
from pydantic import SecretStr, TypeAdapter, ValidationError

from ..store.upkeep.private_files import written_whole
from .calendars import AHEAD, CalendarUnreadable, Shift, read_ical, read_pagerduty
from .routing_file import Person
from .schedules.model import LONGEST_TURN, Schedule
from .schedules.rotation import rotation_covers
from .schedules.turns import Cover, Turn, turns_of

REFRESH_SECONDS = 300.0

_BEHIND = timedelta(days=1)
_SHIFTS = TypeAdapter(tuple[Shift, ...])
log = structlog.get_logger(__name__)


class OnCall:
    """The on-call schedules of a routing file.

    Args:
        folder: Where the last valid copies are stored.
        pagerduty_api, pagerduty_token: The URL and the key of PagerDuty's API.
    """

    def __init__(
        self,
        schedules: Mapping[str, Schedule],
        people: Mapping[str, Person],
        folder: Path,
        pagerduty_api: str = "",
        pagerduty_token: SecretStr | None = None,
    ) -> None:
        self._schedules = schedules
        self._people = people
        self._folder = folder
        self._pagerduty = (pagerduty_api, pagerduty_token)
        self._shifts: dict[str, tuple[Shift, ...]] = {}
        self._turns: dict[str, tuple[Turn, ...]] = {}
        self.troubles: dict[str, str] = {}
        """By schedule, why it could not be read the last time."""
        self.revision = 0
        """Raised whenever an answer may have changed."""

    def configure(self, schedules: Mapping[str, Schedule], people: Mapping[str, Person]) -> None:
        """Replace the schedules and the people. Call `refresh` afterwards to read new calendars."""
        same = {name for name, schedule in schedules.items() if self._schedules.get(name) == schedule}
        self._shifts = {name: shifts for name, shifts in self._shifts.items() if name in same}
        self.troubles = {name: why for name, why in self.troubles.items() if name in same}
        self._schedules, self._people = schedules, people
        self._changed()

    async def run(self) -> None:
        """Refresh the schedules regularly until cancelled."""
        while True:
            await asyncio.sleep(REFRESH_SECONDS)
            await self.refresh()

    async def refresh(self) -> None:
        """Read every calendar once. If reading one fails, its last valid copy is still used."""
        await asyncio.gather(*(self._read(name, each) for name, each in self._schedules.items() if not each.layers))

    def people_of(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """The people in the file who are on call by a schedule; empty if it names none of them now."""
        return self._turn_at(schedule, now).people

    def next_change(self, schedule: str, now: datetime) -> datetime | None:
        """When the answer of `people_of` next changes; None if it does not within more than a year."""
        turn = self._turn_at(schedule, now)
        if turn is self._turns[schedule][-1] and turn.end < now + LONGEST_TURN:
            self._turns[schedule] = self.turns(schedule, now - _BEHIND, now + LONGEST_TURN + AHEAD)
            turn = self._turn_at(schedule, now)
        return None if turn is self._turns[schedule][-1] else turn.end

    def turns(self, schedule: str, start: datetime, end: datetime) -> tuple[Turn, ...]:
        """Who is on call throughout a time range, including the gaps."""
        return turns_of(self._covers(schedule, start, end), start, end, tuple(self._people))

    def _turn_at(self, schedule: str, now: datetime) -> Turn:
        turns = self._turns.get(schedule)
        if turns is None or not turns[0].start <= now < turns[-1].end:
            turns = self._turns[schedule] = self.turns(schedule, now - _BEHIND, now + AHEAD)
        return turns[bisect_right(turns, now, key=lambda turn: turn.start) - 1]

    def _covers(self, name: str, start: datetime, end: datetime) -> Iterator[Cover]:
        schedule = self._schedules.get(name)
        if schedule is None:
            return
        if schedule.layers:
            yield from rotation_covers(schedule, start, end)
            return
        if name not in self._shifts:
            self._shifts[name] = self._stored(name, schedule)
        for shift in self._shifts[name]:
            people = tuple(
                person
                for person, known in self._people.items()
                if any(_names(alias, text) for alias in (person, *known.names) for text in shift.names)
            )
            yield Cover(shift.start, shift.end, people)

    def _changed(self) -> None:
        self._turns.clear()
        self.revision += 1

    async def _read(self, name: str, schedule: Schedule) -> None:
        now = datetime.now(UTC)
        try:
            if schedule.ical:
                shifts = await read_ical(schedule.ical, now)
            else:
                shifts = await read_pagerduty(*self._pagerduty, schedule.pagerduty, now)
        except CalendarUnreadable as error:
            self.troubles[name] = str(error)
            log.warning("schedule=<%s>, reason=<%s> | on-call schedule could not be read", name, error)
            return
        if self._schedules.get(name) != schedule:
            return
        self.troubles.pop(name, None)
        if self._shifts.get(name) != shifts:
            self._shifts[name] = shifts
            self._changed()
        try:
            with written_whole(self._copy(name, schedule)) as copy:
                copy.write(_SHIFTS.dump_json(shifts))
        except OSError as error:
            log.warning("schedule=<%s>, error=<%s> | copy of the on-call schedule could not be stored", name, error)

    def _stored(self, name: str, schedule: Schedule) -> tuple[Shift, ...]:
        """The last valid copy; empty if there is none."""
        try:
            return _SHIFTS.validate_json(self._copy(name, schedule).read_bytes())
        except (OSError, ValidationError):
            return ()

    def _copy(self, name: str, schedule: Schedule) -> Path:
        source = hashlib.sha256((schedule.ical or schedule.pagerduty).encode()).hexdigest()[:16]
        return self._folder / f"{re.sub(r'[^A-Za-z0-9_-]', '_', name)}.{source}.json"


def _names(name: str, text: str) -> bool:
    """Whether a text contains a name as a separate word."""
    return re.search(rf"(?<![\w.@-]){re.escape(name)}(?![\w@-])", text, re.IGNORECASE) is not None
