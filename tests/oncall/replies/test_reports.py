"""A delivery report can make an escalation move on sooner, but never later."""

import asyncio

import pytest

from incident_commander.incidents.event_text import describe_ledger_event
from tests.mock_twilio import twilio_url

from .conftest import ANA, BEN, PEOPLE
from .test_answers import names

pytestmark = pytest.mark.usefixtures("long_computation")


async def report(shop, page, *statuses, **fields):
    for status in statuses:
        await shop.hears(page.report(status, **fields))
    return names(await shop.settle())


@pytest.mark.parametrize("ending", ["no-answer", "busy", "failed", "completed"])
async def test_an_undelivered_text_leads_to_the_call_and_a_call_without_a_key_to_the_next_step(shop, ending):
    await shop.fire("Errors")
    text = shop.last(ANA)
    assert await report(shop, text, "queued") == []
    assert await report(shop, text, "undelivered", "sent", "undelivered", ErrorCode="30003") == ["ana call"]
    assert await report(shop, shop.last(ANA), ending, "ringing", ending) == ["ben"]
    assert await report(shop, text, "failed") == []
    first, _ = await shop.events("Errors", "page.missed")
    assert describe_ledger_event(first).title == "A page did not reach ana"
    assert describe_ledger_event(first).detail == (
        "The text message was not delivered (Twilio error 30003): "
        "the phone was unreachable; check that it is switched on, has a signal and can receive texts."
    )


async def test_an_unanswered_call_moves_on_although_the_text_was_delivered(shop):
    await shop.fire("Errors")
    assert await report(shop, shop.last(ANA), "delivered") == []
    assert names(await shop.wait(120)) == ["ana call"]
    call = shop.last(ANA)
    assert await report(shop, call, "completed") == ["ben"]
    assert "You have acknowledged" in await shop.hears(call.press("1"))


@pytest.mark.parametrize("statuses", [(), ("delivered",), ("undelivered",)])
async def test_the_next_step_is_paged_on_time_whatever_is_reported(shop, statuses):
    await shop.fire("Errors")
    await shop.wait(100)
    await report(shop, shop.last(ANA), *statuses)
    assert "ben" not in names(await shop.wait(499))
    assert names(await shop.wait(1)) == ["ben"]


async def test_a_report_can_arrive_before_twilio_has_answered_the_request(shop):
    loop = asyncio.get_running_loop()

    def report_early(sent):
        if not sent.is_call:
            asyncio.run_coroutine_threadsafe(shop.hears(sent.report("failed")), loop).result()

    shop.twilio.before_answer = report_early
    assert names(await shop.fire("Errors")) == ["ana call", "ana"]


async def test_a_missed_page_is_not_repeated_before_the_next_round(phoned):
    shop = await phoned('[[routes]]\nnotify = "ben"\ntake_within_minutes = 10\n', PEOPLE)
    await shop.fire("Errors")
    first = shop.last(BEN)
    assert await report(shop, first, "undelivered") == []
    assert names(await shop.wait(20)) == ["ana", "cy"]  # the fallback
    assert "ben" not in names(await shop.wait(579))
    assert "ben" in names(await shop.wait(1))


async def test_a_page_to_two_numbers_is_missed_only_if_it_reaches_neither(phoned):
    people = PEOPLE.replace(twilio_url(BEN), twilio_url(f"{BEN}/+14155550103"))
    shop = await phoned('[[routes]]\nnotify = "ben"\nthen = "cy"\n', people)
    await shop.fire("Errors")
    assert [await report(shop, each, "undelivered") for each in shop.twilio.sent] == [[], ["cy"]]


async def test_a_page_is_sent_without_a_callback_if_twilio_refuses_that(phoned):
    shop = await phoned('[[routes]]\nnotify = "ben"\n')
    shop.twilio.before_answer = lambda sent: 400 if "StatusCallback" in sent.fields else None
    assert await shop.fire("Errors") == []
    assert names(await shop.wait(10)) == ["ben"]
