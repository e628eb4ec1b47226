"""An approved fix starts at once, whatever else the server is doing, and runs once if it is still valid."""

import asyncio
import os
from datetime import timedelta

import pytest
from dbos import DBOS

from incident_commander.core.incident import STAGES
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.workflows.queue import InvestigationQueue
from incident_commander.web.views.incident.timeline import build_timeline_rows
from tests.forked import ForkedGroup
from tests.llm.model_server import model_server
from tests.llm.scripted import choosing

from ..model.test_model_investigations import ALERT, serving_with
from ..model.test_proposed_fix import LeakingMill, blaming_a_leak, requested
from ..serving import ended, first, handed_over, post
from . import approving_process

pytestmark = pytest.mark.usefixtures("processes")


@pytest.fixture
def model():
    with model_server(choosing(blaming_a_leak, "Restart")) as server:
        yield server


def hang_in(monkeypatch, stage):
    """Make the next run of a stage never end. Return an event that is set once it has begun."""
    reached, work = asyncio.Event(), getattr(Stages, stage)

    async def hang(stages, context):
        if reached.is_set():
            return await work(stages, context)
        reached.set()
        await asyncio.Event().wait()

    monkeypatch.setattr(Stages, stage, hang)
    return reached


async def wait_for_request(serving, incident):
    """Return the request for approval once the first investigation has ended. The request can come before that."""
    asked = await requested(serving)
    await handed_over(serving, incident)
    return asked


async def approve(serving, asked):
    await serving.operations.approvals.answer(asked.incident_id, asked.plan, "approved", "Ada", "")


def list_events_after_approval(record):
    return [event for event in record.events if event.sequence > record.latest("order.given").sequence]


def list_states_before_action(record):
    """Return what the story says about the fix after each event from the approval until the action's request."""
    incident, requested_at = (
        record.incident.updated({"status": "open", "ended_at": None}),
        record.latest("action.requested"),
    )
    first_place, end = record.events.index(record.latest("order.given")), record.events.index(requested_at)
    fixes = (build_story(IncidentRecord(incident, record.events[: place + 1])).fix for place in range(first_place, end))
    return {(fix.state, fix.approved_by, fix.description) for fix in fixes}


async def test_it_bypasses_the_queue_and_the_analysis_and_the_timeline_says_so(model, tmp_path, monkeypatch):
    mill = LeakingMill()
    async with serving_with(model, mill, tmp_path) as serving:
        (incident,) = await post(serving, ALERT)
        asked = await wait_for_request(serving, incident)
        monkeypatch.setattr(InvestigationQueue, "_next", lambda _: None)
        await approve(serving, asked)
        record = await ended(serving, incident)
        steps = await DBOS.list_workflow_steps_async(f"respond/{incident}/{record.investigations[-1]}")
    # A worker of 0.5 that resumes the workflow expects every step in its place.
    assert [step["function_name"].partition("/")[0] for step in steps][:9] == list(STAGES[:9])
    started = [event.payload["stage"] for event in list_events_after_approval(record) if event.kind == "stage.started"]
    assert started == ["detect", "deliberate", "authorise", "execute", "verify", "communicate", "learn"]
    assert (record.incident.status, len(mill.restarts), len(record.of_kind("anomalies.detected"))) == ("resolved", 1, 1)
    assert record.newest_analysis.diagnosis == record.diagnosis
    assert list_states_before_action(record) == {("approved", "Ada", "Restart orders")}
    # Paging runs beside the response, so its updates can appear anywhere.
    updates = {event.sequence for event in record.of_kind("update.published")}
    rows = sorted(
        (row for row in build_timeline_rows(record) if row.sequence not in updates), key=lambda row: row.sequence
    )
    approved = record.latest("approval.answered").sequence
    assert [row.title for row in rows if row.sequence >= approved and row.tone != "quiet"][:5] == [
        "Ada approved: Restart orders",
        "Checking that the fix is still valid",
        "Policy allows the fix",
        "3 checks defined to verify the fix",
        "Action requested: Restart orders",
    ]


@pytest.mark.parametrize("stage", ["diagnose", pytest.param("deliberate", marks=pytest.mark.full)])
async def test_it_interrupts_an_investigation_that_is_running(model, tmp_path, monkeypatch, stage):
    mill = LeakingMill()
    async with serving_with(model, mill, tmp_path) as serving:
        (incident,) = await post(serving, ALERT)
        asked = await wait_for_request(serving, incident)
        reached = hang_in(monkeypatch, stage)
        await serving.manual.investigate(incident, "Ben", "look again")
        await reached.wait()
        await approve(serving, asked)
        record = await ended(serving, incident)
    assert (record.incident.status, len(mill.restarts), len(record.investigations)) == ("resolved", 1, 2)
    assert list_states_before_action(record) == {("approved", "Ada", "Restart orders")}


@pytest.mark.full
async def test_it_does_not_run_if_the_alerts_cleared_while_the_server_was_busy(model, tmp_path, monkeypatch):
    mill, authorise = LeakingMill(), Stages.authorise

    async def authorise_after_recovery(stages, context):
        await post(serving, ALERT, status="resolved")
        return await authorise(stages, context)

    async with serving_with(model, mill, tmp_path) as serving:
        (incident,) = await post(serving, ALERT)
        asked = await wait_for_request(serving, incident)
        monkeypatch.setattr(Stages, "authorise", authorise_after_recovery)
        await approve(serving, asked)
        record = await ended(serving, incident)
    assert (record.status_reason, mill.restarts) == ("All alerts cleared before any action was taken.", [])


@pytest.mark.full
async def test_it_runs_once_although_the_server_is_killed_in_every_stage(model, tmp_path):
    for stage in ("detect", "deliberate", "authorise", "execute"):
        command, log = [approving_process.__name__, tmp_path, stage], tmp_path / f"{stage}.log"
        with ForkedGroup(command, log=log, env=os.environ) as server:
            server.wait_until(lambda log=log: '"held"' in log.read_text(), 200, stage)
            server.kill()
    mill = approving_process.LastingMill(tmp_path)
    async with serving_with(model, mill, tmp_path) as serving:
        async with serving.database.read() as unit:
            (order,) = await unit.ledger.recent("order.given", 2)
        record = await ended(serving, order.incident_id)
    assert (record.incident.status, len(mill.restarts), len(record.of_kind("diagnosis.made"))) == ("resolved", 1, 1)


@pytest.mark.full
async def test_the_model_is_asked_again_if_it_does_not_help(model, tmp_path):
    async def find_second_investigation():
        record = await load_record(serving.database, incident)
        return record if len(record.model_investigations) > 1 else None

    async def skip_waiting(moment):
        mill.ahead += max(moment - await mill.now(), timedelta())

    mill = LeakingMill()
    mill.restart, mill.advance_to = lambda key, _: mill.restarts.append(key), skip_waiting
    async with serving_with(model, mill, tmp_path) as serving:
        (incident,) = await post(serving, ALERT)
        await approve(serving, await requested(serving))
        record = await first(serving, find_second_investigation)
    assert (record.check_outcomes[0].met, len(record.of_kind("diagnosis.made")), len(mill.restarts)) == (False, 1, 1)
