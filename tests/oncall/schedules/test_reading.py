"""Reading schedules from their servers: redirects, stored copies, and what `doctor` says about them."""

import json
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from pydantic import SecretStr

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.oncall.duty import calendars
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.server.cli.checks.notifications import check_notifications
from incident_commander.web.views.on_call.export import export_shift_calendar
from tests.telemetry.json_server import Reply, json_server

from .on_call_sites import Site, site
from .teams import ALWAYS, WEEKLY, event, ics, on_call_of, routes_file


@pytest.fixture
def there() -> Iterator[Site]:
    with site() as running:
        running.calendar = ics(event("ana"))
        yield running


def schedule(there: Site, path: str = "/s3cret.ics") -> str:
    return f'[schedules.shop]\nical = "{there.url}{path}"\n'


async def state(on_call: OnCall) -> tuple[tuple[str, ...], str]:
    await on_call.refresh()
    return on_call.people_of("shop", get_utc_now()), " ".join(on_call.problems("shop", get_utc_now()))


async def test_a_calendar_is_read_for_the_whole_export(tmp_path: Path, there: Site) -> None:
    late = get_utc_now() + timedelta(days=88)
    there.calendar = ics(event("ben", f"DTSTART:{late:%Y%m%dT%H}0000Z", "DURATION:PT2H"))
    on_call = on_call_of(tmp_path, schedule(there))
    await on_call.refresh()
    assert on_call.people_of("shop", late) == ("ben",)
    assert f"DTSTART:{late:%Y%m%dT%H}".encode() in export_shift_calendar(on_call, "shop", "", get_utc_now())


async def test_a_redirect_is_followed(tmp_path: Path, there: Site) -> None:
    there.redirects, there.others = {"/s3cret.ics": "/moved"}, {"/moved": ics(event("ben"))}
    assert await state(on_call_of(tmp_path, schedule(there))) == (("ben",), "")


@pytest.mark.parametrize(("to", "says"), [("/s3cret.ics", "more than 5 times"), ("ftp://127.0.0.1/x", "without HTTPS")])
async def test_a_bad_redirect_is_reported(tmp_path: Path, there: Site, to: str, says: str) -> None:
    there.redirects = {"/s3cret.ics": to}
    people, problems = await state(on_call_of(tmp_path, schedule(there)))
    assert (people, says in problems, "s3cret" in problems) == ((), True, False)


async def test_too_large_a_calendar_is_refused(tmp_path: Path, there: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(calendars, "MAX_CALENDAR_BYTES", 10)
    people, problems = await state(on_call_of(tmp_path, schedule(there)))
    assert people == ()
    assert "answered with more than" in problems


async def test_a_copy_is_used_only_if_there_is_one_from_the_same_address(tmp_path: Path, there: Site) -> None:
    await state(on_call_of(tmp_path, schedule(there)))
    there.calendar = "<html>Sign in</html>"
    restarted = on_call_of(tmp_path, schedule(there))
    people, problems = await state(restarted)
    assert (people, "Its last copy is used." in problems) == (("ana",), True)
    file = load_routing(routes_file(tmp_path, schedule(there, "/other.ics")))
    restarted.configure(file.schedules, file.people)
    people, problems = await state(restarted)
    assert (people, "There is no earlier copy" in problems, "last copy" in problems) == ((), True, False)


async def test_the_copy_of_an_earlier_version_is_used(tmp_path: Path, there: Site) -> None:
    (tmp_path / "on-call").mkdir()
    shift = {"start": "2020-01-01T00:00:00Z", "end": "2100-01-01T00:00:00Z", "names": ["x", "ben@shop.example", ""]}
    (tmp_path / "on-call" / "shop.json").write_text(json.dumps([shift]))
    there.down = True
    assert (await state(on_call_of(tmp_path, schedule(there))))[0] == ("ben",)
    assert (await state(on_call_of(tmp_path, schedule(there, "/other.ics"))))[0] == ()


async def test_the_revision_rises_only_when_the_shifts_change(tmp_path: Path, there: Site) -> None:
    on_call = on_call_of(tmp_path, schedule(there))
    await state(on_call)
    before = on_call.revision
    assert (await state(on_call), on_call.revision) == ((("ana",), ""), before)
    there.calendar = ics(event("ben"))
    assert (await state(on_call), on_call.revision) == ((("ben",), ""), before + 1)


async def test_a_second_calendar_overrides_the_first(tmp_path: Path, there: Site) -> None:
    there.calendar, there.others = ics(event("[L3] ana")), {"/swaps": ics(event("ben"))}
    on_call = on_call_of(tmp_path, f'{schedule(there)}ical_overrides = "{there.url}/swaps"')
    assert await state(on_call) == (("ben",), "")


async def test_all_pages_of_pagerduty_are_read(tmp_path: Path, there: Site) -> None:
    there.people = (*["Ben Adler"] * 100, "Ana Lopez")
    file = load_routing(routes_file(tmp_path, '[schedules.shop]\npagerduty = "PSHOP"'))
    people, problems = await state(OnCall(file.schedules, file.people, tmp_path, there.url, SecretStr("k3y")))
    assert (people, "'Ben Adler' is not in the routes file" in problems) == (("ana",), True)


async def test_a_schedule_that_no_escalation_policy_uses_is_read(tmp_path: Path, there: Site) -> None:
    there.people, there.in_policy = ("Ana Lopez",), False
    file = load_routing(routes_file(tmp_path, '[schedules.shop]\npagerduty = "PSHOP"'))
    assert await state(OnCall(file.schedules, file.people, tmp_path, there.url, SecretStr("k3y"))) == (("ana",), "")


@pytest.mark.parametrize("elsewhere", [False, True])
async def test_a_redirect_passes_credentials_only_to_the_same_server(tmp_path: Path, elsewhere: bool) -> None:
    with json_server() as first, json_server() as second:
        target = second if elsewhere else first
        moved = Reply(status=301, headers={"Location": f"{target.url}/shifts/"})
        first.answer = second.answer = lambda request: Reply(ics(event("ana"))) if request.path[-1] == "/" else moved
        address = first.url.replace("//", "//team:secret@")
        assert await state(on_call_of(tmp_path, f'[schedules.shop]\nical = "{address}/shifts"')) == (("ana",), "")
    assert ("authorization" in target.requests[-1].headers) != elsewhere


def test_a_user_named_localhost_does_not_make_an_address_local(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="must begin with https"):
        load_routing(routes_file(tmp_path, '[schedules.shop]\nical = "http://localhost:secret@calendar.example/a"'))


def doctor(folder: Path, schedules: str) -> tuple[str, str]:
    settings = Settings(data_dir=folder / "data", notify_file=routes_file(folder, schedules))
    row = next(row for row in check_notifications(settings) if row.name == "on call")
    return row.state, row.detail


@pytest.mark.parametrize(
    ("events", "paged", "says"),
    [
        ([event("ben", *ALWAYS, "STATUS:CANCELLED")], "cleo", "Nobody is on call from now"),
        ([event("On Call - Ben Adler - Shop")], "cleo", "'Ben Adler' is not in the routes file"),
        ([event("Draft", "UID:1"), event("ana")], "ana", "The event 'Draft' is skipped"),
        ([event("ana", "DTSTART;TZID=Ours:20200101T090000", "DURATION:P1D", "RRULE:FREQ=DAILY")], "ana", "is unknown"),
    ],
)
def test_doctor_names_each_problem(tmp_path: Path, there: Site, events: list[str], paged: str, says: str) -> None:
    there.calendar = ics(*events)
    found, detail = doctor(tmp_path, schedule(there))
    assert (found, f"notify {paged}" in detail, says in detail) == ("degraded", True, True)


def test_doctor_warns_of_gaps_unless_they_are_intended(tmp_path: Path) -> None:
    weekdays = WEEKLY.replace("2026-03-16", "2020-01-06") + 'hours = "Mon-Fri 09:00-17:00 UTC"'
    state, detail = doctor(tmp_path, weekdays)
    assert state == "degraded"
    assert "more gaps" in detail
    assert doctor(tmp_path, weekdays.replace("time_zone", "warn_of_gaps = false\ntime_zone"))[0] == "ok"
