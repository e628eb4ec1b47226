"""Writes, lists and prunes the compressed copies of a SQLite database in the data folder."""

import contextlib
import gzip
import hashlib
import os
import re
import shutil
import sqlite3
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from incident_commander.core.files.private_files import create_private_file, create_private_folder, open_atomic_file
from incident_commander.core.settings import Settings
from incident_commander.core.store.upkeep.omitted import KEYS_FOR_ACTIONS_NAME

from ..data_folder import COPIES_FOLDER

MAX_COPIES = 5
MAX_DISK_SHARE = 0.1
"""The share of their disk that all copies may take together."""
MIN_FREE_BYTES = 256 * 10**6
"""The disk space that writing a copy must leave free at every moment, so that alerts can still be stored."""

_CHUNK_BYTES = 2**22
"""How much is compressed and synced at a time. One large sync would hold up the database's commits."""
_STEPS_BETWEEN_CHECKS = 20_000
"""How many instructions SQLite runs between two looks at the free space. They copy a few thousand rows."""
_TIME = "%Y-%m-%d-%H%M%S"
_NAME = re.compile(r"(?P<time>\d{4}-\d\d-\d\d-\d{6})-(?P<settings>[0-9a-f]{8})\.db\.gz")
_SETTINGS_AND_ACCESS = """
    SELECT name || substr(document, -200) FROM named_values WHERE name > 'saved/' AND name < 'saved0'
    UNION ALL SELECT document FROM accounts
    UNION ALL SELECT digest FROM credentials WHERE json_extract(document, '$.kind') = 'token'
    ORDER BY 1
"""
"""The end of an encrypted value changes whenever it is saved, so the megabytes before it need not be compared."""


class CopyFailed(Exception):
    """No copy was made. The message says why, and what to do."""


class DailyCopy(NamedTuple):
    """A copy. `settings_digest` identifies the saved settings, accounts and tokens that it holds."""

    made_at: datetime
    settings_digest: str
    path: Path


def list_copies(settings: Settings) -> list[DailyCopy]:
    """Return the copies, newest first."""
    copies = map(parse_copy_name, (settings.data_dir / COPIES_FOLDER).glob("*.db.gz"))
    return sorted(filter(None, copies), reverse=True)


def parse_copy_name(path: Path) -> DailyCopy | None:
    """Return what a file's name says about it, or None if that is not the name of a copy."""
    if parts := _NAME.fullmatch(path.name):
        with contextlib.suppress(ValueError):  # no such date
            return DailyCopy(datetime.strptime(parts["time"], _TIME).replace(tzinfo=UTC), parts["settings"], path)
    return None


def compute_settings_digest(database: Path) -> str:
    """Return a short text that changes with the saved settings, the accounts and the API tokens."""
    with contextlib.closing(_open_for_reading(database)) as connection:
        return hashlib.sha256(repr(connection.execute(_SETTINGS_AND_ACCESS).fetchall()).encode()).hexdigest()[:8]


def write_copy(settings: Settings, database: Path, now: datetime, stop: threading.Event) -> DailyCopy:
    """Write a copy without blocking the database's writers. It appears only when it is complete and checked.

    Raises:
        CopyFailed: There is too little space, the database is damaged, or `stop` was set.
        OSError, sqlite3.Error: The database or the folder cannot be used.
    """
    folder = settings.data_dir / COPIES_FOLDER
    create_private_folder(folder)
    for leftover in folder.glob(".*.db*"):  # of a process that was killed
        leftover.unlink()

    def require_room(needed_bytes: int = 0) -> None:
        if stop.is_set():
            raise CopyFailed("The server is stopping.")
        if (missing := needed_bytes + MIN_FREE_BYTES - shutil.disk_usage(folder).free) > 0:
            raise CopyFailed(f"The disk needs at least {missing / 1e6:,.0f} MB more free space.")

    draft = folder / f".{os.getpid()}-{threading.get_ident()}.db"
    try:
        require_room(database.stat().st_size)
        _write_draft(database, draft, require_room)
        path = folder / f"{now.astimezone(UTC):{_TIME}}-{(digest := compute_settings_digest(draft))}.db.gz"
        _compress(draft, path, require_room)
    finally:
        draft.unlink(missing_ok=True)
    return DailyCopy(now, digest, path)


def prune_copies(settings: Settings, newest: DailyCopy, restored_at: datetime | None) -> None:
    """Delete the earlier copies of the newest one's day, and the oldest ones beyond the limits.

    A copy from before a restore is not replaced on the same day, because it may hold what the restore left out.
    """
    room = _compute_max_bytes(newest.path.parent) - newest.path.stat().st_size
    kept = 1
    for copy in list_copies(settings):
        if copy.path == newest.path:
            continue
        size = copy.path.stat().st_size
        is_replaced = copy.made_at.date() == newest.made_at.date() and not (restored_at and copy.made_at < restored_at)
        if is_replaced or kept == MAX_COPIES or size > room:
            copy.path.unlink()
        else:
            kept += 1
            room -= size


def _open_for_reading(database: Path) -> sqlite3.Connection:
    return sqlite3.connect(f"{database.resolve().as_uri()}?mode=ro", uri=True)


def _write_draft(database: Path, draft: Path, require_room: Callable[[], None]) -> None:
    """Copy one snapshot, without the remains of deleted rows and without the keys for actions."""
    create_private_file(draft)
    try:
        with contextlib.closing(_open_for_reading(database)) as source:
            source.set_progress_handler(require_room, _STEPS_BETWEEN_CHECKS)
            source.execute("PRAGMA synchronous=OFF")
            source.execute("VACUUM INTO ?", (str(draft),))
        with contextlib.closing(sqlite3.connect(draft, autocommit=True)) as copy:
            copy.set_progress_handler(require_room, _STEPS_BETWEEN_CHECKS)
            copy.executescript("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA secure_delete=ON")
            copy.execute("DELETE FROM named_values WHERE name = ?", (KEYS_FOR_ACTIONS_NAME,))
            if copy.execute("PRAGMA quick_check(1)").fetchone() != ("ok",):
                raise CopyFailed("The database is damaged. Restore an earlier copy.")
    except sqlite3.OperationalError:
        require_room()  # SQLite reports the handler's error only as an interruption.
        raise


def _compress(draft: Path, path: Path, require_room: Callable[[int], None]) -> None:
    max_bytes = _compute_max_bytes(path.parent)
    with draft.open("rb") as source, open_atomic_file(path) as file, gzip.GzipFile("", "wb", 3, file) as compressed:
        while chunk := source.read(_CHUNK_BYTES):
            require_room(_CHUNK_BYTES)
            compressed.write(chunk)
            compressed.flush()
            os.fsync(file.fileno())
            if file.tell() > max_bytes:
                raise CopyFailed(f"A copy would take more than {MAX_DISK_SHARE:.0%} of the disk. Enlarge the disk.")


def _compute_max_bytes(folder: Path) -> float:
    return shutil.disk_usage(folder).total * MAX_DISK_SHARE
