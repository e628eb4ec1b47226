"""Keeps the database's reserve of disk space, and tells the admins when storage fails and when it works again."""

import asyncio

from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database
from incident_commander.core.store.keys import PresenceMarker, ValueKey
from incident_commander.core.store.upkeep import disk_reserve
from incident_commander.oncall.service import Notifications

LOOK_SECONDS = 2.0
PART = "storage"
MIN_RECOVERED_BYTES = 8 * 2**20
"""The free space at which a full disk counts as working again. Rotating a small log must not cause two notices."""

FULL = "The disk of Incident Commander is full"
REFUSING = "The database of Incident Commander refuses to store anything"
RECOVERED = "Incident Commander can store data again"
_ADVICE = {
    FULL: (
        "Free some space now. Pages for existing alerts are still sent. New alerts and acknowledgements are accepted "
        "only for as long as the database's small reserve lasts."
    ),
    REFUSING: (
        "Check whether its disk is full or read-only. Pages for existing alerts are still sent, but new alerts and "
        "acknowledgements are refused."
    ),
}
_REPORTED = ValueKey("reported storage failure", PresenceMarker)


class DiskWatch:
    """Runs on the leader.

    Args:
        problems: Contains a health row for as long as the failure lasts.
    """

    def __init__(self, database: Database, notifications: Notifications, problems: dict[str, HealthRow]) -> None:
        self._database, self._notifications, self._problems = database, notifications, problems
        self._is_reported: bool | None = None
        self._is_marked = False

    async def keep_reserve(self) -> None:
        """Reserve disk space for a SQLite database, if its disk is getting full."""
        if file := self._database.file:
            await asyncio.to_thread(disk_reserve.keep_reserve, file)

    async def look(self) -> None:
        """Tell the admins if a failure has begun or ended, and store what paging has held in memory."""
        database = self._database
        if self._is_reported is None:
            async with database.read(urgent=True) as unit:
                self._is_reported = self._is_marked = await unit.values.has(_REPORTED)
        if failure := self._find_failure():
            self._problems[PART] = HealthRow(name=PART, state="degraded", detail=f"{failure}. {_ADVICE[failure]}")
        else:
            self._problems.pop(PART, None)
        if bool(failure) != self._is_reported:
            await self._report(failure)
        if not database.refuses_writes and (self._is_marked != self._is_reported or database.holds_pages):
            await self._store_marker()

    def _find_failure(self) -> str:
        needed = MIN_RECOVERED_BYTES if self._is_reported else disk_reserve.MIN_FREE_BYTES
        if (file := self._database.file) and disk_reserve.measure_free_bytes(file) < needed:
            return FULL
        return REFUSING if self._database.refuses_writes else ""

    async def _report(self, failure: str) -> None:
        async with self._database.write_pages() as unit:
            if failure:
                await self._notifications.warn_admins(unit, failure, _ADVICE[failure])
            else:
                body = "Alerts and acknowledgements are accepted as usual."
                await self._notifications.reassure_admins(unit, RECOVERED, body)
        self._is_reported = bool(failure)
        self._notifications.courier.wake()

    async def _store_marker(self) -> None:
        """Record what the admins were told, for the next leader. Like any write, this also stores the held pages."""
        async with self._database.write(urgent=True) as unit:
            if self._is_reported:
                await unit.values.put(_REPORTED, PresenceMarker())
            else:
                await unit.values.delete(_REPORTED)
        self._is_marked = bool(self._is_reported)
