"""Gives a server whose database is lost the database with which it loses the fewest pages."""

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.base import get_utc_now
from incident_commander.core.configuration.secret_key import LEDGER_FILE, derive_ledger_key
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store import (
    Database,
    DatabaseLost,
    DatabaseUnusable,
    LedgerBroken,
    LedgerKeyUnusable,
    UnsupportedDatabase,
    describe_database_url,
    upgrade_schema,
)
from incident_commander.core.store.ledger_key import LedgerKey
from incident_commander.core.store.url import find_sqlite_file

from ..data_folder import COPIES_FOLDER
from .choosing_keys import choose_keys
from .daily_copies import list_copies
from .last_restore import LastRestore, record_restore
from .layout import BackupRefused
from .locks import LOCK_FILE, hold_restore_lock, hold_worker_lock
from .lost_database import is_database_lost
from .placing import Placement, open_draft
from .unpacking import build_sqlite_url, open_backup

_SERVER = "the server"
_FAILURES = (BackupRefused, DatabaseUnusable, LedgerBroken, OSError, SQLAlchemyError)
_log = logging.getLogger(__name__)


def recover_lost_database(settings: Settings) -> None:
    """Replace a lost database, or wait for the process that is restoring it. Call this before anything is read from it.

    The newest usable daily copy is restored. Without one, an empty database is created only if the variables say whom
    to page. Otherwise, the database stays lost, so that senders get status 503 and keep their alerts.
    """
    try:
        is_lost = is_database_lost(settings)
    except DatabaseUnusable, UnsupportedDatabase:
        return  # The start reports this, and the worker checks again before it opens the database.
    if is_lost:
        try:
            with ThreadPoolExecutor(1) as thread:  # The server has its event loop already, which must stay in place.
                thread.submit(_recover, settings).result()
        except (*_FAILURES, BadSettings, LedgerKeyUnusable) as error:
            _log.error("error=<%s> | the lost database was not replaced", error)
    if (settings.data_dir / LOCK_FILE).exists():
        with hold_worker_lock(settings, waits=True):
            return


def reset_lost_database(settings: Settings, by: str) -> list[str]:
    """Replace a lost database with an empty one on purpose, and return where the daily copies were moved.

    Raises BackupRefused if a worker is running.
    """
    with hold_restore_lock(settings):
        placement = _place_empty_database(settings, LastRestore(at=get_utc_now(), made_at=None), by)
        for copy in list_copies(settings):
            placement.move(copy.path, COPIES_FOLDER)
    return placement.aside


def _recover(settings: Settings) -> None:
    url = settings.resolved_database_url()
    with hold_restore_lock(settings):
        if not is_database_lost(settings):  # Another worker was quicker.
            return
        for copy in list_copies(settings) if find_sqlite_file(url) else ():
            try:
                _log.critical(_restore_copy(settings, copy.path).warning)
                return
            except _FAILURES as error:
                _log.error("path=<%s>, error=<%s> | a daily copy could not be restored", copy.path, error)
        if settings.notify_file or settings.notify_urls:
            restore = _describe_recovery(None)
            _place_empty_database(settings, restore, _SERVER)
            _log.critical(restore.warning)
        else:
            _log.critical("database=<%s> | %s", describe_database_url(url), DatabaseLost())


def _restore_copy(settings: Settings, path: Path) -> LastRestore:
    """Restore a copy without verifying its whole ledger, because nobody is paged in the meantime."""
    with open_draft(settings) as draft, open_backup(path, draft) as backup:
        if (keys := choose_keys(settings, backup, path, None)) is None:
            raise BackupRefused("its keys are missing")
        restore = _describe_recovery(backup.made_at)
        asyncio.run(_record(Database(backup.url, keys.ledger_key), restore, _SERVER))
        Placement(settings).place(draft, keys)
    return restore


def _place_empty_database(settings: Settings, restore: LastRestore, by: str) -> Placement:
    key = derive_ledger_key(settings) or LedgerKey.load_or_create(settings.keys_dir / LEDGER_FILE)
    placement = Placement(settings)
    with open_draft(settings) as draft:
        upgrade_schema(build_sqlite_url(draft))
        asyncio.run(_record(Database(build_sqlite_url(draft), key), restore, by))
        placement.place(draft)
    return placement


def _describe_recovery(made_at: datetime | None) -> LastRestore:
    return LastRestore(at=get_utc_now(), made_at=made_at, is_automatic=True)


async def _record(database: Database, restore: LastRestore, by: str) -> None:
    async with database.keep_open():
        await record_restore(database, restore, by)
