"""Tells whether a database of any version holds anything, without creating or migrating it."""

from sqlalchemy import Connection, Select, exists, inspect, select
from sqlalchemy.exc import DatabaseError
from sqlmodel import col

from ..dialect import build_unusable_database_error, open_database_snapshot
from ..new_installation import NEW_INSTALLATION
from ..tables import AccountRow, EventRow, IncidentRow, ValueRow
from ..url import find_sqlite_file

_NAMES = select(col(ValueRow.name))
_WRITTEN_BY_SERVERS = ("leader", "readiness")
_ENTERED_BY_ADMINS = (
    "saved/routes", "saved/notifications", "saved/sections", "saved/variables", "saved/metrics", "saved/ai",
    "saved/services",
)  # fmt: skip
WORTH_KEEPING: tuple[Select[str], ...] = (
    _NAMES.where(col(ValueRow.name).in_(_ENTERED_BY_ADMINS)),
    select(col(AccountRow.key)),
    select(col(IncidentRow.id)).where(col(IncidentRow.practice_run).is_(None)),
)
"""Finds saved configuration, accounts and real incidents. A server that has only run demos has none of them."""


def is_blank(url: str) -> bool:
    """Return whether a database is missing, has no tables, or has new tables that were never used.

    Raises DatabaseUnusable.
    """
    if _is_missing(url):
        return True
    try:
        with open_database_snapshot(url) as connection:
            if not set(inspect(connection).get_table_names()) & {"alembic_version", "ledger_events"}:
                return True
            return (
                _has_rows(connection, _NAMES.where(col(ValueRow.name) == NEW_INSTALLATION.name))
                and not _has_rows(connection, _NAMES.where(col(ValueRow.name).in_(_WRITTEN_BY_SERVERS)))
                and not _has_rows(connection, select(col(EventRow.key)))
            )
    except DatabaseError as error:
        raise build_unusable_database_error(url, error) from error


def has_something_to_lose(url: str) -> bool:
    """Return whether a database has saved configuration, accounts or real incidents. Raises DatabaseUnusable."""
    if _is_missing(url):
        return False
    try:
        with open_database_snapshot(url) as connection:
            return any(_has_rows(connection, query) for query in WORTH_KEEPING)
    except DatabaseError as error:
        raise build_unusable_database_error(url, error) from error


def _is_missing(url: str) -> bool:
    """An empty file is not opened, because SQLite would delete the journal beside it."""
    file = find_sqlite_file(url)
    try:
        return file is not None and not file.stat().st_size
    except OSError as error:  # Opening it explains any other error.
        return isinstance(error, FileNotFoundError)


def _has_rows(connection: Connection, query: Select[str]) -> bool:
    (table,) = query.get_final_froms()
    return inspect(connection).has_table(table.description) and bool(connection.scalar(select(exists(query))))
