"""Writes an installation's database, key files and archive to one zip file, and restores them."""

import shutil
import zlib
from datetime import UTC, datetime
from pathlib import Path, PurePosixPath
from typing import Literal
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile

from pydantic import ValidationError

from incident_commander.core.base import UtcDatetime
from incident_commander.core.configuration.secret_key import LEDGER_FILE, derive_ledger_key, load_ledger_key
from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.release import RELEASE, Release
from incident_commander.core.settings import Settings
from incident_commander.core.store import describe_database_url, upgrade_schema
from incident_commander.core.store.upkeep.dump import Dumped, dump_database, is_unused, load_database_dump

from .data_folder import prepare_data_folder

_MANIFEST, _ROWS = "manifest.json", "database.ndjson"
_RELEASE = "release.json"
"""The release that made the backup. It has its own file, because older versions refuse a manifest with new fields."""
_DAMAGE = (BadZipFile, zlib.error, EOFError, KeyError, ValidationError)


class BackupRefused(Exception):
    """A backup cannot be created or restored, and nothing was changed. The message says what to do."""


class Manifest(Dumped):
    """A description of a backup's contents. `ledger_key` is the ledger's public key."""

    format: Literal[1] = 1
    made_at: UtcDatetime
    ledger_key: str


def write_backup(settings: Settings, path: Path) -> Manifest:
    """Write a backup. It is safe to call this while workers are running. Raises BackupRefused on failure."""
    if path.exists():
        raise BackupRefused(f"{path} exists already; choose a new file name")
    key = load_ledger_key(settings)
    made_at = datetime.now(UTC)
    with open_atomic_file(path) as file, ZipFile(file, "w", ZIP_DEFLATED, strict_timestamps=False) as backup:
        with backup.open(_ROWS, "w", force_zip64=True) as rows:
            dumped = dump_database(settings.resolved_database_url(), rows)
        # After the database: every archive file that it names exists by now.
        for name, folder in _folders(settings).items():
            for each in filter(Path.is_file, folder.glob("incidents-*.gz" if name == "archive" else "[!.]*")):
                backup.write(each, f"{name}/{each.name}")
        manifest = Manifest(revision=dumped.revision, rows=dumped.rows, made_at=made_at, ledger_key=key.fingerprint)
        backup.writestr(_MANIFEST, manifest.model_dump_json(indent=1))
        backup.writestr(_RELEASE, RELEASE.model_dump_json(indent=1))
    return manifest


def restore_backup(settings: Settings, path: Path) -> tuple[Manifest, Dumped]:
    """Restore a backup into an empty database and migrate it. Return the manifest and a summary of the loaded data.

    Raises:
        BackupRefused: The file is damaged, the database is not empty, or this installation has different keys.
    """
    url, manifest = settings.resolved_database_url(), _verify_backup(path)
    for each in (url, settings.resolved_workflow_database_url()):
        if not is_unused(each):
            remedy = "give a new folder with --into, or an empty database in IC_DATABASE_URL"
            raise BackupRefused(f"{describe_database_url(each)} is not empty; {remedy}")
    with ZipFile(path) as backup:
        given = derive_ledger_key(settings)
        if not (given.fingerprint == manifest.ledger_key if given else f"keys/{LEDGER_FILE}" in backup.namelist()):
            raise BackupRefused("set IC_SECRET_KEY as it was when the backup was made, or unset it if there was none")
        files = _missing_files(settings, backup)
        prepare_data_folder(settings)
        for name, target in files.items():
            with backup.open(name) as source, open_atomic_file(target) as file:
                shutil.copyfileobj(source, file)
        with backup.open(_ROWS) as rows:
            loaded = load_database_dump(url, manifest.revision, rows)
    upgrade_schema(url)
    return manifest, loaded


def read_backup_release(path: Path) -> Release | None:
    """Return the release that made a backup, or None if the backup has no readable record of it."""
    try:
        with ZipFile(path) as backup:
            return Release.model_validate_json(backup.read(_RELEASE), extra="ignore")
    except _DAMAGE:
        return None


def _verify_backup(path: Path) -> Manifest:
    try:
        with ZipFile(path) as backup:
            if damaged := backup.testzip():
                raise BackupRefused(f"{damaged} in {path} is damaged; use another backup")
            backup.getinfo(_ROWS)
            return Manifest.model_validate_json(backup.read(_MANIFEST))
    except _DAMAGE as error:
        raise BackupRefused(f"{path} is damaged, or was not written by `incident-commander backup`") from error


def _missing_files(settings: Settings, backup: ZipFile) -> dict[str, Path]:
    """Return the destination of each backed-up file that does not exist locally. Existing files are never replaced."""
    folders, missing = _folders(settings), {}
    for name in backup.namelist():
        if folder := folders.get(str(PurePosixPath(name).parent)):
            target = folder / PurePosixPath(name).name
            if not target.exists():
                missing[name] = target
            elif target.read_bytes() != backup.read(name):
                raise BackupRefused(f"{target} differs from the backup's; move it, or set IC_DATA_DIR to a new folder")
    return missing


def _folders(settings: Settings) -> dict[str, Path]:
    """Return the folders that a backup includes. An archive in S3 stays there."""
    archive = settings.archive_dir if isinstance(settings.archive_dir, Path) else settings.data_dir / "archive"
    return {"keys": settings.keys_dir, "archive": archive}
