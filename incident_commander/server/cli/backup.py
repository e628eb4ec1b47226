"""Implements `incident-commander backup` and `incident-commander restore`."""

import contextlib
import sqlite3
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Annotated

import typer
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.configuration.keys_copy import confirm_keys_copy
from incident_commander.core.files.ownership import keep_owner
from incident_commander.core.release import RELEASE
from incident_commander.core.settings import read_settings
from incident_commander.core.store import Database, DatabaseUnusable, LedgerKeyUnusable, describe_database_url
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.core.texts.wording import join_with_and

from ..operating.backup import BackupRefused
from ..operating.backup.restoring import RestoredBackup, RestoreOptions, restore_backup
from ..operating.backup.writing import write_backup
from .installed import resolve_person_name, run_on_database
from .ledger import show_report
from .options import By


def backup(
    file: Annotated[Path | None, typer.Argument(help="The zip file to create.", show_default=False)] = None,
    keys: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write the keys to this file. [default: next to the backup]")
    ] = None,
    confirm_keys: Annotated[
        bool, typer.Option("--confirm-keys", help="Make no backup, but record that you keep a copy of the keys.")
    ] = False,
    by: By = "",
) -> None:
    """Write the database and the archive to one file, and the keys to another. Workers may keep running."""
    if confirm_keys == (file is not None):
        raise typer.BadParameter("give either the file to create, such as backup.zip, or --confirm-keys")
    run_on_database("no backup was made", Database.require_own_key, accept_newer_data=True)
    if file is None:
        run_on_database("nothing was recorded", lambda database: confirm_keys_copy(database, resolve_person_name(by)))
        typer.echo("Recorded that a copy of the keys is kept.")
        return
    settings = read_installed_settings()
    with _exit_on_backup_error("no backup was made"):
        made, keys_file = write_backup(settings, file, keys)
    typer.echo(f"wrote {sum(made.rows.values())} rows of {len(made.rows)} tables to {file}")
    if keys_file:
        typer.echo(f"The private keys are in {keys_file}. Keep that file apart, such as in a password manager.")
    needed = "IC_SECRET_KEY" if settings.secret_key else "the keys"
    typer.echo(f"The saved routes and credentials in the backup can be restored only with {needed}.")
    typer.echo(f"The backup was made by version {RELEASE}.")


def restore(
    file: Annotated[Path, typer.Argument(help="A file that `backup` wrote, its unpacked folder, or a daily copy.")],
    keys: Annotated[
        Path | None, typer.Option(metavar="FILE", help="The backup's keys file. [default: next to the backup]")
    ] = None,
    without_keys: Annotated[
        bool, typer.Option("--without-keys", help="The keys are lost. Restore everything that is not encrypted.")
    ] = False,
    replace: Annotated[
        bool, typer.Option("--replace", help="Move the present database aside, even if it holds data.")
    ] = False,
    into: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Restore to SQLite in this new folder, not to the configured database."),
    ] = None,
    by: By = "",
) -> None:
    """Restore a backup to SQLite or PostgreSQL, verify its ledger, and turn the kill switch on."""
    if keys and without_keys:
        raise typer.BadParameter("give either --keys or --without-keys")
    settings = read_settings()
    if into is not None:
        apart = {"data_dir": into.expanduser(), "database_url": "", "workflow_database_url": "", "archive_dir": None}
        settings = settings.model_copy(update=apart)
    options = RestoreOptions(resolve_person_name(by), keys, without_keys, replace)
    with _exit_on_backup_error("the backup was not restored"), keep_owner(settings.data_dir):
        restored = restore_backup(settings, file, options)
    where = describe_database_url(settings.resolved_database_url())
    what = f"{restored.backup.rows} rows" if restored.backup.manifest else "the copy"
    typer.echo(f"restored {what} from {restored.backup.made_at:%Y-%m-%d %H:%M:%S} UTC to {where}")
    _print_details(restored)
    show_report(restored.ledger)


def _print_details(restored: RestoredBackup) -> None:
    if release := restored.backup.release:
        typer.echo(f"The backup was made by version {release}.")
    elif restored.backup.manifest:
        typer.echo("The backup does not record which version made it. Only versions 0.5 and later record this.")
    if foreign := restored.backup.foreign_tables:
        typer.echo(f"tables of other programs are in the file and were not restored: {', '.join(foreign)}", err=True)
    if restored.aside:
        typer.echo(f"The previous data was moved to {join_with_and(restored.aside)}. Nothing was deleted.")
    if restored.to_enter_again is None:
        typer.echo(f"The keys came from {restored.keys_source}.")
    else:
        typer.echo(
            "The backup was restored WITHOUT ITS KEYS, and the installation has new ones. Earlier fixes cannot be "
            "undone. If you find the keys, restore the backup again with --replace, and with --keys or IC_SECRET_KEY."
        )
        _print_list("These could not be decrypted. Enter them again, or apply an export:", restored.to_enter_again)
    _print_list("This access works again. Revoke anything that you had revoked after the backup:", restored.access)
    if restored.is_recorded:
        typer.echo("The kill switch is on. Turn it off when you have reviewed the access and the open incidents.")
    else:
        typer.echo("The ledger's end is damaged, so nothing can be recorded or run. Use another backup.", err=True)


def _print_list(heading: str, items: Iterable[str]) -> None:
    if lines := [f"  - {item}" for item in items]:
        typer.echo("\n".join((heading, *lines)))


@contextlib.contextmanager
def _exit_on_backup_error(what: str) -> Iterator[None]:
    try:
        yield
    except (BackupRefused, DatabaseUnusable, LedgerKeyUnusable) as error:
        exit_with_message(f"{what}: {error}")
    except (OSError, SQLAlchemyError, sqlite3.Error) as error:
        exit_with_message(f"{what}: {summarise_database_error(error)}")
