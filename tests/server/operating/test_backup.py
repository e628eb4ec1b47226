"""Backups are tried by restoring them."""

import asyncio
import json
import os
import re
from pathlib import Path
from zipfile import ZipFile

import pytest

from incident_commander.core.release import RELEASE
from incident_commander.core.store import describe_database_url
from incident_commander.core.store.dialect import create_migration_engine
from tests.core.store.databases import Home, sqlite_home
from tests.incidents.serving import commander, ended, post
from tests.running import REPOSITORY

from .commands import Command

ELSEWHERE = {"IC_DATA_DIR": "other", "IC_DATABASE_URL": "", "IC_ARCHIVE_DIR": ""}


def rows(path: str) -> list[bytes]:
    with ZipFile(path) as backup:
        return sorted(backup.read("database.ndjson").splitlines())


@pytest.mark.usefixtures("processes")
def test_a_restored_installation_has_every_row_goes_on_and_keeps_its_files_private(
    command: Command, restored: str
) -> None:
    assert command("backup", "backups/second.zip")[0] == 0
    added = set(rows("backups/second.zip")) - set(rows("first.zip"))  # the restore's own events, and its values
    changed = set(rows("first.zip")) - set(rows("backups/second.zip"))
    names = {line["row"].get("name", line["table"]) for line in map(json.loads, changed)}
    assert names <= {"ledger_head", "ledger/checkpoint", "changed"}
    assert sum(b'"table":"ledger_events"' in row for row in added) == 2

    async def go_on() -> str:
        async with commander(Home(restored, Path(".data/key"))) as serving:
            await post(serving, {"alertname": "New", "service": "new"})
            (incident,) = await post(serving, {"alertname": "mail", "service": "mail"}, status="resolved")
            return (await ended(serving, incident)).incident.status

    assert asyncio.run(go_on()) == "closed"
    assert command("ledger", "archive", "--days", "0")[0] == 0
    assert [path for path in Path().rglob("*") if path.stat().st_mode & 0o077] == []
    assert command("backup", "third.zip")[0] == 0
    assert command("restore", "third.zip", **ELSEWHERE)[0] == 0
    assert command("ledger", "verify", "--archive", **ELSEWHERE)[0] == 0


def test_events_from_before_a_lost_key_can_be_archived(command: Command, history: dict[str, str]) -> None:
    command("backup", "backup.zip", **history)
    assert command("restore", "backup.zip", "--without-keys")[0] == 0
    assert "archived 2 incident(s)" in command("ledger", "archive", "--days", "0")[1]
    assert command("ledger", "verify", "--archive")[0] == 0


def copy_with_release(source: str, target: str, release: dict[str, str] | None) -> None:
    with ZipFile(source) as original, ZipFile(target, "w") as copy:
        for name in set(original.namelist()) - {"release.json"}:
            copy.writestr(name, original.read(name))
        if release:
            copy.writestr("release.json", json.dumps(release))


def test_a_backup_records_the_version_that_made_it_and_older_backups_are_restored(
    command: Command, history: dict[str, str]
) -> None:
    assert f"made by version {RELEASE}." in command("backup", "now.zip", **history)[1]
    copy_with_release("now.zip", "later.zip", {"version": "9.0.0", "commit": "1a2b3c4d" * 5, "new": "field"})
    copy_with_release("now.zip", "older.zip", None)
    for name, says in (
        ("now", f"made by version {RELEASE}."),
        ("later", "made by version 9.0.0 (commit 1a2b3c4d)."),
        ("older", "does not record which version made it"),
    ):
        status, output = command("restore", f"{name}.zip", "--into", name)
        assert (status, says in output) == (0, True), output


def test_nothing_is_overwritten_and_a_wrong_file_or_key_changes_nothing(command: Command, restored: str) -> None:
    whole = Path("first.zip").read_bytes()
    Path("cut.zip").write_bytes(whole[:-200])
    Path("flipped.zip").write_bytes(whole[:500] + bytes(50) + whole[550:])
    Path("notes.txt").write_text("Not a backup")
    for arguments, settings, says in (
        (("backup", "first.zip"), {}, "exists already"),
        (("restore", "first.zip"), {}, "is not empty"),
        (("restore", "first.keys.json"), ELSEWHERE, "holds only the keys"),
        (("restore", "notes.txt"), ELSEWHERE, "is not a backup"),
        (("restore", "first.zip", "--keys", "notes.txt"), ELSEWHERE, "notes.txt is damaged, or holds the keys of"),
        (("backup", "new.zip", "--keys", "notes.txt"), {}, "does not hold these keys"),
        (("restore", "cut.zip"), ELSEWHERE, "is damaged"),
        (("restore", "flipped.zip"), ELSEWHERE, "is damaged"),
        (("restore", "none.zip"), ELSEWHERE, "there is no file or folder none.zip"),
        (("restore", "first.zip"), {**ELSEWHERE, "IC_SECRET_KEY": "x" * 32}, "IC_SECRET_KEY does not match"),
    ):
        status, output = command(*arguments, **settings)
        assert (status, says in output) == (2, True), output
    assert not Path("other").exists()


def test_restoring_over_a_damaged_database_names_that_file(command: Command, restored: str) -> None:
    Path("other").mkdir()
    damaged = sqlite_home(Path("other").resolve())
    os.truncate("other/app.db", Path("other/app.db").stat().st_size // 2)
    status, output = command("restore", "first.zip", IC_DATABASE_URL=damaged.url)
    assert status == 2
    assert "other/app.db cannot be used: database disk image is malformed; the runbook explains" in output
    assert command("restore", "first.zip", "--replace", IC_DATABASE_URL=damaged.url)[0] == 0
    assert len(list(Path("other").glob("before-restore-*/app.db"))) == 1


def test_an_unknown_table_is_backed_up_and_a_newer_schema_is_refused(command: Command, restored: str, monkeypatch):
    # The worker would leave this test's captured stream in the log handlers of later tests.
    monkeypatch.setattr("incident_commander.server.cli.worker.configure_logs", lambda _: None)
    with create_migration_engine(restored).begin() as connection:
        connection.exec_driver_sql("CREATE TABLE later AS SELECT 7 AS answer")
        connection.exec_driver_sql("UPDATE alembic_version SET version_num = '9999'")
    command("backup", "newer.zip")
    assert b'{"table":"later","row":{"answer":7}}' in rows("newer.zip")
    starts = (command(*arguments) for arguments in (["worker"], ["up"], ["migrate"], ["ledger", "verify"]))
    for status, output in (*starts, command("restore", "newer.zip", **ELSEWHERE)):
        assert (status, "from a newer version (schema 9999)" in output) == (2, True), output
    status, output = command("doctor")
    assert (status, "from a newer version" in " ".join(output.split())) == (1, True), output
    assert command("restore", "first.zip", **ELSEWHERE)[0] == 0


def test_the_documented_drill_verifies_the_restored_copy_and_not_the_live_database(
    command: Command, restored: str
) -> None:
    page = (REPOSITORY / "docs" / "running" / "operating.md").read_text()
    (drill,) = re.findall(r"```\n(incident-commander backup.*?)```", page, flags=re.DOTALL)
    first, last = (line.split()[1:] for line in drill.splitlines())
    assert command(*first)[0] == 0
    at_backup = re.findall("valid: .*", command("ledger", "verify")[1])
    assert command("kill-switch", "on", "--reason", "the live ledger goes on")[0] == 0
    status, output = command(*last)
    assert (status, re.findall("valid: .*", output)) == (0, at_backup), output
    assert f"to sqlite {Path('restored').resolve()}" in output
    assert f"checked {describe_database_url(restored)}" in command("ledger", "verify")[1]
