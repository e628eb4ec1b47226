"""Lets a job follow some kinds of event across restarts, by storing the last one that it has handled."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

MAX_AGE = timedelta(hours=24)
"""Older events are no longer news, for example when Slack is connected again after a long time."""


class LedgerPosition(Value):
    """The sequence number of the last event that a job has handled."""

    sequence: int


async def read_news(
    unit: Unit, key: ValueKey[LedgerPosition], kinds: Sequence[EventKind], now: datetime
) -> tuple[list[Event], LedgerPosition | None]:
    """Return the events after a stored position, oldest first, and the position to store, or None if it is the same.

    What happened before a job's first run is not news.
    """
    stored, newest = await unit.values.get(key), await unit.ledger.last_of_kinds(kinds)
    if stored is None or stored.sequence >= newest:
        return [], None if stored else LedgerPosition(sequence=newest)
    events = []
    async for event in unit.ledger.iterate_newest_first(kinds):
        if event.sequence <= stored.sequence or event.recorded_at < now - MAX_AGE:
            break
        events.append(event)
    return events[::-1], LedgerPosition(sequence=events[0].sequence if events else newest)
