"""Checks notifications for `doctor`: who would be notified now, and which channels fail."""

import asyncio
from collections.abc import Mapping

from sqlalchemy.exc import SQLAlchemyError

from ..connections import routing_of
from ..domain.health import HealthRow
from ..domain.notification import Notification
from ..domain.settings import BadSettings, Settings
from ..notify import BadChannel
from ..notify.on_call import OnCall
from ..notify.routing_file import RoutingError
from ..operating.keys import LEDGER_FILE, database_of
from ..response.notifying.state import NAME, notification_rows
from ..response.on_call.overrides import load_overrides
from ..store import DatabaseUnusable, LedgerKeyUnusable, SchemaMissing, UnsupportedDatabase


def notifications(settings: Settings) -> tuple[HealthRow, ...]:
    """The rows for notifications. Reads the on-call schedules and notifies nobody."""
    try:
        routing = routing_of(settings)
    except (BadChannel, RoutingError) as error:
        return (HealthRow(name=NAME, state="down", detail=str(error)),)

    async def asked() -> tuple[HealthRow, ...]:
        if routing.on_call is not None:
            await routing.on_call.refresh()
        return notification_rows(routing, await _stored(settings, routing.on_call))

    return asyncio.run(asked())


async def _stored(settings: Settings, on_call: OnCall | None) -> Mapping[int, Notification]:
    """Load the overrides, and return the messages in the outbox.

    There are none if the database is missing or cannot be read, which its own row reports.
    """
    if settings.secret_key is None and not (settings.keys_dir / LEDGER_FILE).exists():
        return {}
    try:
        database = database_of(settings)
        if database.file and not database.file.exists():
            return {}
        await database.open()
    except (SchemaMissing, DatabaseUnusable, UnsupportedDatabase, LedgerKeyUnusable, BadSettings):
        return {}
    try:
        if on_call is not None:
            await load_overrides(database, on_call)
        async with database.read() as unit:
            return await unit.outbox.waiting()
    except SQLAlchemyError:  # an older schema, which the next start migrates
        return {}
    finally:
        await database.close()
