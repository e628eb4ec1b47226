"""Stores a snapshot of each part that paging depends on while it works, encrypted with the installation's key."""

import asyncio
import json
import logging

from cryptography.fernet import InvalidToken
from pydantic import JsonValue

from incident_commander.core.configuration.secret_key import load_ledger_key
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.configuration.section_versions import SectionVersion
from incident_commander.core.configuration.watcher import ConfigurationWatcher
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.store.encrypted import Ciphertext, EncryptedValues
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.store.upkeep.before_start import read_value_document

_SNAPSHOTS = KeyFamily("last good/{}", Ciphertext)

_log = logging.getLogger(__name__)


class NothingStored(LookupError):
    """No snapshot of a part can be read."""


class SnapshotWriter:
    """Stores a snapshot of each version that has been in use without a problem."""

    def __init__(self, database: Database, configuration: ConfigurationWatcher) -> None:
        self._database, self._configuration = database, configuration
        self._stored: dict[ConfigurationSection, object] = {}

    async def store(self) -> None:
        """Store the snapshots of the sections that have changed. `null` means that a section is not configured."""
        changed = [
            version
            for section, version in self._configuration.versions.items()
            if (section.snapshot or section.restores_files)
            and version.problem is None
            and version.identity is not self._stored.get(section)
        ]
        if not changed:
            return
        documents = await asyncio.to_thread(lambda: {version.section.name: _dump(version) for version in changed})
        async with self._database.write(urgent=True) as unit:
            for name, document in documents.items():
                if document is not None:
                    encrypted = EncryptedValues(self._database, unit).encrypt(document)
                    await unit.values.put(_SNAPSHOTS.of(name), Ciphertext(encrypted=encrypted))
        self._stored |= {version.section: version.identity for version in changed}


def _dump(version: SectionVersion) -> bytes | None:
    try:
        return json.dumps(version.section.take_snapshot(version.settings)).encode()
    except Exception as error:  # noqa: BLE001 - a file that it refers to may have changed since the check
        _log.warning("part=<%s>, error=<%s> | no snapshot was taken", version.section.name, type(error).__name__)
        return None


def read_snapshot(settings: Settings, part: ConfigurationSection) -> JsonValue:
    """Return a part's last snapshot, which is None if it was not configured then. The database need not be migrated.

    Raises:
        NothingStored: There is no snapshot, or it was encrypted with another key.
        DatabaseUnusable, LedgerKeyUnusable: The database or the key cannot be read.
    """
    stored = read_value_document(settings.resolved_database_url(), _SNAPSHOTS.of(part.name))
    if stored is None:
        raise NothingStored(part.name)
    key = load_ledger_key(settings)
    try:
        snapshot: JsonValue = json.loads(key.cipher.decrypt(_SNAPSHOTS.parse(stored).encrypted))
    except InvalidToken:
        raise NothingStored(part.name) from None
    return snapshot
