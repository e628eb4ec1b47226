"""Nobody is asked about a fix that cannot run, and an approval counts only for what its request said."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest
import time_machine

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.base import get_utc_now
from incident_commander.core.ports import ActionFailed
from incident_commander.core.story import build_story
from incident_commander.core.texts.proposal_texts import NO_LONGER_REVERSIBLE
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.incidents.fixing.approvals import CannotRunNow
from incident_commander.incidents.fixing.outdated_approvals import VOIDED
from incident_commander.incidents.recheck import _has_wasted_approval
from tests.fixes.consensus.ballot_box import NOW
from tests.fixes.sites import says

from ..model.test_proposals import desk, idle
from ..scripted import CATALOGUE, SCALED

__all__ = ["desk", "idle"]

ACCESS_CHANGED = "The access of Ada was changed after they agreed to this fix."


def use_webhook(desk):
    policy = PersonForIrreversible(says("allow"), CATALOGUE, lambda _: True)
    desk.patch.setattr("tests.incidents.scripted.says", lambda _: policy)


async def approve_agents_fix(desk):
    desk.world.clock.at = NOW
    asked = await desk.agents_ask()
    assert not asked.irreversible
    await desk.answer(asked)


async def test_the_agents_ask_again_if_their_fix_can_no_longer_be_undone(desk):
    await approve_agents_fix(desk)
    use_webhook(desk)
    await desk.agents_hear()
    record = await desk.world.record()
    assert record.rounds[-1].reason == NO_LONGER_REVERSIBLE
    context = AsyncMock(record=record, incident=record.incident, findings=record, began_at=NOW)
    context.has_noted = lambda kind, name: False
    context.environment = await desk.world.environment(None)
    assert await desk.stages.authorise(context) == "ask"


async def test_an_approved_fix_does_not_start_if_it_can_no_longer_be_undone(desk):
    await approve_agents_fix(desk)
    await desk.agents_hear()
    use_webhook(desk)
    record = await desk.world.run("execute")
    assert (desk.world.hands.asked, record.status_reason) == ([], f"{VOIDED} {NO_LONGER_REVERSIBLE}")


async def approve_with_account(desk):
    accounts = Accounts(desk.world.database)
    with time_machine.travel(NOW - timedelta(days=1)):
        for name in ("Ada", "Ben"):
            await accounts.invite(name, "approver", "admin")
    await approve_agents_fix(desk)
    return accounts


async def test_the_agents_ask_again_if_the_approver_has_been_revoked(desk):
    await (await approve_with_account(desk)).revoke("Ada", "admin")
    await desk.agents_hear()
    record = await desk.world.record()
    assert record.rounds[-1].reason == ACCESS_CHANGED
    context = AsyncMock(record=record, incident=record.incident, findings=record, began_at=NOW)
    context.has_noted = lambda kind, name: False
    context.environment = await desk.world.environment(None)
    assert await desk.stages.authorise(context) == "ask"


@pytest.mark.parametrize(("demoted", "runs"), [("Ada", False), ("Ben", True)])
async def test_an_approved_fix_does_not_start_if_its_approver_has_been_demoted(desk, demoted, runs):
    accounts = await approve_with_account(desk)
    await desk.agents_hear()
    await accounts.set_roles(demoted, "viewer", "admin")
    record = await desk.world.run("execute")
    assert (bool(desk.world.hands.asked), ACCESS_CHANGED not in record.status_reason) == (runs, runs)


async def test_an_approved_proposal_does_not_start_if_its_approver_has_been_revoked(idle):
    accounts = Accounts(idle.world.database)
    await accounts.invite("Ada", "approver", "admin")
    await idle.answer(await idle.model_proposes(SCALED))
    await accounts.revoke("Ada", "admin")
    record = await idle.world.run("deliberate", "authorise", "execute")
    assert (idle.world.hands.asked, ACCESS_CHANGED in build_story(record).fix.reason) == ([], True)


async def test_a_proposal_is_requested_again_if_it_can_no_longer_be_undone(idle):
    asked = await idle.model_proposes(SCALED)
    use_webhook(idle)
    with pytest.raises(CannotRunNow, match=NO_LONGER_REVERSIBLE):
        await idle.answer(asked)
    again = await idle.pending()
    assert (asked.irreversible, again.irreversible, await idle.status()) == (False, True, "awaiting_approval")
    await idle.answer(again)
    assert (await idle.world.run("deliberate", "authorise", "execute")).actions_taken == (SCALED,)


async def test_an_approved_proposal_does_not_start_if_it_can_no_longer_be_undone(idle):
    await idle.answer(await idle.model_proposes(SCALED))
    use_webhook(idle)
    record = await idle.world.run("deliberate", "authorise", "execute")
    assert (idle.world.hands.asked, NO_LONGER_REVERSIBLE in build_story(record).fix.reason) == ([], True)


@pytest.mark.parametrize("stage", ["authorise", "execute"])
async def test_a_fix_that_nothing_can_run_is_blocked_and_names_the_setting(desk, stage):
    if stage == "execute":
        await approve_agents_fix(desk)
        await desk.agents_hear()
    unlisted = replace(await desk.world.environment(None), offers=lambda _: False)
    desk.patch.setattr(desk.world, "environment", AsyncMock(return_value=unlisted))
    fix = build_story(await desk.world.run(stage)).fix
    assert (await desk.pending(), await desk.status()) == (None, "escalated")
    assert (fix.state, fix.description, fix.remedy_place) == ("blocked", "Scale out orders (by a factor of 2)", "fixes")
    assert "List the resource of orders in IC_RESOURCES_FILE" in fix.reason


@pytest.mark.parametrize(("outcome", "is_wasted"), [(ActionFailed("no such service"), True), ("applied", False)])
async def test_a_scheduled_check_does_not_repeat_the_request_for_a_fix_that_could_not_start(desk, outcome, is_wasted):
    await approve_agents_fix(desk)
    await desk.agents_hear()
    desk.world.hands.actions = [outcome]
    assert _has_wasted_approval(await desk.world.run("execute")) is is_wasted


async def test_an_approval_is_shown_at_once_and_keeps_its_time_if_the_workflow_hears_of_it_later(desk):
    desk.world.clock.kind = "wall"
    await desk.answer(await desk.agents_ask())
    given_at, fix = desk.deliver.call_args.args[1].answered_at, build_story(await desk.world.record()).fix
    assert (fix.state, fix.approved_at, await desk.pending()) == ("approved", given_at, None)
    desk.world.clock.at = get_utc_now() + timedelta(seconds=25)
    await desk.agents_hear()
    answers = (await desk.world.record()).of_kind("approval.answered")
    assert [event.occurred_at for event in answers if event.actor == "Ada"] == [given_at]
