"""Who hears that an incident has become more severe, and who does not hear it twice."""

import pytest

from incident_commander.incidents.people.edits import edit_incident
from incident_commander.incidents.people.requests import EditAsked

from .team import team


@pytest.fixture
async def shop(tmp_path):
    """Ben is on call. Cy, who is not on the route, has acknowledged a high alert."""
    async with team(tmp_path, '[[routes]]\nnotify = "ben"') as shop:
        await shop.fire("Slow", "high")
        await shop.acknowledge("Slow", "cy")
        await shop.wait(120)
        yield shop


async def test_a_notice_to_an_earlier_holder_is_not_repeated_to_whoever_acknowledges_next(shop):
    assert await shop.fire("Queue", "high") == ["cy: HIGH, new alert"]
    await shop.wait(120)
    assert "ben: CRITICAL, now worse, needs you" in await shop.fire("Errors")
    await shop.wait(90)
    assert await shop.acknowledge("Errors", "ben") + await shop.wait(600) == []


async def test_the_holder_who_raises_the_severity_is_not_told_of_more_alerts(shop):
    await edit_incident(shop.database, (await shop.incident("Slow")).id, "cy", EditAsked(severity="critical"))
    assert await shop.settle() + await shop.wait(600) == [
        f"{to}: CRITICAL, now worse, acknowledged" for to in ("ben", "cy")
    ]


async def test_the_lead_is_told_once_without_being_paged(shop):
    assert await shop.fire("Errors") == ["ben: CRITICAL, now worse, needs you", "cy: CRITICAL, now worse, needs you"]
    assert {attempt.to: attempt.message.urgent for attempt in shop.attempts[-2:]} == {"ben": True, "cy": False}
    assert not [line for line in await shop.wait(3600) if line.startswith("cy")]


async def test_a_lead_whose_role_does_not_cover_the_incident_is_not_told(shop):
    await shop.give_roles(cy="responder:cart")
    assert await shop.fire("Errors") == ["ben: CRITICAL, now worse, needs you"]


async def test_the_lead_of_a_low_incident_is_told_when_it_begins_to_page(tmp_path):
    async with team(tmp_path, '[[routes]]\nnotify = "ben"') as shop:
        await shop.fire("Slow", "low")
        await shop.acknowledge("Slow", "cy")
        await shop.wait(120)
        assert await shop.fire("Errors") == ["ben: CRITICAL, needs you", "cy: CRITICAL, needs you"]
        assert not [line for line in await shop.wait(3600) if line.startswith("cy")]
