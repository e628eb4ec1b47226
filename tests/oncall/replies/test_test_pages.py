"""A test page through Twilio passes only on delivery, and the pages and commands show what is wrong with a phone."""

import asyncio

import httpx
import pytest

from incident_commander.core.access import Operator
from incident_commander.core.settings import Settings
from incident_commander.oncall import confirmed_sending
from incident_commander.oncall.channels import BadChannel
from incident_commander.oncall.personal.connecting import connect_provider, send_provider_test
from incident_commander.oncall.personal.providers import TwilioSender
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.server.cli.checks.notifications import check_notifications as doctor
from incident_commander.web.ui.on_call.loading import read_page
from incident_commander.web.views.on_call.overview import build_on_call_overview
from tests.core.access.team import team_in
from tests.mock_twilio import NUMBER, SID, TOKEN, mock_twilio, twilio_url
from tests.server.cli.test_mistakes import run
from tests.web.api.acting import ACTING

from .conftest import ANA

ACCOUNT = TwilioSender(SID, TOKEN, NUMBER)


def unregistered(_):
    return {"status": "undelivered", "error_code": 30034}


def pending(_):
    return {"status": "sent", "error_code": None}


async def test_a_test_page_fails_passes_or_says_that_no_report_came(shop, monkeypatch):
    shop.twilio.outcome = unregistered
    (result,) = await shop.notifications.send_test("ben", "ana")
    assert "register a brand and a campaign" in result.failure
    assert "A2P 10DLC" in (await shop.notifications.state())[0].detail

    await shop.wait(1)
    statuses = iter(("queued", "delivered"))
    shop.twilio.outcome = lambda _: {"status": next(statuses)}
    (result,) = await shop.notifications.send_test("ben", "ana")
    assert (result.report, (await shop.notifications.state())[0].state) == ("delivered", "ok")

    await shop.wait(1)
    shop.twilio.outcome = pending
    monkeypatch.setattr(confirmed_sending, "MAX_WAIT_SECONDS", 0.5)
    (result,) = await shop.notifications.send_test("ben", "ana")
    assert (result.failure, result.report, "no report" in result.notice) == ("", "missing", True)


async def test_a_callback_ends_the_wait_of_a_test_page(shop):
    loop = asyncio.get_running_loop()

    def call_back(sent):
        asyncio.run_coroutine_threadsafe(shop.hears(sent.report("undelivered", ErrorCode="30006")), loop).result()
        return pending(sent)

    shop.twilio.outcome = call_back
    assert "landline" in (await shop.notifications.send_test("ben", "ana"))[0].failure


async def test_the_connect_form_saves_nothing_if_its_test_page_is_not_delivered(shop):
    channels = PersonalChannels(shop.database, shop.notifications.routing, Settings())
    shop.twilio.outcome = unregistered
    with pytest.raises(BadChannel, match=r"nothing was saved.*A2P 10DLC"):
        await connect_provider(channels, ACCOUNT, "admin", test_to="+14155550177")
    assert not channels.templates
    shop.twilio.outcome = lambda _: {"status": "delivered"}
    assert (await connect_provider(channels, ACCOUNT, "admin", "+14155550177")).notice == "The test page was delivered."
    shop.twilio.outcome = lambda _: {"status": "no-answer"}
    with pytest.raises(BadChannel, match="the call was not answered"):
        await send_provider_test(channels, "call", "+14155550177")


@pytest.mark.parametrize(
    ("account", "remedy"), [({"type": "Trial"}, "upgrade the account"), ({"status": "suspended"}, "check its balance")]
)
async def test_an_account_that_cannot_send_is_not_connected(shop, account, remedy):
    shop.twilio.account |= account
    with pytest.raises(BadChannel, match=remedy):
        await connect_provider(
            PersonalChannels(shop.database, shop.notifications.routing, Settings()), ACCOUNT, "admin"
        )


async def test_a_doubtful_number_gets_a_warning_and_is_still_paged(phoned):
    shop = await phoned('[[routes]]\nnotify = "ben"\n', f'people.ben.notify = "{twilio_url("+11235550123")}"\n')
    assert await shop.fire("Errors") == ["ben: CRITICAL, needs you"]
    (row,) = (row for row in await shop.notifications.state() if row.name == "phone and email")
    assert row.detail.startswith("A phone number of ben does not look valid for its country. It is still paged.")
    assert (await build_on_call_overview(shop.database, shop.notifications, "", shop.now)).phone_warnings == (
        row.detail,
    )


@pytest.mark.usefixtures("processes")
async def test_a_refusal_that_the_command_finds_is_shown_by_doctor_and_on_the_page(tmp_path, monkeypatch):
    (file := tmp_path / "notify.toml").write_text(f'people.ana.notify = "{ANA}"\nroutes = [{{ notify = "ana" }}]\n')
    with mock_twilio(tmp_path) as twilio:
        twilio.use(monkeypatch)
        settings = {"IC_NOTIFY_FILE": str(file), "IC_DATA_DIR": str(tmp_path / "data"), **twilio.environment}
        async with team_in(tmp_path / "data", notify_file=file) as team:
            operations = team.commander.operations
            await connect_provider(operations.personal_channels, ACCOUNT, "admin")
            twilio.outcome = unregistered
            tested = await asyncio.to_thread(run, tmp_path, "notify", "test", "ana", **settings)
            assert (tested.returncode, tested.stdout.startswith("failed     ana: SMS: ")) == (1, True)

            page = await read_page(operations, Operator("Ada", ""), "", {"tab": "people"})
            shown = page["routes_warnings"][0], page["people"][0].addresses[0].status, page["providers"][0].problem
            assert all("A2P 10DLC" in text for text in (tested.stdout, *shown))

            twilio.account["type"] = "Trial"
            first, account, *_ = await asyncio.to_thread(doctor, team.commander.settings, test="connect")
            assert (first.state, "A2P 10DLC" in first.detail, "trial account" in account.detail) == ("down", True, True)

            twilio.outcome = lambda _: {"status": "delivered"}
            first, *_ = await asyncio.to_thread(doctor, team.commander.settings, test="deliver")
            assert first.state == "ok"


async def test_the_api_does_not_call_a_page_without_a_report_delivered(shop, monkeypatch):
    monkeypatch.setattr(confirmed_sending, "MAX_WAIT_SECONDS", 0)
    request = httpx.Request("POST", "http://127.0.0.1/api/notify/test", json={"name": "ben"}, headers=ACTING)
    assert (await shop.request(request)).json() == {
        "delivered": False,
        "channels": [{"channel": "ben: twilio (1)", "failure": "", "report": "missing"}],
    }
