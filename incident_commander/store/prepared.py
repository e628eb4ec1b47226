"""Runs the few statements of every alert's transaction on SQLite's driver, without SQLAlchemy's layers.

Those layers take ten times as long as SQLite does for such a statement. Reading transactions and PostgreSQL use them.
"""

import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from sqlalchemy import Insert, Select, Update
from sqlalchemy.dialects import sqlite
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession

Parameters = Mapping[str, Any]

_DIALECT = sqlite.dialect()
_DRIVER = "incident_commander_driver"


@contextmanager
def on_driver(session: AsyncSession, connection: AsyncConnection) -> Iterator[None]:
    """Within the block, prepared statements use the driver of the session's transaction, if that is SQLite's."""
    driver = connection.sync_connection.connection.driver_connection if connection.sync_connection else None
    session.info[_DRIVER] = driver if isinstance(driver, sqlite3.Connection) else None
    try:
        yield
    finally:
        del session.info[_DRIVER]


class Prepared:
    """A statement that is compiled once. It does not see ORM objects that the session has not flushed.

    Args:
        statement: It selects only texts and numbers, which need no conversion, and has at most one list for `IN`.
        columns: Those that an insert or an update sets.
    """

    def __init__(self, statement: "Select[Any] | Insert | Update", columns: Sequence[str] | None = None) -> None:
        self._statement = statement
        compiled = statement.compile(dialect=_DIALECT, column_keys=columns)
        self._sql = compiled.string
        self._names = list(compiled.positiontup or ())
        self._binds = [compiled.binds[name] for name in self._names]
        self._converters: list[Callable[[Any], object] | None] = [
            bind.type.dialect_impl(_DIALECT).bind_processor(_DIALECT) for bind in self._binds
        ]

    async def rows(self, session: AsyncSession, parameters: Parameters | None = None) -> Sequence[Sequence[Any]]:
        """The rows of a query."""
        if (driver := _driver(session)) is None:
            return (await session.execute(self._statement, parameters)).all()
        sql, values = self._sql, list[object]()
        for name, bind, value in zip(self._names, self._binds, self._values(parameters or {}), strict=True):
            if bind.expanding:
                sql = sql.replace(f"__[POSTCOMPILE_{name}]", ",".join("?" * len(value)))
            values += value if bind.expanding else [value]
        try:
            return driver.execute(sql, values).fetchall()
        except sqlite3.Error as error:
            raise DBAPIError.instance(sql, None, error, sqlite3.Error) from error

    async def write(self, session: AsyncSession, rows: Sequence[Parameters]) -> None:
        """Insert or update once for each of at least one row."""
        if (driver := _driver(session)) is None:
            await session.execute(self._statement, rows)
            return
        try:
            driver.executemany(self._sql, [self._values(row) for row in rows])
        except sqlite3.Error as error:
            raise DBAPIError.instance(self._sql, None, error, sqlite3.Error) from error

    def _values(self, parameters: Parameters) -> list[Any]:
        """The values in the order of the statement's placeholders, as the driver takes them."""
        values = (
            parameters[name] if bind.required else bind.value
            for name, bind in zip(self._names, self._binds, strict=True)
        )
        return [convert(value) if convert else value for convert, value in zip(self._converters, values, strict=True)]


def _driver(session: AsyncSession) -> sqlite3.Connection | None:
    """The session's driver; None also after a failed flush has ended its transaction, since it would commit at once."""
    driver: sqlite3.Connection | None = session.info.get(_DRIVER)
    return driver if driver is not None and driver.in_transaction else None
