"""Runs a worker's part in spreading investigations, which is only done on PostgreSQL."""

import asyncio
from collections.abc import Callable
from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.incidents.readings import Purpose, SharedReading
from incident_commander.incidents.spreading.follower import NO_WORK, PART, Follower
from incident_commander.incidents.spreading.reader import read_incident
from incident_commander.incidents.spreading.terms import Terms, can_read_all_sources
from incident_commander.incidents.workflows.engine import is_needed_by_leader

from ..operating.jobs import create_periodic_job, run_background_jobs
from ..operating.leadership import read_leader_status
from ..operating.optional_parts import keep_part_running
from .commander import Commander

CHECK_SOURCES_SECONDS = 30.0
"""How often a worker that takes no work tests its sources again."""
_ROLE_SECONDS = 0.1


async def dispatch_work(commander: Commander) -> None:
    """Hand work to the followers until cancelled. Only the leader calls this."""

    async def read(incident_id: IncidentId, now: datetime, purpose: Purpose) -> SharedReading:
        return await read_incident(commander.stages, commander.sources.environment, incident_id, now, purpose=None)

    async def check_again() -> None:
        if commander.lifecycle.queue.followers_only:
            await commander.sources.check()

    if _is_possible(commander):
        terms = await _follow_terms(commander)
        async with run_background_jobs(create_periodic_job(CHECK_SOURCES_SECONDS, check_again)):
            await commander.dispatcher.run(terms, commander.sources, read)


async def follow_leader(commander: Commander) -> None:
    """Take work from the leader whenever this worker is not the leader, until cancelled."""
    if not _is_possible(commander):
        return
    settings, sources, problems = commander.settings, commander.sources, commander.leadership.problems

    async def read(incident_id: IncidentId, now: datetime, purpose: Purpose) -> SharedReading:
        await sources.reload()  # the leader may have reacted to a change on the Setup page already
        return await read_incident(commander.stages, sources.environment, incident_id, now, purpose)

    url = commander.lifecycle.engine.url
    follower = Follower(commander.database, url, settings.concurrent_investigations, sources, read, problems)

    async def part(started: Callable[[], None]) -> None:
        await follower.run(await _follow_terms(commander), started)

    async def work() -> None:
        # Wait for another worker to report as the leader. A single worker that has lost its lock has nobody to follow.
        last = await read_leader_status(commander.database)
        while await read_leader_status(commander.database) == last:  # noqa: ASYNC110 - it is in another process
            await asyncio.sleep(1)
        await keep_part_running(PART, part, f"{NO_WORK} Its queue cannot be used ({{}}).".format, problems)

    async def check_again() -> None:
        if not can_read_all_sources(sources.list_states()):
            await sources.check()

    async def until(*, leads: bool) -> None:
        async for _ in commander.database.activity.repeat(_ROLE_SECONDS):
            if (commander.leadership.leads or is_needed_by_leader()) == leads:
                return

    while True:
        await until(leads=False)
        async with run_background_jobs(work, create_periodic_job(CHECK_SOURCES_SECONDS, check_again)):
            await until(leads=True)


async def _follow_terms(commander: Commander) -> Callable[[], Terms]:
    """Return a function that gives the terms of the configuration that is in use."""
    used = commander.sources.settings
    terms = await asyncio.to_thread(Terms.of, used)

    def read() -> Terms:
        nonlocal used, terms
        if used is not commander.sources.settings:
            used, terms = commander.sources.settings, Terms.of(commander.sources.settings)
        return terms

    return read


def _is_possible(commander: Commander) -> bool:
    return commander.database.file is None and find_sqlite_file(commander.lifecycle.engine.url) is None
