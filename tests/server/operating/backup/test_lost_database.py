"""SQLite is copied every day, and a used data folder with an empty database never accepts an alert in silence."""

import asyncio
import gzip
import os
import shutil
import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.configuration.stored import SavedSections, write_sections
from incident_commander.core.settings import Settings
from incident_commander.core.store import DatabaseLost, upgrade_schema
from incident_commander.server.composition import build_commander, open_worker
from incident_commander.server.operating.backup import copying, daily_copies
from incident_commander.server.operating.backup.daily_copies import CopyFailed, list_copies, prune_copies, write_copy

from ..test_broken_parts import until
from .conftest import lose_server, remove_database, server, start_and_stop
from .requests import read_health, send, send_alert

pytestmark = pytest.mark.usefixtures("installed", "long_computation")
DATABASE = Path("data/incident-commander.db")
NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)


def copy_at(moment, restored_at=None):
    copy = write_copy(Settings(), DATABASE, moment, threading.Event())
    prune_copies(Settings(), copy, restored_at)
    return copy


def run_without_copies():
    start_and_stop()
    shutil.rmtree("data/daily-copies", ignore_errors=True)


def empty_database_and_add_damaged_copy():
    remove_database()
    DATABASE.touch()
    Path("data/daily-copies/2999-01-01-000000-00000000.db.gz").write_bytes(gzip.compress(b"SQLite format 3\0" * 99))


async def try_alert(serving):
    """Return an alert's outcomes, or None if its sender must retry because a new connection found no tables."""
    answer = await send_alert(serving)
    return None if answer.status_code == 503 else answer.raise_for_status().json()["outcomes"]


async def reports_lost_file(serving):
    return "database file" in await read_health(serving)


async def test_a_lost_database_is_replaced_by_a_copy_that_has_the_latest_revocation(command, inbox):
    async with server() as serving:
        await until(lambda: list_copies(Settings()))
        (first,) = list_copies(Settings())
        assert (await send(serving, "POST", "/api/people", {"name": "eve", "roles": ["viewer"]})).is_success
        await until(lambda: first not in list_copies(Settings()))
        (second,) = list_copies(Settings())
        assert (await send(serving, "DELETE", "/api/people/eve")).is_success
        await until(lambda: second not in list_copies(Settings()))
        assert (await read_health(serving))["daily copies"]["state"] == "ok"
    empty_database_and_add_damaged_copy()

    async with server() as serving:
        assert (await send_alert(serving)).status_code == 200
        await until(lambda: any(b"DiskFull" in body for body in inbox[1]))
        await until(lambda: any(b"lost its database" in body for body in inbox[1]))
        assert (await send(serving, "GET", "/api/kill-switch")).json()["on"]
        assert "eve\trevoked" in (await asyncio.to_thread(command, "people", "list"))[1]
    async with server() as serving:
        assert "revoked since then work again" in (await read_health(serving))["restore"]["detail"]
        await send(serving, "PUT", "/api/kill-switch", {"on": False, "reason": "Reviewed"})
        assert "restore" not in await read_health(serving)
    assert sum(b"lost its database" in body for body in inbox[1]) == 1


@pytest.mark.parametrize("is_noticed_before_stop", [True, False])
async def test_an_alert_that_is_accepted_after_the_file_was_deleted_survives_the_restart(
    monkeypatch, is_noticed_before_stop
):
    if not is_noticed_before_stop:
        monkeypatch.setattr(copying, "PAUSE_FACTOR", 10**6)
    async with server() as serving:
        await until(lambda: list_copies(Settings()))
        remove_database()
        (outcome,) = await until(lambda: try_alert(serving))
        if is_noticed_before_stop:
            await until(lambda: reports_lost_file(serving))

    async with server() as serving:
        assert (await send(serving, "GET", f"/api/incidents/{outcome['incident_id']}")).status_code == 200
        assert not await reports_lost_file(serving)


@pytest.mark.parametrize("has_tables", [False, True])
def test_without_a_copy_senders_get_503_until_somebody_decides(command, new_url, monkeypatch, has_tables):
    run_without_copies()
    remove_database()
    monkeypatch.setenv("IC_DATABASE_URL", new_url())
    if has_tables:
        upgrade_schema(Settings().resolved_database_url())
    Path("team.toml").write_text('[[routes.routes]]\nnotify = "json://127.0.0.1:1"')
    for arguments in (["migrate"], ["init"], ["people", "list"], ["config", "apply", "team.toml", "--yes"]):
        status, output = command(*arguments)
        assert (status != 0, "migrate --start-empty" in output) == (True, True), output

    async def refuse():
        serving = build_commander(Settings())
        for starting in (server(), open_worker(serving)):
            with pytest.raises(DatabaseLost):
                await starting.__aenter__()
        for answer in (await send_alert(serving), await send(serving, "GET", "/health/ready")):
            assert (answer.status_code, "incident-commander restore" in answer.text) == (503, True), answer.text

    asyncio.run(refuse())
    assert command("migrate", "--start-empty")[0] == 0
    start_and_stop()
    assert command("kill-switch")[1] == "the kill switch is off\n"


def test_routes_from_variables_keep_paging_and_the_admins_are_told(inbox, monkeypatch):
    run_without_copies()
    remove_database()
    monkeypatch.setenv("IC_NOTIFY_URLS", f'["json://127.0.0.1:{inbox[0]}"]')

    async def page():
        async with server() as serving:
            assert (await send_alert(serving)).status_code == 200
            await until(lambda: any(b"DiskFull" in body for body in inbox[1]))
            await until(lambda: any(b"started with an empty one" in body for body in inbox[1]))
            assert (await read_health(serving))["restore"]["state"] == "degraded"

    asyncio.run(page())


def test_a_first_start_that_was_killed_is_no_loss():
    remove_database()  # The keys are there, but no server has finished starting.
    DATABASE.touch()
    start_and_stop()
    lose_server()
    start_and_stop()
    start_and_stop()


@pytest.mark.usefixtures("processes")
def test_doctor_reports_old_copies_and_a_lost_database(command):
    copy_at(datetime.now(UTC) - timedelta(days=3))
    assert "degraded  daily copies" in command("doctor")[1]
    remove_database()
    status, output = command("doctor")
    assert (status, "the database is empty" in output, DATABASE.exists()) == (1, True, False)


def test_restore_accepts_a_daily_copy_which_has_no_key_for_actions(command, new_url, monkeypatch):
    async def save_key():
        database = build_database(Settings())
        async with database.keep_open(), database.write() as unit:
            await write_sections(database, unit, SavedSections(keys_for_actions={"act": "a"}))

    asyncio.run(save_key())
    copy = copy_at(NOON)
    assert b"keys for actions" not in gzip.decompress(copy.path.read_bytes())
    status, output = command("restore", str(copy.path), IC_DATA_DIR="new", IC_DATABASE_URL=new_url())
    assert (status, "2026-03-01 12:00:00" in output, "The keys came from" in output) == (0, True, True), output


def test_one_copy_a_day_is_kept_within_the_limits(monkeypatch):
    for hours in range(0, 7 * 24, 12):
        newest = copy_at(NOON + timedelta(hours=hours))
    assert [copy.made_at.day for copy in list_copies(Settings())] == [8, 7, 6, 5, 4]

    later = newest.made_at + timedelta(hours=2)
    copy_at(later, restored_at=later - timedelta(hours=1))
    assert newest in list_copies(Settings())

    share = newest.path.stat().st_size / shutil.disk_usage("data").total
    monkeypatch.setattr(daily_copies, "MAX_DISK_SHARE", 2.5 * share)
    copy_at(NOON + timedelta(days=9))
    assert len(kept := list_copies(Settings())) == 2
    monkeypatch.setattr(daily_copies, "MAX_DISK_SHARE", share / 2)
    Path("data/daily-copies/.1-1.db").write_text("left by a killed process")
    with pytest.raises(CopyFailed, match="Enlarge the disk"):
        copy_at(NOON + timedelta(days=10))
    assert set(Path("data/daily-copies").resolve().iterdir()) == {copy.path for copy in kept}


async def test_no_copy_is_begun_on_a_nearly_full_disk_and_health_says_so(monkeypatch):
    monkeypatch.setattr(daily_copies, "MIN_FREE_BYTES", 10**18)
    async with server() as serving:
        await until(lambda: "daily copies" in serving.leadership.problems)
        row = (await read_health(serving))["daily copies"]
    assert (row["state"], "more free space" in row["detail"]) == ("degraded", True)
    assert os.listdir("data/daily-copies") == []
