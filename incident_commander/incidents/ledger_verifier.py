"""Verifies the ledger for a running server, in a separate process and at a limited rate.

A verification reads all history and can take minutes, so it must not run in the event loop that pages people.
"""

import asyncio
import time
from dataclasses import dataclass

from incident_commander.core.store import Database, LedgerReport
from incident_commander.core.store.database import DatabaseAccess

from .workers import Workers

PAUSE_FACTOR = 10
"""After a verification, requests cannot start another one for this many times the CPU time that it used."""
MAX_WAIT_SECONDS = 5.0
"""How long a request waits for the end of that pause. If the pause is longer, the request gets the previous result."""


@dataclass(frozen=True, slots=True)
class Verification:
    """The result of verifying the ledger. The times are on the monotonic clock."""

    report: LedgerReport
    started_at: float
    pause_ends_at: float

    @property
    def age_seconds(self) -> float:
        """How long ago the ledger was in the state that the report describes."""
        return time.monotonic() - self.started_at


class LedgerVerifier:
    """Runs one verification at a time. Requests that arrive together share its result.

    Both methods raise the errors of `Database.open`, and DatabaseClosed if the server is not running.
    """

    def __init__(self, database: Database, workers: Workers) -> None:
        self._database, self._workers = database, workers
        self._turn = asyncio.Lock()
        self._latest: Verification | None = None

    async def verify_on_request(self) -> Verification:
        """Return a recent verification. However often this is called, verifying uses less than a tenth of a core.

        A small ledger is verified again for each request. For a large one, the previous result may be returned.
        """
        # A request that is cancelled must not give up its turn while its verification is still running.
        return await asyncio.shield(self._verify_unless_paused(time.monotonic()))

    async def verify_now(self) -> LedgerReport:
        """Verify the ledger as soon as the running verification has ended. Do not call this on behalf of a visitor."""
        async with self._turn:
            return (await self._verify()).report

    async def _verify_unless_paused(self, requested_at: float) -> Verification:
        async with self._turn:
            if (latest := self._latest) is not None:
                remaining_seconds = latest.pause_ends_at - time.monotonic()
                if latest.started_at >= requested_at or remaining_seconds > MAX_WAIT_SECONDS:
                    return latest
                await asyncio.sleep(remaining_seconds)
            return await self._verify()

    async def _verify(self) -> Verification:
        started_at = time.monotonic()
        report, cpu_seconds = (await self._workers.run(_verify_in_worker, self._database.access)).value
        self._latest = Verification(report, started_at, time.monotonic() + PAUSE_FACTOR * cpu_seconds)
        return self._latest


def _verify_in_worker(access: DatabaseAccess) -> tuple[LedgerReport, float]:
    """Verify the ledger. Return the report, and the CPU seconds that were used."""

    async def verify() -> LedgerReport:
        database = Database(access.url, access.key)
        await database.open()
        try:
            return await database.verify_ledger()
        finally:
            await database.close()

    cpu_at_start = time.process_time()
    return asyncio.run(verify()), time.process_time() - cpu_at_start
