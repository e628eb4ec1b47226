"""A server verifies its ledger in another process, and requests cannot keep it busy with that."""

import asyncio
from datetime import UTC, datetime

import httpx
import pytest

from incident_commander.core.store import Ledger, LedgerReport
from incident_commander.incidents.ledger_verifier import LedgerVerifier
from incident_commander.incidents.workers import Timed, Workers

from ..core.store.databases import opened, sqlite_home, tamper
from .serving import commander, post


class Counting(Workers):
    """Workers whose verifications take as much CPU time as the test says, and end when the test lets them."""

    def __init__(self, cpu_seconds):
        super().__init__(1)
        self.cpu_seconds, self.runs, self.may_end = cpu_seconds, 0, asyncio.Event()
        self.may_end.set()

    async def run(self, function, *args):
        self.runs += 1
        report = LedgerReport(valid=True, events=self.runs)
        await self.may_end.wait()
        return Timed(((report, None), self.cpu_seconds), datetime.now(UTC), 0)


@pytest.fixture
async def database(tmp_path):
    async with opened(tmp_path) as database:
        yield database


async def test_a_large_ledger_is_verified_once_however_many_requests_come_or_give_up(database):
    workers = Counting(cpu_seconds=60)
    workers.may_end.clear()
    verifier = LedgerVerifier(database, workers)
    for _ in range(3):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(verifier.verify_on_request(), 0.01)
    workers.may_end.set()
    results = await asyncio.gather(*(verifier.verify_on_request() for _ in range(200)))
    assert {result.report.events for result in results} == {1}
    assert (await verifier.verify_now()).events == 2


async def test_a_small_ledger_is_verified_after_each_request_and_waiting_requests_share_the_result(database):
    verifier = LedgerVerifier(database, Counting(cpu_seconds=0.001))
    assert [(await verifier.verify_on_request()).report.events for _ in range(2)] == [1, 2]
    results = await asyncio.gather(*(verifier.verify_on_request() for _ in range(50)))
    assert {result.report.events for result in results} == {3}


@pytest.mark.usefixtures("processes")
async def test_the_server_finds_tampering_without_reading_the_ledger_in_its_own_process(tmp_path, monkeypatch):
    monkeypatch.delattr(Ledger, "verify_from")
    async with (
        commander(sqlite_home(tmp_path)) as serving,
        httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client,
    ):
        await post(serving, {"alertname": "DiskFull", "service": "billing"})
        answer = await client.get("/api/ledger/verify")
        assert (answer.json()["valid"], answer.headers["Age"].isdigit()) == (True, True)
        checkpoint = answer.json()["events"]
        await post(serving, {"alertname": "QueueFull", "service": "mail"})
        tamper(tmp_path, [(f"UPDATE ledger_events SET actor = 'somebody' WHERE sequence = {checkpoint + 1}", ())])
        report = await serving.operations.ledger_verifier.verify_now()
        assert (report.checked_from, report.first_bad) == (checkpoint, checkpoint + 1)
