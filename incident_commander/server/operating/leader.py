"""Elects one of an installation's workers as its leader, which runs investigations, notifications and maintenance."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Protocol

from prometheus_client import Counter, Gauge

from incident_commander.core.settings import Settings
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.store.url import find_sqlite_file

from ..process import AlreadyRunning, hold_process_lock
from .jobs import Job, run_background_jobs

TRY_SECONDS = 1.0
"""How often the other workers try to become the leader."""
CHECK_SECONDS = 10.0
"""How often the leader checks that it is still eligible."""

_LEADS = Gauge("ic_leader", "1 on the worker that runs investigations and notifications")
_TERMS = Counter("ic_leader_terms", "How often this worker became the leader")
_log = logging.getLogger(__name__)


class LeaderLock(Protocol):
    """A lock that only one worker can hold at a time. It is released when the worker's process ends."""

    async def acquire(self) -> bool:
        """Take the lock if it is free."""

    async def hold(self) -> None:
        """Keep the lock until cancelled. Raise an error if the lock may have been lost."""

    async def release(self) -> None:
        """Release the lock if this worker holds it."""


def create_leader_lock(settings: Settings) -> LeaderLock:
    """Return the leader lock for the configured database."""
    if file := find_sqlite_file(settings.resolved_database_url()):
        # The second file is the one that earlier versions lock.
        return _FileLock(file.with_name(f"{file.name}.lock"), settings.data_dir / "worker-0.lock")
    # Importing PostgreSQL's driver is slow, so only do it if it is used.
    from incident_commander.core.store.upkeep.session_lock import SessionLock

    return SessionLock(settings.resolved_database_url())


@contextlib.asynccontextmanager
async def join_election(
    lock: LeaderLock, eligible: Job, duties: Callable[[], AbstractAsyncContextManager[None]], watch: Job
) -> AsyncIterator[None]:
    """Take part in the leader election, and run `duties` whenever this worker holds the lock.

    The `with` block is entered only after this worker or another one has become the leader.

    Args:
        eligible: A check that raises an error if this worker must not become the leader.
        watch: Runs while this worker is the leader, and raises an error if the worker must resign.

    Raises:
        Exception: Any error from the first attempt. Later failures are retried.
    """
    decided = asyncio.Future[None]()

    def settle() -> None:
        if not decided.done():
            decided.set_result(None)

    async def one_term() -> None:
        try:
            await eligible()
            while not await lock.acquire():
                settle()
                await asyncio.sleep(TRY_SECONDS)
            await eligible()
            async with duties():
                _TERMS.inc()
                _log.info("this worker is now the leader")
                settle()
                with _LEADS.track_inprogress():
                    await _keep(lock, eligible, watch)
        except Exception as error:
            if decided.done():
                raise
            decided.set_exception(error)
        finally:
            await lock.release()

    async with run_background_jobs(one_term, patience_seconds=60):
        await decided
        yield


async def _keep(lock: LeaderLock, eligible: Job, watch: Job) -> None:
    async def stay_eligible() -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            await retry_during_outage(eligible)

    checks = [asyncio.ensure_future(check()) for check in (lock.hold, stay_eligible, watch)]
    try:
        ended, _ = await asyncio.wait(checks, return_when=asyncio.FIRST_COMPLETED)
        _log.warning("this worker is no longer the leader")
        ended.pop().result()
    finally:
        for check in checks:
            check.cancel()  # without waiting, because cancelling a query on a lost connection takes seconds


class _FileLock:
    """The leader lock for SQLite installations, in which all workers run on one machine."""

    def __init__(self, *paths: Path) -> None:
        self._paths = paths
        self._held = contextlib.ExitStack()

    async def acquire(self) -> bool:
        try:
            for path in self._paths:
                self._held.enter_context(hold_process_lock(path))
        except AlreadyRunning:
            self._held.close()
            return False
        return True

    async def hold(self) -> None:
        await asyncio.Future[None]()

    async def release(self) -> None:
        self._held.close()
