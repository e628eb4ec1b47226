"""A model's fix goes from a real alert through an approval to a verified action, although the server keeps stopping."""

import asyncio
from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import numpy as np
import pytest

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.llm.proposals import list_proposal_outcomes
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.telemetry import MetricSeries
from incident_commander.incidents import follow_up
from incident_commander.incidents.stage_context import load_record
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.conclusions import cause, concluded, events_of
from tests.core.store.databases import sqlite_home
from tests.fixes.agents.shop import OVERLOADED
from tests.fixes.sites import Hands
from tests.llm.model_server import model_server
from tests.llm.scripted import choosing, citing
from tests.loopback.receiver import receiving
from tests.running import wait_until
from tests.web.setup.allowing import Allowing

from ..scripted import CATALOGUE
from ..serving import ended, first, handed_over, post
from ..test_recheck import LABELS, POLICY, Watched
from .test_model_investigations import ALERT, Mill, investigated, serving_with

pytestmark = pytest.mark.usefixtures("processes")

blaming_a_leak = citing("spindle wedged", "resource_leak")


class LeakingMill(Mill):
    """A mill whose connection pool is full while it fails. The agents would raise the pool, which is not set up."""

    async def metrics(self, window):
        errors, rate = await super().metrics(window)
        used = np.where(errors.values > 0.1, 100.0, 20.0)
        return errors, rate, MetricSeries("orders", "connection_pool_utilization", "percent", errors.timestamps, used)


async def requested(serving):
    async def look():
        return next(iter(await serving.operations.approvals.pending()), None)

    return await first(serving, look)


async def test_a_proposal_survives_restarts_and_investigations_and_runs_once(tmp_path):
    def was_announced():
        return "The model proposed this fix." in str(pager.posted("/page"))

    mill = LeakingMill()
    with model_server(choosing(blaming_a_leak, "Restart")) as model, receiving() as pager:
        urls = [pager.url.replace("http", "json") + "/page"]
        async with serving_with(model, mill, tmp_path, notify_urls=urls) as serving:
            (incident,) = await post(serving, ALERT)
            asked = await requested(serving)
            await asyncio.to_thread(wait_until, was_announced, 120, "the approval request")

        async with serving_with(model, mill, tmp_path) as serving:
            await serving.manual.investigate(incident, "Ada", "the agents go on while the proposal waits")
            record = await handed_over(serving, incident, 2)
            assert (record.incident.status, mill.restarts) == ("awaiting_approval", [])
            await investigated(serving, incident, 2)  # or the model could propose the fix again after its approval
            assert (await requested(serving)).plan == asked.plan
            await serving.operations.approvals.answer(incident, asked.plan, "approved", "Ada", "", shown="")

        async with serving_with(model, mill, tmp_path) as serving:
            record = await ended(serving, incident)
    assert (asked.proposed_by, asked.action, len(record.of_kind("approval.requested"))) == ("model", "restart", 1)
    assert tuple(each.agent for each in record.model_investigations[0].fix.opinions) == VOTERS
    assert record.model_investigations[0].fix.dependents is not None
    assert (record.incident.status, record.order.by, len(mill.restarts)) == ("resolved", "Ada", 1)
    assert [each.state for each in list_proposal_outcomes(record)] == ["held"]


@pytest.mark.full
async def test_a_fix_that_was_off_reaches_the_approver_once_it_is_turned_on(tmp_path, monkeypatch):
    monkeypatch.setattr(follow_up, "APART", timedelta(0))
    mill = Mill()
    with model_server(choosing(blaming_a_leak, "Restart")) as model:
        async with serving_with(model, mill, tmp_path, has_policy=False) as serving:
            (incident,) = await post(serving, ALERT)
            await handed_over(serving, incident)
            (blocked,) = (await investigated(serving, incident)).model_investigations
            assert "Turn on restart for orders under Allowed fixes." in blocked.fix.withheld
            site = Allowing(serving)
            await site.refresh()
            await site.set("orders", "restart", "ask")
            asked = await requested(serving)
    assert (asked.proposed_by, asked.action, mill.restarts) == ("model", "restart", [])


@pytest.mark.parametrize("denies_first", [False, pytest.param(True, marks=pytest.mark.full)])
async def test_an_approver_can_choose_the_models_fix_while_the_agents_wait(tmp_path, monkeypatch, denies_first):
    async def both():
        return next((each for each in await serving.operations.approvals.pending() if each.alternatives), None)

    async def has_acted():
        record = await load_record(serving.database, incident)
        return record if record.receipt else None

    watched, hands = Watched(monkeypatch, OVERLOADED), Hands()
    monkeypatch.setattr("incident_commander.incidents.stages.action.register_checks", AsyncMock(return_value=""))
    (policy := tmp_path / "policy.toml").write_text(
        POLICY.format("allow") + '[[rules]]\nid = "again"\nactions = ["restart"]\ndecision = "allow"\n'
    )
    monkeypatch.setattr(
        "incident_commander.telemetry.sources.build_live_environment",
        lambda *given, **named: replace(build_live_environment(*given, **named), executor=hands),
    )
    async with watched.served(sqlite_home(tmp_path), policy_file=policy):
        serving = watched.serving
        (incident,) = await post(serving, LABELS)
        asked = await requested(serving)
        restart = CATALOGUE.action("restart", asked.target)
        plan = (await load_record(serving.database, incident)).plan(asked.plan)
        fix = ModelFix(plan=plan.updated({"action": restart, "undo": None, "reversible": False}))
        async with serving.database.write() as unit:
            for kind, payload in events_of(concluded(cause(asked.target)).updated({"fix": fix})):
                await record_manual_change(unit, incident, kind, "diagnosis", payload)
        (proposal,) = (await first(serving, both)).alternatives
        if denies_first:
            await serving.operations.approvals.answer(incident, asked.plan, "denied", "Ada", "it is not the load")
            await handed_over(serving, incident)
        await serving.operations.approvals.answer(incident, proposal.plan, "approved", "Ada", "")
        record = await first(serving, has_acted)
    statuses = [each.payload["to"] for each in record.of_kind("incident.status_changed")]
    assert (hands.done, record.order.by, statuses[:2]) == ([restart], "Ada", ["awaiting_approval", "open"])
