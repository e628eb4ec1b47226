"""Puts a prepared database and its keys in place. Whatever is in the way is moved aside, and nothing is deleted."""

import contextlib
import filecmp
import secrets
import shutil
import sqlite3
import tempfile
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from importlib.resources.abc import Traversable
from pathlib import Path

from incident_commander.core.access.token import FILE as TOKEN_FILE
from incident_commander.core.configuration.secret_key import LEDGER_FILE
from incident_commander.core.files.private_files import create_private_folder, open_atomic_file, write_file_once
from incident_commander.core.settings import Settings
from incident_commander.core.store.dialect import create_migration_engine
from incident_commander.core.store.upkeep.dump import dump_database, load_database_dump
from incident_commander.core.store.upkeep.setting_aside import move_tables, move_workflows
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.incidents.spreading import offers
from incident_commander.server.process import ensure_installation_id

from ..data_folder import ASIDE_PREFIX
from .choosing_keys import ChosenKeys
from .keys_file import find_ledger_key, read_keys
from .layout import ARCHIVE_FOLDER, KEYS_FOLDER, get_archive_folder
from .locks import hold_leader_lock
from .unpacking import build_sqlite_url

_WORKFLOW_SCHEMAS = ("dbos", offers.SCHEMA)


@contextlib.contextmanager
def open_draft(settings: Settings) -> Iterator[Path]:
    """Provide the path at which to prepare a database. It is on the disk of a SQLite database, so it can be renamed."""
    file = find_sqlite_file(settings.resolved_database_url())
    folder = file.with_name(f".{file.name}.restoring") if file else settings.data_dir / ".restoring"
    if folder.exists():  # An earlier attempt was killed.
        shutil.rmtree(folder)
    create_private_folder(folder)
    try:
        yield folder / "draft.db"
    finally:
        shutil.rmtree(folder)


class Placement:
    """Changes an installation that no worker uses. The database comes last, so an interrupted attempt can be repeated.

    Attributes:
        aside: The folders and schemas to which something was moved.
    """

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._name = f"{ASIDE_PREFIX}{datetime.now(UTC):%Y%m%d-%H%M%S}-{secrets.token_hex(2)}"
        self.aside: list[str] = []

    def place(self, draft: Path, keys: ChosenKeys | None = None, archive: Iterable[Traversable] = ()) -> None:
        """Make a SQLite file the installation's database, with these keys and archive files."""
        url = self._settings.resolved_database_url()
        for archived in archive:
            self._place_archive_file(archived)
        if file := find_sqlite_file(url):
            with contextlib.closing(sqlite3.connect(draft)) as connection:
                connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            ensure_installation_id(self._settings.data_dir)  # No server may take the folder for a new one from now on.
            self._move_sqlite(file)
            self._move_workflows()
            self._place_keys(keys)
            draft.replace(file)
            return
        with tempfile.TemporaryFile(dir=draft.parent) as rows, create_migration_engine(url).begin() as target:
            hold_leader_lock(target)
            revision = dump_database(build_sqlite_url(draft), rows).revision
            rows.seek(0)
            if move_tables(target, self._schema):
                self.aside.append(f"the schema {self._schema}")
            move_workflows(target, _WORKFLOW_SCHEMAS, self._schema)
            load_database_dump(target, revision, rows)
            self._move_workflows()
            self._place_keys(keys)
        ensure_installation_id(self._settings.data_dir)

    def move(self, path: Path, below: str = "", home: Path | None = None) -> None:
        """Move a file aside, into the data folder unless another `home` is given."""
        folder = (home or self._settings.data_dir).resolve() / self._name
        create_private_folder(folder / below)
        shutil.move(path, folder / below / path.name)
        if str(folder) not in self.aside:
            self.aside.append(str(folder))

    @property
    def _schema(self) -> str:
        return self._name.replace("-", "_")

    def _move_sqlite(self, file: Path) -> None:
        for part in (file, Path(f"{file}-wal"), Path(f"{file}-shm"), Path(f"{file}-journal")):
            if part.exists():
                self.move(part, home=file.parent)

    def _move_workflows(self) -> None:
        """Move the workflow engine's own database aside. Investigations continue from the ledger."""
        url = self._settings.resolved_workflow_database_url()
        if file := find_sqlite_file(url):
            self._move_sqlite(file)
        elif url != self._settings.resolved_database_url():
            with create_migration_engine(url).begin() as connection:
                move_workflows(connection, _WORKFLOW_SCHEMAS, self._schema)

    def _place_keys(self, keys: ChosenKeys | None) -> None:
        if keys is None:
            return
        folder = self._settings.keys_dir
        present = read_keys(folder) or {}
        if _are_other_keys(present, keys):
            # The ledger's key goes last, because it shows a repeated attempt that the others are in the way too.
            for name in sorted(present, key=lambda name: name == LEDGER_FILE):
                if name != TOKEN_FILE or name in keys.files:
                    self.move(folder / name, KEYS_FOLDER)
        for name, content in keys.files.items():
            write_file_once(folder / name, content)

    def _place_archive_file(self, archived: Traversable) -> None:
        target = get_archive_folder(self._settings) / archived.name

        def publish(draft: str, path: Path) -> None:
            if path.exists() and not filecmp.cmp(draft, path, shallow=False):
                self.move(path, ARCHIVE_FOLDER)
            Path(draft).replace(path)

        with archived.open("rb") as source, open_atomic_file(target, publish) as file:
            shutil.copyfileobj(source, file)


def _are_other_keys(present: dict[str, bytes], keys: ChosenKeys) -> bool:
    """Return whether a keys folder is another installation's. A newer operator token is no sign of that."""
    ledger_key = find_ledger_key(present)
    if not keys.source or (ledger_key and ledger_key.fingerprint != keys.ledger_key.fingerprint):
        return True
    return any(present[name] != keys.files[name] for name in (present.keys() & keys.files.keys()) - {TOKEN_FILE})
