"""An asyncio SQLite dialect that runs statements in the event loop and uses threads only for blocking calls.

Running a statement takes microseconds, far less time than passing it to another thread. Two operations could
block the event loop, and therefore run in the engine's threads. Starting a write transaction may wait for another
process's lock, and committing waits for the disk.
"""

import asyncio
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache, cached_property

from sqlalchemy import AsyncAdaptedQueuePool, Connection, Engine, Pool, Table
from sqlalchemy.dialects import registry
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite
from sqlalchemy.engine import URL
from sqlalchemy.engine.interfaces import DBAPIConnection, DBAPICursor, ExecutionContext
from sqlalchemy.exc import OperationalError
from sqlalchemy.util import await_only

DRIVER = "sqlite+inline"
"""The name of this dialect in SQLAlchemy URLs. It is available once this module has been imported."""

SCANS = "incident_commander_scans"
"""The execution option that marks a query that might scan thousands of rows before returning a result."""

_MAX_ROWS_PER_INSERT = 500
"""The most rows in one INSERT, which keeps it far below SQLite's limit of 32,766 parameters."""

_MAX_INLINE_PARAMETERS = 600
"""A statement with more parameters takes several milliseconds, during which the event loop can parse further alerts."""

_THREADS = 2
"""The number of threads: one for a writer's commit, and one for starting the next write transaction."""


class _Cursor(sqlite3.Cursor):
    async def _async_soft_close(self) -> None:
        """Do nothing. SQLAlchemy calls this on asyncio drivers after a query, but this driver fetches rows inline."""


class DriverConnection(sqlite3.Connection):
    """The connection class for this dialect, passed to `sqlite3.connect` as `factory`."""

    def cursor(self) -> sqlite3.Cursor:  # type: ignore[override]
        """Return a cursor that SQLAlchemy's asyncio extension accepts."""
        return super().cursor(_Cursor)


class InlineSqlite(SQLiteDialect_pysqlite):
    """The standard library's driver, for use within a running event loop."""

    driver = "inline"
    is_async = True
    supports_statement_cache = True

    @cached_property
    def _threads(self) -> ThreadPoolExecutor:
        return ThreadPoolExecutor(_THREADS, "store")

    @cached_property
    def _scanner(self) -> ThreadPoolExecutor:
        return ThreadPoolExecutor(1, "store-scan")

    @classmethod
    def get_pool_class(cls, url: URL) -> type[Pool]:
        """Return a connection pool class that waits for a free connection in the event loop."""
        return AsyncAdaptedQueuePool

    def do_execute(
        self,
        cursor: DBAPICursor,
        statement: str,
        parameters: Sequence[object] | Mapping[str, object] | None,
        context: ExecutionContext | None = None,
    ) -> None:
        """Execute a statement. A statement with the SCANS option runs in a thread that is not reserved for writers."""
        if context is not None and context.execution_options.get(SCANS):
            await_only(_to_its_end(self._scanner, lambda: cursor.execute(statement, parameters)))
        elif parameters and len(parameters) > _MAX_INLINE_PARAMETERS:
            self.wait_for(lambda: cursor.execute(statement, parameters))
        else:
            cursor.execute(statement, parameters)

    def do_commit(self, dbapi_connection: DBAPIConnection) -> None:
        """Commit in a thread."""
        self.wait_for(dbapi_connection.commit)

    def wait_for(self, work: Callable[[], object]) -> None:
        """Run a blocking call in a thread and wait for it to finish, even if the caller is cancelled.

        Returning early could let two threads use the same connection at the same time.
        """
        await_only(_to_its_end(self._threads, work))

    def close(self) -> None:
        self._threads.shutdown(wait=False)
        self._scanner.shutdown(wait=False)


def begin_write_transaction(connection: Connection) -> None:
    """Begin a write transaction. If another process is writing, wait for it in a thread."""
    dialect = connection.dialect
    driver = connection.connection.driver_connection
    if not isinstance(dialect, InlineSqlite) or not isinstance(driver, sqlite3.Connection):
        connection.exec_driver_sql("BEGIN IMMEDIATE")
        return
    if not _begins_at_once(driver):
        try:
            dialect.wait_for(lambda: driver.execute("BEGIN IMMEDIATE"))
        except sqlite3.OperationalError as error:  # SQLAlchemy does not wrap the errors of event listeners
            raise OperationalError("BEGIN IMMEDIATE", None, error) from error


def _begins_at_once(driver: sqlite3.Connection) -> bool:
    """Try to begin a transaction without waiting. This usually succeeds, and is faster than using a thread."""
    (timeout,) = driver.execute("PRAGMA busy_timeout").fetchone()
    driver.execute("PRAGMA busy_timeout=0")
    try:
        driver.execute("BEGIN IMMEDIATE")
    except sqlite3.OperationalError:
        return False
    finally:
        driver.execute(f"PRAGMA busy_timeout={timeout}")
    return True


def insert_rows(connection: Connection, table: Table, rows: Sequence[Mapping[str, object]]) -> None:
    """Insert rows with few statements, because the full-text index writes a new segment for each statement."""
    names, dialect = tuple(rows[0]), connection.dialect
    values = [row[name] for row in rows for name in names]
    for place, name in enumerate(names):
        if convert := table.c[name].type.dialect_impl(dialect).bind_processor(dialect):
            values[place :: len(names)] = map(cache(convert), values[place :: len(names)])
    columns, marks = ", ".join(f'"{name}"' for name in names), f"({','.join('?' * len(names))})"
    for start in range(0, len(values), _MAX_ROWS_PER_INSERT * len(names)):
        some = tuple(values[start : start + _MAX_ROWS_PER_INSERT * len(names)])
        statement = f"INSERT INTO {table.name} ({columns}) VALUES {','.join([marks] * (len(some) // len(names)))}"
        connection.exec_driver_sql(statement, some)


def close_threads(engine: Engine) -> None:
    """Stop the threads of an engine that was disposed of."""
    if isinstance(engine.dialect, InlineSqlite):
        engine.dialect.close()


async def _to_its_end(threads: ThreadPoolExecutor, work: Callable[[], object]) -> None:
    done = asyncio.get_running_loop().run_in_executor(threads, work)
    try:
        await asyncio.shield(done)
    except asyncio.CancelledError:
        await asyncio.wait([done])
        raise


registry.register("sqlite.inline", __name__, InlineSqlite.__name__)
