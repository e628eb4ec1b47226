"""Who is on call, through the API and as calendars."""

from datetime import timedelta
from pathlib import Path

from incident_commander.domain.base import utc_now
from incident_commander.paging.schedules.ical_events import shifts_in
from incident_commander.paging.schedules.ical_text import split_calendar
from incident_commander.paging.schedules.matching import matched
from tests.access.team import Team, team_in
from tests.api.served import assert_refused

from .conftest import APPRISE
from .test_overrides import add

pytestmark = APPRISE


async def test_the_overview_has_now_next_the_week_and_no_secret(team: Team) -> None:
    override = (await add(team.operator)).json()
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
    answer, now = await team.operator.get("/api/on-call/calendar.ics?schedule=shop"), utc_now()
    reading = shifts_in(split_calendar(answer.content, None, "host"), None, now)
    covers = matched(reading.shifts, {"ana": (), "ben": ()}, "shop").covers
    turns = team.commander.notifications.routing.on_call.turns("shop", now, now + timedelta(days=30))[1:-1]
    assert {(each.start, each.end, each.people) for each in turns} < {(c.start, c.end, c.people) for c in covers}
    assert_refused(await team.operator.get("/api/on-call/calendar.ics?schedule=shpo"), 404, "schedule")


async def test_without_a_routes_file_there_is_nothing_to_show_or_override(tmp_path: Path) -> None:
    async with team_in(tmp_path) as team:
        found = (await team.operator.get("/api/on-call")).json()
        assert (found["has_routes_file"], found["schedules"]) == (False, [])
        assert "IC_NOTIFY_FILE" in assert_refused(await add(team.operator), 422, "schedule")["remedy"]
