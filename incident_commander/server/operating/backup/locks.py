"""Keeps workers and a restore from using an installation at the same time."""

import contextlib
import fcntl
from collections.abc import Iterator
from typing import TextIO

from sqlalchemy import Connection, func, select

from incident_commander.core.files.private_files import create_private_file
from incident_commander.core.settings import Settings
from incident_commander.core.store import DatabaseUnusable, check_database
from incident_commander.core.store.dialect import open_database_snapshot
from incident_commander.core.store.earlier_workers import LEADER_LOCK
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.server.process import AlreadyRunning, hold_process_lock

from .layout import BackupRefused

LOCK_FILE = "worker-all.lock"
_IS_RUNNING = "a worker or another restore is using this installation; stop all workers, and try again"


@contextlib.contextmanager
def hold_worker_lock(settings: Settings, *, waits: bool = False) -> Iterator[None]:
    """Hold the lock that all workers of a data folder share. Without `waits`, a restore causes DatabaseUnusable."""
    with _open_lock_file(settings) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH if waits else fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            raise DatabaseUnusable("a backup is being restored; the server starts when that has finished") from None
        yield


@contextlib.contextmanager
def hold_restore_lock(settings: Settings) -> Iterator[None]:
    """Keep workers from starting until the block ends. Raises BackupRefused if one is running.

    Workers that have another data folder are found by their leader's lock.
    """
    url = settings.resolved_database_url()
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(hold_process_lock(settings.data_dir / LOCK_FILE))
            if (file := find_sqlite_file(url)) and (leader := file.with_name(f"{file.name}.lock")).exists():
                stack.enter_context(hold_process_lock(leader))
        except AlreadyRunning:
            raise BackupRefused(_IS_RUNNING) from None
        if file is None:
            check_database(url)
            with open_database_snapshot(url) as connection:
                hold_leader_lock(connection)
        yield


def hold_leader_lock(connection: Connection) -> None:
    """Take the leader's lock on PostgreSQL until the transaction ends. Raises BackupRefused if a worker has it."""
    if not connection.scalar(select(func.pg_try_advisory_xact_lock(LEADER_LOCK))):
        raise BackupRefused(_IS_RUNNING)


def _open_lock_file(settings: Settings) -> TextIO:
    create_private_file(settings.data_dir / LOCK_FILE)
    return (settings.data_dir / LOCK_FILE).open()
