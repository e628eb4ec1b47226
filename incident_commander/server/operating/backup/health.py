"""Reports whether an installation would survive the loss of its database or its disk, for `/health` and `doctor`."""

import asyncio
from datetime import datetime, timedelta

from incident_commander.core.configuration.keys_copy import check_keys_copy
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database

from .copying import ROW_NAME
from .daily_copies import list_copies
from .last_restore import check_last_restore

MAX_COPY_AGE = timedelta(days=2)


async def check_backups(settings: Settings, database: Database) -> tuple[HealthRow, ...]:
    """Return the health rows. An installation that has only run demos has nothing to lose, and gets none."""
    async with database.read() as unit:
        rows = await check_last_restore(unit)
        if not await unit.has_something_to_lose():
            return rows
    if database.file:
        rows += (await asyncio.to_thread(_check_copies, settings, database.now()),)
    return *rows, await check_keys_copy(settings, database)


def _check_copies(settings: Settings, now: datetime) -> HealthRow:
    if not (copies := list_copies(settings)):
        return HealthRow.untested(ROW_NAME, "There is no copy yet. A running server makes the first within a minute.")
    newest = f"The newest copy of the database is from {copies[0].made_at:%Y-%m-%d %H:%M} UTC."
    if now - copies[0].made_at > MAX_COPY_AGE:
        detail = f"{newest} If the server has been running since then, its log says why there is no newer one."
        return HealthRow(name=ROW_NAME, state="degraded", detail=detail)
    count = "It is the only one." if len(copies) == 1 else f"There are {len(copies)} copies."
    return HealthRow(name=ROW_NAME, state="ok", detail=f"{newest} {count}")
