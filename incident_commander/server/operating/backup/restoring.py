"""Restores a backup. It is prepared in a draft, so the installation changes only after all of it was read."""

import asyncio
import contextlib
import secrets
from dataclasses import dataclass
from pathlib import Path

from incident_commander.core.access.token import FILE as TOKEN_FILE
from incident_commander.core.base import get_utc_now
from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.settings import Settings
from incident_commander.core.store import (
    Database,
    DatabaseUnusable,
    LedgerBroken,
    LedgerReport,
    describe_database_url,
)
from incident_commander.core.store.dialect import create_migration_engine
from incident_commander.core.store.ledger_verification import KEY_REPLACED_PREFIX
from incident_commander.core.store.upkeep.checkpoint import verify_whole_ledger
from incident_commander.core.store.upkeep.contents import has_something_to_lose
from incident_commander.core.store.upkeep.resealing import add_second_seals

from ..data_folder import prepare_data_folder
from .access import list_access
from .choosing_keys import ChosenKeys, choose_keys, create_new_keys
from .last_restore import LastRestore, record_restore
from .layout import BackupRefused
from .locks import LOCK_FILE, hold_restore_lock
from .lost_keys import remove_encrypted_values
from .placing import Placement, open_draft
from .unpacking import UnpackedBackup, open_backup

_OR_REPLACE = "To move it aside and restore the backup in its place, add --replace"


@dataclass(frozen=True)
class RestoreOptions:
    """What a person chose for a restore.

    Attributes:
        by: The name to record in the ledger.
        keys: The keys file or folder, if it is not next to the backup.
        without_keys: Whether to go on without the keys, even if they seem to be only misplaced.
        replaces: Whether a database that is in use or damaged may be moved aside.
    """

    by: str
    keys: Path | None = None
    without_keys: bool = False
    replaces: bool = False


@dataclass(frozen=True)
class RestoredBackup:
    """The result of a restore.

    Attributes:
        keys_source: Where the keys were found, or an empty string if they were not.
        to_enter_again: What was lost with the keys, or None if the keys were there.
        is_recorded: False if the ledger's end is damaged, so that not even the kill switch could be turned on.
        aside: Where the files and tables are that were in the way.
    """

    backup: UnpackedBackup
    keys_source: str
    to_enter_again: tuple[str, ...] | None
    access: list[str]
    ledger: LedgerReport
    is_recorded: bool
    aside: list[str]


def restore_backup(settings: Settings, path: Path, options: RestoreOptions) -> RestoredBackup:
    """Restore a backup to the configured database, with the kill switch on.

    Raises:
        BackupRefused: A worker is running, the database is in use, or the backup or its keys are wrong.
        DatabaseUnusable: The database cannot be reached, or a newer version has made the backup.
    """
    is_new_folder = not settings.data_dir.exists()
    prepare_data_folder(settings)
    try:
        with hold_restore_lock(settings):
            if not options.replaces:
                _require_unused(settings.resolved_database_url())
            with open_draft(settings) as draft, open_backup(path, draft) as backup:
                return _restore(settings, backup, _choose_keys(settings, backup, path, options), options.by)
    except BackupRefused, DatabaseUnusable:
        if is_new_folder:
            (settings.data_dir / LOCK_FILE).unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # It stays if anything else is in it.
                settings.data_dir.rmdir()
        raise


def _require_unused(url: str) -> None:
    try:
        is_used = has_something_to_lose(url)
    except DatabaseUnusable as error:
        raise BackupRefused(f"{error}. {_OR_REPLACE}") from error
    if is_used:
        raise BackupRefused(
            f"{describe_database_url(url)} is not empty: it has real incidents, accounts or saved settings. "
            f"{_OR_REPLACE}. To only test the backup, give a new folder with --into"
        )


def _choose_keys(settings: Settings, backup: UnpackedBackup, path: Path, options: RestoreOptions) -> ChosenKeys:
    found = None if options.without_keys else choose_keys(settings, backup, path, options.keys)
    return found or create_new_keys(settings, backup.keys)


def _restore(settings: Settings, backup: UnpackedBackup, keys: ChosenKeys, by: str) -> RestoredBackup:
    lost = None
    if not keys.source:
        with create_migration_engine(backup.url).begin() as connection:
            lost = remove_encrypted_values(connection)
            add_second_seals(connection, keys.ledger_key, backup.manifest.ledger_key if backup.manifest else None)
    restore = LastRestore(at=get_utc_now(), made_at=backup.made_at, to_enter_again=lost)
    report, is_recorded, access = asyncio.run(_finish(Database(backup.url, keys.ledger_key), restore, by))
    placement = Placement(settings)
    placement.place(backup.database, keys, backup.archive)
    token = settings.keys_dir / TOKEN_FILE
    if not settings.operator_token and token.exists() and token.read_bytes() == keys.files.get(TOKEN_FILE):
        access.append("the operator token")
    return RestoredBackup(backup, keys.source, lost, access, report, is_recorded, placement.aside)


async def _finish(database: Database, restore: LastRestore, by: str) -> tuple[LedgerReport, bool, list[str]]:
    """Verify the draft, record the restore in it if its ledger accepts events, and list its access."""
    has_new_keys = restore.to_enter_again is not None
    async with database.keep_open():
        try:
            if restore.to_enter_again is not None:
                await _record_new_key(database, by)
            report = await verify_whole_ledger(database)
            await record_restore(database, restore, by)
        except LedgerBroken:
            return await verify_whole_ledger(database), False, await list_access(database, has_new_keys=has_new_keys)
        return report, True, await list_access(database, has_new_keys=has_new_keys)


async def _record_new_key(database: Database, by: str) -> None:
    event = NewEvent(
        key=KEY_REPLACED_PREFIX + secrets.token_hex(8),
        incident_id=INSTALLATION,
        kind="settings.changed",
        actor=by,
        clock="wall",
        occurred_at=database.now(),
        payload={"change": "replaced the lost keys, and sealed the earlier events as they were in the backup"},
    )
    async with database.write() as unit:
        await unit.ledger.append(event)
