"""Runs the server's services in this process, without worker processes and the workflow engine."""

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.ports import Environments
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, upgrade_schema
from incident_commander.fixes.consensus.keys import Keyring, create_key_source
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.voting.ballots import VotersHere
from incident_commander.incidents.workers import Timed, Workers
from incident_commander.server.composition.foundation import Foundation, build_foundation
from incident_commander.server.operating.data_folder import prepare_data_folder


class ReplayFailed(Exception):
    """The product reported an error, so its answers say nothing about the diagnosis."""


class InThisProcess(Workers):
    """Workers that call each agent directly."""

    async def _submit[T](self, function: Callable[..., T], *args: object, **kwargs: object) -> Timed[T]:
        started_at, start = datetime.now(UTC), time.perf_counter()
        value = function(*args, **kwargs)
        return Timed(value, started_at, (time.perf_counter() - start) * 1000)


class Directly(Lifecycle):
    """Runs each stage once, and lets its errors end the replay."""

    def __init__(self, database: Database, environments: Environments, stages: Stages) -> None:
        super().__init__(database, environments, stages, _no_practice)

    async def _durably[T](self, options: object, work: Callable[[], Awaitable[T]]) -> T:
        return await work()

    async def _await_answer(self, incident_id: IncidentId, round: int) -> ApprovalAnswer:
        """Let each request for approval expire at once, so that no action runs and the investigations go on."""
        return await self._expired(await self._asked(incident_id), "Nobody approves an action in a replay.")


class LoggedErrors(logging.Handler):
    """Collects the errors that the product logs when it goes on without a failed agent or source."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self._records: list[logging.LogRecord] = []

    def emit(self, record: logging.LogRecord) -> None:
        self._records.append(record)

    def check(self) -> None:
        """Raise ReplayFailed if an error was logged."""
        if self._records:
            error = self._records[0]
            raise ReplayFailed(error.getMessage()) from (error.exc_info[1] if error.exc_info else None)


@contextmanager
def logged_errors() -> Iterator[LoggedErrors]:
    """Collect the product's errors until the block ends."""
    errors, log = LoggedErrors(), logging.getLogger("incident_commander")
    log.addHandler(errors)
    try:
        yield errors
    finally:
        log.removeHandler(errors)


@asynccontextmanager
async def foundation(settings: Settings, now: Callable[[], datetime], analysts: Workers) -> AsyncIterator[Foundation]:
    """Yield the foundation of a new installation, whose database is open and reads the clock `now`."""
    prepare_data_folder(settings)
    await asyncio.to_thread(upgrade_schema, settings.resolved_database_url())
    database = Database(settings.resolved_database_url(), settings.keys_dir / "ledger.pem", now)
    keyring = cache(partial(Keyring.load, create_key_source("files", settings.keys_dir), settings.keys_dir))
    base = build_foundation(settings, awaited=False)
    await database.open()
    try:
        yield replace(base, database=database, analysts=analysts, voters=VotersHere(analysts, keyring))
    finally:
        await database.close()


async def _no_practice(run: str) -> None:
    raise ReplayFailed(f"A replay has no practice runs, but {run} was started.")
