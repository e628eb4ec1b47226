"""Makes a copy of a SQLite database each day, and again soon after the saved settings or anybody's access change.

If the database's file is lost while the server runs, every change is copied.
"""

import asyncio
import contextlib
import logging
import sqlite3
import threading
import time
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, DatabaseUnusable
from incident_commander.core.store.upkeep.contents import has_something_to_lose

from .daily_copies import CopyFailed, compute_settings_digest, list_copies, prune_copies, write_copy
from .last_restore import read_restore_time

ROW_NAME = "daily copies"
LOST_FILE = "database file"
LOOK_SECONDS = 2.0
PAUSE_FACTOR = 50
"""How many times longer than a copy took the next one waits, so that a large database is not copied all day."""
RETRY_SECONDS = 60.0

_LOST_FILE_DETAIL = (
    "The database's file was deleted, moved or replaced. Until the server stops, it can still read the data, and saves "
    "it as the newest daily copy. Restart the server now. If the file is missing or empty, it then restores that copy."
)

_log = logging.getLogger(__name__)


class _OpenFile:
    """Keeps a database readable after its files are deleted. The pools cannot, because they replace connections."""

    def __init__(self, path: Path) -> None:
        self._path, self._inode = path, path.stat().st_ino
        self._connection = sqlite3.connect(f"{path.resolve().as_uri()}?mode=ro", uri=True, check_same_thread=False)
        self._connection.execute("PRAGMA schema_version").fetchall()  # Only a read opens the write-ahead log.

    def is_lost(self) -> bool:
        """Return whether the path is missing or is another file, such as an empty one from a new connection."""
        return not self._path.exists() or self._path.stat().st_ino != self._inode

    def copy_to(self, target: Path) -> None:
        self._connection.execute("VACUUM INTO ?", (str(target),))

    def close(self) -> None:
        self._connection.close()


class DailyCopier:
    """Runs on the leader. While copying fails, `problems` has a row, of which the admins are notified."""

    def __init__(self, settings: Settings, database: Database, file: Path, problems: dict[str, HealthRow]) -> None:
        self._settings, self._database, self._file, self._problems = settings, database, file, problems
        self._open_file: _OpenFile | None = None
        self._resumes_at = 0.0
        self._restored_at: datetime | None = None
        self._rescued_commit_at: float | None = None

    async def look(self) -> None:
        """Make a copy if one is due. The work is done in a thread, by code that releases the GIL."""
        if self._open_file and self._open_file.is_lost():
            self._problems[LOST_FILE] = HealthRow(name=LOST_FILE, state="down", detail=_LOST_FILE_DETAIL)
        if time.monotonic() >= self._resumes_at:
            await self._copy()

    async def close(self) -> None:
        """Let go of the database. If its file is lost, copy it once more, because the data would vanish."""
        if self._open_file is None:
            return
        with contextlib.closing(self._open_file):
            if self._open_file.is_lost():
                await self._copy()

    async def _copy(self) -> None:
        began, stop = time.monotonic(), threading.Event()
        try:
            file = self._open_file = self._open_file or _OpenFile(self._file)
            if await (self._copy_lost_file(file, stop) if file.is_lost() else self._copy_file(stop)):
                self._resumes_at = began + PAUSE_FACTOR * (time.monotonic() - began)
            self._problems.pop(ROW_NAME, None)
        except (CopyFailed, DatabaseUnusable, OSError, sqlite3.Error) as error:
            self._resumes_at = began + max(RETRY_SECONDS, PAUSE_FACTOR * (time.monotonic() - began))
            reason = str(error) if isinstance(error, CopyFailed) else f"The error was: {error}"
            _log.error("part=<%s> | no copy of the database was made. %s", ROW_NAME, reason)
            detail = f"The database could not be copied. {reason}"
            self._problems[ROW_NAME] = HealthRow(name=ROW_NAME, state="degraded", detail=detail)
        finally:
            stop.set()

    async def _copy_lost_file(self, file: _OpenFile, stop: threading.Event) -> bool:
        """Copy what only the open connections can still read, unless nothing has been written since the last time."""
        committed_at = self._database.committed_at
        if committed_at == self._rescued_commit_at:
            return False
        with TemporaryDirectory(dir=self._settings.data_dir) as folder:
            rescued = Path(folder, self._file.name)
            await asyncio.to_thread(file.copy_to, rescued)
            copy = await asyncio.to_thread(write_copy, self._settings, rescued, self._database.now(), stop)
        prune_copies(self._settings, copy, self._restored_at)
        self._rescued_commit_at = committed_at
        return True

    async def _copy_file(self, stop: threading.Event) -> bool:
        async with self._database.read() as unit:
            self._restored_at = await read_restore_time(unit)
        return await asyncio.to_thread(self._copy_if_due, self._restored_at, stop)

    def _copy_if_due(self, restored_at: datetime | None, stop: threading.Event) -> bool:
        now = self._database.now()
        digest = compute_settings_digest(self._file)
        today = [copy for copy in list_copies(self._settings) if copy.made_at.date() == now.date()]
        is_from_before = bool(today and restored_at and today[0].made_at < restored_at.replace(microsecond=0) < now)
        if today and today[0].settings_digest == digest and not is_from_before:
            return False
        if not has_something_to_lose(self._settings.resolved_database_url()):
            return False
        prune_copies(self._settings, write_copy(self._settings, self._file, now, stop), restored_at)
        return True
