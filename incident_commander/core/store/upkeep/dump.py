"""Dumps all tables of a database to a stream, and loads a dump into an empty SQLite or PostgreSQL database."""

import json
from collections.abc import Iterable
from itertools import groupby, islice
from operator import itemgetter
from typing import IO, Any

from sqlalchemy import Connection, MetaData, Select, Table, func, select, text

from incident_commander.core.base import Value

from ..dialect import open_database_snapshot
from ..migrations import create_schema_in_transaction
from ..tables import ValueRow
from .derived import is_derived
from .omitted import KEYS_FOR_ACTIONS_NAME
from .rows import deserialise_row, serialise_row

_ROWS_AT_ONCE = 500


class Dumped(Value):
    """A dump's schema revision and the number of rows in each table."""

    revision: str
    rows: dict[str, int]


def dump_database(url: str, out: IO[bytes]) -> Dumped:
    """Write a line for each row except the keys for actions, all from one snapshot. This does not block writers."""
    with open_database_snapshot(url) as connection:
        revision = connection.execute(text("SELECT version_num FROM alembic_version")).scalar_one()
        rows: dict[str, int] = {}
        for name, table in _tables(connection).items():
            rows[name] = 0
            for row in connection.execute(_select_rows(table).execution_options(yield_per=_ROWS_AT_ONCE)).mappings():
                out.write(serialise_row(table, row))
                rows[name] += 1
    return Dumped(revision=revision, rows=rows)


def load_database_dump(connection: Connection, revision: str, lines: Iterable[bytes]) -> Dumped:
    """Create the schema and load a dump in the caller's transaction. Tables of other programs are skipped."""
    create_schema_in_transaction(connection, revision)
    tables = _tables(connection)
    rows = dict.fromkeys(tables, 0)
    for name, group in groupby(map(json.loads, lines), itemgetter("table")):
        values = (deserialise_row(tables[line["table"]], line["row"]) for line in group)
        while name in tables and (batch := list(islice(values, _ROWS_AT_ONCE))):
            connection.execute(tables[name].insert(), batch)
            rows[name] += len(batch)
    if connection.dialect.name == "postgresql":
        for table in tables.values():
            _continue_numbering(connection, table)
    return Dumped(revision=revision, rows=rows)


def _select_rows(table: Table) -> Select[Any]:
    if table.name == ValueRow.__tablename__:
        return select(table).where(table.c.name != KEYS_FOR_ACTIONS_NAME)
    return select(table)


def _tables(connection: Connection) -> dict[str, Table]:
    """Return all tables in dependency order, except those that the database derives from the others."""
    metadata = MetaData()
    metadata.reflect(connection, only=lambda name, _: not is_derived(name))
    return {str(table.name): table for table in metadata.sorted_tables if table.name != "alembic_version"}


def _continue_numbering(connection: Connection, table: Table) -> None:
    if (column := table.autoincrement_column) is not None:
        connection.execute(select(func.setval(func.pg_get_serial_sequence(table.name, column.name), func.max(column))))
