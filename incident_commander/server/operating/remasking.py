"""Masks what earlier versions added to the search index, and encrypts the secrets in their other rows."""

import asyncio

from pydantic import BaseModel

from incident_commander.alerts.opsgenie.imported_heartbeats import IMPORTED_HEARTBEATS
from incident_commander.core.store import Database
from incident_commander.core.store.keys import PresenceMarker, ValueKey
from incident_commander.oncall.silences import SILENCE_KEYS

LOOK_SECONDS = 10.0


class _MaskingProgress(BaseModel):
    """The last row of the search index that is known to have no secret."""

    last: int = 0


_PROGRESS = ValueKey("masked_search_rows", _MaskingProgress)
_ENCRYPTED = ValueKey("encrypted earlier rows", PresenceMarker)


async def encrypt_earlier_rows(database: Database) -> None:
    """Encrypt the secrets that earlier versions stored outside the ledger, unless that has been done."""
    async with database.read() as unit:
        if await unit.values.has(_ENCRYPTED):
            return
    async with database.write() as unit:
        await unit.earlier_secrets.encrypt((*SILENCE_KEYS.values(), IMPORTED_HEARTBEATS))
        await unit.values.put(_ENCRYPTED, PresenceMarker())


async def mask_earlier_texts(database: Database) -> None:
    """Check the rows of the search index that are new since the last call, and mask what they were made from."""
    async with database.read() as unit:
        stored = await unit.values.get(_PROGRESS) or _MaskingProgress()
    checked = first = stored.last
    while True:
        async with database.read() as unit:
            last, unmasked = await unit.remasking.find_after(checked)
        if last == checked:
            break
        if unmasked:
            async with database.write() as unit:
                for incident_id, source in unmasked:
                    await unit.remasking.mask(incident_id, source)
        checked = last
        await asyncio.sleep(0)  # SQLite is read in the event loop
    if checked != first:
        async with database.write() as unit:
            await unit.values.put(_PROGRESS, _MaskingProgress(last=checked))
