"""Several workers on one database: one leads, all see every change, and the next one takes over."""

import asyncio
import contextlib
import sqlite3
from pathlib import Path

import httpx
import pytest

from incident_commander.core.base import IncidentId
from tests.core.store.databases import Home, sqlite_home
from tests.forked import wait_for_fork_server
from tests.incidents.serving import commander, ended, first, handed_over, post

pytestmark = pytest.mark.usefixtures("processes")


async def test_changes_reach_the_listeners_of_the_other_worker_which_leads_after_a_stop(tmp_path: Path) -> None:
    home, labels = sqlite_home(tmp_path), {"alertname": "DiskFull", "service": "billing"}
    async with contextlib.AsyncExitStack() as leading:
        leader = await leading.enter_async_context(commander(home))
        async with commander(home) as other:
            heard = asyncio.Queue[frozenset[IncidentId]]()
            other.database.subscribe(heard.put_nowait)
            (incident,) = await post(leader, labels)
            assert incident in await heard.get()
            await handed_over(other, incident)
            assert (leader.lifecycle.engine.launched, other.lifecycle.engine.launched) == (True, False)
            await leading.aclose()
            await post(other, labels, status="resolved")
            assert (await ended(other, incident)).incident.status == "closed"


@pytest.mark.full
async def test_a_paced_practice_run_is_started_approved_and_scraped_on_the_other_worker(home: Home) -> None:
    wait_for_fork_server()  # The simulated clock would keep running meanwhile, and the leader would lose its lock.
    async with commander(home), commander(home) as other:
        run = await other.operations.start_scenario("storage_failure", 1, pace=60, approver="person")

        async def asked():
            return await other.operations.approvals.pending() or None

        (about,) = await first(other, asked)
        assert run.id in other.company.exposition()
        await other.operations.approvals.answer(about.incident_id, about.plan, "approved", "Ada", "")
        assert (await first(other, lambda: other.operations.run_report(run.id))).status == "resolved"


async def test_a_locked_database_makes_senders_try_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("incident_commander.core.store.dialect.BUSY_TIMEOUT_MS", 200)
    async with (
        commander(sqlite_home(tmp_path)) as serving,
        httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client,
    ):
        with contextlib.closing(sqlite3.connect(tmp_path / "app.db", timeout=60, check_same_thread=False)) as other:
            await asyncio.to_thread(other.execute, "BEGIN IMMEDIATE")
            assert (await client.post("/api/v2/alerts", json=[{"labels": {"alertname": "A"}}])).status_code == 503
            assert (await client.get("/health/ready")).status_code == 503
            assert (await client.get("/health")).json()["status"] == "degraded"
            assert (await client.get("/health/live")).status_code == 200
            assert "\nic_ready 0.0\n" in (await client.get("/metrics")).text
        assert await post(serving, {"alertname": "A"})
