"""Stores a snapshot of each part that paging depends on while it works, encrypted with the installation's key."""

import json
from collections.abc import Mapping

from cryptography.fernet import InvalidToken
from pydantic import JsonValue

from incident_commander.core.configuration.secret_key import load_ledger_key
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.store.encrypted import Ciphertext, EncryptedValues
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.store.upkeep.before_start import read_value_document

from .parts import OptionalPart

_SNAPSHOTS = KeyFamily("last good/{}", Ciphertext)


class NothingStored(LookupError):
    """No snapshot of a part can be read."""


async def store_snapshots(database: Database, snapshots: Mapping[str, bytes]) -> None:
    """Store JSON snapshots by the name of their part. `null` means that the part is not configured."""
    async with database.write(urgent=True) as unit:
        for name, document in snapshots.items():
            encrypted = EncryptedValues(database, unit).encrypt(document)
            await unit.values.put(_SNAPSHOTS.of(name), Ciphertext(encrypted=encrypted))


def read_snapshot(settings: Settings, part: OptionalPart) -> JsonValue:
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
