"""The demo incident: paced for people, at full speed for programs, and with the same result either way."""

import asyncio
import time
from contextlib import AsyncExitStack

import httpx
import pytest
from pydantic import SecretStr

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import IncidentId
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import Settings
from incident_commander.core.store.repositories.incident_list import ListingMoment
from incident_commander.demo.replay.recording import Recording, UnreadableRecording
from incident_commander.demo.runs.demo import CASES, SEEDS
from incident_commander.incidents.collecting.snapshots import load_alerted
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.ui import finished_demos
from incident_commander.web.ui.finished_demos import RecordingsAndDemos
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.services import Services
from incident_commander.web.views.pages.attention import News, find_newest_announcement
from incident_commander.web.views.pages.demo import build_demo_views
from incident_commander.web.views.pages.moved import find_moved_address
from incident_commander.web.views.recording.proof import verify_recorded_decision
from incident_commander.web.views.recording.reasoning import build_reasoning_view

from ..core.store.databases import sqlite_home
from ..http_server import QuietHandler, http_server
from ..web.api.acting import ACTING, TOKEN
from .serving import begun, commander, ended, first, handed_over, post

pytestmark = [
    pytest.mark.usefixtures("processes"),
]

ENDLESS = 10**6
"""A length with which the first pause outlasts the test."""


def client_of(serving) -> httpx.AsyncClient:
    return httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test", headers=ACTING)


async def panel(serving, within=None):
    async with serving.database.read() as unit:
        return await build_demo_views(unit, serving.database.now(), within)


def course(record: IncidentRecord) -> list[tuple[object, ...]]:
    return [(event.kind, event.actor, event.occurred_at) for event in record.events]


@pytest.fixture
def channels(tmp_path):
    """Settings with a route, a channel for everything and Slack, and the paths at which they were notified."""
    notified: list[str] = []

    class Handler(QuietHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["content-length"]))
            notified.append(self.path)
            self.send_response(200)
            self.send_header("content-length", "2")
            self.end_headers()
            self.wfile.write(b"ok")

    with http_server(Handler) as url:
        channel, routes = url.replace("http", "json"), tmp_path / "routes.toml"
        routes.write_text(f'[channels]\nteam = "{channel}/route"\n[[routes]]\nnotify = "team"\n')
        settings = {"notify_urls": [f"{channel}/all"], "slack_webhook_url": SecretStr(f"{url}/slack")}
        yield settings | {"notify_file": routes}, notified


async def test_the_buttons_demo_shows_ballots_one_by_one_and_a_recovery_and_notifies_nobody(home, channels):
    settings, notified = channels
    async with commander(home, demo_seconds=0.5, **settings) as serving:
        operations, ballots = serving.operations, set()
        await operations.trust.put("rollback", "practice", "approve", "Ada", "so that the demo asks for an approval")
        started = await asyncio.gather(*(operations.demos.start(quiet=True) for _ in range(3)))
        (run,) = filter(None, started)
        incident = await begun(serving, run.id, "detect")

        async def watch() -> IncidentRecord | None:
            record = await load_record(serving.database, incident)
            ballots.add(len(record.ballots))
            assert await operations.approvals.of_incident(record.incident) is None
            async with serving.database.read() as unit:
                assert await find_newest_announcement(unit, ListingMoment(serving.database.now())) == News()
            return record if record.stage_event("stage.finished", "communicate") else None

        record = await first(serving, watch)
        assert record.request is not None
        assert ballots - {0, 5}
        view, plot = await panel(serving)
        assert (view.state, {step.state for step in view.steps}) == ("resolved", {"done"})
        assert [mark.text for mark in plot.marks] == ["Fix"]
        assert plot.bands
        async with serving.database.read() as unit:
            errors = (await load_alerted(unit, incident)).values
        assert max(errors[0], errors[-1]) < 0.01 < 0.2 < max(errors)
        assert len(view.model_dump_json() + plot.model_dump_json()) < 4000
        assert (await panel(serving, within=("gateway",)))[0].state == ""
        assert notified == []

        await post(serving, {"alertname": "Down", "service": "shop", "severity": "critical"})
        async with asyncio.timeout(60):
            while not {"/route", "/all"} <= {*notified}:  # noqa: ASYNC110 - a thread fills it
                await asyncio.sleep(0.05)


@pytest.mark.parametrize("options", [{}, {"scenario": "database_cascade", "seed": 3}], ids=["bare", "chosen"])
async def test_a_visitors_demo_notifies_nobody(tmp_path, channels, options):
    settings, notified = channels
    default = Settings.model_fields["anonymous"].default
    async with commander(sqlite_home(tmp_path), anonymous=default, demo_seconds=0, **settings) as serving:
        await serving.operations.trust.put("rollback", "practice", "approve", "Ada", "so that it asks for an approval")
        async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as visitor:
            started = (await visitor.post("/api/incidents/demo", json=options)).raise_for_status().json()
        record = await ended(serving, await begun(serving, started["run_id"], "detect"))
        assert record.request is not None
        assert notified == []


async def test_a_bare_post_is_paced_and_can_be_acknowledged_until_a_program_asks_for_its_report(home):
    async with commander(home, demo_seconds=ENDLESS, operator_token=SecretStr(TOKEN)) as serving:
        client = client_of(serving)
        run = (await client.post("/api/incidents/demo")).json()["run_id"]
        incident = await begun(serving, run, "detect")
        for route, body in (("take", {}), ("notes", {"text": "Looking at the pool."})):
            (await client.post(f"/api/incidents/{incident}/{route}", json=body)).raise_for_status()
        view, _ = await panel(serving)
        assert (view.state, view.run, view.steps[0].state) == ("running", run, "active")

        await client.get(f"/api/practice/{run}")
        record = await handed_over(serving, incident)
        assert (record.incident.status, record.incident.taken_by) == ("resolved", "Ada Lovelace")
        assert record.latest("incident.noted").occurred_at == record.events[0].occurred_at

        run = await serving.operations.demos.start(quiet=True)
        incident = await begun(serving, run.id, "detect")
        await serving.company.reset()
        assert (await handed_over(serving, incident)).incident.status == "closed", "a reset ends the pause"
        assert await serving.operations.demos.running() is None


async def test_a_chosen_demo_ends_with_its_saving_and_a_recording_of_that_very_run(home, tmp_path, monkeypatch):
    async with commander(home, demo_seconds=ENDLESS, operator_token=SecretStr(TOKEN)) as serving:
        operations, recordings = serving.operations, RecordingsAndDemos(tmp_path)
        monkeypatch.setattr(finished_demos, "get_running_services", lambda: Services(operations, None))
        assert set(SEEDS) == set(operations.scenario_names())
        with pytest.raises(ValueError, match="memory_leak"):
            await operations.demos.start("meteor")
        run = await operations.demos.start("memory_leak", quiet=True, until_read=True)
        incident = await begun(serving, run.id, "detect")
        (await client_of(serving).post(f"/api/incidents/{incident}/notes", json={"text": "Hm."})).raise_for_status()

        async def open_as(role: str, name: str = incident) -> Recording:
            caller = CALLER.set(Operator("Ada", "", Rights.of([role], {})))
            try:
                return await recordings.open(name)
            finally:
                CALLER.reset(caller)

        assert (await panel(serving))[0].saving == ""
        for name in (incident, "inc-000000000000"):
            with pytest.raises(UnreadableRecording, match="not a demo incident that has ended"):
                await open_as("viewer", name)
        await operations.demos.hurry()
        await first(serving, lambda: operations.run_report(run.id))

        view, _ = await panel(serving)
        recording = await open_as("viewer", view.reasoning_href.removeprefix("/transparency?recording="))
        saved = recording.record.comparison.human_usd - recording.record.comparison.ours_usd
        assert view.saving == f"The agents saved ${saved:,.0f} compared with a simulated engineer."
        assert (recording.run.id, recording.run.scenario, recording.incident.id) == (run.id, "memory_leak", incident)
        assert recording.traces
        assert verify_recorded_decision(recording).holds
        assert build_reasoning_view(recording).steps
        assert find_moved_address(f"/ops/incidents/recording-{incident}?tab=why") == f"{view.href}?tab=why"
        with pytest.raises(UnreadableRecording, match="may not read this incident"):
            await open_as("viewer:gateway")


@pytest.mark.full
async def test_the_demo_of_every_scenario_ends_with_a_fix_and_a_saving(home):
    async with commander(home, demo_seconds=0) as serving:
        for scenario in SEEDS:
            run = await serving.operations.demos.start(scenario, quiet=True)
            record = await ended(serving, await begun(serving, run.id, "detect"))
            assert (run.scenario, record.incident.status) == (scenario, "resolved")
            assert record.comparison.ours_usd < record.comparison.human_usd


@pytest.mark.full
@pytest.mark.parametrize("memory", ["own", "shared"])
async def test_five_demos_in_a_row_end_like_the_same_cases_at_full_speed(home, memory):
    async with commander(home, demo_seconds=0.5, memory=memory) as serving:
        unpaced = {}
        for case in CASES:
            run = await serving.operations.start_scenario(*case)
            unpaced[case] = await ended(serving, await begun(serving, run.id, "detect"))
        for _ in range(5):
            run = await serving.operations.demos.start(quiet=True)
            record = await ended(serving, await begun(serving, run.id, "detect"))
            same = unpaced[run.scenario, run.seed]
            assert (record.incident.status, record.request, record.comparison) == ("resolved", None, same.comparison)
            assert memory == "shared" or course(record) == course(same)


@pytest.mark.full
def test_an_interrupted_demo_resumes_in_the_servers_loop_although_that_stops_after_the_start(tmp_path):
    home = sqlite_home(tmp_path)

    async def interrupt() -> IncidentId:
        async with commander(home, demo_seconds=ENDLESS) as serving:
            return await begun(serving, (await serving.operations.demos.start(until_read=True)).id, "detect")

    async def finish() -> IncidentRecord:
        await serving.operations.demos.hurry()
        return await handed_over(serving, incident)

    incident, loops = asyncio.run(interrupt()), set()
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        serving = runner.run(stack.enter_async_context(commander(home)))
        serving.database.subscribe(lambda _: loops.add(asyncio.get_running_loop()))
        time.sleep(3)  # as the web server does between its start-up and its first request
        try:
            assert runner.run(finish()).incident.status == "resolved"
            assert loops == {runner.get_loop()}
        finally:
            runner.run(stack.aclose())
