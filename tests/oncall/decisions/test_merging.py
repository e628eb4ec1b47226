"""An alert keeps its acknowledgement when its incident is merged, and no other alert gains one."""

import pytest

from ..team import team

ROUTES = """
routes = [
  { services = "db-*", notify = "dba", then = "cy", take_within_minutes = 1 },
  { notify = "ana", then = "ben", take_within_minutes = 1 },
]
"""


@pytest.fixture
async def shop(tmp_path):
    async with team(tmp_path, ROUTES) as made:
        yield made


@pytest.mark.parametrize("severity", ["critical", "high"])
@pytest.mark.parametrize(("service", "holder"), [("search", "ana"), ("search", "ben"), ("db-orders", "dba")])
async def test_merging_two_acknowledged_incidents_pages_nobody(shop, severity, service, holder):
    await shop.fire("Errors", severity)
    await shop.fire("Locks", "critical", service)
    await shop.acknowledge("Errors")
    await shop.acknowledge("Locks", holder)
    await shop.wait(300)
    shop.attempts.clear()
    await shop.merge("Errors", "Locks")
    await shop.wait(60)
    shop.start()
    await shop.wait(3600)
    assert (await shop.incident("Errors")).taken_by == "ana"
    await shop.resolve("Locks")
    await shop.wait(600)
    subjects = [sent.message.subject for sent in shop.attempts]
    assert [sent.message.subject for sent in shop.attempts if sent.message.urgent] == []
    assert not [subject for subject in subjects if "new alert" in subject]


async def test_a_merge_does_not_acknowledge_the_alerts_that_were_escalating(shop):
    await shop.fire("Errors")
    await shop.fire("Locks", "critical", "search")
    await shop.acknowledge("Locks")
    await shop.merge("Errors", "Locks")
    assert "ben: CRITICAL, not acknowledged" in await shop.wait(60)


@pytest.mark.parametrize("change", ["release", "refire"])
async def test_a_merged_alert_pages_again_once_its_acknowledgement_has_ended(shop, change):
    await shop.fire("Errors")
    await shop.fire("Locks", "critical", "db-orders")
    await shop.acknowledge("Errors")
    await shop.acknowledge("Locks", "dba")
    await shop.merge("Errors", "Locks")
    if change == "release":
        await shop.release("Errors")
    else:
        await shop.resolve("Locks")
        await shop.fire("Locks", "critical", "db-orders")
    assert "cy: CRITICAL, not acknowledged" in await shop.wait(60) + await shop.wait(60)


@pytest.mark.parametrize("how", ["merge", "move"])
async def test_a_snooze_does_not_cover_an_alert_that_was_escalating_in_another_incident(shop, how):
    await shop.fire("Errors")
    await shop.fire("Locks", "critical", "search")
    await shop.pause("Errors", "snooze", "ana", 60)
    await getattr(shop, how)("Errors", "Locks")
    shop.start()
    assert "ben: CRITICAL, not acknowledged" in await shop.wait(60)
    await shop.pause("Errors", "snooze", "ana", 60)
    assert await shop.wait(600) == []


@pytest.mark.parametrize("handled", ["snoozed", "acknowledged", "medium"])
async def test_a_snooze_outlasts_the_merge_of_an_alert_that_was_not_escalating(shop, handled):
    await shop.fire("Errors")
    await shop.fire("Locks", "medium" if handled == "medium" else "critical", "search")
    await shop.pause("Errors", "snooze", "ana", 60)
    if handled == "snoozed":
        await shop.pause("Locks", "snooze", "ana", 60)
    elif handled == "acknowledged":
        await shop.acknowledge("Locks")
    await shop.merge("Errors", "Locks")
    assert await shop.wait(600) == []
    assert (await shop.incident("Errors")).snoozed_until is not None


@pytest.mark.parametrize("target", ["acknowledged", "snoozed"])
@pytest.mark.parametrize(("service", "giver", "next_person"), [("db-orders", "dba", "cy"), ("search", "ana", "ben")])
async def test_an_unanswered_handover_goes_on_after_a_merge(tmp_path, target, service, giver, next_person):
    eva = (
        'people.eva = { notify = "json://eva.example", then = [{ after_minutes = 1, notify = "json://sms.example" }] }'
    )
    async with team(tmp_path, eva + ROUTES.replace("minutes = 1", "minutes = 5")) as shop:
        await shop.fire("Errors")
        await shop.fire("Locks", "critical", service)
        await shop.acknowledge("Errors")
        if target == "snoozed":
            await shop.pause("Errors", "snooze", "ana", 60)
        await shop.acknowledge("Locks", giver)
        await shop.hand_over("Locks", "eva", giver)
        shop.attempts.clear()
        assert "eva: CRITICAL, handed over to eva" in await shop.merge("Errors", "Locks")
        shop.start()
        await shop.wait(60)
        await shop.wait(240)
        assert [sent.to for sent in shop.attempts if sent.message.urgent] == ["eva", "sms", next_person]
        await shop.acknowledge_for_team("Locks", "eva")
        assert await shop.wait(1800) == []


async def test_a_merge_does_not_repeat_a_handover_that_was_answered(shop):
    await shop.fire("Errors")
    await shop.fire("Locks", "critical", "db-orders")
    await shop.acknowledge("Errors")
    await shop.hand_over("Locks", "ben", "dba")
    await shop.acknowledge("Locks", "ben")
    shop.attempts.clear()
    await shop.merge("Errors", "Locks")
    await shop.wait(600)
    assert [sent.to for sent in shop.attempts if sent.message.urgent] == []


SLOW_ROUTES = """
teams.crew = ["ana", "dba"]
[[routes]]
services = "db-*"
notify = []
[[routes]]
notify = "crew"
then = ["ben", "cy"]
take_within_minutes = 5
steps = [{ number = 1, take_turns = true }]
"""


async def list_paged(shop, *seconds):
    """Return who gets a page during each of these waits."""
    paged = []
    for wait in seconds:
        shop.attempts.clear()
        await shop.wait(wait)
        paged.append(" ".join(sent.to for sent in shop.attempts if sent.message.urgent))
    return paged


@pytest.mark.parametrize("how", ["merge", "move"])
@pytest.mark.parametrize("target", ["muted", "acknowledged", "escalating"])
async def test_the_next_step_pages_on_time_after_an_unacknowledged_alert_has_moved(tmp_path, how, target):
    async with team(tmp_path, SLOW_ROUTES) as shop:
        await shop.fire("Errors")
        await shop.wait(200)
        await shop.fire("Locks", "critical", "db-orders" if target == "muted" else "search", cluster="other")
        if target == "acknowledged":
            await shop.acknowledge("Locks", "dba")
        shop.attempts.clear()
        await getattr(shop, how)("Locks", "Errors")
        # The first page can no longer be answered, because it belongs to the other incident.
        (page,) = [sent for sent in shop.attempts if sent.message.urgent]
        assert (page.to, (await shop.incident("Locks")).id in page.incidents) == ("ana", True)
        shop.start()
        await shop.wait(60)
        assert await list_paged(shop, 39, 1, 299, 1) == ["", "ben", "", "cy"]


async def test_a_merge_does_not_set_back_the_escalation_that_is_further_ahead(tmp_path):
    async with team(tmp_path, SLOW_ROUTES) as shop:
        await shop.fire("Errors")
        await shop.wait(200)
        await shop.fire("Locks", "critical", "search", cluster="other")
        await shop.merge("Errors", "Locks")
        await shop.wait(60)
        assert await list_paged(shop, 39, 1) == ["", "ben"]


@pytest.mark.parametrize("pause", ["acknowledged before", "snoozed afterwards"])
async def test_a_moved_alert_starts_at_the_first_step_if_its_escalation_has_stopped(tmp_path, pause):
    async with team(tmp_path, ROUTES) as shop:
        await shop.fire("Errors")
        await shop.fire("Locks", "critical", "db-orders")
        await shop.acknowledge("Locks", "dba")
        if pause == "acknowledged before":
            await shop.acknowledge("Errors")
            await shop.wait(600)
            await shop.move("Locks", "Errors")
        else:
            await shop.move("Locks", "Errors")
            await shop.pause("Errors", "snooze", "ana", 10)
            assert await list_paged(shop, 600) == ["ana"]
        assert await list_paged(shop, 59, 1) == ["", "ben"]


@pytest.mark.parametrize("deliveries", [1, 2])
async def test_the_deliveries_of_a_moved_alert_count_towards_min_alerts_but_its_moves_do_not(tmp_path, deliveries):
    routes = '[[routes]]\nservices = "db-*"\nnotify = []\n[[routes]]\nnotify = "ana"\n'
    async with team(tmp_path, routes + "steps = [{ number = 1, min_alerts = 3 }]") as shop:
        await shop.fire("Locks", "critical", "db-orders")
        for _ in range(deliveries):
            await shop.fire("Errors")
        for _ in range(2):
            await shop.move("Locks", "Errors")
            await shop.wait(5)
            await shop.split("Errors")
        await shop.merge("Locks", "Errors")
        await shop.wait(5)
        for _ in range(3 - deliveries):
            assert shop.attempts == []
            await shop.fire("Errors")
            await shop.wait(5)
        assert [sent.to for sent in shop.attempts] == ["ana"]
