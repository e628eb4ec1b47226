"""A worker opens few connections to PostgreSQL, and closes those that it no longer needs."""

import asyncio
import contextlib

import psycopg
import pytest
from sqlalchemy import text

from incident_commander.bench.performance.connections import count_connections
from incident_commander.core.store import pools
from incident_commander.incidents.workflows.engine import create_workflow_pool

from ...running import REPOSITORY, wait_until
from .databases import Home, opened

SINGLE_CONNECTIONS = ("writing", "the leader's lock", "messages to workflows", "verifying the ledger")
POOLS = (pools.MAX_URGENT_READERS, pools.MAX_READERS, pools.MAX_ENGINE_CONNECTIONS)
MAX_WORKER_CONNECTIONS = sum(POOLS) + len(SINGLE_CONNECTIONS)
# The last connection archives incidents.
MAX_LEADER_CONNECTIONS = MAX_WORKER_CONNECTIONS + pools.MAX_DISPATCHER_CONNECTIONS + 1


def count_sessions(url: str) -> int:
    query = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
    with psycopg.connect(url) as connection:
        return connection.execute(query).fetchone()[0]


async def test_many_readers_share_few_connections_and_the_idle_ones_are_closed(postgres, tmp_path, monkeypatch):
    url = postgres.database()
    async with opened(Home(url, tmp_path / "key")) as database:

        async def read() -> int:
            async with database.read() as unit:
                return await unit.incidents.count()

        assert await asyncio.gather(*(read() for _ in range(50))) == [0] * 50
        assert count_sessions(url) == pools.MAX_READERS

        monkeypatch.setattr(pools, "MAX_IDLE_SECONDS", 0)
        await read()
        wait_until(lambda: count_sessions(url) == 1, 60, "the idle connections to end")
        assert await asyncio.gather(*(read() for _ in range(50))) == [0] * 50


def test_the_workflow_engines_pool_closes_idle_connections_but_none_that_is_in_use(postgres, monkeypatch):
    url = postgres.database()
    pool = create_workflow_pool(url, 4)
    with pool.connect() as in_use:
        with contextlib.ExitStack() as stack:
            for _ in range(3):
                stack.enter_context(pool.connect())
        assert count_sessions(url) == 4

        monkeypatch.setattr(pools, "MAX_IDLE_SECONDS", 0)
        pool.connect().close()
        wait_until(lambda: count_sessions(url) == 2, 60, "the idle connections to end")
        assert in_use.scalar(text("SELECT 1")) == 1
    pool.dispose()


@pytest.mark.full
@pytest.mark.usefixtures("postgres", "processes")
def test_three_busy_workers_stay_within_their_limits_and_finish_every_investigation():
    counts = count_connections(incidents=48, quiet_seconds=0)
    assert counts.investigations == 48
    for sample in counts.busy:
        assert 0 < sample["leader"] <= MAX_LEADER_CONNECTIONS
        assert 0 < sample["first_follower"] <= MAX_WORKER_CONNECTIONS
        assert 0 < sample["second_follower"] <= MAX_WORKER_CONNECTIONS


def test_the_manual_states_the_limits():
    page = " ".join((REPOSITORY / "docs/running/hosting.md").read_text().split())
    limits = f"at most {MAX_WORKER_CONNECTIONS} connections, and the leader {MAX_LEADER_CONNECTIONS}"
    assert limits in page
