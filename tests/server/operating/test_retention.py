"""Old incidents leave the database, and the ledger still reveals every change."""

import asyncio
import gzip
import json
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import Mock

import pytest
from sqlalchemy.exc import DatabaseError

from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.store.dialect import open_database_snapshot
from incident_commander.core.store.upkeep.archive import Archive
from incident_commander.incidents.impact.periods import ALL, parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.incidents.summaries.storage import has_expired_summary, store_summary
from incident_commander.server.operating import retention
from tests.core.store.databases import NOON, Home, new_event, opened, tamper
from tests.core.store.databases import incident as build_incident
from tests.incidents.impact.test_figures import values
from tests.incidents.serving import commander, first
from tests.postgres import POSTGRESQL
from tests.web.views.investigate.sample import SUMMARY

from .commands import Command


def column(url: str, query: str) -> set[object]:
    with open_database_snapshot(url) as connection:
        return set(connection.exec_driver_sql(query).scalars())


def test_ended_incidents_move_to_a_file_that_the_ledger_vouches_for(command: Command, restored: str) -> None:
    hashes = "SELECT hash FROM ledger_events WHERE kind != 'incidents.archived'"
    before, memory = column(restored, hashes), command("memory", "list")
    assert "archived 0 incident(s)" in command("ledger", "archive", IC_RETENTION_DAYS="1")[1]
    assert "archived 2 incident(s) in 1 file(s)" in command("ledger", "archive", "--days", "0")[1]
    (file,) = Path("archive").iterdir()
    lines = map(json.loads, gzip.decompress(file.read_bytes()).splitlines())
    left = column(restored, hashes)
    assert left < before == left | {each["row"]["hash"] for each in lines if each["table"] == "ledger_events"}
    assert column(restored, "SELECT name FROM alerts") == {"mail"}
    assert command("memory", "list") == memory
    assert f"valid: {len(before) + 2} events" in command("ledger", "verify", "--archive")[1]
    with pytest.raises(DatabaseError, match="append-only"):
        column(restored, "DELETE FROM ledger_events")
    file.write_bytes(gzip.compress(b"{}"))
    assert command("ledger", "verify", "--archive") == (1, f"NOT valid: {file} was changed after it was written\n")


@pytest.mark.parametrize("restored", ["sqlite"], indirect=True)
@pytest.mark.parametrize(
    "statement",
    [
        "DELETE FROM ledger_events WHERE kind = 'diagnosis.made'",
        "UPDATE ledger_events SET payload = '{}' WHERE kind = 'incidents.archived'",
        "UPDATE ledger_events SET payload = replace(payload, '.gz', '.xz') WHERE kind = 'incidents.archived'",
    ],
)
def test_a_change_after_archiving_is_found(command: Command, restored: str, statement: str) -> None:
    assert command("ledger", "archive", "--days", "0")[0] == 0
    tamper(Home(restored, Path()), [(statement, ())])
    assert command("ledger", "verify")[0] == 1


@pytest.mark.parametrize("restored", ["sqlite"], indirect=True)
def test_archiving_does_not_hide_a_change_before_the_checkpoint(command: Command, restored: str) -> None:
    assert command("ledger", "verify")[0] == 0
    tamper(Home(restored, Path()), [("UPDATE ledger_events SET actor = 'x' WHERE sequence = 1", ())])
    assert "the ledger is not valid" in command("ledger", "archive", "--days", "0")[1]
    assert not Path("archive").exists()
    assert (
        "nothing is archived, because the ledger is not valid: event 1"
        in command("ledger", "archive", "--days", "0")[1]
    )


def test_a_large_incident_is_removed_in_steps_that_each_leave_a_valid_ledger(
    command: Command, restored: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.core.store.upkeep.archive.MAX_ROWS_PER_STEP", 1)
    with monkeypatch.context() as patch:
        patch.setattr(Archive, "remove", Mock(side_effect=OSError("the last step fails")))
        assert command("ledger", "archive", "--days", "0")[0] == 1
    assert (len(column(restored, "SELECT id FROM incidents")), len(column(restored, "SELECT id FROM alerts"))) == (3, 2)
    assert command("ledger", "verify", "--archive")[0] == 0
    assert "archived 2 incident(s)" in command("ledger", "archive", "--days", "0")[1]
    assert column(restored, "SELECT name FROM alerts") == {"mail"}
    assert "archived 0 incident(s)" in command("ledger", "archive", "--days", "0")[1]
    assert command("ledger", "verify", "--archive")[0] == 0


@pytest.mark.parametrize("name", ["ask/old/earlier", "ask/old/new", "slack/thread/C1/1.5/old"])
async def test_a_value_that_is_written_after_the_export_is_archived_the_next_time(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    settings, write_file = Settings(archive_dir=tmp_path / "archive"), retention._write_file

    async def write_file_and_then_the_value(*arguments: object) -> object:
        file = await write_file(*arguments)
        async with database.write() as unit:
            await unit.values.put(name, {"text": "late"})
        return file

    async with opened(home) as database:
        async with database.write() as unit:
            await unit.incidents.add(build_incident("old", status="closed", ended_at=NOON))
            await unit.ledger.append(new_event("closed", incident_id="old"))
            for earlier in ("ask/old/earlier", 'ask/"old\\/earlier', "old/other"):
                await unit.values.put(earlier, {"text": "early"})
        with monkeypatch.context() as patch:
            patch.setattr(retention, "_write_file", write_file_and_then_the_value)
            assert await retention.archive_incidents(settings, database, datetime.now(UTC)) == {}
        (file,) = await retention.archive_incidents(settings, database, datetime.now(UTC))
    lines = map(json.loads, gzip.decompress((tmp_path / "archive" / file).read_bytes()).splitlines())
    assert {"name": name, "document": '{"text":"late"}'} in [line["row"] for line in lines]
    left = column(home.url, "SELECT name FROM named_values")
    assert {name for name in left if "old" in name} == {'ask/"old\\/earlier', "old/other"}
    assert column(home.url, "SELECT name FROM value_name_parts") == {name for name in left if "/" in name}


@pytest.mark.parametrize("restored", [POSTGRESQL], indirect=True)
def test_retention_does_not_queue_behind_a_vacuum(restored: str) -> None:
    async def can_lock() -> bool:
        async with opened(Home(restored, Path(".data/keys/ledger.pem"))) as database, database.write() as unit:
            return await unit.archive.lock_events()

    with open_database_snapshot(restored) as vacuum:
        vacuum.exec_driver_sql("LOCK TABLE ledger_events IN SHARE UPDATE EXCLUSIVE MODE")
        assert not asyncio.run(can_lock())
    assert asyncio.run(can_lock())


@pytest.mark.parametrize("location", ["s3://", "s3:/bucket", "s3://Bucket/a", "s3://bucket/*", "gs://bucket"])
def test_a_mistyped_location_is_not_taken_for_a_folder(location: str) -> None:
    with pytest.raises(ValueError, match="s3://bucket/prefix"):
        Settings(archive_dir=location)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("restored", ["sqlite"], indirect=True)
def test_the_leader_archives_by_the_setting(restored: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("incident_commander.server.operating.retention.compute_cutoff", lambda days: datetime.now(UTC))

    async def serve() -> None:
        async with commander(Home(restored, Path(".data/key")), retention_days=30) as serving:

            async def archived() -> object:
                async with serving.database.read() as unit:
                    return await unit.ledger.archives() or None

            await first(serving, archived)

    asyncio.run(serve())
    assert len(column(restored, "SELECT id FROM incidents")) < 3


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("restored", ["sqlite"], indirect=True)
def test_the_leader_drops_summaries_by_the_setting_and_the_statistics_stay(
    restored: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.server.operating.retention.compute_cutoff", lambda days: datetime.now(UTC))
    home, events = Home(restored, Path(".data/keys/ledger.pem")), column(restored, "SELECT hash FROM ledger_events")
    incident = min(column(restored, "SELECT id FROM incidents WHERE ended_at IS NOT NULL"))

    async def read_mttr(database: Database) -> object:
        results = await LedgerResults(database).of(parse_reporting_period(ALL, datetime.now(UTC)), amounts="all")
        return values(results.live)["mttr"]

    async def serve() -> None:
        async with opened(home) as database:
            await store_summary(database, incident, SUMMARY)
            mttr = await read_mttr(database)
        async with commander(home, data_dir=Path(".data"), summary_retention_days=30) as serving:

            async def expired() -> object:
                async with serving.database.read() as unit:
                    return await has_expired_summary(unit, incident) or None

            await first(serving, expired)
            assert await read_mttr(serving.database) == mttr is not None

    asyncio.run(serve())
    assert column(restored, "SELECT name FROM named_values WHERE name LIKE 'summary/%'") == set()
    assert events <= column(restored, "SELECT hash FROM ledger_events")
