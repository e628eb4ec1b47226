"""The calls and texts of an alert storm are combined, without delaying an escalation or losing a page."""

import asyncio
from datetime import UTC, datetime, timedelta
from unittest.mock import patch

import pytest

from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.oncall.health import build_notification_health_rows
from incident_commander.oncall.service import Notifications
from tests.mock_twilio import twilio_url

from ..decisions.test_approvers import SCALE, request_approval
from .conftest import ANA

pytestmark = pytest.mark.usefixtures("long_computation")

TEXT, CALL = twilio_url(ANA), twilio_url(ANA, "?method=call")
BEN = 'people.ben.notify = "json://ben.example"\n'
CALLED = f'people.ana.notify = "{CALL}"\n{BEN}'
CALLED_AND_TEXTED = f'people.ana.notify = ["{TEXT}", "{CALL}"]\n{BEN}'
ROUTES = '[[routes]]\nnotify = "ana"\nthen = "ben"\ntake_within_minutes = 5\n'
KEYS = [f"Alert{letter}" for letter in "ABCDEFGHIJKLMNO"]


async def fire(shop, key):
    await shop.fire(key, "critical", f"service-{key.lower()}")


def named(words):
    return [key for key in KEYS if key in words]


def paged_to_ben(shop):
    return named(" ".join(sent.message.subject + sent.message.body for sent in shop.attempts if sent.to == "ben"))


async def start_storm(phoned, people=CALLED, routes=ROUTES):
    """Return a team whose first two incidents have rung, and whose next two have waited for 10 seconds."""
    shop = await phoned(routes, people)
    for key in KEYS[:2]:
        await fire(shop, key)
    await shop.wait(5)
    for key in KEYS[2:4]:
        await fire(shop, key)
    await shop.wait(10)
    assert {tuple(named(sent.words)) for sent in shop.twilio.sent} == {("AlertA",), ("AlertB",)}
    return shop


async def test_fifteen_incidents_in_97_seconds_cause_five_calls_and_five_texts(phoned):
    shop = await phoned(ROUTES, CALLED_AND_TEXTED)
    starts = {round(number * 97 / 14): key for number, key in enumerate(KEYS)}
    delays = {}
    for second in range(160):
        if second in starts:
            await fire(shop, starts[second])
        rung = named(" ".join(sent.words for sent in shop.twilio.sent if sent.is_call))
        delays = {key: second - start for start, key in starts.items() if key in rung} | delays
        await shop.wait(1)
    calls = [sent for sent in shop.twilio.sent if sent.is_call]
    texts = [sent for sent in shop.twilio.sent if not sent.is_call]
    assert (len(calls), len(texts)) == (5, 5)
    assert named(" ".join(text.words for text in texts)) == sorted(delays) == KEYS
    assert (delays["AlertA"], max(delays.values())) == (0, 45)


async def test_an_answer_covers_only_what_its_message_named_and_the_rest_escalates_on_time(phoned):
    shop = await start_storm(phoned, CALLED_AND_TEXTED)
    await shop.wait(30)
    text, call = sorted(shop.twilio.sent[4:], key=lambda sent: sent.is_call)
    assert named(text.words) == named(call.words) == ["AlertC", "AlertD"]
    await fire(shop, "AlertE")
    assert await shop.texts(ANA, text.code) == "You have acknowledged 2 of 2 incidents."
    assert [key for key in KEYS[:5] if (await shop.incident(key)).taken_by] == ["AlertC", "AlertD"]
    await shop.wait(45)
    await shop.wait(254)
    assert paged_to_ben(shop) == ["AlertA", "AlertB"]
    await shop.wait(1)  # five minutes after the last incident began, although its page waited for 45 seconds
    assert paged_to_ben(shop) == ["AlertA", "AlertB", "AlertE"]


@pytest.mark.parametrize("is_accepted", [True, False])
async def test_a_combined_call_that_is_missed_or_fails_escalates_each_of_its_pages(phoned, is_accepted):
    shop = await start_storm(phoned)
    shop.twilio.before_answer = lambda _: None if is_accepted else 503
    await shop.wait(30)
    if is_accepted:
        await shop.hears(shop.last(ANA).report("no-answer"))
        await shop.settle()
    assert paged_to_ben(shop) == ["AlertC", "AlertD"]


async def test_a_new_leader_sends_the_waiting_pages_at_once_and_escalates_on_time(phoned):
    shop = await start_storm(phoned)
    shop.start()
    await shop.settle()
    assert named(" ".join(sent.words for sent in shop.twilio.sent[2:])) == ["AlertC", "AlertD"]
    await shop.wait(290)
    assert paged_to_ben(shop) == KEYS[:4]


async def test_a_page_that_is_acknowledged_while_it_waits_is_not_sent(phoned):
    shop = await start_storm(phoned)
    await shop.acknowledge("AlertC", "ben")
    await shop.wait(30)
    assert [named(sent.words) for sent in shop.twilio.sent[2:]] == [["AlertD"]]
    assert paged_to_ben(shop) == []
    await shop.release("AlertC")
    assert paged_to_ben(shop) == ["AlertC"]


async def test_an_incident_that_ends_while_its_page_waits_is_still_named(phoned):
    shop = await start_storm(phoned)
    await shop.resolve("AlertA")
    await shop.resolve("AlertC")
    await shop.wait(30)
    (call,) = shop.twilio.sent[2:]
    assert named(call.words) == ["AlertC", "AlertD"]
    assert "needs you: AlertC" not in call.words
    assert "You have acknowledged the incident" in await shop.hears(call.press("1"))


async def test_waiting_pages_are_named_even_if_all_their_incidents_have_ended(phoned):
    shop = await start_storm(phoned)
    await shop.resolve("AlertC")
    await shop.resolve("AlertD")
    await shop.wait(30)
    (call,) = shop.twilio.sent[2:]
    assert named(call.words) == ["AlertC", "AlertD"]
    assert "acknowledge" not in call.words
    assert "respond" not in call.words


async def test_a_key_press_after_a_restart_covers_neither_a_later_incident_nor_another_teams_alert(phoned):
    shop = await start_storm(phoned, routes=f'[[routes]]\nlabels.team = "db"\nnotify = "ben"\n{ROUTES}')
    await shop.fire("AlertO", "critical", "service-alertc", team="db")
    await shop.wait(30)
    call = shop.last(ANA)
    shop.start()
    await shop.give_roles(ana="responder:service-alertd")
    await fire(shop, "AlertE")
    assert "You have acknowledged 2 of 2 incidents." in await shop.hears(call.press("1"))
    assert [key for key in ("AlertD", "AlertE") if (await shop.incident(key)).taken_by] == ["AlertD"]
    shop.attempts.clear()
    await shop.wait(600)
    assert "AlertO" in paged_to_ben(shop)


async def test_a_combined_call_is_made_again_if_the_worker_stops_before_it_has_stored_the_result(phoned):
    shop = await start_storm(phoned)
    shop.clock.at += timedelta(seconds=30)
    with patch("incident_commander.oncall.delivery.courier.record_attempt", side_effect=asyncio.CancelledError):
        await shop.notifications.courier._start_due()
        await asyncio.wait(tuple(shop.notifications.courier._sending))
    shop.start()
    await shop.settle()
    assert [named(call.words) for call in shop.twilio.sent[2:]] == [["AlertC", "AlertD"], ["AlertC"], ["AlertD"]]
    await shop.wait(260)
    assert paged_to_ben(shop) == KEYS[:4]


async def test_without_a_public_url_combined_messages_name_their_incidents_and_long_texts_are_split(phoned):
    shop = await phoned(ROUTES, CALLED_AND_TEXTED)
    shop.notifications = Notifications(shop.database, shop.notifications.routing, "http://127.0.0.1:8000/ops")
    for key in KEYS[:12]:
        await shop.post(key, "critical", f"service-{key.lower()}")
    await shop.settle()
    first, second, call = sorted(shop.twilio.sent, key=lambda sent: sent.is_call)
    assert named(first.words + second.words) == KEYS[:12]
    assert (len(named(call.words)), "12 incidents" in call.words) == (10, True)


async def test_a_page_that_waits_to_be_combined_is_not_reported_as_late(phoned):
    shop = await start_storm(phoned)
    async with shop.database.read() as unit:
        waiting = await unit.outbox.waiting()

    def state_after(seconds):
        since = {"created_at": datetime.now(UTC) - timedelta(seconds=seconds)}
        aged = {number: message.updated(since) for number, message in waiting.items()}
        return build_notification_health_rows(shop.notifications.routing, aged)[0].state

    assert (state_after(45), state_after(76)) == ("ok", "degraded")


async def test_a_call_that_is_not_urgent_waits_until_the_last_call_has_stopped_ringing(phoned):
    shop = await phoned(ROUTES, CALLED)
    await fire(shop, "AlertB")
    await shop.fire("AlertA", "medium", "service-a")
    await shop.wait(40)
    assert [named(call.words) for call in shop.twilio.sent] == [["AlertB"]]
    await shop.wait(5)
    assert [named(call.words) for call in shop.twilio.sent] == [["AlertB"], ["AlertA"]]


async def start_storm_of_updates(phoned, people=CALLED_AND_TEXTED):
    """Return a team that was paged for three incidents, and whose updates that ask for a person are waiting."""
    shop = await phoned(ROUTES, people)
    shop.investigates = False
    for key in KEYS[:3]:
        await fire(shop, key)
    await shop.wait(5)
    shop.twilio.sent.clear()
    shop.investigates = True
    await shop.wait(5)
    assert shop.twilio.sent == []
    return shop


@pytest.mark.parametrize("answer", ["acknowledge", "resolve", "close"])
async def test_no_call_asks_for_a_person_who_is_no_longer_needed(phoned, answer):
    shop = await start_storm_of_updates(phoned, CALLED)
    for key in KEYS[:3]:
        await getattr(shop, answer)(key)
    await shop.wait(60)
    assert shop.twilio.sent == []


async def test_a_waiting_update_is_sent_only_for_the_incident_that_still_needs_a_person(phoned):
    shop = await start_storm_of_updates(phoned)
    await shop.acknowledge("AlertA", "ben")
    await shop.acknowledge("AlertB", "ben")
    await shop.wait(60)
    assert [(named(sent.words), "needs you" in sent.words) for sent in shop.twilio.sent] == [(["AlertC"], True)] * 2


@pytest.mark.parametrize("is_approved", [True, False])
async def test_a_waiting_request_for_approval_is_sent_only_until_it_is_answered(phoned, is_approved):
    shop = await phoned(ROUTES, CALLED)
    for key in ("AlertA", "AlertB", "Errors"):
        await fire(shop, key)
    await shop.wait(45)
    shop.twilio.sent.clear()
    await request_approval(shop)
    await shop.acknowledge("Errors", "ben")
    if is_approved:
        answer = ApprovalAnswer(answer="approved", by="ben", reason="", plan=SCALE.digest, answered_at=shop.now)
        incident = await shop.incident("Errors")
        async with shop.database.write() as unit:
            await record_manual_change(unit, incident.id, "approval.answered", "ben", answer.model_dump(mode="json"))
    await shop.wait(60)
    assert ["needs your approval" in call.words for call in shop.twilio.sent] == ([] if is_approved else [True])


async def test_a_waiting_page_says_that_its_incident_was_merged(phoned):
    shop = await start_storm(phoned)
    await shop.merge("AlertA", "AlertC")
    await shop.wait(30)
    assert "now part of another incident: AlertC" in shop.last(ANA).words


async def test_a_waiting_assignment_is_sent_although_the_incident_is_acknowledged(phoned):
    shop = await start_storm(phoned)
    await record_acknowledgement(shop.database, (await shop.incident("AlertA")).id, "ana", "ben")
    await shop.settle()
    await shop.wait(30)
    assert "assigned to ana: AlertA" in shop.last(ANA).words


async def test_a_retry_in_a_shared_channel_says_that_the_incident_has_been_acknowledged(phoned):
    shop = await phoned('[channels]\nchat = "json://chat.example"\n[[routes]]\nnotify = "chat"\n', BEN)
    shop.down = {"chat"}
    await fire(shop, "AlertA")
    await shop.acknowledge("AlertA", "ben")
    shop.down = set()
    assert await shop.wait(30) == ["chat: CRITICAL, acknowledged"]
    assert shop.attempts[-1].message.body.startswith("This message was delayed. The text below is from 12:00 UTC.")


async def test_the_timeline_does_not_date_a_dropped_page_after_its_acknowledgement(phoned):
    shop = await start_storm(phoned, f'people.ana.notify = ["{CALL}", "json://ana.example"]\n{BEN}')
    await shop.acknowledge("AlertC", "ben")
    acknowledged_at = shop.now
    await shop.wait(30)
    (page,) = await shop.events("AlertC", "update.published")
    assert page.occurred_at == acknowledged_at - timedelta(seconds=10)


async def test_a_call_without_a_key_press_does_not_refer_to_messages_that_the_person_may_not_get(phoned):
    shop = await phoned(ROUTES, CALLED)
    shop.investigates = False
    await fire(shop, "AlertA")
    await shop.wait(5)
    shop.investigates = True
    await shop.wait(60)
    assert "needs you" in shop.last(ANA).words
    assert shop.last(ANA).words.endswith("Open Incident Commander to respond.")


async def start_quiet_storm(phoned, people):
    """Return a team whose phone has just been paged for three incidents, so that further messages wait."""
    shop = await phoned(ROUTES, people)
    shop.investigates = False
    for key in KEYS[:3]:
        await fire(shop, key)
    await shop.wait(50)
    shop.twilio.sent.clear()
    return shop


@pytest.mark.parametrize("channel", [TEXT, CALL])
async def test_a_combined_page_names_a_new_alert_under_its_own_incident(phoned, channel):
    shop = await start_quiet_storm(phoned, f'people.ana.notify = "{channel}"\n{BEN}')
    await shop.fire("AlertO", "critical", "service-alerta")
    await fire(shop, "AlertD")
    await shop.wait(45)
    (sent,) = shop.twilio.sent
    page, _, update = sent.words.partition("Your response will not apply to the following:")
    assert named(page) == ["AlertD"]
    assert "more alerts: AlertO on service-alerta. Also firing: AlertA on service-alerta." in update


@pytest.mark.parametrize("channel", [TEXT, CALL])
async def test_combined_updates_name_each_new_alert_under_its_own_incident(phoned, channel):
    shop = await start_quiet_storm(phoned, f'people.ana.notify = "{channel}"\n{BEN}')
    await shop.fire("AlertN", "critical", "service-alerta")
    await shop.fire("AlertO", "critical", "service-alertb")
    await shop.wait(45)
    (sent,) = shop.twilio.sent
    assert "AlertN on service-alerta. Also firing: AlertA on service-alerta." in sent.words
    assert "AlertO on service-alertb. Also firing: AlertB on service-alertb." in sent.words


async def test_an_acknowledged_incident_does_not_ring_when_its_investigation_ends(phoned):
    shop = await start_quiet_storm(phoned, CALLED_AND_TEXTED)
    await shop.wait(120)
    await shop.acknowledge("AlertA", "ana")
    shop.investigates = True
    await shop.wait(120)
    assert named(" ".join(sent.words for sent in shop.twilio.sent if sent.is_call)) == ["AlertB", "AlertC"]
