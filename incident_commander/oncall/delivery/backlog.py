"""Keeps a copy of the outbox in memory, so that a long queue for one channel does not slow the other channels."""

import time
from collections import defaultdict
from collections.abc import Collection

from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.notification import Delivery, Notification
from incident_commander.core.store import Unit

from .batch import Waiting

REREAD_SECONDS = 60.0
"""How often the whole outbox is read, in case a former leader has changed it. Other workers only add messages."""


class OutboxBacklog:
    """The messages in the outbox, as the leader last read them."""

    def __init__(self) -> None:
        self._messages: dict[int, Notification] = {}
        self._reread_at = 0.0
        self._had_held = False

    async def read(self, unit: Unit, changed: Collection[IncidentId]) -> dict[str, Waiting]:
        """Return the messages that wait for each channel. Read only new messages and those of the changed incidents."""
        # Messages that were held in memory get other numbers when they are stored.
        had_held, self._had_held = self._had_held, unit.outbox.held is not None
        if had_held or self._had_held or time.monotonic() >= self._reread_at:
            self._messages, self._reread_at = await unit.outbox.waiting(), time.monotonic() + REREAD_SECONDS
        else:
            kept = {number: each for number, each in self._messages.items() if each.incident_id not in changed}
            newest = max(kept, default=0)
            doubtful = [number for number in self._messages if number < newest and number not in kept]
            found = await unit.outbox.after(newest) | (await unit.outbox.some(doubtful) if doubtful else {})
            self._messages = dict(sorted((kept | found).items()))
        by_channel: defaultdict[str, dict[int, tuple[Notification, Delivery]]] = defaultdict(dict)
        for number, notification in self._messages.items():
            for delivery in notification.deliveries:
                by_channel[delivery.channel][number] = notification, delivery
        return dict(by_channel)
