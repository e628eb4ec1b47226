"""A follower on PostgreSQL reads for the leader, and the leader replaces it when it fails or is gone.

A process can run only one workflow engine, and here it is the follower's. The tests hold the leader's lock, and run the
leader's queue and dispatcher, which need no engine.
"""

import asyncio
from contextlib import asynccontextmanager
from datetime import timedelta
from functools import partial

import psycopg
import pytest
from dbos import DBOS

from incident_commander.core.base import get_utc_now
from incident_commander.core.store.upkeep.session_lock import SessionLock
from incident_commander.incidents import stages
from incident_commander.incidents.last_check import read_last_check
from incident_commander.incidents.spreading import dispatcher
from incident_commander.server.composition import spreading
from incident_commander.server.operating.jobs import create_periodic_job, run_background_jobs

from ..core.store.databases import Home
from ..fixes.agents.shop import OVERLOADED
from .test_queue import WARNING, until
from .test_recheck import Watched

pytestmark = pytest.mark.full


@pytest.fixture
def home(postgres, tmp_path):
    return Home(postgres.database(), tmp_path / "ledger.key")


@asynccontextmanager
async def with_follower(watched, home):
    """Yield the leader's queue once the follower has offered its slot."""
    lock = SessionLock(home.url)
    try:
        assert await lock.acquire()
        async with run_background_jobs(lock.hold), watched.served(home, concurrent_investigations=1):
            serving = watched.serving
            async with run_background_jobs(
                create_periodic_job(0.5, serving.leadership.report), partial(spreading.dispatch_work, serving)
            ):
                await until(lambda: serving.lifecycle.queue.offered)
                yield serving.lifecycle.queue
    finally:
        await lock.release()


async def in_follower_slot(queue, incident_id, work):
    """Return the result of `work`, which runs in an incident's turn while the leader's own slot is in use."""
    done = asyncio.Future()

    async def turn(name):
        if name == incident_id:
            done.set_result(asyncio.create_task(work()))
        await asyncio.Future()

    queue.add("another incident", WARNING)
    queue.add(incident_id, WARNING)
    async with run_background_jobs(partial(queue.run, turn)), asyncio.timeout(120):
        return await (await done)


def note_readers(patch, *, follower_fails=False):
    """Return a list that records who reads the telemetry."""
    readers, observe = [], stages.base.collect_telemetry

    async def noting(*arguments):
        readers.append("follower" if DBOS.workflow_id else "leader")
        if follower_fails and DBOS.workflow_id:
            raise MemoryError
        return await observe(*arguments)

    patch.setattr(stages.base, "collect_telemetry", noting)
    return readers


async def test_a_follower_reads_for_a_recheck_and_the_leader_reads_only_once_if_the_follower_fails(home, monkeypatch):
    monkeypatch.setattr(dispatcher, "SILENT_SECONDS", 300)
    monkeypatch.setattr(dispatcher, "FORGOTTEN_SECONDS", 600)
    watched = Watched(monkeypatch, OVERLOADED)
    async with watched.served(home):
        await watched.open()

    async with with_follower(watched, home) as queue:
        serving, before, began = watched.serving, await watched.record(), get_utc_now()
        watched.ahead = timedelta(minutes=31)
        readers = note_readers(monkeypatch)
        await in_follower_slot(queue, watched.id, partial(serving.follow_up.follow, watched.id))
        assert readers == ["follower"]
        assert (await watched.record()).events == before.events
        async with serving.database.read() as unit:
            assert (await read_last_check(unit, watched.id)).at > began

        async def two_stages():
            read = partial(serving.stages.read_elsewhere, watched.id, get_utc_now(), "investigation")
            return await read(), await read(), queue.turn_of(watched.id)

        readers = note_readers(monkeypatch, follower_fails=True)
        first, second, turn = await in_follower_slot(queue, watched.id, two_stages)
        assert readers == ["follower", "leader"]
        assert first.observations.metrics
        assert second is first
        assert (turn.taken_back, turn.slot) == (True, "freed")


async def test_the_queue_and_the_offer_of_a_follower_that_is_gone_are_deleted(home, monkeypatch):
    def stored():
        tables = "SELECT name FROM dbos_queue.queues UNION ALL SELECT workflow_uuid FROM dbos_queue.workflow_status"
        return [name for (name,) in connection.execute(tables)]

    monkeypatch.setattr(dispatcher, "FORGOTTEN_SECONDS", dispatcher.SILENT_SECONDS + 2)
    with psycopg.connect(home.url, autocommit=True) as connection:
        async with with_follower(Watched(monkeypatch, None), home) as queue:
            (follower,) = queue.offered
            assert stored() == [follower, follower]
            monkeypatch.setattr(spreading, "is_needed_by_leader", lambda: True)  # stops the follower without a notice
            await until(lambda: not queue.offered and not stored())
