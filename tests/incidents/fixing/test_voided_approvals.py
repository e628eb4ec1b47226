"""People are told if an approval does not count, and an approval never covers a later change that it did not show."""

from datetime import timedelta

import pytest

from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.ports import ActionFailed
from incident_commander.core.story import build_story
from incident_commander.core.texts.proposal_texts import NO_LONGER_REVERSIBLE
from incident_commander.incidents.fixing.approvals import NotAwaiting
from incident_commander.incidents.stage_context import open_context
from tests.fixes.consensus.ballot_box import INCIDENT, NOW

from ..model.test_proposals import desk
from .test_changed_setup import approve_agents_fix, use_webhook

__all__ = ["desk"]


async def run_authorise(desk, round):
    context = await open_context(desk.world.database, desk.world, await desk.world.record(), "authorise", round=round)
    following = await desk.stages.authorise(context)
    await context.finish(following)
    return following


async def ask_again(desk):
    await run_authorise(desk, round=2)
    return await desk.pending()


async def test_a_voided_approval_ends_the_acknowledgement_and_the_new_request_says_why(desk):
    await approve_agents_fix(desk)
    use_webhook(desk)
    await desk.agents_hear()
    setback = find_last_setback(await desk.world.record())
    assert setback.payload["setback"] == "not_started"
    assert NO_LONGER_REVERSIBLE in setback.payload["reason"]
    assert (await ask_again(desk)).reason.startswith(setback.payload["reason"])


async def test_the_message_of_an_earlier_request_cannot_approve_the_same_fix(desk):
    asked = await desk.agents_ask()
    with pytest.raises(NotAwaiting, match="replaced by a newer one"):
        await desk.answer(asked, requested_at=asked.requested_at - timedelta(minutes=1))
    await desk.answer(asked, requested_at=asked.requested_at)
    desk.deliver.assert_called_once()


async def test_a_repeated_approval_names_the_person_whose_approval_counts(desk):
    desk.world.clock.kind = "wall"
    asked = await desk.agents_ask()
    await desk.answer(asked)
    assert (await desk.approvals.answer(INCIDENT, asked.plan, "approved", "Ben", "")).by == "Ada"


@pytest.mark.parametrize("scope", ["plan", "class"])
@pytest.mark.parametrize("obstacle", ["no data", "no answer", "denial"])
async def test_a_fix_that_could_not_start_needs_a_new_approval(desk, obstacle, scope):
    world = desk.world
    world.clock.at = NOW
    await desk.answer(await desk.agents_ask(), scope=scope)
    await desk.agents_hear()
    world.gauges.gone, world.hands.actions = obstacle == "no data", [ActionFailed("the host is unreachable")]
    if obstacle == "denial":  # as after a repeated vote
        desk.policy("deny")
        await run_authorise(desk, round=3)
    else:
        await world.run("execute")
    assert "could not start" in build_story(await world.record()).fix.model_dump_json()

    desk.policy("allow")
    assert await run_authorise(desk, round=2) == "ask"
