"""Each reader sees their own time zone, and nothing that is stored or sent depends on it."""

import asyncio
import json
import re
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.texts.reader_zone import get_reader_zone, use_reader_zone
from incident_commander.oncall.schedules.wording import format_schedule_time
from incident_commander.oncall.silences import list_silences
from incident_commander.web.ui import services
from incident_commander.web.ui.live import Broadcaster
from incident_commander.web.ui.on_call.times import localise_shift_times
from incident_commander.web.ui.operator import run_control
from incident_commander.web.views.local_times import localise_view_times
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.running import REPOSITORY
from tests.web.ui.doubles import RecordedSockets
from tests.web.ui.test_confirmations import run, signed_in
from tests.web.ui.test_operator import Session
from tests.web.views.addresses import INCIDENT_VIEWS
from tests.web.views.pages.test_handling import alert, fire

KOLKATA = ZoneInfo("Asia/Kolkata")
WRITTEN = "deployed at 14:03 UTC"


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        services.provide_services(services.Services(team.commander.operations, None))
        services.provide_access(team.commander.permission)
        yield team
        services.provide_services(None)


async def test_readers_in_two_zones_get_their_own_times_and_the_same_words_of_people(team):
    incident, state = await team.incident("checkout"), await signed_in()
    await run(state, do="note", incident=incident, text=WRITTEN)
    await run(state, do="snooze", incident=incident, lasts="1 hour")
    await team.commander.operations.trust.throw_kill_switch(True, "Ada", WRITTEN)
    async with team.commander.database.read() as unit:
        until = (await unit.incidents.get(incident)).snoozed_until
    sockets = RecordedSockets()
    live = Broadcaster(sockets, Pages(team.commander.operations, None))
    for zone in (KOLKATA, UTC):
        await live.show(str(zone), PageAddress("incident", incident, "timeline", zone=zone), "")
    for zone, name in ((KOLKATA, "IST"), (UTC, "UTC")):
        browser = sockets.browsers[str(zone)]
        assert f"Snoozed until {until.astimezone(zone):%Y-%m-%d %H:%M:%S} {name}" in json.dumps(browser)
        assert browser["kill_switch"]["at"].endswith(name)
        assert json.dumps(browser).count(WRITTEN) == 2


async def test_an_alerts_own_words_are_shown_unchanged_on_every_tab(team):
    incident = await fire(team, alert("Slow", "shop", annotations={"summary": WRITTEN}))
    pages = Pages(team.commander.operations, None)
    with use_reader_zone(KOLKATA):
        views = [await pages.page(PageAddress("incident", incident, tab)) for tab in INCIDENT_VIEWS]
        shown = str(
            localise_view_times([*views, await pages.page(PageAddress("list")), await pages.dashboard()], get_utc_now())
        )
    assert WRITTEN in shown
    assert "deployed at 19:33" not in shown


async def test_a_maintenance_window_is_typed_and_confirmed_in_the_readers_zone_and_stored_in_utc(team):
    state, day = await signed_in(), (datetime.now(UTC) + timedelta(days=3)).date()
    window = {"from": f"{day}T10:00", "until": f"{day}T12:00", "zone": "Asia/Kolkata"}
    with use_reader_zone(KOLKATA):
        await run(state, do="silence", service="checkout", reason="maintenance", **window)
    async with team.commander.database.read() as unit:
        (silence,) = await list_silences(unit, datetime.now(UTC))
    assert (silence.starts_at.isoformat(), f"{silence.ends_at:%H:%M}") == (f"{day}T04:30:00+00:00", "06:30")
    assert state.notice.endswith("12:00 IST.")


async def test_an_action_and_the_tasks_that_it_starts_run_in_utc(team):
    state, zones = await signed_in(), []

    async def started():
        zones.append(get_reader_zone())

    async def work(operations, by):
        await asyncio.create_task(started())
        return ""

    with use_reader_zone(KOLKATA):
        await run_control(Session(state), "control", work)
    assert zones == [UTC]


def test_only_the_pages_know_the_readers_zone():
    package = REPOSITORY / "incident_commander"
    # Looking up a zone that a request names does not involve the reader's zone.
    uses_readers_zone = re.compile(r"reader_zone import (?!(?:find|parse)_time_zone\n)")
    users = (each for each in package.rglob("*.py") if uses_readers_zone.search(each.read_text("utf-8")))
    assert {each.relative_to(package).parts[:2] for each in users} == {("web", "ui"), ("web", "views")}


def test_a_warning_about_a_schedule_is_converted_unless_its_zone_is_ambiguous():
    now, dublin = datetime(2026, 7, 6, 8, tzinfo=UTC), ZoneInfo("Europe/Dublin")
    warning = f"Nobody is on call from {format_schedule_time(now, dublin)} on."
    with use_reader_zone(ZoneInfo("America/Los_Angeles")):
        assert localise_shift_times(warning, [dublin], now) == "Nobody is on call from Mon 6 Jul 01:00 PDT on."
        assert localise_shift_times(warning, [dublin, KOLKATA], now) == "Nobody is on call from Mon 6 Jul 09:00 IST on."
