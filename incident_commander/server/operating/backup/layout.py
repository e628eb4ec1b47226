"""Defines what a backup's zip file contains."""

from pathlib import Path
from typing import Literal

from incident_commander.core.access.token import FILE as TOKEN_FILE
from incident_commander.core.base import UtcDatetime
from incident_commander.core.settings import Settings
from incident_commander.core.store.upkeep.dump import Dumped

MANIFEST_FILE, ROWS_FILE, RELEASE_FILE = "manifest.json", "database.ndjson", "release.json"
KEYS_FOLDER, ARCHIVE_FOLDER = "keys", "archive"


class BackupRefused(Exception):
    """A backup cannot be created or restored, and nothing was changed. The message says what to do."""


class Manifest(Dumped):
    """A description of a backup's contents.

    Attributes:
        ledger_key: The ledger's public key.
        has_keys_file: Whether the ledger's private key was written to a second file. Otherwise it comes from
            IC_SECRET_KEY, or is in the backup, where versions up to 0.7 put it.
    """

    format: Literal[1] = 1
    made_at: UtcDatetime
    ledger_key: str
    has_keys_file: bool = False


def is_public(name: str) -> bool:
    """Return whether a file of the keys folder holds no secret, so that a backup may contain it."""
    return name.endswith(".pub") or name == TOKEN_FILE


def get_archive_folder(settings: Settings) -> Path:
    """Return the archive's folder on this machine. An archive in S3 stays there."""
    return settings.archive_dir if isinstance(settings.archive_dir, Path) else settings.data_dir / ARCHIVE_FOLDER
