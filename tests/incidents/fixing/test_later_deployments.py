"""An approval never covers the loss of a later deployment that its request did not mention."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.telemetry import Change
from incident_commander.incidents.fixing.outdated_approvals import explain_outdated_approval
from incident_commander.oncall.routes.routing import Routing
from tests.fixes.consensus.ballot_box import NOW
from tests.fixes.sites import approval
from tests.web.api.operations import InThread

from ..model.test_proposals import Desk
from ..scripted import CATALOGUE, ORDERS, plan, scripted_incident

ROLLBACK = plan(CATALOGUE.action("rollback", ORDERS, {"reference": "1.1"}))
WARNING = f"This also undoes the later deployment at {NOW - timedelta(minutes=1):%H:%M} UTC."
WARNED = ROLLBACK.updated({"warnings": (WARNING,)})


class Deployments:
    """Release 1.1, and release 1.2 at a given time."""

    def __init__(self, at):
        times = {"1.1": NOW - timedelta(minutes=12), "1.2": at}
        self.all = [
            Change(at=at, service=ORDERS, kind="deploy", reference=name, summary=name) for name, at in times.items()
        ]

    async def changes(self, window):
        return tuple(change for change in self.all if window.start <= change.at <= window.end)


async def deploy_again(desk, at):
    environment = replace(await desk.world.environment(None), changes=Deployments(at))
    desk.patch.setattr(desk.world, "environment", AsyncMock(return_value=environment))
    return environment


@pytest.mark.parametrize(("approved", "runs"), [(ROLLBACK, False), (WARNED, True)])
async def test_a_rollback_runs_only_if_its_request_named_the_later_deployment(tmp_path, monkeypatch, approved, runs):
    async with scripted_incident(tmp_path, approved) as world:
        desk = Desk(world, monkeypatch)
        await desk.alert_is("firing")
        await deploy_again(desk, NOW - timedelta(minutes=1))
        record = await world.run("execute")
    assert bool(world.hands.asked) is runs
    if not runs:
        assert WARNING in find_last_setback(record).payload["reason"]
        assert record.latest("investigation.requested") is not None


@pytest.mark.parametrize("waited", [timedelta(minutes=5), timedelta(hours=9)])
async def test_an_open_request_is_renewed_after_a_later_deployment(tmp_path, monkeypatch, waited):
    async with scripted_incident(tmp_path, ROLLBACK) as world:
        world.analysts = InThread(1)
        desk = Desk(world, monkeypatch)
        world.clock.at = NOW + waited
        environment = await deploy_again(desk, world.clock.at - timedelta(minutes=1))
        assert "also undoes the later deployment" in await desk.stages.other_cause(await world.record(), environment)


async def test_an_approval_of_all_rollbacks_does_not_cover_one_that_undoes_a_later_deployment(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.stages.decision.find_plan_refusal", lambda *_: "")
    async with scripted_incident(tmp_path, ROLLBACK, approval(ROLLBACK, answer="expired")) as world:
        desk = Desk(world, monkeypatch)
        world.clock.at = world.database.now()
        desk.policy("needs_approval")
        await desk.alert_is("firing")
        await desk.answer(await desk.agents_ask(), scope="class")
        await desk.agents_hear()
        record, environment = await world.record(), await world.environment(None)
        reasons = [
            await explain_outdated_approval(world.database, Routing(()), record, record.approval, fix, environment)
            for fix in (ROLLBACK, WARNED)
        ]
    assert (reasons[0], WARNING in reasons[1]) == ("", True)
