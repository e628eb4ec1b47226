"""Reads from a database of any version before it is migrated, without creating anything."""

from collections.abc import Callable

from sqlalchemy import Connection, inspect, literal, select
from sqlalchemy.exc import DatabaseError
from sqlmodel import col

from ..dialect import build_unusable_database_error, open_database_snapshot
from ..keys import ValueKey
from ..tables import IncidentRow, ValueRow
from ..url import find_sqlite_file


def read_value_document[T](url: str, key: ValueKey[T]) -> str | None:
    """Return the JSON text of a key's value, or None if there is none. Raises DatabaseUnusable."""
    query = select(col(ValueRow.document)).where(col(ValueRow.name) == key.name)
    return _read(url, str(ValueRow.__tablename__), lambda connection: connection.scalar(query))


def has_incidents(url: str) -> bool:
    """Return whether the database has an incident. Raises DatabaseUnusable."""
    query = select(literal(1)).select_from(IncidentRow).limit(1)
    return bool(_read(url, str(IncidentRow.__tablename__), lambda connection: connection.scalar(query)))


def _read[T](url: str, table: str, read: Callable[[Connection], T]) -> T | None:
    if (file := find_sqlite_file(url)) and not file.exists():
        return None
    try:
        with open_database_snapshot(url) as connection:
            return read(connection) if inspect(connection).has_table(table) else None
    except DatabaseError as error:
        raise build_unusable_database_error(url, error) from error
