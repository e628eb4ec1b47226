"""Detects a database outage, and retries work until the outage ends."""

import asyncio
import logging
import sqlite3
from collections.abc import Awaitable, Callable

from sqlalchemy import exc

RETRY_SECONDS = 2.0

_SQLITE_CODES = ("SQLITE_BUSY", "SQLITE_FULL", "SQLITE_IOERR", "SQLITE_CANTOPEN", "SQLITE_READONLY")
_POSTGRESQL_STATES = ("08", "25006", "25P03", "53", "55P03", "57P", "58")
"""The SQLSTATE codes of an outage: no connection, read-only, idle timeout, out of resources, locked, shutdown, I/O
error.
"""

_SQLITE_REFUSALS = ("SQLITE_FULL", "SQLITE_IOERR", "SQLITE_READONLY")
_POSTGRESQL_REFUSALS = ("25006", "53100", "58030")
"""The SQLSTATE codes of a database that answers but cannot store: read-only, disk full, I/O error."""

_log = logging.getLogger(__name__)


def is_outage(error: BaseException) -> bool:
    """Return whether an error means that the database was down, locked or full, so a retry might succeed."""
    if isinstance(error, sqlite3.Error):
        return getattr(error, "sqlite_errorname", "").startswith(_SQLITE_CODES)
    if isinstance(error, exc.DBAPIError):
        if isinstance(error.orig, sqlite3.Error):
            return is_outage(error.orig)
        state: str | None = getattr(error.orig, "sqlstate", None)
        return state.startswith(_POSTGRESQL_STATES) if state else isinstance(error, exc.OperationalError)
    return isinstance(error, exc.TimeoutError) or (error.__cause__ is not None and is_outage(error.__cause__))


def is_refused_write(error: BaseException) -> bool:
    """Return whether an error means that the database is full or read-only, so that it may still be readable."""
    cause = error.orig if isinstance(error, exc.DBAPIError) else error
    if isinstance(cause, sqlite3.Error):
        return getattr(cause, "sqlite_errorname", "").startswith(_SQLITE_REFUSALS)
    return getattr(cause, "sqlstate", None) in _POSTGRESQL_REFUSALS


def lacks_schema(error: exc.DBAPIError) -> bool:
    """Return whether a statement failed because the database does not have its tables."""
    return isinstance(error, exc.ProgrammingError) or "no such table" in str(error.orig)


async def retry_during_outage[T](work: Callable[[], Awaitable[T]]) -> T:
    """Return the result of `work`, retrying it for as long as it fails because of an outage."""
    while True:
        try:
            return await work()
        except Exception as error:
            if not is_outage(error):
                raise
            _log.warning("error=<%s> | waiting for the database", summarise_database_error(error))
        await asyncio.sleep(RETRY_SECONDS)


def summarise_database_error(error: BaseException) -> str:
    """Return the first line of an error, without the statement and its parameters."""
    cause = error.orig if isinstance(error, exc.DBAPIError) else error
    return str(cause).partition("\n")[0][:300] or type(error).__name__
