"""Writes an archive file and reads it back, and checks the files that the ledger records."""

import gzip
import hashlib
import io
import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from incident_commander.core.base import IncidentId
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.database import DatabaseAccess
from incident_commander.core.store.upkeep.archive import ExportedRows, export_incidents

from .locations import open_archive_location


@dataclass(frozen=True, slots=True)
class ArchiveFile:
    """A file that was stored, and that had the same content when it was read back."""

    name: str
    sha256: str
    rows: ExportedRows


def write_archive_file(access: DatabaseAccess, incidents: Sequence[IncidentId], location: Path | str) -> ArchiveFile:
    """Verify the incidents' events, store all their rows in a new file, and read it back.

    Raises:
        DamagedEvent: one of the events is invalid, so no file was written.
        OSError: the file could not be written, or was not the same when it was read back.
    """
    buffer = io.BytesIO()
    with gzip.GzipFile("", "wb", fileobj=buffer) as packed:
        rows = export_incidents(access.url, access.key, incidents, packed)
    name = f"incidents-{datetime.now(UTC):%Y%m%dT%H%M%S}-{secrets.token_hex(4)}.ndjson.gz"
    content = buffer.getvalue()
    sha256 = hashlib.sha256(content).hexdigest()
    with open_archive_location(location) as opened:
        opened.write(name, content)
        if problem := opened.find_problem(name, sha256):
            raise OSError(f"{problem}, so its incidents stay in the database")
    return ArchiveFile(name, sha256, rows)


def find_archive_problems(recorded: Sequence[Archived], location: Path | str) -> list[str]:
    """Describe each recorded archive file that has been modified or is missing."""
    hashes = {record.file: record.sha256 for record in recorded}
    with open_archive_location(location) as opened:
        return list(filter(None, (opened.find_problem(file, sha256) for file, sha256 in hashes.items())))
