"""Only a measured failure undoes a fix by itself, and people hear of every fix that has not passed."""

import asyncio
from math import nan
from unittest.mock import AsyncMock

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from incident_commander.core.ports import ActionFailed
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.incidents.people.requests import OrderAsked
from incident_commander.incidents.stage_context import open_context
from tests.fixes.sites import says

from ..scripted import GUARD
from .night import ERRORS, LATENCY, open_night

pytestmark = pytest.mark.usefixtures("long_computation")

EVENTS = ["metrics stop", "metrics return", "alert clears", "close", "revert", "restart", "long stop"]
USELESS = {("orders", "error_ratio"): (1.0, 1.0)}
EFFECTS = {"cures": {}, "is useless": USELESS, "harms": {("gateway", "error_ratio"): (0.1, 0.9)}}


@pytest.fixture
async def night(tmp_path):
    async with open_night(tmp_path) as opened:
        await opened._stages().trust.put("scale_out", "live", "auto", "ana", "it works")
        yield opened


@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.sampled_from(list(EFFECTS)), st.lists(st.tuples(st.integers(1, 28), st.sampled_from(EVENTS)), max_size=5))
@example("cures", [(1, "metrics stop"), (15, "metrics return")])
@example("cures", [(1, "metrics stop"), (2, "close")])
@example("is useless", [(17, "restart"), (18, "close")])
def test_no_undo_happens_without_a_measured_failure_or_without_a_message(tmp_path_factory, effect, events):
    async def play():
        async with open_night(tmp_path_factory.mktemp("night")) as night:
            night.values |= EFFECTS[effect]
            pages = await night.apply(*((15 * look, event) for look, event in events))
            run = await night.last_run()
            incident = run.since.incident
            if run.since.latest("rollback.requested"):
                assert night.undos == [(True, None)], "once, with readable metrics, and while the incident was open"
                assert run.verdict.result == "failed"
                assert "The action was rolled back." in pages[0].body
                assert (incident.status, incident.ended_at, incident.silenced_until) == ("escalated", None, None)
            assert run.verdict.result != ("failed" if effect == "cures" else "passed")
            assert run.verdict.result == "passed" or (len(pages) == 1 and incident.status != "resolved")

    asyncio.run(play())


@pytest.mark.parametrize("more", [(), ((30, "close"),), ((30, "alert clears"),)], ids=["open", "closed", "cleared"])
async def test_a_fix_without_data_is_kept_and_stops_automatic_fixes_of_its_service(night, more):
    (page,) = await night.apply((15, "metrics stop"), *more)
    assert "the fix could not be verified" in page.subject
    fix = (await night.story()).fix
    assert (night.is_fixed, fix.state, {check.state for check in fix.checks}) == (True, "unproven", {"skipped"})
    assert "You can undo it" in fix.reason
    assert (await night.last_run()).may_be_undone
    assert (await night.trusted("scale_out"), await night.trusted("scale_out", "blog")) == ("approve", "auto")
    decided = await night._stages().gate.decide(
        (await night.record()).incident, night.fix, await night.environment(None)
    )
    assert (decided.decision, "has not passed its verification" in decided.reason) == ("needs_approval", True)


async def test_a_person_who_ends_the_incident_afterwards_allows_automatic_fixes_again(night):
    await night.apply((15, "metrics stop"))
    await night.shop.wait(60)
    await night.shop.close("Errors")
    assert await night.trusted("scale_out") == "auto"


@pytest.mark.parametrize("events", [((15, "long stop"),), ((15, "metrics stop"), (210, "metrics return"))])
async def test_the_present_state_decides_after_an_interruption(night, events):
    assert await night.apply(*events, (250, "alert clears")) == []
    assert (await night.story()).fix.state == "fixed"


async def test_an_expectation_decides_nothing_once_the_errors_and_their_alert_have_ended(tmp_path):
    async with open_night(tmp_path, (LATENCY, ERRORS, GUARD)) as night:
        night.values["orders", "latency_p99_ms"] = (6000.0, 8000.0)
        assert await night.apply((60, "alert clears")) == []
        fix = (await night.story()).fix
        assert (fix.state, [check.is_optional for check in fix.checks]) == ("fixed", [True, False, False])


async def test_a_fix_that_ends_one_of_two_alerts_is_left_to_a_person(tmp_path):
    async with open_night(tmp_path, (LATENCY, ERRORS, GUARD)) as night:
        await night.shop.fire("Slow", "critical", "orders")
        night.values["orders", "latency_p99_ms"] = (6000.0, 8000.0)
        (page,) = await night.apply((60, "alert clears"))
        assert (night.is_fixed, "could not be verified" in page.subject) == (True, True)


@pytest.mark.parametrize(
    ("missing_count", "result"),
    [(1, "unknown"), (2, "failed"), (3, "unknown")],
    ids=["one metric", "the target", "everything"],
)
async def test_missing_data_never_passes_and_fails_only_if_the_target_has_vanished(night, missing_count, result):
    for name in list(night.values)[:missing_count]:
        night.values[name] = (night.values[name][0], nan)
    await night.apply((60, "alert clears"))
    assert ((await night.last_run()).verdict.result, night.is_fixed) == (result, result == "unknown")
    assert (await night.record()).incident.held_open


async def test_a_failure_after_the_incident_was_closed_pages_and_offers_the_undo(night):
    night.values |= USELESS
    (page,) = await night.apply((30, "close"))
    assert "the fix failed" in page.subject
    assert (night.is_fixed, (await night.last_run()).may_be_undone) == (True, True)


async def test_an_undo_reopens_the_incident_says_first_that_the_service_is_down_and_offers_the_fix_again(night):
    await night.apply((15, "metrics stop"), (30, "close"))
    (page,) = await night.undo((1, "metrics return"), (2, "restart"))
    assert "down after the fix was undone" in page.subject
    assert page.body.startswith("orders is down after the undo. You can run the fix again")
    incident = (await night.record()).incident
    assert (incident.status, incident.silenced_until, len(night.undos)) == ("escalated", None, 1)
    assert "did not work" not in (await night.story()).fix.summary
    assert await night.trusted("scale_out") == "auto"
    with pytest.raises(NotPossible, match="its undo has already run"):
        await night.undo()
    assert await night.apply((60, "alert clears")) == []
    assert (await night.story()).fix.state == "fixed"


async def test_a_fix_can_run_again_after_its_undo_although_there_is_still_no_data(night):
    await night.apply((15, "metrics stop"))
    (page,) = await night.undo()
    assert "No data since the undo shows" in page.body
    await night.apply()
    assert night.is_fixed


async def test_the_kill_switch_refuses_an_undo_at_once(night):
    await night.apply((15, "metrics stop"))
    await night._stages().trust.throw_kill_switch(True, "ben", "hands off")
    with pytest.raises(NotPossible, match="kill switch"):
        await night.undo()


async def test_a_revert_is_reported_with_its_author_and_is_no_failure(night):
    began = night.shop.now
    (page,) = await night.apply((75, "revert"))
    assert page.body.startswith("The fix was reverted by Terraform (ci).")
    assert (night.shop.now - began).total_seconds() < ERRORS.deadline_seconds
    assert ((await night.story()).fix.label, night.undos) == ("Fix reverted", [])
    assert await night.trusted("scale_out") == "auto"


async def test_an_ordered_fix_that_does_harm_takes_auto_from_its_action(night):
    night.values |= EFFECTS["harms"] | {("orders", "error_ratio"): (0.5, 0.0)}
    (page,) = await night.apply()
    assert "The incident stays open even if its alerts clear" in page.body
    assert (night.is_fixed, await night.trusted("scale_out", "blog")) == (False, "approve")


async def test_a_fix_does_not_pass_while_its_problem_is_back(night):
    await night.apply((60, "alert clears"), (120, "relapse"))
    assert (await night.last_run()).verdict.result == "unknown"


async def test_an_undo_that_was_refused_is_offered_to_a_person(night):
    night.values |= USELESS
    (page,) = await night.apply((30, "kill switch"))
    assert ("You can undo it" in page.body, await night.trusted("scale_out")) == (True, "approve")
    await night._stages().trust.throw_kill_switch(False, "ben", "go on")
    await night.undo()
    assert not night.is_fixed


async def test_an_internal_error_during_verification_pages_and_offers_the_undo(night):
    night.changes = AsyncMock(side_effect=KeyError("a bug"))
    with pytest.raises(KeyError):
        await night.apply((15, "revert"))
    context = await open_context(night.database, night, await night.record(), "communicate")
    night.changes = AsyncMock(return_value=())
    await context.finish(await night._stages().give_up(context, "a bug"))
    assert await night.shop.settle() == ["ana: CRITICAL, the fix could not be verified, needs you"]
    assert (await night.last_run()).may_be_undone


async def test_a_fix_that_passes_after_its_incident_was_closed_says_so_and_pages_nobody(night):
    assert await night.apply((30, "close"), (60, "alert clears")) == []
    assert (await night.story()).fix.label == "Checks passed"


async def test_a_closed_incident_shows_that_its_fix_is_still_being_checked(night):
    await night.apply((15, "close"), (30, "look"))
    (story,) = night.stories
    assert (story.fix.label, {check.state for check in story.fix.checks}) == ("Checking the fix", {"waiting"})
    assert story.fix.reason == ""


async def test_the_message_about_an_undone_fix_does_not_blame_it_for_what_followed_the_undo(night):
    night.values |= {("orders", "error_ratio"): (0.5, 0.5)}
    (page,) = await night.apply()
    assert "Error ratio of orders was 50% after the undo." in page.body
    assert "the old error" not in page.body


async def test_alerts_that_end_with_the_monitoring_do_not_close_the_incident_of_a_failed_fix(night):
    night.values |= {("orders", "error_ratio"): (0.5, 0.5)}
    await night.apply()
    night.outages.append((night.shop.now.timestamp(), True))
    await night.shop.resolve("Errors")
    (page,) = await night.follow_up()
    assert "the metrics were lost after the fix" in page.subject
    assert "their metrics could not be read at that time" in page.body
    assert "The fix did not work." in (await night.story()).fix.reason
    assert await night.follow_up() == []
    assert (await night.record()).incident.ended_at is None


async def test_an_undone_fix_gets_no_credit_when_the_alerts_clear_later(night):
    night.values |= {("orders", "error_ratio"): (0.5, 0.5)}
    await night.apply()
    await night.shop.resolve("Errors")
    assert await night.follow_up() == []
    assert (await night.record()).status_reason.startswith("All alerts have cleared, although this fix had failed")


@pytest.mark.parametrize("obstacle", ["metrics stop", "kill switch", "refusal"])
async def test_people_hear_that_an_ordered_fix_never_started(night, obstacle):
    await night.orders.give(night.id, "ana", OrderAsked(plan=night.fix.digest, reason="it should help"))
    if obstacle == "refusal":
        night.executor._prepare = AsyncMock(side_effect=ActionFailed("the file has changed"))
    else:
        await night._happen(obstacle)
        night.outages[0] = (0.0, not night.is_readable)
    (page,) = await night._respond((), "deliberate", "authorise", *(["execute"] if obstacle != "kill switch" else []))
    assert "failed" not in page.body
    assert (page.subject.startswith("CRITICAL, the fix failed to start"), night.is_fixed) == (True, False)


async def test_the_present_list_of_approvers_applies_to_an_undo(tmp_path, monkeypatch):
    async with open_night(tmp_path) as night:
        await night.apply((20, "metrics stop"))
        monkeypatch.setattr("tests.incidents.scripted.says", lambda _: says("needs_approval", approvers=["ben"]))
        with pytest.raises(NotPossible, match="only ben"):
            await night.undo()
