"""Writes an installation's database and archive to a zip file, and its private keys to a second file."""

from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple
from zipfile import ZIP_DEFLATED, ZipFile

from incident_commander.core.configuration.secret_key import load_ledger_key
from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.release import RELEASE
from incident_commander.core.settings import Settings
from incident_commander.core.store.upkeep.dump import dump_database

from .keys_file import name_keys_file, read_keys, write_keys_file
from .layout import (
    ARCHIVE_FOLDER,
    KEYS_FOLDER,
    MANIFEST_FILE,
    RELEASE_FILE,
    ROWS_FILE,
    BackupRefused,
    Manifest,
    get_archive_folder,
    is_public,
)


class WrittenBackup(NamedTuple):
    """What `write_backup` wrote. There is no keys file if all keys come from IC_SECRET_KEY."""

    manifest: Manifest
    keys_file: Path | None


def write_backup(settings: Settings, path: Path, keys_file: Path | None = None) -> WrittenBackup:
    """Write a backup, and its keys to `keys_file` or next to it. Workers may be running. Raises BackupRefused."""
    keys_file = keys_file or name_keys_file(path)
    if path.exists():
        raise BackupRefused(f"{path} exists already; choose a new file name")
    if keys_file.resolve() == path.resolve():
        raise BackupRefused(f"the keys cannot be written to {path} too; name another file with --keys")
    ledger_key, made_at = load_ledger_key(settings), datetime.now(UTC)
    keys = read_keys(settings.keys_dir) or {}
    private = {name: content for name, content in keys.items() if not is_public(name)}
    if private:  # first, so that no backup exists without its keys
        write_keys_file(keys_file, private)
    with open_atomic_file(path) as file, ZipFile(file, "w", ZIP_DEFLATED, strict_timestamps=False) as backup:
        with backup.open(ROWS_FILE, "w", force_zip64=True) as rows:
            dumped = dump_database(settings.resolved_database_url(), rows)
        # After the database: every archive file that it names exists by now.
        for archived in filter(Path.is_file, get_archive_folder(settings).glob("incidents-*.gz")):
            backup.write(archived, f"{ARCHIVE_FOLDER}/{archived.name}")
        for name in filter(is_public, keys):
            backup.writestr(f"{KEYS_FOLDER}/{name}", keys[name])
        manifest = Manifest(
            revision=dumped.revision,
            rows=dumped.rows,
            made_at=made_at,
            ledger_key=ledger_key.fingerprint,
            has_keys_file=settings.secret_key is None,
        )
        backup.writestr(MANIFEST_FILE, manifest.model_dump_json(indent=1))
        backup.writestr(RELEASE_FILE, RELEASE.model_dump_json(indent=1))
    return WrittenBackup(manifest, keys_file if private else None)
