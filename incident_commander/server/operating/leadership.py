"""Checks that the leader is doing its work, and lets the other workers report on the leader."""

import asyncio
import time
from collections.abc import Callable
from datetime import timedelta

from sqlalchemy.exc import DBAPIError

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database
from incident_commander.core.store.keys import ValueKey
from incident_commander.oncall.service import STALLED_SECONDS

REPORT_SECONDS = 3.0
"""How often the leader stores its status. This also tests that it can write."""
SILENT = timedelta(seconds=12)
"""The age of the leader's status at which the other workers report that there is no working leader."""
WATCH_SECONDS = 1.0


class Stalled(Exception):
    """The leader has stopped making progress, and must give up its lock."""


class LeaderStatus(Value):
    """When the leader last reported, and which of its optional parts were down."""

    at: UtcDatetime
    problems: tuple[HealthRow, ...] = ()


STATUS = ValueKey("leader", LeaderStatus, empty_is_missing=True)


class Leadership:
    """This worker's role in the installation.

    Attributes:
        leads: Whether this worker is the leader.
        problems: A health row for each optional part of this worker that is down.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._has_stalled = False
        self.leads = False
        self.problems: dict[str, HealthRow] = {}

    async def require_eligible(self) -> None:
        """Raise an error if this worker has the wrong key, or if it stalled as the leader and still cannot write."""
        await self._database.require_own_key()
        if self._has_stalled:
            try:
                await self._database.try_write()
            except DBAPIError:
                if not await self._refuses_every_worker():
                    raise
            self._has_stalled = False

    async def report(self) -> None:
        """Store the leader's status for the other workers."""
        status = LeaderStatus(at=self._database.now(), problems=tuple(self.problems.values()))
        await self._database.try_write(STATUS, status)

    async def watch(self, paging_stalled: Callable[[], bool]) -> None:
        """Raise Stalled as soon as the leader's writes or its paging have stalled."""
        database, began = self._database, time.monotonic()
        while not self._has_stalled:
            await asyncio.sleep(WATCH_SECONDS)
            recent = time.monotonic() - STALLED_SECONDS
            if database.file is None:
                cannot_write = max(began, database.committed_at) < recent
                self._has_stalled = (cannot_write and not await self._refuses_every_worker()) or paging_stalled()
            else:  # if this worker cannot write to a SQLite file, no other worker can
                self._has_stalled = database.failed_at < recent and paging_stalled()
        raise Stalled(f"the leader could not write to the database or run its paging loop for {STALLED_SECONDS:g} s")

    async def _refuses_every_worker(self) -> bool:
        """Return whether PostgreSQL is full or read-only. This worker must then go on paging, from memory."""
        return self._database.refuses_writes and not await self._database.is_replica()

    async def rows(self) -> tuple[HealthRow, ...]:
        """Return a health row for each problem of this worker's optional parts, and for each problem of the leader."""
        status = None if self.leads else await read_leader_status(self._database)
        if status is None:
            return tuple(self.problems.values())
        if self._database.now() - status.at <= SILENT:
            return tuple(({row.name: row for row in status.problems} | self.problems).values())
        detail = (
            f"No leader has reported since {status.at:%d %b %H:%M:%S} UTC, so nobody is being paged. If no worker "
            "takes over within a minute, read the workers' logs, and restart any worker that does not respond."
        )
        return (HealthRow(name="leader", state="down", detail=detail), *self.problems.values())


async def read_leader_status(database: Database) -> LeaderStatus | None:
    """Return the status that a leader stored last, or None if no leader has stored one."""
    async with database.read(urgent=True) as unit:
        return await unit.values.get(STATUS)
