"""Every release raises the data version, copies a SQLite database first, and refuses the data of a newer release."""

import contextlib
import shutil
import sqlite3
import stat
from concurrent.futures import ThreadPoolExecutor

import pytest

from incident_commander.core.release import RELEASE
from incident_commander.core.store import Database, DatabaseUnusable, NewerData, check_data_version, upgrade_schema
from incident_commander.core.store.data_version import DATA_VERSION, RELEASE_SERIES
from incident_commander.core.store.migrations import downgrade_schema
from incident_commander.core.store.upkeep.upgrade_backup import back_up_before_upgrade
from tests.running import REPOSITORY

from .databases import connected, new_event, opened, sqlite_home

PREVIOUS = f"{int(DATA_VERSION) - 1:04}"


def query(file, statement):
    with contextlib.closing(sqlite3.connect(file)) as connection:
        return connection.execute(statement).fetchone()[0]


def version_of(file):
    return query(file, "SELECT version_num FROM alembic_version")


@pytest.fixture
def older(tmp_path):
    home = sqlite_home(tmp_path)
    downgrade_schema(home.url, PREVIOUS)
    return home


@pytest.fixture
def copy(tmp_path):
    return tmp_path / f"backup-before-{RELEASE_SERIES}" / "app.db"


def test_this_release_has_its_own_migration_and_the_newest_migration_is_the_data_version(tmp_path, copy):
    assert RELEASE.version.rpartition(".")[0] == RELEASE_SERIES
    migrations = REPOSITORY / "incident_commander/core/store/migrations/versions"
    assert len(list(migrations.glob(f"*_version_{RELEASE_SERIES.replace('.', '_')}.py"))) == 1
    upgrade_schema(f"sqlite:///{tmp_path / 'app.db'}")
    assert version_of(tmp_path / "app.db") == DATA_VERSION
    assert not copy.parent.exists()


async def test_newer_data_is_refused_everywhere_with_the_way_back(home):
    with connected(home) as connection:
        connection.exec_driver_sql(f"UPDATE alembic_version SET version_num = '{int(DATA_VERSION) + 1:04}'")
    way_back = "start the newer version again, even if a deployment was rolled back automatically.*restore the backup"
    for use in (upgrade_schema, check_data_version):
        with pytest.raises(NewerData, match=way_back):
            use(home.url)
    with pytest.raises(NewerData, match=way_back):
        await Database(home.url, home.key).open()


async def test_the_private_copy_has_what_a_running_worker_wrote_and_is_made_once(older, copy, tmp_path):
    async with opened(older) as database:
        async with database.write() as unit:
            await unit.ledger.append(new_event("before"))  # this is still in the write-ahead log
        upgrade_schema(older.url)
        async with database.write() as unit:
            await unit.ledger.append(new_event("after"))
        upgrade_schema(older.url)
    assert (version_of(copy), version_of(tmp_path / "app.db")) == (PREVIOUS, DATA_VERSION)
    assert query(copy, "SELECT group_concat(key) FROM ledger_events") == "before"
    assert stat.S_IMODE(copy.stat().st_mode) == 0o600


def test_workers_that_start_together_leave_one_copy_of_the_old_version(older, copy):
    copy.parent.mkdir()
    (copy.parent / ".app.db.draft").write_text("left by a crash")
    with ThreadPoolExecutor() as threads:
        list(threads.map(back_up_before_upgrade, [older.url] * 4))
    assert (version_of(copy), query(copy, "PRAGMA integrity_check")) == (PREVIOUS, "ok")
    assert [path.name for path in copy.parent.glob("*app.db*")] == ["app.db"]


def test_without_space_for_the_copy_the_data_stays_usable_by_the_previous_release(older, copy, tmp_path, monkeypatch):
    usage = shutil.disk_usage(tmp_path)._replace(free=2_000_000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with pytest.raises(DatabaseUnusable, match=r"needs \d+ MB, but only 2 MB are free\. Free some disk space"):
        upgrade_schema(older.url)
    assert (version_of(tmp_path / "app.db"), copy.exists()) == (PREVIOUS, False)
