"""An operator takes an incident, hands it on and gives it back, and the API says who has it."""

import pytest

from incident_commander.core.base import IncidentId
from tests.core.store.databases import incident

from .acting import ACTING
from .served import Served, assert_refused


@pytest.fixture
async def opened(served: Served) -> Served:
    """With an incident that nobody has."""
    async with served.database.write() as unit:
        await unit.incidents.add(incident("inc-1"))
        await unit.incidents.add(incident("over", status="closed"))
    return served


async def test_an_incident_is_taken_handed_on_and_given_back(opened: Served) -> None:
    async def has_it() -> str:
        return str((await opened.client.get("/api/incidents/inc-1")).json()["taken_by"])

    at = "/api/incidents/inc-1"
    answer = await opened.client.post(f"{at}/take", json={}, headers=ACTING)
    assert (answer.status_code, answer.json()) == (200, {"incident_id": "inc-1", "taken_by": "Ada Lovelace"})
    await opened.client.post(f"{at}/take", json={}, headers=ACTING)
    await opened.client.post(f"{at}/take", json={"by": "Grace", "reason": "her shift"}, headers=ACTING)
    assert await has_it() == "Grace"
    await opened.client.post(f"{at}/release", json={}, headers=ACTING)
    assert await has_it() == ""
    async with opened.database.read() as unit:
        events = await unit.ledger.of_incident(IncidentId("inc-1"))
    assert [(event.kind, event.actor, event.payload["by"]) for event in events] == [
        ("incident.taken", "Ada Lovelace", "Ada Lovelace"),
        ("incident.taken", "Ada Lovelace", "Grace"),
        ("incident.released", "Ada Lovelace", "Grace"),
    ]


async def test_what_cannot_be_taken_is_refused(opened: Served) -> None:
    take = opened.client.post
    assert_refused(await take("/api/incidents/over/take", json={}, headers=ACTING), 409, "incident_id")
    assert_refused(await take("/api/incidents/none/take", json={}, headers=ACTING), 404, "incident_id")
    assert_refused(await take("/api/incidents/inc-1/take", json={"by": "a\x1b"}, headers=ACTING), 422, "by")
    assert (await take("/api/incidents/inc-1/take", json={})).status_code == 401
