"""Checks are registered before the action and judged after it, guards against what was seen right before it."""

from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.fixes.plan import Action, Check, Receipt
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import Snapshot
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.card.content import summary_of_record
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.fix_card import build_fix_card
from incident_commander.web.views.pages.incident.page import build_incident_header
from tests.fixes.consensus.ballot_box import INCIDENT

from ..scripted import GUARD, PROMISE, Hands, ScriptedIncident, plan, scripted_incident
from .test_acting import reason, titles


class Witness(Hands):
    """Looks into the ledger at the moment it acts."""

    def __init__(self, world: ScriptedIncident) -> None:
        super().__init__(world.clock, world.gauges)
        self.database = world.database
        self.seen: tuple[str, ...] = ()

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        """See Executor."""
        record = await load_record(self.database, INCIDENT)
        self.seen = tuple(event.kind for event in record.events)
        return await super().execute(action, idempotency_key)


async def test_the_checks_are_durably_in_the_ledger_before_anything_is_done(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands = witness = Witness(world)
        record = await world.run()
        assert "checks.registered" in witness.seen
        assert witness.seen.index("checks.registered") < witness.seen.index("action.requested")
        assert "action.received" not in witness.seen
        assert [(each.check.metric, each.before) for each in record.registered] == [
            ("latency_p99_ms", 400.0),
            ("error_ratio", 0.1),
        ]


async def test_a_guard_that_gets_worse_takes_the_action_back_at_once_and_is_told_apart(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.latency = (400.0, lambda _: 400.0)
        world.gauges.errors = (0.1, lambda since: 0.5 if since > 200 else 0.1)
        record = await world.run()
        assert record.incident.status == "escalated"
        assert (await reason(world)).startswith(
            "A safety check failed. Error ratio of gateway got worse and did not stay below 15%. Before the action "
            "it was 10%. The action was rolled back. "
        )
        requested = record.latest("rollback.requested")
        assert requested is not None
        assert record.receipt is not None
        waited = requested.occurred_at - record.receipt.completed_at
        assert waited <= timedelta(seconds=300) < timedelta(seconds=PROMISE.deadline_seconds)
        shown = await titles(world)
        assert "Safety check failed: gateway error ratio does not get worse" in shown
        assert not any(each.startswith("Check failed") for each in shown)


async def test_trouble_that_was_there_before_the_action_is_no_harm_done_by_it(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.errors = (0.4, lambda _: 0.4)  # the plan was made when 3 % failed
        record = await world.run()
        assert record.incident.status == "resolved"
        (guard,) = [outcome for outcome in record.check_outcomes if outcome.check.guard]
        assert (guard.check.threshold, guard.before, guard.observed) == (0.6, 0.4, 0.4)
        assert any(each.startswith("Safety check passed: ") for each in await titles(world))


async def test_what_cannot_be_seen_during_verification_proves_nothing(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.gone_after = 45.0
        record = await world.run()
        assert record.incident.status == "escalated"
        assert (await reason(world)).startswith(
            "The fix could not be verified. Latency p99 of orders could not be read: access was denied; "
            "allow it. The fix was not undone. "
        )
        assert any(each.startswith("Check was inconclusive: ") for each in await titles(world))


async def test_a_guard_that_cannot_be_seen_to_the_end_does_not_count_as_held(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.gone_after = 90.0  # the promise is kept by then
        record = await world.run()
        assert record.incident.status == "escalated"
        assert "The fix could not be verified. " in await reason(world)


async def test_what_a_source_leaves_out_is_said_to_be_missing_and_why(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        await world.run("execute")
        world.gauges.hidden = frozenset({"error_ratio"})
        record = await world.run("verify")
        assert record.incident.status == "escalated"
        assert (await reason(world)).startswith(
            "The fix could not be verified. Error ratio of gateway could not be read: "
            "access was denied; allow it. The fix was not undone. "
        )


async def test_nothing_is_done_that_could_not_be_judged(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.gone = True
        record = await world.run()
        assert record.incident.status == "escalated"
        assert await reason(world) == (
            "No action was taken. Latency p99 of orders has no recent data, so the result could not be checked. "
            "Access was denied; allow it."
        )
        assert world.hands.asked == []


@pytest.mark.parametrize("checks", [(), (GUARD,)])
async def test_a_plan_that_promises_nothing_is_not_carried_out(tmp_path: Path, checks: tuple[Check, ...]) -> None:
    async with scripted_incident(tmp_path, plan(checks=checks)) as world:
        await world.run()
        assert await reason(world) == "No action was taken. No check could show whether the action works."
        assert world.hands.asked == []


async def test_checks_stay_as_they_were_registered_when_a_stage_is_begun_again(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [ConnectionError("the process died")]
        with pytest.raises(ConnectionError):
            await world.run()
        registered = (await world.record()).registered
        world.gauges.errors = (0.9, lambda _: 0.001)
        world.hands.actions = ["applied"]
        assert (await world.run()).registered == registered


async def test_other_checks_than_the_last_plans_are_registered_for_another_plan(tmp_path: Path) -> None:
    other = plan(checks=(PROMISE.model_copy(update={"deadline_seconds": 300.0}), GUARD))
    async with scripted_incident(tmp_path, other) as world:
        record = await world.record()
        assert not record.registered_for(other.digest)
        record = await world.run()
        assert record.registered_for(other.digest)
        assert not record.registered_for(plan().digest)


async def test_what_came_back_by_itself_before_the_action_is_left_alone(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.latency = (PROMISE.threshold / 2, lambda _: PROMISE.threshold / 2)
        record = await world.run()
        assert (record.incident.status, world.hands.asked) == ("escalated", [])
        assert await reason(world) == ("No action was taken. Latency p99 of orders has already recovered.")
        assert build_story(record).next_step.text.startswith("Check whether the problem remains.")


async def test_checks_do_not_wait_for_a_clock_that_was_set_back(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        await world.run("execute")
        world.clock.at -= timedelta(hours=4)
        await world.run("verify")
        record = await world.record()
        assert record.incident.status == "escalated"
        assert record.latest("rollback.requested") is None
        assert "the clock was set back. The fix was not undone." in await reason(world)


async def test_the_fix_card_says_so_while_the_checks_have_no_data(tmp_path: Path, monkeypatch) -> None:
    cards, summaries, badges = [], [], []
    live = Snapshot(provenance=Provenance(kind="live", source="prometheus"))
    async with scripted_incident(tmp_path) as world:
        await world.run("execute")
        world.gauges.hidden = frozenset({"error_ratio"})
        advance_to = world.clock.advance_to

        async def look_and_advance(moment):
            record = await load_record(world.database, INCIDENT)
            record = IncidentRecord(record.incident.updated({"taken_by": "ana"}), record.events)
            data = IncidentData(INCIDENT, record, (), live, "working")
            cards.append(build_fix_card(data, build_story(record)))
            summaries.append(summary_of_record(record, (), live))
            badges.append(build_incident_header(data, moment).about.source_kind)
            if len(cards) == 2:
                world.gauges.hidden = frozenset()
            await advance_to(moment)

        monkeypatch.setattr(world.clock, "advance_to", look_and_advance)
        await world.run("verify")
    assert cards[0].reason.startswith("Some checks have been unable to read their data since ")
    assert cards[1].reason == cards[0].reason
    assert cards[1].next_step == "Check your monitoring. The fix cannot be verified without its data."
    assert (cards[2].reason, cards[2].next_step) == ("", "Wait for the result. Nothing is needed from you now.")
    assert [summary.next_step for summary in summaries[:3]] == [card.next_step for card in cards[:3]]
    assert summaries[1].fix.endswith(cards[1].reason)
    assert badges[1:3] == ["recorded", "live"]
