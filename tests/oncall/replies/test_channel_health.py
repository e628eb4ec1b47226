"""A Twilio channel is healthy only if it delivers: late refusals and opt-outs count as failures."""

import pytest

from tests.mock_twilio import NUMBER, reply, twilio_url

from .conftest import ANA, BEN, PEOPLE
from .test_answers import ACKNOWLEDGED, names

pytestmark = pytest.mark.usefixtures("long_computation")

ONLY_BEN = '[[routes]]\nnotify = "ben"\n', f'people.ben.notify = "{twilio_url(BEN)}"\n'
BLOCKED = "texts are blocked until they send START"


async def health(shop):
    return (await shop.notifications.state())[0]


async def page_again(shop, key):
    await shop.wait(1)
    await shop.fire(key, "critical", key.lower())
    return shop.last(BEN)


async def test_a_late_refusal_stops_the_heartbeat_until_a_later_text_is_delivered(phoned):
    shop = await phoned(*ONLY_BEN)
    earlier, refused = await page_again(shop, "Errors"), await page_again(shop, "Slow")
    await shop.hears(refused.report("undelivered", ErrorCode="30034"))
    await shop.acknowledge("Slow", "ben")
    shop.start()
    row = await health(shop)
    assert (row.state, "ben: twilio (1)" in row.detail, "A2P 10DLC" in row.detail) == ("down", True, True)
    assert BEN[1:] not in row.detail

    await shop.hears(earlier.report("delivered"))
    await shop.texts(BEN, "START")
    later = await page_again(shop, "Down")
    await shop.hears(later.report("sent"))
    assert "A2P 10DLC" in await shop.notifications.problem()

    await shop.hears(later.report("delivered"))
    await shop.hears(refused.report("undelivered", ErrorCode="30034"))
    assert ((await health(shop)).state, await shop.notifications.problem()) == ("ok", "")


async def test_an_update_is_reported_on_too_and_a_reply_proves_a_delivery(phoned):
    shop = await phoned(*ONLY_BEN)
    await shop.fire("Errors")
    await shop.resolve("Errors")
    await shop.hears(shop.last(BEN).report("failed", ErrorCode="39999"))
    assert "https://www.twilio.com/docs/api/errors/39999" in (await health(shop)).detail
    assert await shop.texts(BEN, (await page_again(shop, "Slow")).code) == ACKNOWLEDGED
    assert (await health(shop)).state == "ok"


async def test_a_corrected_number_is_no_longer_failing(phoned):
    shop = await phoned(*ONLY_BEN)
    await shop.hears((await page_again(shop, "Errors")).report("undelivered", ErrorCode="30006"))
    assert "landline" in (await health(shop)).detail
    shop.file.write_text(shop.file.read_text().replace(BEN, ANA))
    shop.start()
    assert (await health(shop)).state == "ok"


@pytest.mark.parametrize(("status", "state"), [("failed", "down"), ("no-answer", "ok"), ("completed", "ok")])
async def test_only_a_call_that_cannot_be_connected_is_a_failure(phoned, status, state):
    shop = await phoned(ONLY_BEN[0], f'people.ben.notify = "{twilio_url(BEN, "?method=call")}"\n')
    await shop.hears((await page_again(shop, "Errors")).report(status))
    assert (await health(shop)).state == state


async def test_a_late_refusal_on_a_shared_channel_moves_the_escalation_on(phoned):
    routes = '[[routes]]\nnotify = "desk"\nthen = "cy"\n'
    shop = await phoned(routes, f'{PEOPLE}channels.desk = "{twilio_url("+14155550150")}"\n')
    await shop.fire("Errors")
    await shop.hears(shop.twilio.sent[0].report("undelivered", ErrorCode="30032"))
    assert names(await shop.settle()) == ["cy"]
    assert "toll-free verification" in (await health(shop)).detail


async def test_an_opt_out_is_announced_once_on_another_channel_and_lasts_until_an_opt_in(shop):
    assert [await shop.texts(ANA, word) for word in ("STOP", "STOP")] == ["", ""]
    await shop.settle()
    (call,) = shop.twilio.sent
    assert (call.is_call, f"blocked until you send START to {NUMBER}" in call.words) == (True, True)
    await shop.hears(call.report("completed"))
    shop.start()
    row = await health(shop)
    assert (row.state, "ana: twilio (1)," in row.detail, BLOCKED in row.detail) == ("degraded", True, True)
    assert "again" in await shop.texts(ANA, "start")
    assert (await health(shop)).state == "ok"


async def test_every_keyword_counts_but_only_as_a_whole_message(phoned):
    shop = await phoned(*ONLY_BEN)
    stops = ("Stop ", "stopall", "UNSUBSCRIBE", "Cancel", "end", "quit.", "REVOKE", "OPTOUT")
    for stop, start in zip(stops, ("START", "unstop", "Yes") * 3, strict=False):
        await shop.texts(BEN, stop)
        assert BLOCKED in await shop.notifications.problem(), stop
        await shop.texts(BEN, start)
        assert await shop.notifications.problem() == "", start
    for body in ("please stop", "yes"):
        assert "send the code alone" in await shop.texts(BEN, body)
    assert await shop.notifications.problem() == ""
    await shop.hears(reply(BEN, "BAJA", OptOutType="STOP"))
    assert BLOCKED in await shop.notifications.problem()


async def test_an_opt_out_that_was_missed_is_learned_from_the_refused_page_which_keeps_its_code(phoned):
    shop = await phoned(*ONLY_BEN)
    shop.twilio.opted_out.add(BEN)
    await shop.fire("Errors")
    detail = (await health(shop)).detail
    assert (detail.count(BLOCKED), BEN[1:] in detail) == (1, False)
    shop.twilio.opted_out.clear()
    await shop.wait(10)
    assert BLOCKED in (await health(shop)).detail
    assert await shop.texts(BEN, shop.last(BEN).code) == ACKNOWLEDGED
    assert (await health(shop)).state == "ok"
