"""Transactions are serialised, durable and announced; the key and the schema are where they should be."""

import asyncio
import json
import multiprocessing
import os
import shutil
import stat
import subprocess
import sys
from datetime import timedelta
from multiprocessing.synchronize import Barrier
from pathlib import Path

import pytest
from sqlalchemy import create_engine, inspect, text

from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.store import (
    Database,
    DatabaseClosed,
    LedgerKeyUnusable,
    SchemaMissing,
    UnknownIncident,
    UnsupportedDatabase,
    upgrade_schema,
)
from incident_commander.core.store.migrations import downgrade_schema

from .databases import NOON, Home, alert, incident, new_event, opened, url_of

pytestmark = pytest.mark.usefixtures("long_computation")

ROOT = Path(__file__).parents[3]


def write_fifteen_events(home: Home, name: str, all_started: Barrier) -> None:
    async def write() -> None:
        async with opened(home) as database:
            for index in range(15):
                async with database.write() as unit:
                    await unit.ledger.append(new_event(f"{name}-{index}"))

    all_started.wait()
    asyncio.run(write())


@pytest.mark.usefixtures("processes")
async def test_several_processes_write_one_ledger_without_a_hole(home: Home) -> None:
    async with opened(home):
        pass
    context = multiprocessing.get_context("forkserver")
    all_started = context.Barrier(3)
    writers = [context.Process(target=write_fifteen_events, args=(home, name, all_started)) for name in "abc"]
    for writer in writers:
        writer.start()
    for writer in writers:
        await asyncio.to_thread(writer.join)
    assert [writer.exitcode for writer in writers] == [0, 0, 0]
    async with opened(home) as database, database.read() as unit:
        report = await unit.ledger.verify()
    assert (report.valid, report.events) == (True, 45)


async def test_two_connections_at_once_append_to_one_chain_without_a_hole(home: Home) -> None:
    async def write(database: Database, name: str) -> None:
        for index in range(20):
            async with database.write() as unit:
                await unit.ledger.append(new_event(f"{name}-{index}"))
                await asyncio.sleep(0)
                await unit.ledger.append(new_event(f"{name}-{index}-more"))

    async with opened(home) as one, opened(home) as other:
        await asyncio.gather(write(one, "a"), write(other, "b"), write(one, "c"), write(other, "d"))
        async with one.read() as unit:
            report = await unit.ledger.verify()
            keys = [event.key for event in await unit.ledger.after(0, 200)]
    assert (report.valid, report.events) == (True, 160)
    pairs = list(zip(keys[::2], keys[1::2], strict=True))
    assert all(second == f"{first}-more" for first, second in pairs)


async def test_transactions_of_one_process_do_not_mix(database: Database) -> None:
    async def write(name: str) -> None:
        async with database.write() as unit:
            await unit.incidents.add(incident(name))
            await asyncio.sleep(0)
            await unit.ledger.append(new_event(name, incident_id=name))

    await asyncio.gather(*(write(f"inc-{index}") for index in range(20)))
    async with database.read() as unit:
        assert await unit.incidents.count() == 20
        assert (await unit.ledger.verify()).events == 20


async def test_a_reader_sees_one_moment(database: Database) -> None:
    async with database.read() as reading:
        assert await reading.incidents.count() == 0
        async with database.write() as unit:
            await unit.incidents.add(incident())
        assert await reading.incidents.count() == 0
    async with database.read() as unit:
        assert await unit.incidents.count() == 1


async def test_listeners_hear_of_a_commit_once_it_is_durable(database: Database) -> None:
    heard: list[frozenset[IncidentId]] = []
    unsubscribe = database.subscribe(heard.append)
    async with database.write() as unit:
        await unit.incidents.add(incident())
        await unit.ledger.append(new_event("k", incident_id="inc-2"))
        assert heard == []
    assert heard == [frozenset({IncidentId("inc-1"), IncidentId("inc-2")})]
    unsubscribe()
    async with database.write() as unit:
        await unit.incidents.update(incident(title="another"))
    assert len(heard) == 1


async def test_a_listener_that_fails_does_not_undo_the_commit_or_stop_the_others(database: Database) -> None:
    heard: list[frozenset[IncidentId]] = []

    def fail(_: frozenset[IncidentId]) -> None:
        raise ZeroDivisionError

    database.subscribe(fail)
    database.subscribe(heard.append)
    async with database.write() as unit:
        await unit.incidents.add(incident())
    assert len(heard) == 1
    async with database.read() as unit:
        assert (await unit.incidents.get(IncidentId("inc-1"))).title


async def test_the_ledger_key_is_for_its_owner_only_and_stays_the_same(home: Home) -> None:
    async with opened(home):
        pass
    key = home.key
    first = key.read_bytes()
    assert stat.S_IMODE(os.stat(key).st_mode) == 0o600
    async with opened(home):
        assert key.read_bytes() == first
    assert not [name for name in os.listdir(key.parent) if name.startswith(".ledger")]


async def test_a_ledger_without_its_key_is_not_opened_with_a_new_one(home: Home) -> None:
    async with opened(home) as database, database.write() as unit:
        await unit.ledger.append(new_event("k"))
    home.key.unlink()
    with pytest.raises(LedgerKeyUnusable, match="restore that file"):
        async with opened(home):
            pass
    home.key.write_bytes(b"short")
    with pytest.raises(LedgerKeyUnusable, match="5 bytes"):
        async with opened(home):
            pass


async def test_a_database_without_schema_says_how_to_migrate(tmp_path: Path) -> None:
    with pytest.raises(SchemaMissing, match="alembic upgrade head"):
        await Database(url_of(tmp_path / "empty.db"), tmp_path / "key").open()


async def test_a_closed_database_says_so(home: Home) -> None:
    async with opened(home) as database:
        pass
    with pytest.raises(DatabaseClosed):
        async with database.read():
            pass


async def test_other_databases_are_refused_by_name(tmp_path: Path) -> None:
    with pytest.raises(UnsupportedDatabase, match="mysql"):
        await Database("mysql://x/y", tmp_path / "key").open()


async def test_an_unknown_incident_is_named(database: Database) -> None:
    async with database.read() as unit:
        with pytest.raises(UnknownIncident, match="inc-9"):
            await unit.incidents.get(IncidentId("inc-9"))
        assert await unit.incidents.find(IncidentId("inc-9")) is None


def _tables(path: Path) -> set[str]:
    engine = create_engine(f"sqlite:///{path}")
    try:
        return set(inspect(engine).get_table_names())
    finally:
        engine.dispose()


def test_migrations_go_up_down_and_up_again_in_a_path_with_spaces(tmp_path: Path) -> None:
    path = tmp_path / "a folder" / "50 % of it" / "app.db"
    upgrade_schema(url_of(path))
    upgrade_schema(url_of(path))
    up = _tables(path)
    assert {"incidents", "alerts", "ledger_events"} < up
    downgrade_schema(url_of(path))
    assert _tables(path) == {"alembic_version"}
    upgrade_schema(url_of(path))
    assert _tables(path) == up


@pytest.mark.usefixtures("processes")
def test_the_alembic_command_migrates_what_the_settings_name_and_finds_no_difference(tmp_path: Path) -> None:
    environment = {**os.environ, "IC_DATA_DIR": str(tmp_path), "IC_DATABASE_URL": ""}
    alembic = Path(sys.executable).with_name("alembic")
    for command in (["upgrade", "head"], ["check"]):
        done = subprocess.run([alembic, *command], cwd=ROOT, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
    assert "incidents" in _tables(tmp_path / "incident-commander.db")


@pytest.mark.usefixtures("processes")
def test_a_copy_of_the_package_without_its_checkout_migrates(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "incident_commander", tmp_path / "site" / "incident_commander")
    code = "import sys; from incident_commander.core.store import upgrade_schema; upgrade_schema(sys.argv[1])"
    environment = {**os.environ, "PYTHONPATH": str(tmp_path / "site")}
    url = url_of(tmp_path / "app.db")
    done = subprocess.run(
        [sys.executable, "-c", code, url], cwd=tmp_path, env=environment, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    assert "incidents" in _tables(tmp_path / "app.db")


async def test_an_incident_of_an_older_schema_is_readable_after_the_migration_and_back(tmp_path: Path) -> None:
    url, key = url_of(tmp_path / "old.db"), tmp_path / "key"
    upgrade_schema(url, "0002")
    document = json.loads(incident().model_dump_json())
    document["groupings"] = [{"fingerprint": "f1", "reason": "opens this incident"}]
    _insert_incident(url, document)
    upgrade_schema(url)
    database = Database(url, key)
    await database.open()
    async with database.read() as unit:
        assert await unit.incidents.get(incident().id) == incident()
    await database.close()
    downgrade_schema(url, "0002")
    upgrade_schema(url)


async def test_the_doors_of_an_older_schema_are_kept(tmp_path: Path) -> None:
    url, key = url_of(tmp_path / "old.db"), tmp_path / "key"
    upgrade_schema(url, "0007")
    engine = create_engine(url)
    with engine.begin() as connection:
        connection.execute(
            text(
                "INSERT INTO alerts (id, fingerprint, name, status, starts_at, document)"
                " VALUES (7, 'f1', 'A', 'firing', '2026-03-01 12:00:00', :document)"
            ),
            {"document": alert().model_dump_json()},
        )
        for source in ("alertmanager", "prometheus"):
            connection.execute(
                text(
                    "INSERT INTO alert_doors VALUES"
                    " (7, :source, 'firing', NULL, '2026-03-01 12:00:00', '2026-03-01 12:00:00.250000', 3)"
                ),
                {"source": source},
            )
    engine.dispose()
    upgrade_schema(url)
    for _ in range(2):
        database = Database(url, key)
        await database.open()
        async with database.read() as unit:
            (stored,) = await unit.alerts.by_fingerprint(alert().fingerprint)
        await database.close()
        assert [(door.source, door.deliveries) for door in stored.doors] == [("alertmanager", 3), ("prometheus", 3)]
        assert stored.doors[0].last_received_at == NOON + timedelta(milliseconds=250)
        downgrade_schema(url, "0007")
        upgrade_schema(url)


def _insert_incident(url: str, document: JsonObject) -> None:
    engine = create_engine(url)
    try:
        with engine.begin() as connection:
            connection.execute(
                text(
                    "INSERT INTO incidents (id, status, opened_at, recorded_at, document)"
                    " VALUES (:id, 'open', '2026-01-01 00:00:00', '2026-01-01 00:00:00', :document)"
                ),
                {"id": document["id"], "document": json.dumps(document)},
            )
    finally:
        engine.dispose()


def test_incidents_that_a_person_was_asked_about_go_on_after_an_update_while_their_alerts_fire(tmp_path: Path) -> None:
    path = tmp_path / "app.db"
    upgrade_schema(url_of(path), "0008")
    document = '{"id":"%s","title":"Café","ended_at":"2026-05-04T12:00:00Z"}'
    engine = create_engine(f"sqlite:///{path}")
    with engine.begin() as connection:
        for id, status, alert_status in (
            ("a", "escalated", "firing"),
            ("b", "escalated", "resolved"),
            ("c", "closed", "firing"),
        ):
            connection.execute(
                text(
                    "insert into incidents (id, status, opened_at, ended_at, recorded_at, document) "
                    "values (:id, :status, :at, :at, :at, :document)"
                ),
                {"id": id, "status": status, "at": "2026-05-04 12:00:00", "document": document % id},
            )
            connection.execute(
                text(
                    "insert into alerts (fingerprint, name, incident_id, status, starts_at, document) "
                    "values (:id, 'HighErrorRatio', :id, :status, :at, '{}')"
                ),
                {"id": id, "status": alert_status, "at": "2026-05-04 12:00:00"},
            )
    upgrade_schema(url_of(path))
    with engine.connect() as connection:
        found = connection.execute(text("select id, ended_at, document from incidents order by id")).all()
    engine.dispose()
    assert [(row.id, row.ended_at is None) for row in found] == [("a", True), ("b", False), ("c", False)]
    assert json.loads(found[0].document) == {"id": "a", "title": "Café", "ended_at": None}
    assert found[1].document == document % "b"
