"""Creates the data folder and prevents other users from accessing it."""

import logging
import os
import stat
from pathlib import Path

from incident_commander.core.files.private_files import create_private_folder
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store.upkeep.upgrade_backup import FOLDER_PREFIX

COPIES_FOLDER = "daily-copies"
ASIDE_PREFIX = "before-restore-"
"""Begins the name of a folder with the files that were in the way of a restore."""

_OWN = ("incident-commander.db*", "workflows.db*", "worker-*.lock", "installation-id", "keys", "keys/*.pub", "on-call",
        "on-call/*", "archive", "home", "backtests", "port", COPIES_FOLDER, f"{ASIDE_PREFIX}*",
        f"{FOLDER_PREFIX}*")  # fmt: skip
"""The files that earlier versions may have left readable by other users.

Private keys are not listed, because a key that others can read is rejected instead.
"""

_log = logging.getLogger(__name__)


def prepare_data_folder(settings: Settings) -> None:
    """Create the data folder, and prevent other users from accessing Incident Commander's files there.

    If the folder also contains unrelated files, the permissions of the folder itself are not changed.
    """
    folder = settings.data_dir
    create_private_folder(folder)
    own = {path for pattern in _OWN for path in folder.glob(pattern)}
    if own.issuperset(folder.iterdir()):
        own.add(folder)
    for path in own:
        try:
            found = path.stat()
            if found.st_mode & 0o077 and found.st_uid == os.geteuid() and not found.st_mode & stat.S_ISVTX:
                path.chmod(found.st_mode & 0o700)
        except OSError as error:
            _log.warning("path=<%s>, error=<%s> | could not restrict access by other users", path, error.strerror)


def require_writable(folder: Path, setting: str) -> None:
    """Raise BadSettings unless a folder can be written, or created if it is missing."""
    there = next(path for path in (folder.resolve(), *folder.resolve().parents) if os.path.exists(path))
    if not there.is_dir():
        raise BadSettings(f"{there} is not a folder; set {setting} to one")
    if not os.access(there, os.W_OK | os.X_OK):
        raise BadSettings(f"{there} is not writable; fix its permissions or {setting}")
