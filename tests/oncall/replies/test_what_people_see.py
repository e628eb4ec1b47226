"""What a text or a call says, and what the People tab shows after a test page."""

from datetime import timedelta

import pytest

from incident_commander.core.settings import Settings
from incident_commander.oncall import confirmed_sending
from incident_commander.oncall.personal.connecting import connect_provider
from incident_commander.oncall.personal.providers import TwilioSender
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.tested_addresses import read_tested
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch
from incident_commander.web.views.on_call.addresses import build_address_rows
from tests.mock_twilio import NUMBER, SID, TOKEN

from .conftest import ANA

PEOPLE = f'people.ana.notify = ["sms:{ANA}", "call:{ANA}"]\npeople.ben.notify = "json://ben.example"\n'


@pytest.fixture
async def shop(phoned):
    made = await phoned('[[routes]]\nnotify = "ben"\nthen = "ana"\n', PEOPLE)
    channels = PersonalChannels(made.database, made.notifications.routing, Settings())
    await connect_provider(channels, TwilioSender(SID, TOKEN, NUMBER), "admin")
    return made


async def statuses(shop):
    async with shop.database.read() as unit:
        tested = await read_tested(shop.database, unit)
    return [
        each.status for each in build_address_rows(shop.notifications.routing.by_name["ana"], tested, is_admin=True)
    ]


async def send_test(shop):
    await shop.wait(60)
    await shop.notifications.send_test("ana", "ben")
    return sorted(shop.twilio.sent[-2:], key=lambda each: each.is_call)


async def test_a_test_page_is_sent_and_then_fails_or_is_confirmed(shop, monkeypatch):
    monkeypatch.setattr(confirmed_sending, "MAX_WAIT_SECONDS", 0)
    old_text, _ = await send_test(shop)
    text, call = await send_test(shop)
    await shop.request(old_text.report("undelivered"))
    assert await statuses(shop) == ["Test page sent"] * 2
    await shop.request(text.report("undelivered", ErrorCode="30003"))
    await shop.request(call.report("no-answer"))
    assert await statuses(shop) == [
        "Test page failed. The text message was not delivered (Twilio error 30003): "
        "the phone was unreachable; check that it is switched on, has a signal and can receive texts.",
        "Test page failed. The call was not answered.",
    ]
    text, call = await send_test(shop)
    await shop.request(text.report("delivered"))
    assert await statuses(shop) == ["Test page delivered", "Test page sent"]
    await shop.texts(ANA, text.code)
    await shop.hears(call.press("1"))
    await shop.request(call.report("completed"))
    assert await statuses(shop) == ["Confirmed by the person"] * 2


@pytest.mark.parametrize("has_replies", [True, False])
async def test_a_text_and_a_call_include_the_message_to_a_responder(shop, has_replies):
    if not has_replies:
        shop.notifications.sent_pages.base = ""
    await shop.fire("errors")
    await shop.add_responder("errors", "ana", message="Check <the> replica & the lag")
    assert ["says: Check <the> replica & the lag" in each.words for each in shop.twilio.sent] == [True, True]


async def test_a_combined_text_begins_with_the_latest_trial_mode_notice(shop):
    switch = TrialModeSwitch(shop.database, shop.notifications)
    async with shop.database.write() as unit:
        await shop.notifications.tell(unit, ["ana"], "You are no longer on call for primary", "Your shift has ended.")
    await switch.turn_on(timedelta(days=3), "cy", "Moving from Opsgenie")
    trial = await switch.turn_on(timedelta(days=9), "cy")
    await shop.settle()
    assert len(shop.twilio.sent) == 2
    for each in shop.twilio.sent:
        assert each.words.startswith(f"Paging is off until {trial.end_text}, and 1 other notice")
    assert trial.reason == "Moving from Opsgenie"
