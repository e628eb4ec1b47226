"""Implements `incident-commander backup` and `incident-commander restore`."""

import asyncio
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

import typer
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.files.ownership import keep_owner
from incident_commander.core.release import RELEASE, Release
from incident_commander.core.settings import Settings, read_settings
from incident_commander.core.store import (
    Database,
    DatabaseUnusable,
    LedgerKeyUnusable,
    LedgerReport,
    describe_database_url,
)
from incident_commander.core.store.upkeep.checkpoint import record_ledger_damage
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.core.terminal.exits import exit_with_message

from ..operating.backup import BackupRefused, read_backup_release, restore_backup, write_backup
from .installed import open_database, run_on_database
from .ledger import show_report


def backup(file: Annotated[Path, typer.Argument(help="The zip file to create.")]) -> None:
    """Write the database, the key files and the archive to one file. Workers may keep running."""
    settings = read_installed_settings()
    run_on_database("no backup was made", Database.require_own_key, accept_newer_data=True)
    with _exit_on_backup_error("no backup was made"):
        made = write_backup(settings, file)
    typer.echo(f"wrote {sum(made.rows.values())} rows of {len(made.rows)} tables to {file}")
    typer.echo("Restoring it needs the same IC_SECRET_KEY." if settings.secret_key else "It contains the private keys.")
    typer.echo(_origin(RELEASE))


def restore(
    file: Annotated[Path, typer.Argument(help="A file that `backup` wrote.")],
    into: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Restore to SQLite in this new folder, not to the configured database."),
    ] = None,
) -> None:
    """Restore a backup to an empty SQLite or PostgreSQL database, and verify its ledger."""
    settings = read_settings()
    if into is not None:
        apart = {"data_dir": into.expanduser(), "database_url": "", "workflow_database_url": "", "archive_dir": None}
        settings = settings.model_copy(update=apart)
    with _exit_on_backup_error("the backup was not restored"), keep_owner(settings.data_dir):
        made, loaded = restore_backup(settings, file)
    where = describe_database_url(settings.resolved_database_url())
    typer.echo(f"restored {sum(loaded.rows.values())} rows from {made.made_at:%Y-%m-%d %H:%M:%S} UTC to {where}")
    typer.echo(_origin(read_backup_release(file)))
    if foreign := sorted(made.rows.keys() - loaded.rows.keys()):
        typer.echo(f"tables of other programs are in the file and were not restored: {', '.join(foreign)}", err=True)
    with _exit_on_backup_error("the restored ledger cannot be checked"):
        report = asyncio.run(_verify(settings))
    show_report(report)


def _origin(release: Release | None) -> str:
    if release is None:
        return "The backup does not record which version made it. Only versions 0.5 and later record this."
    return f"The backup was made by version {release}."


async def _verify(settings: Settings) -> LedgerReport:
    async with open_database(settings) as database:
        report = await database.verify_ledger()
        if not report.valid:  # The restored checkpoint may lie beyond the damage.
            await record_ledger_damage(database, report)
        return report


@contextlib.contextmanager
def _exit_on_backup_error(what: str) -> Iterator[None]:
    try:
        yield
    except (BackupRefused, DatabaseUnusable, LedgerKeyUnusable, OSError, SQLAlchemyError) as error:
        exit_with_message(f"{what}: {summarise_database_error(error)}")
