"""Checks notifications for `doctor`: who would be notified now, and which channels fail."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from sqlalchemy.exc import SQLAlchemyError

from ...connections import routing_of
from ...domain.health import HealthRow
from ...domain.manual import Silence
from ...domain.notification import Notification
from ...domain.settings import Settings
from ...notify import BadChannel
from ...notify.routing import Routing
from ...notify.routing_file import RoutingError
from ...onboarding.saved import NOTHING_SAVED, Saved
from ...response.notifying.state import NAME, notification_rows
from ...response.on_call.overrides import load_overrides
from ...response.people.silences import silences
from ..installed import existing_database


def notifications(settings: Settings, saved: Saved = NOTHING_SAVED) -> tuple[HealthRow, ...]:
    """The rows for notifications. Reads the on-call schedules and notifies nobody."""
    try:
        routing = routing_of(settings, saved)
    except (BadChannel, RoutingError) as error:
        return (HealthRow(name=NAME, state="down", detail=str(error)),)

    return notification_rows(routing, asyncio.run(stored_state(settings, routing)).waiting)


class Stored(NamedTuple):
    """The messages in the outbox, and the silences that are in force or planned."""

    waiting: Mapping[int, Notification] = {}
    silences: Sequence[Silence] = ()


async def stored_state(settings: Settings, routing: Routing) -> Stored:
    """Read the schedules, and what the database adds; nothing if it cannot be read, which `doctor` reports."""
    if routing.on_call is not None:
        await routing.on_call.refresh()
    async with existing_database(settings) as database:
        if database is None:
            return Stored()
        try:
            if routing.on_call is not None:
                await load_overrides(database, routing.on_call)
            async with database.read() as unit:
                return Stored(await unit.outbox.waiting(), await silences(unit, database.now()))
        except SQLAlchemyError:  # an older schema, which the next start migrates
            return Stored()
