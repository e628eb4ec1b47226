"""Provides helpers for commands that use the database directly.

These commands need write access to the database. They do not use the operator token.
"""

import asyncio
import contextlib
import getpass
import sys
from collections.abc import AsyncIterator, Awaitable, Callable

import typer

from incident_commander.core.access import BadReason, validate_reason
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import BadSettings, Settings, read_valid_settings
from incident_commander.core.store import (
    Database,
    DatabaseUnusable,
    LedgerKeyUnusable,
    SchemaMissing,
    describe_database_url,
)
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message

from ..operating.backup.lost_database import require_database
from ..process import read_remembered_port


def is_interactive() -> bool:
    """Return whether a person at a terminal can answer questions."""
    return sys.stdin.isatty() and sys.stderr.isatty()


def confirm_changes(question: str) -> None:
    """Ask whether to make the changes that were just printed. Exit with 2 unless a person at a terminal agrees."""
    if not is_interactive():
        exit_with_message("Nothing was changed. To confirm the changes above, run the command again with --yes.")
    if not typer.confirm(question, err=True):
        exit_with_message("Nothing was changed.")


def run_on_database[T](what: str, work: Callable[[Database], Awaitable[T]], *, accept_newer_data: bool = False) -> T:
    """Open the configured database and call `work` with it. If there is no database, print an error and exit with 2.

    Args:
        what: The start of the error message, such as `the ledger cannot be checked`.
        accept_newer_data: Whether to open the data of a newer release.
    """
    settings = _read_database_settings()
    with exit_on_error(DatabaseUnusable, what=what):
        require_database(settings)
    if not has_database(settings):
        exit_with_message(
            f"{what}: there is no database in {settings.data_dir.resolve()}; set IC_DATA_DIR, or run `up`"
        )

    async def opened() -> T:
        async with open_database(settings, accept_newer_data=accept_newer_data) as database:
            return await work(database)

    with exit_on_error(SchemaMissing, DatabaseUnusable, LedgerKeyUnusable, what=what):
        return asyncio.run(opened())


def _read_database_settings() -> Settings:
    """Return the settings. A mistake that does not stop the server is only reported, so the kill switch still works."""
    settings, invalid = read_valid_settings()
    if invalid:
        from ..operating.parts import ESSENTIAL

        mistakes = "; ".join(invalid.values())
        if not invalid.keys().isdisjoint(ESSENTIAL):
            raise BadSettings(mistakes)
        sys.stderr.write(f"warning: {mistakes}\n")
    return settings


def use_running_port(settings: Settings) -> Settings:
    """Return the settings with the port that `up` last served on, which may have been given as an option."""
    port = None if settings.is_given("port") else read_remembered_port(settings.data_dir)
    return settings.model_copy(update={"port": port}) if port and port != settings.port else settings


def describe_installation(settings: Settings) -> str:
    """Return where an installation is stored, such as `the data folder /srv/ic/.data`."""
    if settings.database_url:
        return f"the database {describe_database_url(settings.database_url)}"
    return f"the data folder {settings.data_dir.resolve()}"


def has_database(settings: Settings) -> bool:
    """Return whether a database URL is set, or the data folder has a database."""
    return bool(settings.database_url) or (settings.data_dir / "incident-commander.db").exists()


@contextlib.asynccontextmanager
async def open_database(settings: Settings, *, accept_newer_data: bool = False) -> AsyncIterator[Database]:
    """Open the configured database until the block ends. Raises the errors of `Database.open`."""
    database = build_database(settings)
    async with database.keep_open(accept_newer_data=accept_newer_data):
        yield database


def resolve_person_name(by: str) -> str:
    """Return the name to record in the ledger: the given name, or else the user who runs the command."""
    if by.strip():
        return by.strip()
    try:
        return f"{getpass.getuser()} at this machine"
    except KeyError, OSError:
        exit_with_message("this user has no name to record; give one with --by")


def require_reason(reason: str) -> str:
    """Return the reason to record in the ledger. If it is missing or invalid, print an error and exit with 2."""
    try:
        return validate_reason(reason)
    except BadReason as error:
        exit_with_message(f"{error}; give it with --reason")
