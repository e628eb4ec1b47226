"""A SQLite database keeps space inside its own files, for the time when another program has filled the disk."""

import errno
import sqlite3
import subprocess
from contextlib import suppress

import pytest
from sqlalchemy.exc import OperationalError

from incident_commander.core.store.upkeep import disk_reserve
from incident_commander.core.store.upkeep.readiness import DatabaseReadiness

from .databases import opened, sqlite_home

TEXT = {"text": "x" * 50_000}


@pytest.fixture
def small_disk(tmp_path):
    folder = tmp_path / "disk"
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=10m", "tmpfs", folder], capture_output=True).returncode:
        pytest.skip("mounting a file system needs root")
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


def fill_disk(folder):
    with (folder / "other.log").open("ab", buffering=0) as log, pytest.raises(OSError, check=is_full):  # noqa: PT012
        while True:
            log.write(bytes(2**16))


def is_full(error):
    return error.errno == errno.ENOSPC


async def store_values(database, prefix, count):
    for number in range(count):
        async with database.write() as unit:
            await unit.values.put(f"{prefix} {number}", TEXT)
        with suppress(sqlite3.Error):  # The checkpoint fails once the database has no free pages.
            disk_reserve.keep_reserve(database.file)


@pytest.mark.usefixtures("processes")
async def test_writes_and_a_restart_succeed_on_a_full_disk_until_the_reserve_is_used_up(small_disk):
    home = sqlite_home(small_disk)
    async with opened(home) as database:
        disk_reserve.keep_reserve(database.file)
        fill_disk(small_disk)
        await store_values(database, "before", 10)
    fill_disk(small_disk)
    async with opened(home) as database:
        await store_values(database, "after", 10)
        assert await DatabaseReadiness(database).problem() == ""
        with pytest.raises(OperationalError):
            await store_values(database, "too many", 500)
        assert database.refuses_writes
        assert await DatabaseReadiness(database).problem() == "the disk of the database is full"


async def test_the_reserve_is_made_only_when_the_disk_is_getting_full(tmp_path, monkeypatch):
    async with opened(sqlite_home(tmp_path)) as database:
        reserves = []
        for free in (disk_reserve.LOW_DISK_BYTES, 10 * 2**20):
            monkeypatch.setattr(disk_reserve, "measure_free_bytes", lambda _file, free=free: free)
            disk_reserve.keep_reserve(database.file)
            reserves.append(disk_reserve.measure_reserve(database.file) // 2**20)
    assert reserves == [0, 3]
