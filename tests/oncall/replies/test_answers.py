"""A reply or a key press acknowledges or escalates what its page was about, and nothing else."""

import asyncio
from datetime import timedelta

import httpx
import pytest

from incident_commander.core.access.rights import Rights
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.people.responders import ResponderAsked, add_responder
from incident_commander.oncall.replies.sent_pages import PREFIX
from incident_commander.oncall.routes.directory import PagingAccount
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.oncall.service import Notifications
from tests.mock_twilio import SID, TOKEN, reply, twilio_url

from ..decisions.test_approvers import request_approval
from .conftest import ANA, BEN, PEOPLE, ROUTES

pytestmark = pytest.mark.usefixtures("long_computation")

ACKNOWLEDGED = "You have acknowledged the incident, and its escalation has stopped."
TWO_TEAMS = '[[routes]]\nlabels.team = "data"\nnotify = "ben"\nthen = "cy"\n' + ROUTES


def names(sent):
    return [each.split(":")[0] for each in sent]


async def test_a_reply_acknowledges_once_even_after_a_restart_and_if_it_arrives_several_times(shop):
    await shop.fire("Errors")
    page = shop.last(ANA)
    subject, link, instruction = page.words.splitlines()
    assert (subject, "/api/ack/" in link) == ("CRITICAL, needs you: Errors on checkout", True)
    assert instruction == f"Reply {page.code} to acknowledge or ESC {page.code} to escalate."
    shop.start()
    request = reply(ANA, f" Ack {page.code}!")
    assert (await asyncio.gather(*(shop.hears(request) for _ in range(4)))).count(ACKNOWLEDGED) == 1
    (taken,) = await shop.events("Errors", "incident.taken")
    assert describe_ledger_event(taken).title == "Acknowledged by ana"
    assert await shop.wait(3600) == []
    await shop.release("Errors")
    assert "already sent" in await shop.hears(request)
    assert (await shop.incident("Errors")).taken_by == ""


@pytest.mark.parametrize("words", ["", "yes", "ok", "approve", "esc"])
async def test_a_reply_from_an_approver_never_approves_a_waiting_fix(shop, words):
    await shop.give_roles(ana="approver")
    await shop.fire("Errors")
    code = shop.last(ANA).code
    assert await request_approval(shop) == ["ana: CRITICAL, needs your approval"]
    await shop.texts(ANA, f"{words} {code}")
    incident = await shop.incident("Errors")
    assert (incident.status, incident.taken_by) == ("awaiting_approval", "" if words in ("approve", "esc") else "ana")
    assert await shop.events("Errors", "approval.answered") == []


async def test_a_refusal_changes_nothing_and_a_signed_reply_acknowledges(phoned):
    shop = await phoned(people=f'{PEOPLE}people.ana.names = ["Nkechi Okafor"]\n')
    await shop.fire("Errors")
    code = shop.last(ANA).code
    for words in ("geht gerade nicht", "ben", "sorry, I am at the dentist"):
        assert "send the code alone" in await shop.texts(ANA, f"{code} {words}")
    assert (await shop.settle(), (await shop.incident("Errors")).taken_by) == ([], "")
    assert await shop.texts(ANA, f"{code} on it, nkechi okafor") == ACKNOWLEDGED


@pytest.mark.parametrize(
    ("paged", "sender"), [("+523312345678", "+5213312345678"), ("w:+5491123456789", "whatsapp:+541123456789")]
)
async def test_a_reply_counts_if_the_carrier_spells_the_number_differently(phoned, paged, sender):
    shop = await phoned('[[routes]]\nnotify = "ben"\n', f'people.ben.notify = "{twilio_url(paged)}"\n')
    await shop.fire("Errors")
    assert await shop.texts(sender, shop.twilio.sent[0].code) == ACKNOWLEDGED


async def test_a_forged_request_is_refused(phoned):
    other = {"sid": "AC" + "c" * 32, "token": "d" * 32}
    shop = await phoned(people=f'{PEOPLE}people.eve.notify = "{twilio_url(ANA, **other)}"\n')
    await shop.fire("Errors")
    code = shop.last(ANA).code
    elsewhere = reply(ANA, code, "https://other.example")
    elsewhere.headers.update({"X-Forwarded-Host": "other.example", "X-Forwarded-Proto": "https"})
    altered = reply(ANA, "000000")
    altered = httpx.Request(
        "POST", altered.url, content=altered.content.replace(b"000000", code.encode()), headers=altered.headers
    )
    unsigned = httpx.Request("POST", altered.url, content=altered.content)
    for request in (
        elsewhere,
        altered,
        unsigned,
        reply(ANA, code, token="e" * 32),
        reply(ANA, code, token=other["token"]),
    ):
        assert (await shop.request(request)).status_code == 401
    assert "wrong" in await shop.hears(reply(ANA, code, token=other["token"], AccountSid=other["sid"]))
    assert "wrong" in await shop.texts(BEN, code)
    assert await shop.texts("+14155550199", code) == ""
    assert (await shop.request(reply(ANA, "x" * 70_000))).status_code == 413
    assert (await shop.incident("Errors")).taken_by == ""


async def test_guessing_is_limited_and_an_automatic_responder_is_not_answered_forever(shop):
    await shop.fire("Errors")
    code = shop.last(ANA).code
    for wrong in range(1, 6):
        assert "wrong or has expired" in await shop.texts(ANA, f"{(int(code) + wrong) % 10**6:06}")
    assert "too many wrong codes" in await shop.texts(ANA, code)
    assert [bool(await shop.texts(BEN, "I am driving")) for _ in range(12)] == [True] * 10 + [False] * 2
    await shop.wait(3600)
    assert await shop.texts(ANA, code) == ACKNOWLEDGED


async def test_escalating_pages_the_next_step_at_once_and_the_person_can_still_acknowledge(shop):
    await shop.fire("Errors")
    code = shop.last(ANA).code
    assert await shop.texts(ANA, f"esc {code}") == "You have escalated the incident to ben."
    assert names(await shop.settle()) == ["ben"]
    (escalated,) = await shop.events("Errors", "page.escalated")
    assert describe_ledger_event(escalated).title == "ana escalated the incident to ben"
    assert "already sent" in await shop.texts(ANA, f"esc {code}")
    assert await shop.wait(300) == []
    assert await shop.texts(ANA, code) == ACKNOWLEDGED
    assert "ana has already acknowledged" in await shop.texts(BEN, shop.last(BEN).code)


async def test_escalating_late_skips_nobody_and_the_last_step_escalates_to_the_first(phoned):
    shop = await phoned('[[routes]]\nnotify = "ana"\nthen = "ben"\ntake_within_minutes = 1\n')
    await shop.fire("Errors")
    await shop.wait(60)
    assert "to ben" in await shop.texts(ANA, f"esc {shop.last(ANA).code}")
    assert await shop.settle() == []
    assert "to ana" in await shop.texts(BEN, f"esc {shop.last(BEN).code}")
    assert names(await shop.settle()) == ["ana"]


async def test_a_person_who_is_alone_on_a_route_is_told_that_they_cannot_escalate(phoned):
    shop = await phoned('[[routes]]\nnotify = "ben"\n')
    await shop.fire("Errors")
    assert "nobody to escalate to" in await shop.texts(BEN, f"esc {shop.last(BEN).code}")
    assert await shop.settle() == []


async def test_a_call_says_what_is_broken_as_text_and_a_key_acknowledges(shop):
    await shop.fire('</Say><Dial>1</Dial>&"\x00')
    await shop.wait(120)
    call = shop.last(ANA)
    assert "</Say><Dial>1</Dial>&" in call.words
    assert "Press 1 to acknowledge, or 3 to escalate." in call.words
    assert "not an option. Press 1" in await shop.hears(call.press("#"))
    assert await shop.hears(call.press("1")) == f"{ACKNOWLEDGED} Goodbye."
    await shop.hears(call.report("completed"))
    assert await shop.wait(3600) == []


async def _worse(shop):
    await shop.fire("Down", "critical")


async def _recurred(shop):
    await shop.resolve("Errors")
    await shop.fire("Errors", "high")


async def _handed_over(shop):
    await shop.hand_over("Errors", "cy", "ben")


async def _withdrawn(shop):
    await shop.acknowledge("Errors", "ben")
    await shop.release("Errors")


async def _closed(shop):
    await shop.close("Errors")


async def _merged(shop):
    await shop.fire("Slow", "high", "search")
    await shop.merge("Slow", "Errors")


async def _silenced(shop):
    await shop.silence(5, service="checkout")
    await shop.wait(301)


@pytest.mark.parametrize("word", ["ack", "esc"])
@pytest.mark.parametrize("change", [_worse, _recurred, _handed_over, _withdrawn, _closed, _merged, _silenced])
async def test_a_late_answer_changes_nothing(shop, change, word):
    await shop.fire("Errors", "high")
    code = shop.last(ANA).code
    await change(shop)
    assert "your response had no effect. https://ic.example/ops" in await shop.texts(ANA, f"{word} {code}")
    assert (await shop.settle(), (await shop.incident("Errors")).taken_by) == ([], "")


async def test_an_answer_does_not_cover_an_alert_that_recurred_before_paging_noticed(shop):
    await shop.fire("Errors")
    await shop.intake.accept([shop.alerts.pop("Errors").updated({"status": "resolved", "ends_at": shop.now})])
    shop.clock.at += timedelta(seconds=1)
    await shop.post("Errors")
    assert "had no effect" in await shop.texts(ANA, shop.last(ANA).code)


async def test_an_alert_that_was_merged_in_after_the_page_is_paged_again(shop):
    await shop.fire("Errors")
    code = shop.last(ANA).code
    await shop.fire("Slow", "critical", "search")
    await shop.merge("Errors", "Slow")
    assert "Other alerts of the incident are still escalating" in await shop.texts(ANA, code)
    assert names(await shop.settle()) == ["ana"]
    assert await shop.texts(ANA, shop.last(ANA).code) == ACKNOWLEDGED


async def test_a_reply_stops_only_the_escalation_of_its_own_team(phoned):
    shop = await phoned(TWO_TEAMS)
    await shop.fire("Errors")
    await shop.fire("Lag", team="data")
    assert "still escalating" in await shop.texts(ANA, shop.last(ANA).code)
    await shop.settle()
    assert names(await shop.wait(600)) == ["cy"]


@pytest.mark.parametrize("changed", [PEOPLE.replace(ANA, "+14155550109"), PEOPLE.replace("people.ana", "people.al")])
async def test_a_changed_number_or_a_removed_person_cannot_answer(shop, changed):
    await shop.fire("Errors")
    text = shop.last(ANA)
    await shop.wait(120)
    call = shop.last(ANA)
    shop.file.write_text(changed + '[[routes]]\nnotify = "ben"\n')
    await shop.notifications.routing.replace(load_routing(shop.file))
    for number in (ANA, "+14155550109"):
        await shop.texts(number, text.code)
    assert "no longer" in await shop.hears(call.press("1"))
    assert await shop.events("Errors", "incident.taken") == []


async def test_a_combined_call_acknowledges_only_the_incidents_that_it_reads_out(phoned):
    shop = await phoned(people=PEOPLE.replace(f'"{twilio_url(ANA)}"', f'"{twilio_url(ANA, "?method=call")}"'))
    keys = [f"Alert{letter}" for letter in "ABCDEFGHIJKL"]
    for key in keys:
        await shop.post(key, "critical", f"service-{key.lower()}")
    await shop.settle()
    (call,) = shop.twilio.sent
    assert "will not apply to 2 other incidents" in call.words
    assert "acknowledged 10 of 12 incidents" in await shop.hears(call.press("1"))
    assert [key for key in keys if (await shop.incident(key)).taken_by] == [key for key in keys if key in call.words]


async def test_updates_and_shared_channels_have_no_code(phoned):
    routes = '[[routes]]\nnotify = ["ben", "desk"]\n'
    shop = await phoned(routes, f'{PEOPLE}channels.desk = "{twilio_url("+14155550150")}"\n')
    await shop.fire("Errors")
    await shop.resolve("Errors")
    assert len(shop.twilio.sent) == 4
    assert [each.to for each in shop.twilio.sent if "Reply" in each.words] == [BEN]
    assert all("StatusCallback" in each.fields for each in shop.twilio.sent)


async def test_a_test_page_can_be_answered_and_its_code_expires(shop):
    await shop.notifications.send_test("ana", "ben")
    text, call = sorted(shop.twilio.sent, key=lambda each: each.is_call)
    assert "would acknowledge" in await shop.texts(ANA, text.code)
    assert "would escalate" in await shop.hears(call.press("3"))
    await shop.notifications.sent_pages.prune()
    async with shop.database.read() as unit:
        assert len(await unit.values.names(PREFIX)) == 2
    await shop.wait(24 * 3600)
    assert "expired" in await shop.texts(ANA, f"esc {text.code}")
    await shop.wait(3600)
    await shop.notifications.sent_pages.prune()
    async with shop.database.read() as unit:
        assert await unit.values.names(PREFIX) == []


async def test_without_a_public_url_a_page_is_sent_without_a_code(shop):
    shop.notifications = Notifications(shop.database, shop.notifications.routing, "http://127.0.0.1:8000/ops")
    await shop.fire("Errors")
    page = shop.last(ANA)
    assert (page.fields.keys(), "Reply" in page.words) == ({"Body", "From", "To"}, False)


async def test_a_url_with_options_sends_one_whole_text(phoned):
    url = f"twilio://_:_@+14155550100?sid={SID}&token={TOKEN}&to=w:{BEN}&overflow=split"
    shop = await phoned('[[routes]]\nnotify = "ben"\n', f'people.ben.notify = "{url}"\n')
    await shop.fire("Errors", alertname="Errors" * 40)
    (page,) = shop.twilio.sent
    assert await shop.texts(f"whatsapp:{BEN}", page.code) == ACKNOWLEDGED


async def test_an_added_responder_joins_by_reply_without_taking_the_incident(shop):
    await shop.fire("Errors")
    incident, routing = await shop.incident("Errors"), shop.notifications.routing
    await add_responder(shop.database, routing, incident.id, "ana", ResponderAsked(name="ben"))
    await shop.settle()
    code = shop.last(BEN).code
    assert "no next step" in await shop.texts(BEN, f"esc {code}")
    assert await shop.texts(BEN, code) == "You have joined the incident as a responder."
    assert len(await shop.events("Errors", "responder.answered")) == 1
    assert (names(await shop.wait(400)), (await shop.incident("Errors")).taken_by) == (["ana call"], "")


@pytest.mark.parametrize("words", ["", "esc"])
async def test_a_person_whose_access_was_revoked_cannot_answer_a_page(shop, words):
    await shop.fire("Errors")
    await shop.notifications.routing.replace_accounts([PagingAccount("ana", Rights(), is_revoked=True)])
    assert not await shop.texts(ANA, f"{words} {shop.last(ANA).code}")
    assert (await shop.incident("Errors")).taken_by == ""
    assert await shop.events("Errors", "page.escalated") == []


async def test_a_person_who_is_still_paged_can_acknowledge_without_a_role(shop):
    await shop.notifications.routing.replace_accounts([PagingAccount("ana", Rights())])
    await shop.fire("Errors")
    await shop.texts(ANA, shop.last(ANA).code)
    assert (await shop.incident("Errors")).taken_by == "ana"
