"""Checks whether the database can currently store an alert."""

import asyncio
import logging
import time

from ..database import Database, DatabaseClosed, DatabaseLost
from ..ledger import LedgerBroken
from .disk_reserve import MIN_FREE_BYTES, measure_free_bytes, measure_reserve
from .outage import summarise_database_error

ANSWER_SECONDS = 3.0
"""How long the probe's test write may take before the database counts as not ready.

The database still counts as ready if other writes succeed in the meantime. The limit is well below the ten seconds
after which senders give up.
"""
FRESH_SECONDS = 1.0
"""How long a probe's result is cached, so that probes do not compete with alerts."""
AFTER_FAILURE_SECONDS = 3.0
"""How long to report "not ready" after a failed write. A nearly full disk might still accept a probe's write.
"""

_log = logging.getLogger(__name__)


class DatabaseReadiness:
    """Probes the database with a test write, running at most one probe at a time."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._trying: asyncio.Task[str] | None = None
        self._tried_at = 0.0

    async def problem(self) -> str:
        """Return the reason why alerts cannot be stored, or an empty string. The reason has no addresses or paths."""
        if self._trying is None or (self._trying.done() and time.monotonic() - self._tried_at > FRESH_SECONDS):
            self._trying, self._tried_at = asyncio.create_task(self._try()), time.monotonic()
        done, _ = await asyncio.wait([self._trying], timeout=ANSWER_SECONDS)
        if done:
            return done.pop().result()
        others_write = time.monotonic() - self._database.committed_at < ANSWER_SECONDS
        return "" if others_write else "the database is locked or does not answer"

    def free_bytes(self) -> int | None:
        """Return the free space on the disk of a SQLite database, or None for PostgreSQL."""
        file = self._database.file
        return measure_free_bytes(file) if file and file.exists() else None

    async def _try(self) -> str:
        try:
            file = self._database.file
            if file and measure_free_bytes(file) < MIN_FREE_BYTES and measure_reserve(file) < MIN_FREE_BYTES:
                return "the disk of the database is full"
            await self._database.try_write()
        except DatabaseLost as error:
            return str(error)
        except DatabaseClosed:
            return "the database is not open; the server's log says why"
        except LedgerBroken:
            return "the ledger does not match its signature; run `incident-commander ledger verify`"
        except Exception as error:  # noqa: BLE001 - whatever it is, an alert would meet it too
            _log.error("error=<%s> | not ready", summarise_database_error(error))
            return "the database is down, locked or full; the server's log says which"
        if time.monotonic() - self._database.failed_at < AFTER_FAILURE_SECONDS:
            return "the database refused a write a moment ago; the server's log says why"
        return ""
