"""Converts the configured database URL to the form that each driver needs, and adds the default time limits."""

from collections.abc import Mapping
from pathlib import Path

from sqlalchemy import URL, make_url
from sqlalchemy.exc import ArgumentError

from ..files.ownership import keep_owner
from ..files.private_files import create_private_file
from .sqlite import DRIVER

_SQLITE = ("sqlite", "sqlite+pysqlite", "sqlite+aiosqlite")
_POSTGRESQL = ("postgresql", "postgres", "postgresql+psycopg", "postgres+psycopg")
_REMEDY = "use postgresql://USER:PASSWORD@HOST:PORT/DATABASE, or sqlite:////PATH/TO/FILE"

_LIMITS = {
    "connect_timeout": "5",
    "keepalives_idle": "5",
    "keepalives_interval": "2",
    "keepalives_count": "3",
    "tcp_user_timeout": "10000",
}
"""The default libpq options of every PostgreSQL connection. Times are in seconds, but the last is in milliseconds.

With these, a connection whose peer has vanished fails after about 10 seconds. Linux would wait for 15 minutes or more.
"""

ANSWER_SECONDS, SLOW_ANSWER_SECONDS = 30.0, 300.0
"""How long PostgreSQL may take to answer a statement. The longer limit is only for reads of the whole history."""


class UnsupportedDatabase(Exception):
    """A database URL is invalid or not supported. The message says what is supported, without quoting the URL."""


def build_async_database_url(written: str) -> URL:
    """Return the URL for the application's own tables, with an asyncio driver.

    Raises:
        UnsupportedDatabase: The URL is for neither SQLite nor PostgreSQL.
    """
    url = _read(written)
    if url.get_backend_name() == "sqlite":
        return url.set(drivername=DRIVER)
    return url


def build_blocking_database_url(written: str) -> URL:
    """Return the URL of the same database with a blocking driver, for migrations.

    Raises:
        UnsupportedDatabase: The URL is for neither SQLite nor PostgreSQL.
    """
    return _read(written)


def build_workflow_database_url(written: str, *, with_limits: bool = False) -> str:
    """Return the workflow database's URL in the form that the workflow engine needs, including the password.

    Raises:
        UnsupportedDatabase: The URL is for neither SQLite nor PostgreSQL.
    """
    url = _read(written, _LIMITS if with_limits else {})
    return url.set(drivername=url.get_backend_name()).render_as_string(hide_password=False)


def describe_database_url(written: str) -> str:
    """Return the kind and location of a database for display, without the user, password or options."""
    url = _read(written)
    if url.get_backend_name() == "sqlite":
        return f"sqlite {url.database}"
    return f"postgresql {url.host or 'local'}{f':{url.port}' if url.port else ''}/{url.database or ''}"


def find_sqlite_file(written: str) -> Path | None:
    """Return the file of a SQLite database, or None for PostgreSQL."""
    url = _read(written)
    return Path(url.database) if url.get_backend_name() == "sqlite" and url.database else None


def make_folder(written: str) -> None:
    """Create the SQLite file and its folder if they are missing, with owner-only permissions.

    SQLite gives its journals the same mode.
    """
    if file := find_sqlite_file(written):
        with keep_owner(file):
            create_private_file(file)


def _read(written: str, limits: Mapping[str, str] = _LIMITS) -> URL:
    try:
        url = make_url(written.strip())
    except (ArgumentError, ValueError) as error:
        # `from None`: a chained error would show the password.
        raise UnsupportedDatabase(f"the database URL cannot be read ({type(error).__name__}); {_REMEDY}") from None
    if url.drivername in _SQLITE:
        if url.database in (None, "", ":memory:"):
            raise UnsupportedDatabase(
                f"the database URL names no file, but the ledger must be stored in one; {_REMEDY}"
            )
        return url.set(drivername="sqlite+pysqlite")
    if url.drivername in _POSTGRESQL:
        if not url.database:
            raise UnsupportedDatabase(f"the database URL names no database on the server; {_REMEDY}")
        return url.set(drivername="postgresql+psycopg", query={**limits, **url.query})
    raise UnsupportedDatabase(f"the database URL starts with {url.drivername!r}, which is not supported; {_REMEDY}")
