"""A restore works at the first attempt, says what it brings back, and destroys nothing."""

import asyncio
import shutil
from datetime import timedelta
from pathlib import Path
from zipfile import ZipFile

import pytest

from incident_commander.core.configuration.secret_key import LEDGER_FILE
from incident_commander.core.settings import Settings
from incident_commander.server.operating.backup.keys_file import read_keys
from incident_commander.server.operating.backup.placing import Placement
from tests.core.store.databases import Home, connected, tamper

from ..test_broken_parts import until
from .conftest import install, lose_server, server, start_and_stop
from .requests import read_health, send, send_alert

pytestmark = pytest.mark.usefixtures("installed", "long_computation")
SECRET = "a secret of at least thirty-two characters"


def home():
    return Home(Settings().resolved_database_url(), Path("data/keys", LEDGER_FILE))


def test_a_new_server_that_has_started_once_is_restored_at_the_first_attempt(command, inbox, new_url, monkeypatch):
    start_and_stop()
    assert command("backup", "backup.zip")[0] == 0
    lose_server()
    monkeypatch.setenv("IC_DATABASE_URL", new_url())
    start_and_stop()
    own_key = Path("data/keys", LEDGER_FILE).read_bytes()

    status, output = command("restore", "backup.zip")

    assert status == 0, output
    assert "the account dan (admin), with 1 invitation" in output
    assert 'the API token "deploy script" of dan' in output
    assert "the alert secret of Setup" in output
    assert [file.read_bytes() for file in Path("data").glob(f"before-restore-*/keys/{LEDGER_FILE}")] == [own_key]
    assert "the kill switch is on" in command("kill-switch")[1]

    async def page():
        async with server() as serving:
            assert (await send_alert(serving)).status_code == 200
            await until(lambda: any(b"DiskFull" in body for body in inbox[1]))
            assert not {"restore", "voters"} & (await read_health(serving)).keys()
            refusal = await asyncio.to_thread(command, "restore", "backup.zip", "--replace")
            assert (refusal[0], "stop all workers" in refusal[1]) == (2, True)
            elsewhere = {"IC_DATA_DIR": "elsewhere", "IC_DATABASE_URL": serving.settings.resolved_database_url()}
            assert "stop all workers" in (await asyncio.to_thread(command, "restore", "backup.zip", **elsewhere))[1]

    asyncio.run(page())
    assert "is not empty" in command("restore", "backup.zip")[1]
    status, output = command("restore", "backup.zip", "--replace")
    assert (status, "Nothing was deleted" in output) == (0, True), output


def test_a_backup_alone_has_no_private_key_and_a_keys_file_is_never_overwritten(command, inbox):
    start_and_stop()
    assert "backup.keys.json" in command("backup", "backup.zip")[1]
    private = read_keys(Path("backup.keys.json"))
    assert private.keys() == {file.name for file in Path("data/keys").glob("*.pem")}
    with ZipFile("backup.zip") as backup:
        content = b"".join(map(backup.read, backup.namelist()))
    assert not any(secret in content for secret in (*private.values(), b"hunter2"))
    assert Path("backup.keys.json").stat().st_mode & 0o077 == 0
    assert command("backup", "second.zip", "--keys", "backup.keys.json")[0] == 0

    lose_server()
    asyncio.run(install(inbox[0]))
    assert command("backup", "third.zip", "--keys", "backup.keys.json")[0] == 2
    assert (read_keys(Path("backup.keys.json")), Path("third.zip").exists()) == (private, False)


def test_a_backup_is_restored_however_it_was_packed_or_renamed(command):
    command("backup", "backup.zip")
    shutil.unpack_archive("backup.zip", "Downloads/backup 2")
    for extra in ("__MACOSX/backup 2/._manifest.json", "backup 2/.DS_Store", "backup 2/keys/._a.pub"):
        Path("Downloads", extra).parent.mkdir(parents=True, exist_ok=True)
        Path("Downloads", extra).write_bytes(b"\0\5\26\7")
    shutil.make_archive("again", "zip", "Downloads")
    Path("both").mkdir()
    for name in ("backup.zip", "backup.keys.json"):
        shutil.copy(name, "both")
    shutil.make_archive("apart/both", "zip", ".", "both")
    shutil.copy("backup.zip", "apart/alone.zip")
    shutil.copy("backup.keys.json", "Downloads/backup.keys (1).json")

    for number, arguments in enumerate(
        (["again.zip"], ["Downloads/backup 2"], ["apart/both.zip"], ["apart/alone.zip", "--keys", "backup.keys.json"])
    ):
        status, output = command("restore", *arguments, "--into", f"new{number}")
        assert (status, "The keys came from" in output) == (0, True), output

    rows = Path("Downloads/backup 2/database.ndjson")
    rows.write_bytes(b"".join(rows.read_bytes().splitlines(keepends=True)[:-1]))
    assert "is damaged or incomplete" in command("restore", "Downloads", "--into", "cut")[1]


def test_a_backup_with_its_keys_inside_is_restored(command):
    """Versions up to 0.7 wrote it so."""
    command("backup", "backup.zip", "--keys", "elsewhere/keys.json")
    shutil.unpack_archive("backup.zip", "old")
    shutil.copytree("data/keys", "old/keys", dirs_exist_ok=True)
    manifest = Path("old/manifest.json")
    manifest.write_text(manifest.read_text().replace(',\n "has_keys_file": true', ""))
    lose_server()
    status, output = command("restore", shutil.make_archive("old", "zip", "old"))
    assert (status, "The keys came from the backup itself" in output) == (0, True), output


@pytest.mark.parametrize("step", ["_move_workflows", "_place_keys"])
def test_an_interrupted_restore_can_be_run_again(command, new_url, monkeypatch, step):
    command("backup", "backup.zip")
    lose_server()
    monkeypatch.setenv("IC_DATABASE_URL", new_url())
    start_and_stop()
    finish = getattr(Placement, step)

    def interrupt(*arguments):
        finish(*arguments)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(Placement, step, interrupt)
        assert command("restore", "backup.zip")[0] == 130
    assert command("restore", "backup.zip")[0] == 0
    assert "dan" in command("people", "list")[1]


def test_without_the_keys_everything_else_is_restored_and_later_tampering_is_found(
    command, inbox, new_url, monkeypatch
):
    async def use():
        async with server() as serving:
            await send_alert(serving)
            ends_at = (serving.database.now() + timedelta(hours=1)).isoformat()
            silence = {"matchers": ['dsn="postgres://app:pw@db"'], "reason": "A move", "ends_at": ends_at}
            assert (await send(serving, "POST", "/api/silences", silence)).is_success

    asyncio.run(use())
    command("backup", "backup.zip")
    with connected(home()) as connection:
        events = connection.exec_driver_sql("SELECT * FROM ledger_events ORDER BY sequence").all()
    lose_server()
    Path("backup.keys.json").unlink()
    monkeypatch.setenv("IC_DATABASE_URL", new_url())

    status, output = command("restore", "backup.zip")

    assert status == 0, output
    for lost in ("The on-call routes", "The alert secret has changed", "The silences with conditions"):
        assert lost in output
    assert f"The first {len(events)} were restored without their key" in command("ledger", "verify")[1]
    with connected(home()) as connection:
        assert (
            connection.exec_driver_sql("SELECT * FROM ledger_events ORDER BY sequence").all()[: len(events)] == events
        )
    monkeypatch.setenv("IC_NOTIFY_URLS", f'["json://127.0.0.1:{inbox[0]}/variable"]')

    async def go_on():
        async with server() as serving:
            (incident,) = (await send(serving, "GET", "/api/incidents")).json()["incidents"]
            path = f"/api/incidents/{incident.get('incident', incident)['id']}"
            for readable in (path, f"{path}/timeline", "/api/silences"):
                assert (await send(serving, "GET", readable)).status_code == 200
            await until(lambda: any(b"lost its keys" in body for body in inbox[1]))
            failing = {name: row for name, row in (await read_health(serving)).items() if row["state"] == "degraded"}
            assert "The on-call routes" in failing["restore"]["detail"]
            assert not any("decrypted" in row["detail"] for row in failing.values())

    asyncio.run(go_on())
    tamper(home(), [("UPDATE ledger_events SET actor = 'eve' WHERE sequence = 2", ())])
    assert "the first bad event is 2" in command("ledger", "verify")[1]


def test_a_new_key_does_not_hide_a_cut_ledger(command):
    tamper(home(), [("DELETE FROM ledger_events WHERE sequence = (SELECT max(sequence) FROM ledger_events)", ())])
    command("backup", "backup.zip")
    status, output = command("restore", "backup.zip", "--without-keys", "--into", "new")
    assert (status, "the tail is cut off" in output) == (1, True), output


def test_a_secret_key_is_not_written_down_and_is_given_up_only_on_request(command, inbox, monkeypatch):
    lose_server()
    with monkeypatch.context() as patch:
        patch.setenv("IC_SECRET_KEY", SECRET)
        asyncio.run(install(inbox[0]))
        assert "only with IC_SECRET_KEY" in command("backup", "backup.zip")[1]
    assert list(Path().glob("*.json")) == []
    lose_server()
    start_and_stop()

    for other in ({}, {"IC_SECRET_KEY": SECRET.upper()}):
        assert "set IC_SECRET_KEY as it was" in command("restore", "backup.zip", **other)[1]
    assert "The keys came from IC_SECRET_KEY" in command("restore", "backup.zip", IC_SECRET_KEY=SECRET)[1]
    with monkeypatch.context() as patch:
        patch.setenv("IC_SECRET_KEY", SECRET)
        start_and_stop()
    monkeypatch.setenv("IC_SECRET_KEY", SECRET.upper())
    assert command("restore", "backup.zip", "--without-keys", "--replace")[0] == 0

    async def start():
        async with server() as serving:
            assert "voters" not in await read_health(serving)

    asyncio.run(start())


def test_health_warns_of_the_keys_until_a_copy_is_confirmed_and_a_new_installation_has_no_warning(command):
    async def check():
        async with server() as serving:
            row = (await read_health(serving))["copy of the keys"]
            assert (row["state"], "Warning" in row["detail"]) == ("off", True)
            assert (await asyncio.to_thread(command, "backup", "--confirm-keys"))[0] == 0
            assert (await read_health(serving))["copy of the keys"]["state"] == "ok"
        lose_server()
        async with server() as serving:
            assert not {"copy of the keys", "daily copies"} & (await read_health(serving)).keys()

    asyncio.run(check())
