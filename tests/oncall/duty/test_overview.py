"""Who is on call, through the API and as calendars."""

from datetime import datetime, timedelta
from pathlib import Path

import icalendar
import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import get_utc_now
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.duty.subscriptions import SubscriptionKeys
from incident_commander.oncall.schedules.ical_events import read_calendar_shifts
from incident_commander.oncall.schedules.ical_text import split_calendar
from incident_commander.oncall.schedules.matching import match_shifts_to_people
from incident_commander.web.ui.on_call.loading import read_page
from incident_commander.web.views.on_call.export import export_shift_calendar
from tests.core.access.team import Team, team_in
from tests.oncall.schedules.on_call_sites import calendar, site
from tests.oncall.schedules.teams import on_call_of, utc
from tests.web.api.served import assert_refused

from .conftest import PAIR, ROTATION
from .test_overrides import add


async def test_the_overview_has_now_next_the_week_and_no_secret(team: Team) -> None:
    override = (await add(team.operator)).json()
    assert "cleo would be both on call and the backup" in override.pop("warnings")[0]
    answer = await (await team.member("viewer:checkout")).get("/api/on-call")
    found = answer.json()
    (shop,) = found["schedules"]
    assert (shop["now"]["people"], shop["now"]["overridden"]) == (["cleo"], True)
    assert shop["now"]["end"] == shop["next"]["start"] == override["ends_at"]
    assert shop["week"][:2] == [shop["now"], shop["next"]]
    assert (shop["overrides"], shop["gaps"], shop["problems"]) == ([override], [], [])
    assert (found["people"][0]["name"], found["people"][0]["services"]) == ("ana", ["json"])
    assert found["changes"][0]["title"].endswith("added an override")
    assert "secret" not in answer.text
    assert "127.0.0.1:9" not in answer.text


async def test_a_subscription_opens_one_calendar_without_a_sign_in_until_it_is_reset(team: Team) -> None:
    await add(team.operator)
    found, app = (await team.operator.get("/api/on-call")).json(), team.visitor()
    url = found["people"][2]["calendar_url"]
    answer = await app.get(url)
    assert answer.headers["content-type"].startswith("text/calendar")
    assert answer.text.count("BEGIN:VEVENT") == answer.text.count("SUMMARY:On Call - cleo - shop") == 1
    for other in (url.replace("cleo", "ana"), url.replace("person=cleo", ""), url[:-1] + "é", url.partition("&")[0]):
        assert_refused(await app.get(other), 403, "key")
    assert (await app.get("/api/on-call/calendar.ics")).status_code == 401
    assert (await team.operator.post("/api/on-call/subscriptions/reset")).status_code == 204
    assert_refused(await app.get(url), 403, "key")


async def test_an_exported_schedule_is_read_back_as_the_same_shifts(team: Team) -> None:
    answer, now = await team.operator.get("/api/on-call/calendar.ics?schedule=shop"), get_utc_now()
    reading = read_calendar_shifts(split_calendar(answer.content, None, "host"), None, now)
    covers = match_shifts_to_people(reading.shifts, {"ana": (), "ben": ()}, "shop").covers
    turns = team.commander.notifications.routing.on_call.turns("shop", now, now + timedelta(days=30))[1:-1]
    assert {(each.start, each.end, each.people) for each in turns} < {(c.start, c.end, c.people) for c in covers}
    assert_refused(await team.operator.get("/api/on-call/calendar.ics?schedule=shpo"), 404, "schedule")


async def test_without_a_routes_file_there_is_nothing_to_show_or_override(tmp_path: Path) -> None:
    async with team_in(tmp_path) as team:
        found = (await team.operator.get("/api/on-call")).json()
        assert (found["has_routes_file"], found["schedules"]) == (False, [])
        assert "IC_NOTIFY_FILE" in assert_refused(await add(team.operator), 422, "schedule")["remedy"]


def running_shift(on_call: OnCall, person: str, now: datetime) -> tuple[str, datetime]:
    """The UID and the start of the shift that is running at `now`, as a calendar app reads them."""
    events = icalendar.Calendar.from_ical(export_shift_calendar(on_call, "shop", person, now)).events
    assert all(each.end > now - timedelta(days=2) for each in events)
    return next((str(each["UID"]), each.start) for each in events if each.start <= now < each.end)


@pytest.mark.parametrize(("schedule", "start"), [(ROTATION, "2020-11-09 08:00"), (PAIR, "2020-01-06 08:00")])
def test_a_running_shift_keeps_its_uid_and_start(tmp_path: Path, schedule: str, start: str) -> None:
    on_call = on_call_of(tmp_path, schedule)
    ((_, began),) = {running_shift(on_call, "ana", utc(f"2020-11-{day} 12:00")) for day in (10, 12, 15)}
    assert began == utc(start)


async def test_a_running_shift_keeps_its_uid_when_the_event_before_it_is_no_longer_read(tmp_path: Path) -> None:
    now, seen = get_utc_now(), set()
    shifts = [("ana", now - timedelta(hours=hours)) for hours in (25, 1)]
    with site() as there:
        on_call = on_call_of(tmp_path, f'[schedules.shop]\nical = "{there.url}/shop"')
        for there.calendar in (calendar(*shifts), calendar(shifts[1])):
            await on_call.refresh()
            seen.add(running_shift(on_call, "ana", now))
    assert len(seen) == 1


async def test_the_secret_of_an_earlier_version_is_encrypted_and_its_addresses_keep_working(team: Team) -> None:
    database, name, secret = team.commander.database, "on-call subscriptions", "5e" * 32
    async with database.write() as unit:
        await unit.values.put(name, {"secret": secret})
    url = f"/api/on-call/subscription.ics?schedule=shop&key={SubscriptionKeys(secret).of('shop', '')}"
    assert [(await team.visitor().get(url)).status_code for _ in range(2)] == [200, 200]
    async with database.write() as unit:
        assert secret not in str(await unit.values.get(name))
        await unit.values.put(name, {"encrypted": "damaged"})
    assert_refused(await team.visitor().get(url), 403, "key")
    renewed = (await team.operator.get("/api/on-call")).json()["schedules"][0]["calendar_url"]
    assert (await team.visitor().get(renewed)).status_code == 200


async def test_a_revocation_ends_the_persons_subscriptions_and_the_shared_ones_for_good(team: Team) -> None:
    async def copy_url(reader):
        return (await reader.get("/api/on-call")).json()["schedules"][0]["calendar_url"]

    readers = [await team.member("viewer", "Eve"), team.operator, await team.member("viewer", "Dee")]
    urls = [await copy_url(reader) for reader in readers]
    assert [(await team.visitor().get(url)).status_code for url in urls] == [200, 200, 200]
    (await team.operator.delete("/api/people/Eve")).raise_for_status()
    assert [(await team.visitor().get(url)).status_code for url in urls] == [403, 403, 200]
    urls += [await copy_url(await team.member("viewer", "Eve")), await copy_url(team.operator)]
    assert [(await team.visitor().get(url)).status_code for url in urls] == [403, 403, 200, 200, 200]


async def test_a_revoked_person_is_marked_wherever_they_are_scheduled(team: Team) -> None:
    await team.member("responder", "Ana")
    (await team.operator.delete("/api/people/Ana")).raise_for_status()
    found = (await team.operator.get("/api/on-call")).json()
    (shop,) = found["schedules"]
    assert (shop["revoked"], found["people"][0]["revoked"]) == (["ana"], True)
    assert all(("ana" in turn["people"]) == ("revoked" in turn) for turn in shop["two_weeks"])
    assert found["unreachable"][0].startswith("The access of ana was revoked")
    assert "On Call - ana (revoked) - shop" in (await team.operator.get("/api/on-call/calendar.ics")).text
    page = await read_page(team.commander.operations, Operator("Ada", ""), "", {})
    assert "ana (revoked)" in [bar.turn.who for bar in page["schedules"][0].shifts]
    assert "The access of ana was revoked, so pages skip them." in (await add(team.operator, person="ana")).text


async def test_an_overrides_reason_is_shown_only_to_those_who_may_add_one(team: Team) -> None:
    (await add(team.operator, reason="Ana is ill")).raise_for_status()
    readers = [await team.member(role, role) for role in ("viewer", "responder:checkout", "responder")]
    assert ["is ill" in (await reader.get("/api/on-call")).text for reader in readers] == [False, False, True]
    visitor = Operator("", "", Rights.of(["viewer"], {}))
    assert "is ill" not in str(await read_page(team.commander.operations, visitor, "", {}))
