"""A fix with several steps, or a second fix, behaves rightly if something changes while it waits or runs."""

import re
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.access.rights import Rights
from incident_commander.core.access.rules import AccessRule
from incident_commander.core.fixes.ballot import Round
from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.repositories.trial_mode import put_trial_mode
from incident_commander.core.story import build_story
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Freeze, Rule
from incident_commander.incidents.fixing.approvals import CannotRunNow, NotAwaiting
from incident_commander.incidents.learning.memory import summarise_for_memory
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.permission import _covers
from incident_commander.incidents.stage_context import open_context
from incident_commander.web.views.card.content import build_card_summary
from incident_commander.web.views.card.review import render_approval_page
from incident_commander.web.views.incident.decision import build_action_view, check_rows
from incident_commander.web.views.operator import build_approval_rows
from tests.conclusions import conclude
from tests.fixes.consensus.ballot_box import INCIDENT
from tests.fixes.sites import says

from ..scripted import SCALED, plan, scripted_incident
from .test_disagreement import trust_fully
from .test_proposals import RESTART, desk, idle  # noqa: F401
from .test_steps import POOL, STEPS, Killed, approve, list_calls, waiting  # noqa: F401

pytestmark = pytest.mark.usefixtures("long_computation")

HOUR = timedelta(hours=1)


@pytest.fixture
def outage(waiting):  # noqa: F811
    return waiting


def freeze(now):
    frozen = Freeze(id="sale", start=now - HOUR, end=now + HOUR, reason="a sale")
    return says("allow").updated({"freezes": (frozen,)})


def allow_on_another_day(now):
    hours = f"{now + timedelta(days=3):%a} 09:00-17:00 UTC"
    return FilePolicy(name="days", rules=(Rule(id="days", decision="allow", actions=("raise_pool",), hours=hours),))


def use_policy(outage, policy):
    outage.patch.setattr("tests.incidents.scripted.says", lambda _: policy)


def after_first_step(world, happen):
    execute = world.hands.execute

    async def execute_and_happen(action, key):
        world.hands.execute, receipt = execute, await execute(action, key)
        await happen()
        return receipt

    world.hands.execute = execute_and_happen


async def close(outage):
    await ManualControl(outage.world.database, AsyncMock()).close(INCIDENT, "Ben", "it is over")


async def investigate_again(outage, *stages):
    """Run some stages as the second investigation, and return the record after the last one."""
    world = outage.world
    if len((await world.record()).investigations) == 1:
        async with world.database.write() as unit:
            opened = Round(round=2, why="renewed", reason="Ada ordered an action.").model_dump(mode="json")
            await record_manual_change(unit, INCIDENT, "round.opened", "response", opened)
    for stage in stages:
        context = await open_context(world.database, world, await world.record(), stage, round=2)
        await context.finish(await getattr(outage.stages, stage)(context))
    return await world.record()


@pytest.mark.parametrize(
    ("build_policy", "reason"),
    [
        (freeze, "Changes are frozen"),
        (allow_on_another_day, "allows raise_pool on gateway at this time"),
        (lambda _: says("deny"), "forbids this action"),
        (lambda _: says("allow", approvers=["Ben"]), "Ada is not allowed to approve"),
    ],
)
async def test_a_worker_with_another_policy_takes_over_and_undoes_the_first_step(outage, build_policy, reason):
    await approve(outage)
    after_first_step(outage.world, AsyncMock(side_effect=Killed))
    with pytest.raises(Killed):
        await outage.world.run("execute")
    use_policy(outage, build_policy(outage.world.clock.at))
    record = await outage.world.run("execute")
    assert (list_calls(outage), record.incident.status) == ([[], ["undo"]], "escalated")
    assert ("stopped at step 2" in record.status_reason, reason in record.status_reason) == (True, True)


async def test_a_freeze_refuses_the_approval_and_leaves_the_request_open(outage):
    asked = await outage.model_proposes(plan=STEPS)
    use_policy(outage, freeze(outage.world.clock.at))
    with pytest.raises(CannotRunNow, match="Changes are frozen"):
        await outage.answer(asked)
    assert (await outage.pending()).plan == asked.plan


async def test_one_approval_covers_every_step_in_trial_mode(tmp_path):
    async with scripted_incident(tmp_path, join_plans([plan(SCALED), plan(POOL)])) as world:
        now = world.clock.at
        async with world.database.write() as unit:
            await put_trial_mode(unit, TrialMode(started_at=now, ends_at=now + HOUR, latest_end=now + HOUR, by="Ada"))
        assert (await world.run("execute")).actions_taken == (SCALED, POOL)


async def test_a_model_that_disagrees_between_the_agents_steps_does_not_stop_them(tmp_path):
    async with scripted_incident(tmp_path, join_plans([plan(SCALED), plan(POOL)])) as world:
        await trust_fully(world)
        after_first_step(world, lambda: conclude(world.database, INCIDENT, "nothing_wrong"))
        record = await world.run("execute")
        assert (record.actions_taken, record.disagreement is not None) == ((SCALED, POOL), True)
        assert build_story(record).fix.state == "recovering"


async def test_closing_the_incident_withdraws_a_fix_that_waits(outage):
    asked = await outage.model_proposes(plan=STEPS)
    await close(outage)
    with pytest.raises(NotAwaiting):
        await outage.answer(asked)
    assert (await outage.pending(), list_calls(outage)) == (None, [])


@pytest.mark.full
@pytest.mark.usefixtures("processes")
async def test_a_fix_that_has_begun_is_completed_and_verified_although_the_incident_is_closed(outage):
    await approve(outage)
    after_first_step(outage.world, lambda: close(outage))
    record = await outage.world.run("execute", "verify")
    assert (record.actions_taken, record.incident.status, await outage.states()) == (STEPS.actions, "closed", ["held"])


async def test_the_card_of_a_link_approves_as_many_steps_as_it_shows(outage):
    asked, record = await outage.model_proposes(plan=STEPS), await outage.world.record()
    summary = await build_card_summary(outage.world.database, record.incident, None, may_read=False)
    card = render_approval_page(summary, build_approval_rows(asked), "Ada", "/ops")
    await outage.answer(asked, steps=int(re.search(r'data-steps="(\d+)"', card)[1]))
    assert await outage.states() == ["approved"]


@pytest.mark.parametrize(("services", "may_approve"), [(["orders"], False), (["orders", "gateway"], True)])
async def test_a_limited_role_must_cover_every_step_whichever_target_it_names(outage, services, may_approve):
    asked = await outage.model_proposes(plan=STEPS)
    rights = Rights.of([f"approver:{service}" for service in services], {})
    fields = {"incident": INCIDENT, "plan": asked.plan, "target": "orders"}
    async with outage.world.database.read() as unit:
        assert await _covers(unit, rights, "approve", AccessRule(needs="approve", over="target"), fields) is may_approve


async def test_a_fix_that_the_kill_switch_stopped_can_be_proposed_again(outage):
    await outage.answer(await outage.model_proposes(RESTART))
    await outage.world.run("deliberate", "authorise")
    await outage.stages.trust.throw_kill_switch(True, "Ben", "stop")
    await outage.world.run("execute")
    await outage.stages.trust.throw_kill_switch(False, "Ben", "go on")
    await outage.answer(await outage.model_proposes(RESTART))
    await investigate_again(outage, "deliberate", "authorise", "execute", "communicate")
    assert await outage.model_proposes(RESTART) is None
    assert "Ada already ordered this action" in await outage.page_says()


async def test_the_failure_of_a_fix_is_not_reported_or_remembered_as_that_of_the_second(outage):
    world = outage.world
    world.gauges.latency = (400.0, lambda _: 900.0)
    await approve(outage)
    record = await world.run("execute", "verify")
    failed = build_story(record).fix
    assert (failed.summary.startswith("This fix failed: Run 3 steps"), "rolled back" in failed.reason) == (True, True)

    second = RESTART.updated({"name": "failover"})
    await outage.answer(await outage.model_proposes(second))
    world.gauges.acted_at, world.gauges.latency = None, (400.0, lambda _: 50.0)
    world.hands.execute, execute = AsyncMock(side_effect=Killed), world.hands.execute
    with pytest.raises(Killed):
        await investigate_again(outage, "deliberate", "authorise", "execute")
    running = await world.record()
    assert (build_action_view(running).state, build_action_view(running).rollback) == ("requested", "")
    assert check_rows(running) != check_rows(record)

    world.hands.execute = execute
    await outage.alert_is("resolved")
    record = await investigate_again(outage, "execute", "verify")
    assert (record.incident.status, await outage.states()) == ("resolved", ["rolled_back", "held"])
    assert build_story(record).fix.summary.startswith("This fix worked: Fail over orders.")
    assert summarise_for_memory(record, ()).proof == "proven"
