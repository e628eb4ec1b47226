"""Notices about handovers and gaps: once each, also across restarts and downtime."""

from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Outbox
from incident_commander.oncall.duty.notices import send_notices
from tests.core.access.team import Team, team_in
from tests.oncall.schedules.on_call_sites import site
from tests.oncall.schedules.teams import event, ics, routes_file, utc

from .conftest import PAIR, ROTATION

ANAS_WEEK, BENS_WEEK = "2020-01-13 07:59", "2020-01-13 08:00"


async def new_messages(team: Team, at: str = "") -> dict[str, str]:
    """What a look at a time queues, by person."""
    database = team.commander.database
    async with database.read() as unit:
        before = await unit.outbox.waiting()
    await send_notices(database, team.commander.notifications, utc(at) if at else get_utc_now())
    async with database.read() as unit:
        new = [each for number, each in (await unit.outbox.waiting()).items() if number not in before]
    assert not any(each.urgent for each in new)
    return {each.deliveries[0].channel.partition(":")[0]: f"{each.subject}\n{each.body}" for each in new}


async def test_both_people_are_told_of_a_handover_once_and_with_the_open_incidents(team: Team) -> None:
    await team.incident("checkout")
    assert await new_messages(team, ANAS_WEEK) == {}
    told = await new_messages(team, BENS_WEEK)
    assert told.keys() == {"ana", "ben"}
    assert "You are on call for shop until Mon 20 Jan 09:00 CET. You take over from ana." in told["ben"]
    assert "- CRITICAL: checkoutDown on checkout (not acknowledged)" in told["ben"]
    assert "Your shift for shop has ended, and ben is on call now." in told["ana"]
    async with team_in(team.commander.settings.data_dir, notify_file=team.commander.settings.notify_file) as restarted:
        assert await new_messages(restarted, BENS_WEEK) == {}


async def test_after_a_downtime_only_the_latest_handover_is_announced(team: Team) -> None:
    await new_messages(team, ANAS_WEEK)
    assert await new_messages(team, "2020-02-04") == {}
    assert (await new_messages(team, "2020-03-10")).keys() == {"ana", "ben"}


async def test_a_notice_that_could_not_be_stored_is_sent_later(team: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    await new_messages(team, ANAS_WEEK)
    with monkeypatch.context() as broken:
        broken.delattr(Outbox, "add")
        with pytest.raises(AttributeError):
            await new_messages(team, BENS_WEEK)
    assert (await new_messages(team, BENS_WEEK)).keys() == {"ana", "ben"}


async def test_a_gap_in_the_coming_week_is_reported_once_a_day(tmp_path: Path) -> None:
    async with team_in(tmp_path / "data", notify_file=routes_file(tmp_path, f"{ROTATION}end = 2020-01-17")) as team:
        assert await new_messages(team, "2020-01-09 12:00") == {}
        assert "Nobody is on call from Fri 17 Jan 09:00 CET" in (await new_messages(team, "2020-01-10 12:00"))["ana"]
        assert await new_messages(team, "2020-01-11 11:59") == {}
        assert (await new_messages(team, "2020-01-11 12:00")).keys() == {"ana"}


async def test_a_calendar_is_not_reported_before_it_was_read_and_its_first_shift_is_no_handover(tmp_path: Path) -> None:
    with site() as there:
        there.calendar, there.down = ics(event("ana")), True
        file = routes_file(tmp_path, f'[schedules.shop]\nical = "{there.url}/s3cret"')
        async with team_in(tmp_path / "data", notify_file=file) as team:
            on_call = team.commander.notifications.routing.on_call
            assert await new_messages(team) == {}
            await on_call.refresh()
            told = await new_messages(team)
            assert (told.keys(), "answered 503" in told["ben"]) == ({"ana", "ben", "cleo"}, True)
            there.down = False
            await on_call.refresh()
            assert await new_messages(team, f"{get_utc_now() + timedelta(days=2):%F}") == {}


async def test_an_override_for_one_of_a_pair_does_not_concern_the_other(tmp_path: Path) -> None:
    pair_then_nobody = f"{PAIR}end = 2020-02-03"
    period = {"starts_at": utc("2020-01-08"), "ends_at": utc("2020-01-09")}
    override = Override(id="1", schedule="shop", person="cleo", replaces="ana", by="Ada", **period)
    async with team_in(tmp_path / "data", notify_file=routes_file(tmp_path, pair_then_nobody)) as team:
        team.commander.notifications.routing.on_call.set_overrides([override])
        await new_messages(team, "2020-01-06")
        assert "until Mon 3 Feb 09:00 CET" in (await new_messages(team, "2020-01-07"))["ben"]
        told = await new_messages(team, "2020-01-08")
        assert told.keys() == {"ana", "cleo"}
        assert "until Thu 9 Jan 01:00 CET. You take over from ana." in told["cleo"]
