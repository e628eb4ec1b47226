"""A sender that is not known loses no page, and cannot stop one."""

from datetime import timedelta

import pytest

from .team import team as open_team

ROUTES = 'routes = [{ notify = "ana", then = ["ben"] }]'


@pytest.fixture
async def team(tmp_path):
    async with open_team(tmp_path, ROUTES) as team:
        await team.fire("down")
        yield team


async def end_and_start_again(team):
    """Send a resolution and then a new failure a minute later, as a sender that is not known."""
    alert = team.alerts["down"].updated({"is_unverified": True})
    assert (await team.intake.accept([alert.updated({"status": "resolved", "ends_at": team.now})])).refused
    team.clock.at += timedelta(minutes=1)
    await team.intake.accept([alert.updated({"starts_at": team.now, "received_at": team.now})])
    return await team.settle()


@pytest.mark.parametrize("answer", ["acknowledge", "close"])
async def test_the_next_failure_pages_although_the_end_of_the_last_was_refused(team, answer):
    await getattr(team, answer)("down")
    assert any(sent.startswith("ana: CRITICAL") and "needs you" in sent for sent in await end_and_start_again(team))


async def test_a_stranger_cannot_keep_an_escalation_at_its_first_step(team):
    for _ in range(20):
        await end_and_start_again(team)
    assert "ben" in {attempt.to for attempt in team.attempts}
