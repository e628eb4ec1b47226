"""A model is told about related incidents and their fixes, and people learn when two conclusions are the same."""

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.fixes.plan import CheckOutcome, Receipt
from incident_commander.core.provenance import Provenance
from incident_commander.incidents.model.related import describe_related_incidents, note_shared_conclusions
from incident_commander.incidents.stage_context import load_record
from tests.conclusions import cause, concluded, events_of
from tests.fixes.consensus.ballot_box import INCIDENT

from ..fixing.test_other_fixes import DATABASE_FIX, OTHER, change, desk, other_asks, other_records, other_runs
from ..scripted import PROMISE

__all__ = ["desk"]


@pytest.fixture(autouse=True)
async def shared_service(desk):
    await change(desk.world, services=("web", "db"))


async def described(desk, incident_id=INCIDENT):
    return "\n".join(await describe_related_incidents(desk.world.database, incident_id))


async def other_blames(desk, service):
    for kind, payload in events_of(concluded(cause(service))):
        await other_records(desk, kind, payload)


async def test_it_is_told_the_other_conclusion_without_the_models_words_and_the_fix_that_waits(desk):
    await other_blames(desk, "ledger")
    await other_asks(desk, DATABASE_FIX)
    said = await described(desk)
    assert f"{OTHER}: The model suggests" in said
    assert "ledger" in said
    assert cause("ledger").explanation not in said
    assert "A fix that the built-in checks chose is waiting for approval: Restart db" in said
    assert "waiting for approval" not in await described(desk, OTHER)


async def test_it_is_told_who_chose_a_fix_and_how_far_it_has_come(desk):
    action, now = DATABASE_FIX.action, get_utc_now()
    await other_runs(desk, DATABASE_FIX)
    await other_records(desk, "action.requested", {"action": action.model_dump(mode="json")})
    assert "a fix that a person chose: Restart db. It is still running." in await described(desk)

    receipt = Receipt(
        idempotency_key="key",
        action=action,
        received_at=now,
        completed_at=now,
        applied=True,
        repeated=False,
        detail="",
        provenance=Provenance(kind="live", source="loopback"),
    )
    await other_records(desk, "action.received", receipt.model_dump(mode="json"))
    assert (await described(desk)).endswith("and has not been verified yet.")

    passed = CheckOutcome(check=PROMISE, met=True, observed=50, judged_at=now, reason="It recovered.")
    await other_records(desk, "check.judged", passed.model_dump(mode="json"))
    said = await described(desk)
    assert said.endswith("and passed its verification.")
    assert "Ada" not in said
    assert (await described(desk, OTHER)).startswith("This incident: At ")


async def test_an_incident_in_another_environment_is_left_out(desk):
    await change(desk.world, environment="production")
    async with desk.world.database.write() as unit:
        await unit.incidents.update((await unit.incidents.get(OTHER)).updated({"environment": "staging"}))
    assert await described(desk) == ""


@pytest.mark.parametrize(("blamed", "note_count"), [("orders", 1), ("ledger", 0)])
async def test_both_incidents_get_one_note_if_the_conclusions_are_the_same(desk, blamed, note_count):
    await other_blames(desk, blamed)
    await desk.model_proposes()
    for _ in range(2):
        await note_shared_conclusions(desk.world.database, INCIDENT)
    for own_id, other_id in ((INCIDENT, OTHER), (OTHER, INCIDENT)):
        record = await load_record(desk.world.database, own_id)
        assert [other_id in note.payload["text"] for note in record.of_kind("incident.noted")] == [True] * note_count
        assert record.incident.ended_at is None
