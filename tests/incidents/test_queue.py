"""Real incidents are investigated in the order of their severity, a few at once, and none is lost."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from dbos import DBOS

from incident_commander.core.base import IncidentId
from incident_commander.incidents.stage_context import Next, StageContext
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.workflows import queue
from incident_commander.incidents.workflows.queue import InvestigationQueue, Rank
from incident_commander.server.composition import Commander
from incident_commander.server.operating.jobs import run_background_jobs

from ..core.store.databases import Home, sqlite_home
from .serving import commander, ended, handed_over, post

CRITICAL, CRITICAL_AGAIN, WARNING = Rank(0, False), Rank(0, True), Rank(2, False)


class Desk:
    """Work that lasts until the test finishes it."""

    def __init__(self, waiting: InvestigationQueue) -> None:
        self.queue = waiting
        self.begun: list[str] = []
        self.done: dict[str, asyncio.Event] = {}

    async def work(self, name: str) -> None:
        self.begun.append(name)
        await self.done.setdefault(name, asyncio.Event()).wait()

    async def add(self, **ranks: Rank) -> None:
        for name, rank in ranks.items():
            self.queue.add(name, rank)
        await settled()

    async def finish(self, *names: str) -> None:
        for name in names:
            self.done.pop(name).set()
            await settled()


async def settled() -> None:
    for _ in range(20):
        await asyncio.sleep(0)


async def until(holds: Callable[[], object]) -> None:
    async with asyncio.timeout(120):
        while not holds():  # noqa: ASYNC110
            await asyncio.sleep(0.01)


@asynccontextmanager
async def desk(at_once: int, *, storm: bool = False) -> AsyncIterator[Desk]:
    found = Desk(InvestigationQueue(at_once, lambda: storm))
    async with run_background_jobs(lambda: found.queue.run(found.work)):
        yield found


@pytest.fixture(autouse=True)
def no_time_passes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queue, "PRECEDENCE_SECONDS", 3600)
    monkeypatch.setattr(queue, "MAX_STORM_PAUSE_SECONDS", 3600)


async def test_the_most_severe_go_first_and_first_investigations_before_repeated_ones() -> None:
    async with desk(1) as at:
        await at.add(a=WARNING, b=CRITICAL_AGAIN, c=WARNING, d=CRITICAL)
        assert at.begun == ["d"]
        await at.finish("d", "b", "a")
    assert at.begun == ["d", "b", "a", "c"]


async def test_running_warnings_pause_for_a_warning_that_has_become_critical() -> None:
    async with desk(2) as at:
        await at.add(a=WARNING, b=WARNING, c=WARNING, d=WARNING)
        await at.add(d=CRITICAL)
        assert at.begun == ["a", "b", "d"]
        next_stage = asyncio.create_task(at.queue.make_way("a"))
        await at.finish("b")
        assert (next_stage.done(), at.begun) == (False, ["a", "b", "d"])
        await at.finish("d")
        await next_stage
    assert at.begun == ["a", "b", "d", "c"]


async def test_a_slow_critical_investigation_does_not_stop_the_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queue, "PRECEDENCE_SECONDS", 0.01)
    async with desk(2) as at:
        await at.add(a=CRITICAL, b=WARNING)
        await until(lambda: at.begun == ["a", "b"])


async def test_an_incident_that_changes_in_its_turn_gets_another_one_afterwards() -> None:
    async with desk(2) as at:
        await at.add(a=WARNING)
        await at.add(a=WARNING)
        assert at.begun == ["a"]
        await at.finish("a")
    assert at.begun == ["a", "a"]


async def test_in_a_storm_only_a_more_urgent_incident_starts_without_a_pause() -> None:
    async with desk(4, storm=True) as at:
        await at.add(a=WARNING, b=WARNING)
        await at.add(c=CRITICAL)
        assert at.begun == ["a", "c"]
        await at.finish("a", "c")
        await until(lambda: "b" in at.begun)


def alert(service: str, severity: str = "warning") -> dict[str, str]:
    return {"alertname": f"{service}Down", "service": service, "cluster": service, "severity": severity}


def hold_warnings(monkeypatch: pytest.MonkeyPatch) -> list[IncidentId]:
    """Make the investigations of warnings stay in their first stage. Returns those that have reached it."""
    held, detect = [], Stages.detect

    async def slowly(self: Stages, context: StageContext) -> Next:
        if context.incident.severity != "critical":
            held.append(context.incident.id)
            await asyncio.Event().wait()
        return await detect(self, context)

    monkeypatch.setattr(Stages, "detect", slowly)
    return held


async def post_warnings(serving: Commander, held: list[IncidentId]) -> list[IncidentId]:
    """Open four incidents, of which two are being investigated. Returns the other two."""
    warnings = await post(serving, *(alert(name) for name in ("mail", "search", "billing", "export")))
    await until(lambda: len(held) >= 2)
    return [each for each in warnings if each not in held]


@pytest.mark.usefixtures("processes")
async def test_critical_incidents_and_requests_of_people_pass_the_waiting_warnings(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    held = hold_warnings(monkeypatch)
    async with commander(home, concurrent_investigations=2) as serving:
        _, requested = await post_warnings(serving, held)
        (critical,) = await post(serving, alert("checkout", "critical"))
        assert (await handed_over(serving, critical)).incident.status == "escalated"
        assert len(held) == 2
        assert len(await DBOS.list_workflows_async()) == 3
        await serving.manual.investigate(requested, "Ada", "customers are calling")
        await until(lambda: requested in held)


@pytest.mark.usefixtures("processes")
def test_a_restart_loses_no_running_waiting_or_closed_incident(tmp_path: Path) -> None:
    async def begin() -> tuple[list[IncidentId], IncidentId]:
        with pytest.MonkeyPatch.context() as patch:
            held = hold_warnings(patch)
            async with commander(sqlite_home(tmp_path), concurrent_investigations=2) as serving:
                waiting, closed = await post_warnings(serving, held)
                await serving.manual.close(closed, "Ada", "a test alert")
        return [*held, waiting], closed

    async def go_on(firing: list[IncidentId], closed: IncidentId) -> None:
        async with commander(sqlite_home(tmp_path), concurrent_investigations=1) as serving:
            records = [await handed_over(serving, each) for each in firing]
            assert (await ended(serving, closed)).postmortem
        assert [len(record.of_kind("diagnosis.made")) for record in records] == [1, 1, 1]
        spans = [(each.latest("diagnosis.made"), each.latest("stage.finished")) for each in records]
        order = [event.sequence for span in sorted(spans, key=lambda span: span[0].sequence) for event in span]
        assert order == sorted(order), "one at a time"

    asyncio.run(go_on(*asyncio.run(begin())))
