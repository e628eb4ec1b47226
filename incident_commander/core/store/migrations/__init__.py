"""Migrates a database to another schema revision with alembic, without needing an alembic.ini."""

from pathlib import Path

from alembic.config import Config
from alembic.runtime.environment import EnvironmentContext
from alembic.script import ScriptDirectory
from sqlalchemy import Connection, inspect
from sqlalchemy.exc import DatabaseError

from .. import tables
from ..data_version import DATA_VERSION, read_data_version, refuse_newer_version
from ..dialect import build_unusable_database_error, create_migration_engine
from ..new_installation import mark_new_installation
from ..upkeep.derived import is_derived
from ..upkeep.upgrade_backup import back_up_before_upgrade
from ..url import find_sqlite_file, make_folder

_HERE = Path(__file__).parent
METADATA = tables.EventRow.metadata
"""The tables as they must be after all migrations."""


def upgrade_schema(url: str, revision: str = "head") -> None:
    """Upgrade the schema to a revision. If several processes start at once, only one migrates.

    A SQLite database from an earlier release is copied first.

    Raises:
        UnsupportedDatabase: the URL is for another kind of database.
        NewerData: a newer release has written the data.
        DatabaseUnusable: it cannot be reached or copied, or the file is not a database.
        alembic.util.CommandError: there is no such revision.
    """
    with _environment(revision, down=False) as environment:
        run_migrations(environment, url)


def has_schema(url: str) -> bool:
    """Return whether the database was ever migrated, without creating anything.

    Raises the same errors as `upgrade_schema`.
    """
    if (file := find_sqlite_file(url)) and not file.exists():
        return False
    engine = create_migration_engine(url)
    try:
        return inspect(engine).has_table("alembic_version")
    except DatabaseError as error:
        raise build_unusable_database_error(url, error) from error
    finally:
        engine.dispose()


def create_schema_in_transaction(connection: Connection, revision: str) -> None:
    """Create a backup's schema in the caller's transaction. Raises NewerData if the revision is too new."""
    with _environment(revision, down=False) as environment:
        refuse_newer_version(revision)
        _configure(environment, connection)
        environment.run_migrations()


def downgrade_schema(url: str, revision: str = "base") -> None:
    """Downgrade the schema to a revision. The data of dropped tables is lost.

    Raises:
        UnsupportedDatabase: the URL is for another kind of database.
        DatabaseUnusable: it cannot be reached, or the file is not a database.
        alembic.util.CommandError: there is no such revision.
    """
    with _environment(revision, down=True) as environment:
        run_migrations(environment, url)


def run_migrations(environment: EnvironmentContext, url: str) -> None:
    """Run the migrations of an alembic environment in one transaction. Other processes wait until it ends."""
    make_folder(url)
    engine = create_migration_engine(url)
    try:
        connection = engine.connect()
    except DatabaseError as error:
        engine.dispose()
        raise build_unusable_database_error(url, error) from error
    try:
        with connection:
            if "destination_rev" in environment.context_opts:  # commands such as `alembic current` change nothing
                back_up_before_upgrade(url)
            with connection.begin():
                version = read_data_version(connection)
                refuse_newer_version(version)
                _configure(environment, connection, version)
                environment.run_migrations()
                if version is None and read_data_version(connection) == DATA_VERSION:
                    mark_new_installation(connection)
    finally:
        engine.dispose()


def _environment(revision: str, *, down: bool) -> EnvironmentContext:
    config = Config()
    config.set_main_option("script_location", str(_HERE).replace("%", "%%"))
    config.set_main_option("path_separator", "newline")
    script = ScriptDirectory.from_config(config)
    steps = script._downgrade_revs if down else script._upgrade_revs
    return EnvironmentContext(config, script, fn=lambda current, _: steps(revision, current), destination_rev=revision)


def _configure(environment: EnvironmentContext, connection: Connection, stored_version: str | None = None) -> None:
    environment.configure(
        stored_version=stored_version,  # for a migration that depends on the release which wrote the data
        connection=connection,
        target_metadata=METADATA,
        transactional_ddl=True,
        include_name=lambda name, *_: not is_derived(name),
    )
