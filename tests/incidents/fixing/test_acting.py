"""Whatever becomes of an action or of its undo, the incident ends with it told as what it is, nothing half counted."""

from pathlib import Path

import pytest

from incident_commander.core.fixes.plan import Ended
from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.ports import ActionFailed, OutcomeUnknown
from incident_commander.fixes.policy.gate import GateRefused
from incident_commander.incidents.fixing.actions import ASK_AGAIN_AFTER
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.updates import draft_update
from tests.core.store.databases import alert

from ..scripted import CATALOGUE, ORDERS, SCALED, ScriptedIncident, plan, scripted_incident

pytestmark = pytest.mark.usefixtures("long_computation")

NEVER = OutcomeUnknown("the answer was lost; look at orders")


async def reason(world: ScriptedIncident) -> str:
    """Why the incident has the status that it has."""
    changed = (await world.record()).latest("incident.status_changed")
    assert changed is not None
    return str(changed.payload["reason"])


async def titles(world: ScriptedIncident) -> list[str]:
    return [row.title for row in await world.timeline()]


async def test_an_action_that_is_done_and_proven_is_done_once(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        record = await world.run()
        assert record.incident.status == "resolved"
        assert len(world.hands.asked) == 1
        assert record.actions_taken == (SCALED,)


@pytest.mark.parametrize(
    ("ended", "said", "title"),
    [
        ("refused", "The action was tried, but it failed and changed nothing.", "Action failed"),
        ("dry_run", "The action was a dry run, so nothing was changed.", "Action only rehearsed"),
        (
            "half_done",
            "The action did not complete. It may have changed something, and is not undone automatically.",
            "Action half done",
        ),
        ("unknown", "It is unknown whether the action was applied.", "Action outcome unknown"),
    ],
)
async def test_what_is_not_done_whole_is_not_counted_as_done_and_told_to_a_person(
    tmp_path: Path, ended: Ended, said: str, title: str
) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [ended]
        record = await world.run()
        assert record.incident.status == "escalated"
        assert await reason(world) == f"{said} Details: the world says {ended}."
        assert f"{title}: Scale out orders (by a factor of 2)" in await titles(world)
        assert record.check_outcomes == ()
        assert len(world.hands.asked) == 1
        told = draft_update("escalated", record.incident, record.events)
        assert ("This fix worked" in told.body, said in told.body) == (False, True)
        assert "Action applied" not in write_postmortem(record.incident, record.events)


@pytest.mark.parametrize("error", [ActionFailed("no such service"), GateRefused("the kill switch is on")])
async def test_what_is_refused_is_told_with_the_reason(tmp_path: Path, error: Exception) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [error]
        record = await world.run()
        assert record.incident.status == "escalated"
        assert await reason(world) == f"The action was refused: {error}."
        assert (await titles(world))[-4:-1] == ["Action refused", "Escalated to a responder", "The fix failed to start"]
        assert record.receipt is None


@pytest.mark.parametrize("answer", [ActionFailed("the release has changed"), "refused"])
@pytest.mark.parametrize("status", ["firing", "resolved"])
async def test_a_fix_that_changed_nothing_pages_only_while_an_alert_fires(tmp_path: Path, answer, status) -> None:
    async with scripted_incident(tmp_path) as world:
        async with world.database.write() as unit:
            await unit.alerts.save(alert(status=status), (await world.record()).incident.id)
        world.hands.actions = [answer]
        record = await world.run()
        assert (find_last_setback(record) is not None, record.incident.held_open) == (status == "firing", False)


async def test_an_outcome_that_is_not_known_at_first_is_asked_for_again(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [NEVER, NEVER, "applied"]
        record = await world.run()
        assert record.incident.status == "resolved"
        assert len(set(world.hands.asked)) == 1
        assert len(world.hands.asked) == 3
        assert record.latest("action.unknown") is None


async def test_an_outcome_that_stays_unknown_is_told_to_a_person(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [NEVER]
        record = await world.run()
        assert record.incident.status == "escalated"
        assert await reason(world) == f"It is unknown whether the action was applied. Details: {NEVER}."
        assert len(world.hands.asked) == 1 + len(ASK_AGAIN_AFTER)
        assert "Action outcome unknown" in await titles(world)
        assert (record.receipt, record.actions_taken) == (None, ())
        told = draft_update("escalated", record.incident, record.events)
        assert "It is not known whether this fix worked" in told.body
        assert "Action outcome unknown" in write_postmortem(record.incident, record.events)


async def test_a_stage_that_was_cut_off_goes_on_with_the_receipt_that_there_is(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        world.hands.actions = [ConnectionError("the process died")]
        with pytest.raises(ConnectionError):
            await world.run()
        world.hands.actions = ["applied"]
        record = await world.run()
        assert record.incident.status == "resolved"
        kinds = [event.kind for event in record.events]
        assert (kinds.count("checks.registered"), kinds.count("action.requested"), kinds.count("action.received")) == (
            1, 1, 1,
        )  # fmt: skip


def unhelpful(world: ScriptedIncident) -> None:
    """The action changes nothing."""
    world.gauges.latency = (400.0, lambda _: 400.0)


async def test_what_did_not_help_is_taken_back_and_then_told_to_a_person(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        unhelpful(world)
        record = await world.run()
        assert record.incident.status == "escalated"
        said = await reason(world)
        assert said.startswith("The fix did not work. Latency p99 of orders did not stay below 100 ms for 1 min by ")
        assert "Its last value was 400 ms. The action was rolled back. " in said
        undone = record.latest("rollback.received")
        assert undone is not None
        assert undone.payload["action"] == {"name": "scale_out", "target": "orders", "arguments": {"factor": 0.5}}
        (requested,) = [row for row in await world.timeline() if row.title.startswith("Rollback requested")]
        assert requested.title == "Rollback requested: Scale out orders (by a factor of 0.5)"
        assert requested.detail.startswith("The fix did not work. ")


@pytest.mark.parametrize(
    ("answer", "said", "title"),
    [
        (ActionFailed("changed by somebody else"), "The rollback was refused: changed by", "Rollback refused"),
        (GateRefused("the kill switch is on"), "The rollback was refused: the kill switch is on", "Rollback refused"),
        (
            NEVER,
            "It is unknown whether the action was rolled back. Details: the answer was lost",
            "Rollback outcome unknown",
        ),
        ("half_done", "The rollback did not complete. Details: the world says half_done", "Rollback half done"),
        ("refused", "The rollback failed, and changed nothing. Details: the world says refused", "Rollback failed"),
        (
            "unknown",
            "It is unknown whether the action was rolled back. Details: the world says unknown",
            "Rollback outcome unknown",
        ),
    ],
)
async def test_a_rollback_that_does_not_come_to_its_end_is_told_with_why_it_was_wanted(
    tmp_path: Path, answer: Ended | Exception, said: str, title: str
) -> None:
    async with scripted_incident(tmp_path) as world:
        unhelpful(world)
        world.hands.undos = [answer]
        record = await world.run()
        assert record.incident.status == "escalated"
        told = await reason(world)
        assert told.startswith("The fix did not work. ")
        assert said in told
        assert any(each.startswith(title) for each in await titles(world))
        update = draft_update("escalated", record.incident, record.events)
        assert said in update.body
        assert "Rolled back:" not in write_postmortem(record.incident, record.events)


async def test_a_rollback_that_was_cut_off_is_not_asked_for_twice(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        unhelpful(world)
        world.hands.undos = [ConnectionError("the process died"), "applied"]
        with pytest.raises(ConnectionError):
            await world.run()
        assert await world.trusted("scale_out") == "advise", "before it is taken back, which may last"
        record = await world.run("verify")
        assert record.incident.status == "escalated"
        assert "From now on, this kind of fix must be applied by hand for orders." in await reason(world)
        kinds = [event.kind for event in record.events]
        assert (kinds.count("rollback.requested"), kinds.count("rollback.received")) == (1, 1)
        assert len([event for event in record.of_kind("check.judged") if not event.payload["met"]]) == 1


async def test_without_hands_any_more_unmet_checks_are_never_called_met(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        unhelpful(world)
        await world.run("execute")
        world.handless = True
        record = await world.run("verify")
        assert record.incident.status == "escalated"
        assert "The action cannot be rolled back, because nothing is set up to run fixes." in await reason(world)


async def test_what_nothing_takes_back_is_left_and_said_to_be(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path, plan(CATALOGUE.action("restart", ORDERS))) as world:
        unhelpful(world)
        record = await world.run()
        assert record.incident.status == "escalated"
        assert "This action cannot be undone." in await reason(world)
        assert len(world.hands.asked) == 1
