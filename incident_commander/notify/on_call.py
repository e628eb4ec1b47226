"""Finds out who is on call now. Schedules are read every few minutes, and the last valid copy is used if that fails."""

import asyncio
import re
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path

import structlog
from pydantic import SecretStr, TypeAdapter, ValidationError

from ..store.upkeep.private_files import written_whole
from .calendars import CalendarUnreadable, Shift, read_ical, read_pagerduty
from .routing_file import Person, Schedule

REFRESH_SECONDS = 300.0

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
        self.troubles: dict[str, str] = {}
        """By schedule, why it could not be read the last time."""

    async def run(self) -> None:
        """Refresh the schedules regularly until cancelled."""
        while self._schedules:
            await asyncio.sleep(REFRESH_SECONDS)
            await self.refresh()

    async def refresh(self) -> None:
        """Read every schedule once. If reading one fails, its last valid copy is still used."""
        await asyncio.gather(*(self._read(name, schedule) for name, schedule in self._schedules.items()))

    def people_of(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """The people in the file who are on call by a schedule; empty if it names none of them now."""
        if schedule not in self._shifts:
            self._shifts[schedule] = self._stored(schedule)
        said = [name for shift in self._shifts[schedule] if shift.start <= now < shift.end for name in shift.names]
        return tuple(
            person
            for person, known in self._people.items()
            if any(_names(name, text) for name in (person, *known.names) for text in said)
        )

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
        self.troubles.pop(name, None)
        self._shifts[name] = shifts
        try:
            with written_whole(self._copy(name)) as copy:
                copy.write(_SHIFTS.dump_json(shifts))
        except OSError as error:
            log.warning("schedule=<%s>, error=<%s> | copy of the on-call schedule could not be stored", name, error)

    def _stored(self, name: str) -> tuple[Shift, ...]:
        """The last valid copy; empty if there is none."""
        try:
            return _SHIFTS.validate_json(self._copy(name).read_bytes())
        except (OSError, ValidationError):
            return ()

    def _copy(self, name: str) -> Path:
        return self._folder / f"{re.sub(r'[^A-Za-z0-9_-]', '_', name)}.json"


def _names(name: str, text: str) -> bool:
    """Whether a text contains a name as a separate word."""
    return re.search(rf"(?<![\w.@-]){re.escape(name)}(?![\w@-])", text, re.IGNORECASE) is not None
