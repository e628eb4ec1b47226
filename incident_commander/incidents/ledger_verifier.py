"""Verifies the ledger from its checkpoint for a running server, in a separate process and at a limited rate.

Without a checkpoint, a verification can take minutes, so it must not run in the event loop that pages people.
"""

import asyncio
import logging
import time
from dataclasses import dataclass

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.store import Database, LedgerBroken, LedgerReport
from incident_commander.core.store.database import DatabaseAccess
from incident_commander.core.store.ledger_verification import ChainPosition
from incident_commander.core.store.upkeep.checkpoint import (
    count_unverified_events,
    move_checkpoint,
    verify_from_checkpoint,
)

from .workers import Workers

PAUSE_FACTOR = 10
"""After a verification, requests cannot start another one for this many times the CPU time that it used."""
MAX_WAIT_SECONDS = 5.0
"""How long a request waits for the end of that pause. If the pause is longer, the request gets the previous result."""
MAX_UNVERIFIED_EVENTS = 2000
"""How far the checkpoint may fall behind before `catch_up` moves it. This many events take about two CPU seconds."""

_log = logging.getLogger(__name__)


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

    Its methods raise the errors of `Database.open`, and DatabaseClosed if the server is not running.
    """

    def __init__(self, database: Database, workers: Workers) -> None:
        self._database, self._workers = database, workers
        self._turn = asyncio.Lock()
        self._latest: Verification | None = None

    async def verify_on_request(self) -> Verification:
        """Return a recent verification. However often this is called, verifying uses less than a tenth of a core.

        After a verification that took long, the previous result may be returned.
        """
        # A request that is cancelled must not give up its turn while its verification is still running.
        return await asyncio.shield(self._verify_unless_paused(time.monotonic()))

    async def verify_now(self) -> LedgerReport:
        """Verify the ledger as soon as the running verification has ended. Do not call this on behalf of a visitor."""
        async with self._turn:
            return (await self._verify()).report

    async def catch_up(self) -> None:
        """Verify the new events if there are many, so that no request waits long. Raises LedgerBroken on damage."""
        if await count_unverified_events(self._database) <= MAX_UNVERIFIED_EVENTS:
            return
        if not (report := await self.verify_now()).valid:
            raise LedgerBroken(f"the ledger is not valid: {report.reason}; run `ledger verify`")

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
        (report, reached), cpu_seconds = (await self._workers.run(_verify_in_worker, self._database.access)).value
        self._latest = Verification(report, started_at, time.monotonic() + PAUSE_FACTOR * cpu_seconds)
        try:
            if reached is not None:  # The worker has a low priority, so it must not hold the write lock.
                await move_checkpoint(self._database, reached)
        except SQLAlchemyError as error:
            _log.warning("The ledger's checkpoint could not be moved forward (%s).", type(error).__name__)
        return self._latest


def _verify_in_worker(access: DatabaseAccess) -> tuple[tuple[LedgerReport, ChainPosition | None], float]:
    """Return the result of `verify_from_checkpoint`, and the CPU seconds that were used."""

    async def verify() -> tuple[LedgerReport, ChainPosition | None]:
        database = Database(access.url, access.key)
        async with database.keep_open():
            return await verify_from_checkpoint(database)

    cpu_at_start = time.process_time()
    return asyncio.run(verify()), time.process_time() - cpu_at_start
