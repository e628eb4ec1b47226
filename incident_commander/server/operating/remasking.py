"""Masks what earlier versions added to the search index, including workers that still run during an upgrade."""

import asyncio

from incident_commander.core.store import Database

LOOK_SECONDS = 10.0
_PROGRESS = "masked_search_rows"
"""The named value with the last row of the search index that is known to have no secret."""


async def mask_earlier_texts(database: Database) -> None:
    """Check the rows of the search index that are new since the last call, and mask what they were made from."""
    async with database.read() as unit:
        stored = await unit.values.get(_PROGRESS) or {}
    checked = first = int(str(stored.get("last", 0)))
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
            await unit.values.put(_PROGRESS, {"last": checked})
