"""Refuses data that a newer release has written.

The data version is alembic's revision, which all earlier releases check too. Every release raises it, even if no table
changes, because an older release cannot read everything that a newer one stores in its JSON documents. It would start,
and then fail to page people.
"""

from sqlalchemy import Connection, inspect, text

from .dialect import DatabaseUnusable, check_database, open_database_snapshot
from .url import find_sqlite_file

DATA_VERSION = "0028"
"""The revision of the newest migration. Revisions have four digits, so they sort as text."""
RELEASE_SERIES = "0.8"
"""The release that raises the data to `DATA_VERSION`."""


class NewerData(DatabaseUnusable):
    """A newer release has written the data. Retrying does not help, and the message says what to do."""


def read_data_version(connection: Connection) -> str | None:
    """Return the stored data version, or None if the database has never been migrated."""
    if not inspect(connection).has_table("alembic_version"):
        return None
    return connection.execute(text("SELECT version_num FROM alembic_version")).scalar_one_or_none()


def refuse_newer_version(version: str | None) -> None:
    """Raise NewerData if a data version is newer than this release's."""
    if version is not None and version > DATA_VERSION:
        raise NewerData(
            f"the data is from a newer version (schema {version}), which version {RELEASE_SERIES} cannot use. Nothing "
            "was changed. To resume paging without losing data, start the newer version again, even if a deployment "
            f"was rolled back automatically. To stay on version {RELEASE_SERIES}, restore the backup from before the "
            "upgrade. On SQLite, it is in a folder named backup-before-VERSION next to the database. The manual has "
            'the steps under "Upgrade", in "Go back to the previous version".'
        )


def check_data_version(url: str) -> None:
    """Check that this release can use a database, without creating anything. A missing SQLite file is valid.

    Raises:
        UnsupportedDatabase: The URL is for neither SQLite nor PostgreSQL.
        NewerData: A newer release has written the data.
        DatabaseUnusable: The database cannot be reached, or the file is not a database.
    """
    check_database(url)
    if (file := find_sqlite_file(url)) and not file.exists():
        return
    with open_database_snapshot(url) as connection:
        refuse_newer_version(read_data_version(connection))
