"""Handles the differences between SQLite and PostgreSQL in connections, locking, bulk inserts, triggers and checks.

SQLite is the default. Most other database-specific SQL is in the `search` and `upkeep` packages.
"""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache, partial
from operator import methodcaller
from pathlib import Path

from pydantic_core import to_json
from sqlalchemy import (
    JSON,
    Connection,
    Engine,
    Insert,
    Table,
    Text,
    bindparam,
    cast,
    column,
    create_engine,
    event,
    func,
    insert,
    select,
    text,
)
from sqlalchemy.engine.interfaces import DBAPIConnection
from sqlalchemy.exc import DatabaseError
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine
from sqlalchemy.pool import ConnectionPoolEntry, NullPool

from ..files.ownership import explain_wrong_owner
from .pools import AsyncShrinkingPool
from .sqlite import DriverConnection, begin_write_transaction, close_threads, insert_rows
from .upkeep.disk_reserve import hold_open_on_full_disk, keep_log_on_full_disk
from .url import (
    ANSWER_SECONDS,
    SLOW_ANSWER_SECONDS,
    build_async_database_url,
    build_blocking_database_url,
    describe_database_url,
    find_sqlite_file,
)

WRITES = "incident_commander_writes"
"""The execution option that marks a connection's transaction as a write."""

SLOW = "incident_commander_slow"
"""The execution option that gives the statements of a transaction `SLOW_ANSWER_SECONDS`."""

BUSY_TIMEOUT_MS = 8_000
"""How long a writer waits for another process's transaction.

It is far longer than any transaction, but below Prometheus's ten-second timeout, so that Prometheus receives the error.
"""

ABANDONED_MS = 20_000
"""How long a transaction may be idle before PostgreSQL assumes that the client process has hung.

PostgreSQL then ends the transaction and releases its lock.
"""

_MAX_QUEUED_SECONDS = 20.0
"""How long a reader waits for a connection of a shrinking pool, which is small and also serves slow reports."""

_SQLITE_WRITER = ("temp_store=MEMORY", "cache_size=-32000", "wal_autocheckpoint=4000")
"""The settings that halve the bytes written and read for each alert. They do not affect durability.

They keep statement journals in memory, cache up to 32 MB of pages, and run a checkpoint after 16 MB instead of 4 MB.
"""

_PG_KEEPALIVES = {"tcp_keepalives_idle": 20, "tcp_keepalives_interval": 5, "tcp_keepalives_count": 3}
"""The settings that make PostgreSQL end the session of a vanished client after 35 seconds, and release its locks."""
_PG_TIMEOUTS = {"lock_timeout": BUSY_TIMEOUT_MS, "idle_in_transaction_session_timeout": ABANDONED_MS}
_PG_SET_DEFAULTS = (
    "SELECT set_config(name, value, false) FROM pg_settings JOIN json_each_text(%s::json) ON name = key "
    "WHERE source <> 'client'"
)

_PG_WRITE_LOCK = 0x1C0DE
"""The arbitrary number of the advisory lock that all write transactions take on PostgreSQL."""


class DatabaseUnusable(Exception):
    """The database is unreachable or is not a valid database. The message gives the reason and contains no password."""


def create_database_engine(
    url: str, connections: int, answer_seconds: float = ANSWER_SECONDS, *, writes: bool = False, shrinks: bool = False
) -> AsyncEngine:
    """Create an engine whose transactions are read-only or, with the WRITES option, serialised writes.

    It opens up to `connections` connections on demand. On PostgreSQL, a statement fails if it gets no answer within
    `answer_seconds`, unless it has the SLOW option, and `shrinks` closes idle connections. `writes` tunes SQLite's
    connections for writing.

    Raises:
        UnsupportedDatabase: The URL is for neither SQLite nor PostgreSQL.
    """
    parsed = build_async_database_url(url)
    if parsed.get_backend_name() == "sqlite":
        engine = create_async_engine(
            parsed,
            pool_size=connections,
            max_overflow=0,
            pool_timeout=BUSY_TIMEOUT_MS / 1000,
            # A connection's page cache is valid only until another one writes.
            pool_use_lifo=True,
            connect_args={"factory": DriverConnection},
        )
        event.listen(engine.sync_engine, "connect", partial(_prepare_sqlite, _SQLITE_WRITER if writes else ()))
        event.listen(engine.sync_engine, "begin", _begin_sqlite)
        _survive_full_disk(engine.sync_engine)
        event.listen(engine.sync_engine, "engine_disposed", close_threads)
        return engine
    from .answer_limit import LimitedConnection  # PostgreSQL's driver loads slowly

    engine = create_async_engine(
        parsed,
        pool_size=connections,
        max_overflow=0,
        poolclass=AsyncShrinkingPool if shrinks else None,
        pool_timeout=_MAX_QUEUED_SECONDS if shrinks else BUSY_TIMEOUT_MS / 1000,
        # A restarted server has closed the connections in the pool.
        pool_pre_ping=True,
        connect_args={"async_creator_fn": partial(LimitedConnection.open, answer_seconds)},
    )
    event.listen(
        engine.sync_engine, "connect", partial(_prepare_postgresql, _PG_KEEPALIVES | _PG_TIMEOUTS), insert=True
    )

    def choose_answer_limit(connection: Connection) -> None:
        if isinstance(driver := connection.connection.driver_connection, LimitedConnection):
            is_slow = connection.get_execution_options().get(SLOW, False)
            driver.answer_seconds = SLOW_ANSWER_SECONDS if is_slow else answer_seconds

    event.listen(engine.sync_engine, "begin", choose_answer_limit)
    event.listen(engine.sync_engine, "begin", _begin_postgresql)
    return engine


def create_migration_engine(url: str) -> Engine:
    """Return a blocking engine for schema migrations. Each migration is one serialised transaction.

    Raises:
        UnsupportedDatabase: the URL is for neither SQLite nor PostgreSQL.
    """
    parsed = build_blocking_database_url(url)
    if parsed.get_backend_name() == "sqlite":
        engine = create_engine(parsed, poolclass=NullPool)
        _survive_full_disk(engine)
        event.listen(engine, "connect", _prepare_sqlite_migration)
        event.listen(engine, "begin", lambda connection: connection.exec_driver_sql("BEGIN IMMEDIATE"))
        return engine
    engine = create_engine(parsed, poolclass=NullPool)
    event.listen(engine, "connect", partial(_prepare_postgresql, _PG_KEEPALIVES), insert=True)
    event.listen(engine, "begin", _lock_postgresql)
    return engine


@contextmanager
def open_database_snapshot(url: str) -> Iterator[Connection]:
    """Open a blocking connection that reads one consistent snapshot for as long as needed, without blocking writers."""
    parsed = build_blocking_database_url(url)
    engine = create_engine(parsed, poolclass=NullPool)
    if parsed.get_backend_name() == "sqlite":
        _survive_full_disk(engine)
        event.listen(engine, "begin", _begin_sqlite)
    else:
        event.listen(engine, "connect", partial(_prepare_postgresql, _PG_KEEPALIVES), insert=True)
        event.listen(engine, "begin", _begin_postgresql)
    with engine.begin() as connection:
        yield connection


def check_database(url: str) -> None:
    """Check that the database accepts connections, without creating anything. A missing SQLite file is valid.

    Raises:
        UnsupportedDatabase: the URL is for neither SQLite nor PostgreSQL.
        DatabaseUnusable: the database cannot be reached, or the file is not a database.
    """
    parsed = build_blocking_database_url(url)
    if parsed.get_backend_name() == "sqlite" and not Path(parsed.database or "").exists():
        return
    engine = create_migration_engine(url)
    try:
        engine.connect().close()
    except DatabaseError as error:
        raise build_unusable_database_error(url, error) from error
    finally:
        engine.dispose()


def build_unusable_database_error(url: str, error: DatabaseError) -> DatabaseUnusable:
    """Return the error for a database that could not be opened."""
    reason = " ".join(str(error.orig).split())
    if "file is not a database" in reason:
        reason = "the file is not a SQLite database; move it away, or change IC_DATA_DIR or IC_DATABASE_URL"
    elif "disk image is malformed" in reason:
        reason += "; the runbook explains how to replace a damaged file"
    elif file := find_sqlite_file(url):
        reason = explain_wrong_owner(file) or explain_wrong_owner(file.parent) or reason
    return DatabaseUnusable(f"{describe_database_url(url)} cannot be used: {reason}")


async def insert_rows_in_bulk(session: AsyncSession, table: Table, rows: Sequence[Mapping[str, object]]) -> None:
    """Insert one or more rows. All rows must have the same columns, containing text, numbers or timezone-aware times.

    Many rows share one statement. The drivers would otherwise run one statement per row.
    """
    if len(rows) == 1:
        await session.execute(_insert(table), rows)
    elif session.get_bind().dialect.name == "postgresql":
        await session.execute(_insert_from_json(table, tuple(rows[0])), {"rows": to_json(rows).decode()})
    else:
        await (await session.connection()).run_sync(insert_rows, table, rows)


def forbid_changes(connection: Connection, table: str) -> None:
    """Add triggers that reject updates, deletes and replacements. The table needs `sequence` and `key` columns."""
    for statement in _FORBID[connection.dialect.name]:
        connection.execute(text(statement.format(table=table)))


def allow_changes(connection: Connection, table: str) -> None:
    """Remove the triggers of `forbid_changes`, for a downgrade."""
    for statement in _ALLOW[connection.dialect.name]:
        connection.execute(text(statement.format(table=table)))


def allow_deletes(connection: Connection, table: str, allowed: bool) -> None:
    """Suspend or restore the triggers of `forbid_changes`.

    Suspend and restore them in the same transaction, so that other connections never see the table unprotected.
    """
    if connection.dialect.name == "sqlite":
        (allow_changes if allowed else forbid_changes)(connection, table)
    else:  # dropping a trigger would wait for all readers
        connection.exec_driver_sql(f"ALTER TABLE {table} {'DISABLE' if allowed else 'ENABLE'} TRIGGER USER")


def find_integrity_problem(connection: Connection, table: str) -> str | None:
    """Run SQLite's integrity check on a table and its indexes. Return the problem, or None if there is none.

    PostgreSQL has no such check without an extension, so the result is always None there.
    """
    if connection.dialect.name != "sqlite":
        return None
    findings = [str(row[0]) for row in connection.exec_driver_sql(f"PRAGMA integrity_check({table})")]
    return None if findings == ["ok"] else "; ".join(findings[:3])


_insert = cache(insert)


@cache
def _insert_from_json(table: Table, names: tuple[str, ...]) -> Insert:
    records = func.json_to_recordset(cast(bindparam("rows", type_=Text), JSON))
    rows = records.table_valued(*(column(name, table.c[name].type) for name in names)).render_derived(with_types=True)
    return insert(table).from_select(names, select(rows), include_defaults=False)


def _prepare_sqlite(pragmas: Sequence[str], connection: sqlite3.Connection, _record: object) -> None:
    # The driver must not begin transactions implicitly; the `begin` listener does it.
    connection.isolation_level = None
    # Invalid UTF-8 must not abort the query: the ledger's verification reports such a row.
    connection.text_factory = methodcaller("decode", "utf-8", "replace")
    cursor = connection.cursor()
    for pragma in (
        f"busy_timeout={BUSY_TIMEOUT_MS}",
        "journal_mode=WAL",
        "synchronous=FULL",
        "foreign_keys=ON",
        *pragmas,
    ):
        cursor.execute(f"PRAGMA {pragma}")
    cursor.close()


def _survive_full_disk(engine: Engine) -> None:
    file = Path(engine.url.database or "")
    hold_open_on_full_disk(file)
    event.listen(engine, "close", lambda connection, _record: keep_log_on_full_disk(file, connection))


def _prepare_sqlite_migration(connection: sqlite3.Connection, _record: object) -> None:
    connection.isolation_level = None
    cursor = connection.cursor()
    cursor.execute(f"PRAGMA busy_timeout={BUSY_TIMEOUT_MS}")
    cursor.execute("PRAGMA journal_mode=WAL")
    cursor.close()


def _begin_sqlite(connection: Connection) -> None:
    if connection.get_execution_options().get(WRITES, False):
        begin_write_transaction(connection)
    else:
        connection.exec_driver_sql("BEGIN")


def _prepare_postgresql(settings: Mapping[str, int], connection: DBAPIConnection, record: ConnectionPoolEntry) -> None:
    """Check a new session's encoding and apply settings, except for those that the URL sets in its `options`.

    This must be the first listener. With SQL_ASCII, the driver returns bytes, on which SQLAlchemy's own one crashes.
    """
    from psycopg import NotSupportedError  # PostgreSQL's driver loads slowly

    if record.driver_connection and record.driver_connection.info.parameter_status("client_encoding") == "SQL_ASCII":
        raise NotSupportedError(
            "its encoding is SQL_ASCII, but UTF8 is required; create a database with `createdb -E UTF8 -T template0`"
        )
    connection.cursor().execute(_PG_SET_DEFAULTS, (to_json(settings).decode(),))
    connection.commit()


def _begin_postgresql(connection: Connection) -> None:
    # After waiting for the lock, a writer must see the previous writer's commit, so its snapshot is per statement.
    if connection.get_execution_options().get(WRITES, False):
        _lock_postgresql(connection)
    else:
        connection.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")


def _lock_postgresql(connection: Connection) -> None:
    connection.exec_driver_sql(f"SELECT pg_advisory_xact_lock({_PG_WRITE_LOCK})")


_FORBID: dict[str, tuple[str, ...]] = {
    "sqlite": (
        "CREATE TRIGGER {table}_no_update BEFORE UPDATE ON {table} "
        "BEGIN SELECT RAISE(ABORT, '{table} is append-only: rows are never changed'); END",
        "CREATE TRIGGER {table}_no_delete BEFORE DELETE ON {table} "
        "BEGIN SELECT RAISE(ABORT, '{table} is append-only: rows are never deleted'); END",
        # INSERT OR REPLACE deletes without firing delete triggers.
        "CREATE TRIGGER {table}_no_replace BEFORE INSERT ON {table} "
        "WHEN EXISTS (SELECT 1 FROM {table} WHERE sequence = NEW.sequence OR key = NEW.key) "
        "BEGIN SELECT RAISE(ABORT, '{table} is append-only: rows are never replaced'); END",
    ),
    "postgresql": (
        "CREATE FUNCTION {table}_refuse() RETURNS trigger LANGUAGE plpgsql AS "
        "$$ BEGIN RAISE EXCEPTION '{table} is append-only: rows are never changed or deleted'; END $$",
        "CREATE TRIGGER {table}_no_change BEFORE UPDATE OR DELETE ON {table} "
        "FOR EACH ROW EXECUTE FUNCTION {table}_refuse()",
        "CREATE TRIGGER {table}_no_truncate BEFORE TRUNCATE ON {table} "
        "FOR EACH STATEMENT EXECUTE FUNCTION {table}_refuse()",
    ),
}

_ALLOW: dict[str, tuple[str, ...]] = {
    "sqlite": (
        "DROP TRIGGER {table}_no_update",
        "DROP TRIGGER {table}_no_delete",
        "DROP TRIGGER {table}_no_replace",
    ),
    "postgresql": (
        "DROP TRIGGER {table}_no_change ON {table}",
        "DROP TRIGGER {table}_no_truncate ON {table}",
        "DROP FUNCTION {table}_refuse()",
    ),
}
