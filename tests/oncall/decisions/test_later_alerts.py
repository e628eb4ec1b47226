"""An alert that joins an incident is named to somebody who can act, and a declaration never keeps it from paging."""

from datetime import timedelta

import pytest
from cryptography.fernet import Fernet

from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.oncall.slack_names import format_slack_name
from incident_commander.core.privacy.encrypted_fields import decrypt_fields
from incident_commander.core.store.repositories import paging
from incident_commander.incidents.people import edits
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.people.requests import SnoozeAsked
from incident_commander.oncall.silences import IncidentSilenceAsked, is_silenced, silence_incident
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..duty.away import AwayTeam
from ..team import team

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = 'routes = [{ notify = ["ana", "chat"], then = "ben", take_within_minutes = 5 }]'
PAGED = ["ana: CRITICAL, needs you", "chat: CRITICAL, needs you"]
ESCALATED = ["ben: CRITICAL, not acknowledged"]


@pytest.fixture
async def shop(tmp_path):
    async with team(tmp_path, ROUTES) as made:
        yield made


def new_alert(*names):
    return [f"{name}: CRITICAL, new alert" for name in names]


def last_message(shop, to):
    return next(attempt.message for attempt in reversed(shop.attempts) if attempt.to == to and not attempt.failed)


async def acknowledged(shop, by="ana", **how):
    await shop.fire("Errors", **how)
    await shop.acknowledge("Errors", by)
    await shop.wait(120)


async def test_a_later_alert_pages_only_the_holder_and_only_once_even_after_a_restart(shop):
    await acknowledged(shop, "cy")
    await shop.post("Latency")
    shop.start()
    assert await shop.settle() == new_alert("cy")
    message = last_message(shop, "cy")
    assert (message.subject, message.urgent) == ("CRITICAL, new alert: Latency on checkout", True)
    shop.start()
    assert await shop.fire("Slow", "medium") == await shop.wait(3600) == []
    assert (await shop.incident("Latency")).taken_by == "cy"


async def test_a_storm_reaches_the_holder_in_two_messages_that_name_every_alert(shop):
    await acknowledged(shop)
    assert await shop.fire("First") == new_alert("ana")
    names = [f"Storm{number:02}" for number in range(23)]
    for name in names:
        await shop.post(name, "high")
    assert [await shop.wait(seconds) for seconds in (1, 29, 3600)] == [[], ["ana: HIGH, new alert"], []]
    message = last_message(shop, "ana")
    assert [name for name in names if name not in message.subject + message.body] == []
    assert message.note.startswith("Also firing: Storm21 on checkout, Storm20 on checkout")


async def test_another_instance_or_a_recurrence_reaches_the_holder_every_five_minutes_at_most(shop):
    await acknowledged(shop)
    assert await shop.fire("Errors2", alertname="Errors", instance="web2") == new_alert("ana")
    await shop.resolve("Errors2")
    assert await shop.fire("Errors2", alertname="Errors", instance="web2") == await shop.wait(299) == []
    assert await shop.wait(1) == new_alert("ana")


async def test_a_later_alert_pages_the_holder_again_if_it_gets_worse_but_not_if_it_gets_milder(shop):
    await acknowledged(shop)
    await shop.fire("Latency", "high")
    await shop.wait(30)
    assert await shop.fire("Latency") == new_alert("ana")
    assert await shop.fire("Latency", "high") == await shop.wait(3600) == []


async def test_a_holder_who_acknowledged_in_slack_is_paged_on_their_own_channel(shop):
    await acknowledged(shop, format_slack_name("cy", "U0CY"))
    assert await shop.fire("Latency") == new_alert("cy")


async def test_whoever_covers_for_an_absent_holder_is_paged_too(tmp_path):
    async with team(tmp_path, ROUTES, kind=AwayTeam) as shop:
        await acknowledged(shop)
        await shop.go_away("ana", 1, 5, cover="cy")
        await shop.wait(2 * 86400)
        assert await shop.fire("Latency") == new_alert("ana", "cy")


async def test_the_route_is_paged_in_place_of_a_holder_without_a_channel(shop):
    await acknowledged(shop, "deploy-bot")
    assert [await shop.fire("Latency"), await shop.wait(3600)] == [new_alert("ana", "chat"), []]


async def test_the_route_and_then_the_admins_are_paged_if_the_holder_cannot_be_reached(shop):
    await shop.give_roles(dba="admin")
    await acknowledged(shop, "cy")
    shop.down = {"cy"}
    assert await shop.fire("Latency") == new_alert("ana")
    assert "who acknowledged this incident cannot be reached" in last_message(shop, "ana").body
    shop.down = set()
    assert await shop.wait(60) == new_alert("cy")
    shop.down = {"cy", "ana", "ben"}
    assert [await shop.fire("Disk"), await shop.wait(20)] == [[], new_alert("dba")]


async def test_an_incident_that_was_acknowledged_in_pagerduty_is_triggered_there_again(tmp_path):
    async with team(tmp_path, None, always=["pagerduty://key@api"]) as shop:
        await acknowledged(shop, "Somebody in PagerDuty")
        assert await shop.fire("Latency") == [*new_alert("pagerduty"), "pagerduty: Paging again"]
        assert not last_message(shop, "pagerduty").ending


async def test_an_alert_whose_name_contains_its_service_is_not_listed_again(shop):
    await shop.fire("prod-checkout-errors")
    assert "Also firing" not in last_message(shop, "ana").body + last_message(shop, "ana").note


async def test_the_people_who_are_being_paged_get_one_update_about_further_alerts(shop):
    await shop.fire("Errors")
    assert await shop.fire("Latency") == await shop.fire("Disk", "high") == []
    assert await shop.wait(30) == ["ana: CRITICAL, more alerts", "chat: CRITICAL, more alerts"]
    message = last_message(shop, "ana")
    assert (message.urgent, message.note) == (False, "Also firing: Disk on checkout, Errors on checkout.")
    assert await shop.acknowledge("Errors") == await shop.wait(3600) == []


async def test_a_holder_who_may_have_answered_an_older_message_is_told_what_else_they_hold(shop):
    await shop.fire("Errors")
    await shop.fire("Latency")
    assert await shop.acknowledge("Errors") == ["ana: CRITICAL, more alerts"]
    assert "Latency" in last_message(shop, "ana").subject
    await shop.wait(600)
    assert await shop.acknowledge("Errors", "cy") == ["cy: CRITICAL, more alerts"]
    assert await shop.wait(3600) == []


async def test_an_answer_to_a_page_that_is_older_than_an_alert_pages_the_holder_for_that_alert(shop):
    await shop.fire("Errors")
    async with shop.database.read() as unit:
        seen = await unit.paging.newest_sequence()
    await shop.fire("Latency")
    await shop.wait(30)
    await record_acknowledgement(shop.database, (await shop.incident("Errors")).id, "ana", "ana", seen=seen)
    assert await shop.settle() == new_alert("ana")


async def test_the_holder_hears_of_a_merged_alert_and_of_one_whose_silence_ends(shop):
    await acknowledged(shop)
    await shop.fire("Stock", service="warehouse")
    await shop.acknowledge("Stock", "cy")
    await shop.merge("Errors", "Stock")
    message = last_message(shop, "ana")
    assert ("more alerts: Stock on warehouse" in message.body, message.urgent) == (True, False)
    await shop.silence(10, matchers=('alertname="Disk"',))
    assert await shop.fire("Disk") == await shop.wait(60) == []
    assert await shop.fire("Latency") == new_alert("ana")
    assert "Disk" not in last_message(shop, "ana").body
    assert await shop.wait(540) == new_alert("ana")
    assert "Disk" in last_message(shop, "ana").subject


async def test_an_acknowledgement_does_not_cover_a_silenced_alert_after_the_keys_are_lost(shop, monkeypatch):
    await shop.silence(10, matchers=('alertname="Disk"',))
    await shop.fire("Errors", "high")
    await shop.fire("Disk")
    await shop.acknowledge("Errors")
    assert "ana: CRITICAL, now worse, needs you" in await shop.wait(610)
    other_key = Fernet(Fernet.generate_key())
    monkeypatch.setattr(paging, "decrypt_fields", lambda stored, _: decrypt_fields(stored, other_key))
    shop.start()
    assert any(message.startswith("ben: CRITICAL") for message in await shop.wait(310))
    assert (await shop.incident("Disk")).taken_by == ""


@pytest.mark.parametrize("how", ["snooze", "silence"])
@pytest.mark.parametrize("holder", ["", "ben"])
async def test_a_paused_incident_holds_back_only_the_alerts_that_the_person_could_see(shop, how, holder):
    await (acknowledged(shop, holder) if holder else shop.fire("Errors"))
    await shop.fire("Flapping")
    await shop.wait(60)
    await shop.resolve("Flapping")
    await shop.pause("Errors", how, "cy", minutes=600)
    await shop.silence(600, matchers=('alertname="Muted"',))
    await shop.wait(60)
    assert await shop.fire("Flapping") == await shop.fire("Muted") == await shop.fire("Slow", "medium") == []
    assert await shop.fire("Latency") == new_alert(holder or "cy")
    assert await shop.fire("Disk", "high") == await shop.fire("Blip") == await shop.resolve("Blip") == []
    shop.start()
    assert await shop.wait(30) == [f"{holder or 'cy'}: HIGH, new alert"]
    message = last_message(shop, holder or "cy")
    assert "Disk" in message.subject
    assert message.note == "Also firing: Latency on checkout. Already resolved: Blip on checkout."
    assert await shop.wait(3600) == []


async def test_an_alert_that_resolves_within_the_batch_is_named_to_the_holder_in_an_update(shop):
    await acknowledged(shop, "cy")
    await shop.fire("Latency")
    await shop.fire("Milder", "low", alertname="Blip")
    assert await shop.fire("Blip") == await shop.resolve("Blip") == []
    shop.start()
    assert await shop.wait(30) == ["cy: CRITICAL, new alert, already resolved"]
    message = last_message(shop, "cy")
    assert (message.subject, message.urgent) == ("CRITICAL, new alert, already resolved: Blip on checkout", False)
    assert await shop.wait(3600) == []


async def test_an_alert_that_resolves_within_the_batch_is_named_to_the_people_who_are_being_paged(shop):
    await shop.fire("Errors")
    assert await shop.fire("Blip") == await shop.resolve("Blip") == []
    assert await shop.wait(30) == [f"{name}: CRITICAL, new alert, already resolved" for name in ("ana", "chat")]


async def test_an_alert_is_named_although_the_whole_incident_ends_within_the_batch(shop):
    await acknowledged(shop, "cy")
    await shop.fire("Latency")
    await shop.fire("Blip")
    for name in ("Blip", "Latency", "Errors"):
        await shop.resolve(name)
    await shop.wait(30)
    message = last_message(shop, "cy")
    assert "Blip" in message.subject + message.note


async def test_an_alert_that_resolved_during_its_silence_is_not_named_afterwards(shop):
    await acknowledged(shop)
    await shop.silence(1, matchers=('alertname="Blip"',))
    assert await shop.fire("Blip") == await shop.resolve("Blip") == await shop.wait(3600) == []


async def test_an_upgrade_sends_only_the_alerts_that_arrive_with_it(shop):
    await acknowledged(shop)
    await shop.fire("Old")
    await shop.wait(600)
    incident = await shop.incident("Errors")
    async with shop.database.write() as unit:
        known = await unit.outbox.known(incident.id)
        await unit.outbox.remember(incident.id, known.updated({"paged": known.paged.only_routes()}))
    shop.start()
    assert await shop.settle() == await shop.wait(600) == []
    assert await shop.fire("New") == new_alert("ana")


@pytest.mark.parametrize("severity", ["critical", "high"])
async def test_a_real_alert_escalates_although_it_joins_an_acknowledged_drill(shop, severity):
    await acknowledged(shop, "cy", source=DECLARED_SOURCE)
    await shop.wait(14 * 86400)
    paged = [await shop.fire("Latency", severity), await shop.wait(300)]
    assert paged == [[line.replace("CRITICAL", severity.upper()) for line in lines] for lines in (PAGED, ESCALATED)]
    assert (await shop.incident("Latency")).id == (await shop.incident("Errors")).id
    assert "Latency" in last_message(shop, "ana").subject


async def test_a_real_alert_starts_at_the_first_step_although_it_joins_an_escalating_or_snoozed_drill(shop):
    await shop.fire("Drill", source=DECLARED_SOURCE)
    assert await shop.wait(300) == ESCALATED
    assert await shop.fire("Latency") == PAGED
    assert "Latency" in last_message(shop, "ana").subject
    await shop.resolve("Latency")
    snooze = SnoozeAsked.model_construct(until=shop.now + timedelta(days=1))
    await edits.snooze_incident(shop.database, (await shop.incident("Drill")).id, "cy", snooze)
    await shop.wait(3600)
    assert await shop.fire("Disk") == PAGED


async def test_silencing_a_drill_stops_its_escalation_but_does_not_silence_a_real_alert_that_joins_it(shop):
    name = "Drill for ana@example.com"
    await shop.fire(name, source=DECLARED_SOURCE)
    drill = (await shop.incident(name)).id
    asked = IncidentSilenceAsked.model_construct(ends_at=shop.now + timedelta(days=1), reason="a drill")
    silence = await silence_incident(shop.database, drill, "cy", asked)
    assert "example.com" not in silence.model_dump_json()
    assert await shop.wait(3600) == []
    assert await shop.fire("Latency") == PAGED
    assert (await shop.incident("Latency")).id == drill
    async with shop.database.read() as unit:
        assert not await is_silenced(unit, drill, shop.now)


async def test_alerts_that_joined_acknowledged_incidents_in_a_trial_are_sent_when_it_ends(shop):
    await acknowledged(shop, "cy")
    switch = TrialModeSwitch(shop.database, shop.notifications)
    await switch.turn_on(timedelta(days=1), "ana")
    await shop.fire("Drill", service="cart", source=DECLARED_SOURCE)
    await shop.acknowledge("Drill", "dba")
    assert await shop.fire("Lost", service="cart") == await shop.fire("Latency") == await shop.wait(600) == []
    await switch.turn_off("ana")
    assert {*PAGED, *new_alert("cy")} <= set(await shop.settle())
    assert await shop.wait(300) == ESCALATED


async def test_a_page_that_waits_for_a_channel_is_not_lost_behind_a_newer_one(tmp_path):
    routes = 'routes = [{ services = "db", notify = "ana", then = "ben" }, { notify = "ana" }]'
    async with team(tmp_path, routes) as shop:
        await shop.post("Errors")
        await shop.post("Locks", service="db")
        shop.down = {"ana"}
        await shop.merge("Errors", "Locks")
        shop.down = set()
        await shop.wait(5)
        message = last_message(shop, "ana")
        assert "Errors" in message.subject + message.note
        assert "Locks" in message.subject + message.note


@pytest.mark.parametrize("is_snoozed", [False, True])
async def test_a_route_to_pagerduty_pages_again_after_an_acknowledgement_is_withdrawn(tmp_path, is_snoozed):
    routes = 'channels.pager = "pagerduty://key@api"\nroutes = [{ notify = "pager" }]'
    async with team(tmp_path, routes) as shop:
        await acknowledged(shop)
        if is_snoozed:
            await shop.pause("Errors", "snooze", "ana", 10)
        sent = await shop.release("Errors", "ana")
        assert bool(sent) != is_snoozed
        sent += await shop.wait(3600)
        assert (len(sent), "pagerduty: Paging again" in sent) == (2, True)
        assert not last_message(shop, "pagerduty").ending
