"""Turns a backup, in whichever form it arrives, into a SQLite database of the present version."""

import contextlib
import gzip
import shutil
import sqlite3
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from importlib.resources.abc import Traversable
from pathlib import Path

from pydantic import ValidationError
from sqlalchemy import URL
from sqlalchemy.exc import IntegrityError

from incident_commander.core.files.private_files import open_atomic_file
from incident_commander.core.release import Release
from incident_commander.core.store.data_version import DATA_VERSION, read_data_version, refuse_newer_version
from incident_commander.core.store.dialect import create_migration_engine
from incident_commander.core.store.migrations import create_schema_in_transaction
from incident_commander.core.store.upkeep.dump import load_database_dump
from incident_commander.core.store.url import make_folder

from .daily_copies import parse_copy_name
from .keys_file import SUFFIX, KeyFiles, name_keys_file, read_keys
from .layout import ARCHIVE_FOLDER, KEYS_FOLDER, MANIFEST_FILE, RELEASE_FILE, ROWS_FILE, BackupRefused, Manifest

MAX_DEPTH = 3
"""How many folders deep a backup is looked for. File managers add one each time that they pack a folder."""

_SQLITE_START, _GZIP_START, _ZIP_START = b"SQLite format 3\0", b"\x1f\x8b", b"PK"
_DAMAGE = (zipfile.BadZipFile, gzip.BadGzipFile, zlib.error, EOFError, KeyError, ValueError, IntegrityError)


@dataclass(frozen=True)
class UnpackedBackup:
    """A backup whose database has been unpacked and migrated.

    Attributes:
        database: The unpacked SQLite file, which the restore may change.
        manifest: None for a copy of a SQLite database.
        keys: What the backup itself holds of the keys folder.
        nearby_keys: The keys files and folders that came with the backup, and may belong to it.
        foreign_tables: The tables of other programs, which are not restored.
    """

    database: Path
    made_at: datetime
    manifest: Manifest | None = None
    release: Release | None = None
    keys: KeyFiles = field(default_factory=dict, repr=False)
    nearby_keys: tuple[Traversable, ...] = ()
    archive: tuple[Traversable, ...] = ()
    foreign_tables: tuple[str, ...] = ()

    @property
    def rows(self) -> int:
        """How many rows of the dump were loaded."""
        counts = self.manifest.rows if self.manifest else {}
        return sum(count for table, count in counts.items() if table not in self.foreign_tables)

    @property
    def url(self) -> str:
        return build_sqlite_url(self.database)


def build_sqlite_url(file: Path) -> str:
    return URL.create("sqlite", database=str(file.resolve())).render_as_string()


@contextlib.contextmanager
def open_backup(path: Path, database: Path) -> Iterator[UnpackedBackup]:
    """Unpack a zip file, an unpacked folder or a copy of a SQLite database to the new file `database`.

    Raises:
        BackupRefused: It is missing, damaged or no backup.
        NewerData: A newer version has made it.
    """
    if not path.exists():
        raise BackupRefused(f"there is no file or folder {path}")
    with contextlib.ExitStack() as stack:
        try:
            backup = _unpack(path.absolute(), database, stack)
        except _DAMAGE as error:
            raise BackupRefused(f"{path} is damaged or incomplete; copy it again, or use another backup") from error
        yield backup


def _unpack(path: Path, database: Path, stack: contextlib.ExitStack) -> UnpackedBackup:
    if path.is_dir():
        return _unpack_folder(path, path, database, stack)
    with path.open("rb") as file:
        start = file.read(len(_SQLITE_START))
    if start.startswith((_SQLITE_START, _GZIP_START)):
        return _unpack_copy(path, database, is_compressed=start.startswith(_GZIP_START))
    if start.startswith(_ZIP_START):
        return _unpack_folder(path, _open_zip(path, stack), database, stack)
    if path.name.endswith(SUFFIX):
        raise BackupRefused(f"{path} holds only the keys; give the backup's zip file, and this file with --keys")
    raise _refuse_other_file(path)


def _open_zip(file: Traversable, stack: contextlib.ExitStack) -> zipfile.Path:
    opened = stack.enter_context(zipfile.ZipFile(stack.enter_context(file.open("rb"))))
    if any(member.flag_bits & 1 for member in opened.infolist()):
        raise BackupRefused(f"{file.name} is protected with a password; unpack it, and give the folder")
    if damaged := opened.testzip():
        raise zipfile.BadZipFile(damaged)
    return zipfile.Path(opened)


def _unpack_folder(path: Path, top: Traversable, database: Path, stack: contextlib.ExitStack) -> UnpackedBackup:
    entries = list(_walk(top, MAX_DEPTH))
    folders = [folder for folder in (top, *entries) if folder.is_dir() and (folder / MANIFEST_FILE).is_file()]
    zips = [file for file in entries if file.is_file() and file.name.endswith(".zip")]
    if len(folders or zips) > 1:
        raise BackupRefused(f"{path} holds several backups; give only one of them")
    if not (folders or zips):
        raise _refuse_other_file(path)
    root = folders[0] if folders else _open_zip(zips[0], stack)
    if not (root / ROWS_FILE).is_file():
        raise _refuse_other_file(path)
    manifest = Manifest.model_validate_json((root / MANIFEST_FILE).read_bytes(), extra="ignore")
    archive = root / ARCHIVE_FOLDER
    return UnpackedBackup(
        database,
        manifest.made_at,
        manifest,
        _read_release(root / RELEASE_FILE),
        keys=read_keys(root / KEYS_FOLDER) or {},
        nearby_keys=(*_list_keys_beside(path), *(file for file in entries if file.name.endswith(SUFFIX))),
        archive=tuple(filter(lambda file: file.is_file(), _walk(archive, 1))) if archive.is_dir() else (),
        foreign_tables=_load_rows(root / ROWS_FILE, manifest, build_sqlite_url(database)),
    )


def _walk(folder: Traversable, depth: int) -> Iterator[Traversable]:
    """Yield the files and folders below a folder, without the ones that macOS adds."""
    for entry in folder.iterdir():
        if not entry.name.startswith((".", "__MACOSX")):
            yield entry
            if depth > 1 and entry.is_dir():
                yield from _walk(entry, depth - 1)


def _load_rows(rows: Traversable, manifest: Manifest, url: str) -> tuple[str, ...]:
    """Load and migrate a dump, and return the names of the tables that were skipped."""
    make_folder(url)
    with rows.open("rb") as lines, create_migration_engine(url).begin() as connection:
        loaded = load_database_dump(connection, manifest.revision, lines).rows
        if any(manifest.rows.get(table, 0) != count for table, count in loaded.items()):
            raise EOFError("rows are missing")
        create_schema_in_transaction(connection, DATA_VERSION)
    return tuple(sorted(manifest.rows.keys() - loaded.keys()))


def _read_release(file: Traversable) -> Release | None:
    try:
        return Release.model_validate_json(file.read_bytes(), extra="ignore") if file.is_file() else None
    except ValidationError:
        return None


def _unpack_copy(path: Path, database: Path, *, is_compressed: bool) -> UnpackedBackup:
    with gzip.open(path) if is_compressed else path.open("rb") as source, open_atomic_file(database) as target:
        if source.read(len(_SQLITE_START)) != _SQLITE_START:
            raise _refuse_other_file(path)
        source.seek(0)
        shutil.copyfileobj(source, target)
    if (journal := Path(f"{path}-wal")).exists():  # It holds the newest commits of a database that was in use.
        shutil.copyfile(journal, f"{database}-wal")
    _require_intact(database)
    with create_migration_engine(build_sqlite_url(database)).begin() as connection:
        if (version := read_data_version(connection)) is None:
            raise _refuse_other_file(path)
        refuse_newer_version(version)
        create_schema_in_transaction(connection, DATA_VERSION)
    copy = parse_copy_name(path)
    made_at = copy.made_at if copy else datetime.fromtimestamp(path.stat().st_mtime, UTC)
    folders = (path.parent / KEYS_FOLDER, path.parent.parent / KEYS_FOLDER)  # of the data folder that it was made in
    return UnpackedBackup(database, made_at, nearby_keys=(*_list_keys_beside(path), *folders))


def _require_intact(database: Path) -> None:
    try:
        with contextlib.closing(sqlite3.connect(database)) as connection:
            (result,) = connection.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        result = str(error)
    if result != "ok":
        raise ValueError(result)


def _list_keys_beside(path: Path) -> list[Path]:
    """List every keys file in the backup's folder, because either file may have been renamed."""
    path = path.resolve()
    return [name_keys_file(path), *sorted(path.parent.glob("[!.]*.keys*.json"))]


def _refuse_other_file(path: Path) -> BackupRefused:
    return BackupRefused(
        f"{path} is not a backup; give a zip file that `incident-commander backup` wrote, the unpacked folder with "
        f"its {MANIFEST_FILE} and {ROWS_FILE}, or a daily copy"
    )
