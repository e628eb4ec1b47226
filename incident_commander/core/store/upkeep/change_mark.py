"""Tells with one small query whether any process has changed the database.

Most transactions append an event. The others replace a stored value, which is the mark. Workers of version 0.5 do not
replace it, so only their events are noticed at once.
"""

import secrets
import sqlite3
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable
from contextlib import asynccontextmanager

from sqlalchemy.ext.asyncio import AsyncEngine

from ..keys import ValueKey
from ..values import Values

ReadMark = Callable[[], Awaitable[Hashable]]
"""A function whose result differs after a change, and also when the connection has failed."""

MIN_MARKS_APART_SECONDS = 1.0
"""How often a process replaces the mark at most. After each mark, the workers stay awake for longer than this."""

_MARK = ValueKey("changed", dict[str, str])
_QUERY = """
    SELECT (SELECT max(sequence) FROM ledger_events), (SELECT document FROM named_values WHERE name = 'changed')
"""


async def mark_change(values: Values) -> None:
    """Replace the mark in the caller's transaction."""
    await values.put(_MARK, {"mark": secrets.token_hex(8)})


@asynccontextmanager
async def open_change_mark(engine: AsyncEngine) -> AsyncIterator[ReadMark]:
    """Borrow a connection with which to read the mark. It holds no transaction.

    The driver is called directly, because a session would take five statements and ten times the CPU for each reading.
    """
    async with engine.connect() as connection:
        if engine.dialect.name == "postgresql":
            await connection.execution_options(isolation_level="AUTOCOMMIT")
        driver = (await connection.get_raw_connection()).driver_connection

        async def read_mark() -> Hashable:
            try:
                if isinstance(driver, sqlite3.Connection):
                    return tuple(driver.execute(_QUERY).fetchall())
                return tuple(await (await driver.execute(_QUERY)).fetchall())  # type: ignore[union-attr]
            except engine.dialect.loaded_dbapi.Error as error:
                await connection.invalidate()
                return error  # It counts as a change, and the jobs that wake up report a problem that lasts.

        yield read_mark
