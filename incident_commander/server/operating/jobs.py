"""Runs background jobs and restarts those that fail."""

import asyncio
import contextlib
import functools
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable

from prometheus_client import Counter

from incident_commander.core.store import DatabaseLost
from incident_commander.core.store.upkeep.outage import is_outage, summarise_database_error
from incident_commander.core.utilities.activity import Activity

Job = Callable[[], Awaitable[object]]

RESTART_SECONDS = 2.0
_INPUT_SECONDS = 1.0

_FAILURES = Counter("ic_job_failures", "Failures of background jobs, each of which is started again")
_log = logging.getLogger(__name__)


@contextlib.asynccontextmanager
async def run_background_jobs(*jobs: Job, patience_seconds: float = 5) -> AsyncIterator[None]:
    """Run each job in the background until it returns or the `with` block ends.

    When the block ends, each job is cancelled. The cancellation is repeated every `patience_seconds` until the job
    stops.
    """
    tasks = [asyncio.create_task(_until_done(job)) for job in jobs]
    try:
        yield
    finally:
        # A driver may turn a cancellation into an error of its own, which a job then survives.
        while running := [task for task in tasks if task.cancel()]:
            await asyncio.wait(running, timeout=patience_seconds)


def create_periodic_job(seconds: float, *steps: Job) -> Job:
    """Return a job that runs the steps repeatedly, with a pause in between. A failing step does not stop the others."""

    async def repeat() -> None:
        while True:
            for step in steps:
                await _succeeds(step)
            await asyncio.sleep(seconds)

    return repeat


def create_resting_job(activity: Activity, seconds: float, *steps: Job) -> Job:
    """Return a periodic job that rests while the worker is idle. A failing step keeps the worker awake.

    Whatever gives the steps work must wake the worker; see `server/composition/idling.py`.
    """

    async def repeat() -> None:
        async for _ in activity.repeat(seconds):
            for step in steps:
                if not await _succeeds(step):
                    activity.wake()

    return repeat


def create_following_job(activity: Activity, seconds: float, step: Job, read_input: Callable[[], object]) -> Job:
    """Return a job that repeats a step after a pause, and as soon as `read_input` returns another value."""

    async def repeat() -> None:
        used, due_at = read_input(), 0.0
        async for _ in activity.repeat(min(seconds, _INPUT_SECONDS)):
            if read_input() != used or time.monotonic() >= due_at:
                used = read_input()
                await _succeeds(step)
                due_at = time.monotonic() + seconds

    return repeat


def skip_while(is_busy: Callable[[], bool], step: Job) -> Job:
    """Return a step that does nothing while the worker is busy. Use it for work that can catch up later."""

    @functools.wraps(step)
    async def run_unless_busy() -> None:
        if not is_busy():
            await step()

    return run_unless_busy


async def _until_done(job: Job) -> None:
    while True:
        if await _succeeds(job):
            return
        await asyncio.sleep(RESTART_SECONDS)


async def _succeeds(job: Job) -> bool:
    try:
        await job()
    except Exception as error:  # noqa: BLE001 - most causes are fixed outside this process
        _FAILURES.inc()
        name = getattr(job, "__qualname__", type(job).__name__)
        _log.error(
            "job=<%s>, error=<%s> | failed, trying again",
            name,
            summarise_database_error(error),
            exc_info=not (is_outage(error) or isinstance(error, DatabaseLost)),
        )
        return False
    return True
