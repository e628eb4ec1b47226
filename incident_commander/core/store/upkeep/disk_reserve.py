"""Reserves disk space inside a SQLite database, so that it can still be written after another program fills the disk.

Space that is given back to the file system would be taken at once. The reserve is therefore in the two files: free
pages in the database, and a write-ahead log of full size. SQLite reuses both, and shrinks neither. This does not help
on a copy-on-write file system.
"""

import atexit
import os
import shutil
import sqlite3
from contextlib import closing
from functools import cache
from pathlib import Path

from ...files.private_files import create_private_file
from .outage import is_refused_write

MAX_RESERVE_BYTES = 20 * 2**20
"""The reserve in each of the two files. The log starts again from its beginning after 16 MB."""
MIN_FREE_BYTES = 2**20
"""A disk or a reserve with less space counts as full."""
LOW_DISK_BYTES = 2 * 2**30
"""The free space below which the reserve is made. Filling that much takes longer than the time between two checks."""
_MAX_SHARE_OF_FREE_SPACE = 0.3
"""How much of the free space each of the two files may take."""
_SPARE_BYTES, _SPARE_STEP_BYTES = 2**21, 2**16
"""The size of the spare file, and how much of it one attempt to open the database gives up."""


def measure_free_bytes(file: Path) -> int:
    """Return the free space on the disk of a database."""
    return shutil.disk_usage(file.parent).free


def measure_reserve(file: Path) -> int:
    """Return how many bytes can be written to a database without any space from its disk."""
    if not file.exists():
        return 0
    with closing(sqlite3.connect(file)) as connection:
        query = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size"
        (unused,) = connection.execute(query).fetchone()
        reserve: int = min(unused, file.with_name(f"{file.name}-wal").stat().st_size)
        keep_log_on_full_disk(file, connection)
    return reserve


def keep_reserve(file: Path) -> None:
    """Make or refill the reserve if the disk is getting full. This blocks, and raises sqlite3.Error."""
    free = measure_free_bytes(file)
    if free >= LOW_DISK_BYTES or not file.exists():
        return
    wanted = min(MAX_RESERVE_BYTES, int(free * _MAX_SHARE_OF_FREE_SPACE))
    needs_refill = wanted >= MIN_FREE_BYTES and measure_reserve(file) < wanted / 2
    with closing(sqlite3.connect(file, isolation_level=None)) as connection:
        keep_log_on_full_disk(file, connection)
        if needs_refill:
            connection.executescript(
                "PRAGMA secure_delete=ON; BEGIN IMMEDIATE; "  # Otherwise, SQLite may skip pages that it has freed.
                f"CREATE TABLE disk_reserve AS SELECT zeroblob({wanted}); DROP TABLE disk_reserve; COMMIT"
            )
            create_private_file(spare := _find_spare_file(file))
            spare.write_bytes(bytes(min(_SPARE_BYTES, wanted // 10)))
        if needs_refill or free < MAX_RESERVE_BYTES:
            # SQLite's own checkpoint follows a commit, which is impossible once the log has reached its end.
            connection.execute("PRAGMA wal_checkpoint(PASSIVE)")


def hold_open_on_full_disk(file: Path) -> None:
    """Keep a database open until the process ends, if its disk is full. If it cannot be opened, callers find out.

    The first connection to a database empties the log's index and builds it again, and another program can take that
    space in between. This is therefore done only once, and is repeated with space from a spare file until it works.
    """
    spare = _find_spare_file(file)
    while spare.exists() and file.exists() and measure_free_bytes(file) < MIN_FREE_BYTES:
        try:
            return _hold_open(file)
        except sqlite3.DatabaseError as error:
            if not is_refused_write(error) or not (size := spare.stat().st_size):
                return
            os.truncate(spare, max(0, size - _SPARE_STEP_BYTES))


def keep_log_on_full_disk(file: Path, connection: sqlite3.Connection) -> None:
    """Stop a connection from deleting the log when it closes, if the next start could not create it again."""
    if file.parent.exists() and measure_free_bytes(file) < MIN_FREE_BYTES:
        connection.setconfig(sqlite3.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE)


def _find_spare_file(file: Path) -> Path:
    return file.with_name(f"{file.name}-spare")


@cache
def _hold_open(file: Path) -> None:
    connection = sqlite3.connect(file, check_same_thread=False)
    connection.setconfig(sqlite3.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE)
    try:
        connection.execute("PRAGMA schema_version").fetchall()
    except sqlite3.DatabaseError:
        connection.close()
        raise
    atexit.register(connection.close)
