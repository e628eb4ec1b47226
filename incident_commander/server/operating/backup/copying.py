"""Makes a copy of a SQLite database each day, and again soon after the saved settings or anybody's access change."""

import asyncio
import logging
import sqlite3
import threading
import time
from datetime import datetime
from pathlib import Path

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, DatabaseUnusable
from incident_commander.core.store.upkeep.contents import has_something_to_lose

from .daily_copies import CopyFailed, compute_settings_digest, list_copies, prune_copies, write_copy
from .last_restore import read_restore_time

ROW_NAME = "daily copies"
LOOK_SECONDS = 2.0
PAUSE_FACTOR = 50
"""How many times longer than a copy took the next one waits, so that a large database is not copied all day."""
RETRY_SECONDS = 60.0

_log = logging.getLogger(__name__)


class DailyCopier:
    """Runs on the leader. While copying fails, `problems` has a row, of which the admins are notified."""

    def __init__(self, settings: Settings, database: Database, file: Path, problems: dict[str, HealthRow]) -> None:
        self._settings, self._database, self._file, self._problems = settings, database, file, problems
        self._resumes_at = 0.0

    async def look(self) -> None:
        """Make a copy if one is due. The work is done in a thread, by code that releases the GIL."""
        if time.monotonic() < self._resumes_at:
            return
        async with self._database.read() as unit:
            restored_at = await read_restore_time(unit)
        began, stop = time.monotonic(), threading.Event()
        try:
            if await asyncio.to_thread(self._copy_if_due, restored_at, stop):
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

    def _copy_if_due(self, restored_at: datetime | None, stop: threading.Event) -> bool:
        now = self._database.now()
        if not self._file.exists():
            raise CopyFailed("Its file was deleted or moved. Restart the server, which restores the newest copy.")
        digest = compute_settings_digest(self._file)
        today = [copy for copy in list_copies(self._settings) if copy.made_at.date() == now.date()]
        is_from_before = bool(today and restored_at and today[0].made_at < restored_at.replace(microsecond=0) < now)
        if today and today[0].settings_digest == digest and not is_from_before:
            return False
        if not has_something_to_lose(self._settings.resolved_database_url()):
            return False
        prune_copies(self._settings, write_copy(self._settings, self._file, now, stop), restored_at)
        return True
