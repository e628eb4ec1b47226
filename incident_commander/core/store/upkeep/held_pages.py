"""Keeps the progress of paging in memory while the database refuses writes, as it does on a full disk."""

from dataclasses import dataclass, field

from sqlalchemy.ext.asyncio import AsyncSession

from incident_commander.core.base import IncidentId
from incident_commander.core.event import NewEvent
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Notification, NotifiedState

FIRST_HELD_NUMBER = 2**62
"""The numbers of messages that exist only in memory begin here, after those of all stored messages."""


@dataclass(eq=False)
class UnstoredPages:
    """Changes that have not been stored yet. Readers see them in place of the stored rows.

    A transaction changes only its own copy. If the process ends, they are lost, and some pages are sent again.

    Attributes:
        messages: The new and changed messages of the outbox, by number. One without deliveries is deleted.
        known: The state of each incident as of its last notification.
        incidents: The incidents that were reopened because their silence has ended. Only paging sees them.
        events: The timeline's entries about all this.
    """

    messages: dict[int, Notification] = field(default_factory=dict)
    known: dict[IncidentId, NotifiedState] = field(default_factory=dict)
    incidents: dict[IncidentId, Incident] = field(default_factory=dict)
    events: list[NewEvent] = field(default_factory=list)
    next_number: int = FIRST_HELD_NUMBER

    @property
    def is_empty(self) -> bool:
        return not (self.messages or self.known or self.incidents or self.events)

    def copy(self) -> UnstoredPages:
        return UnstoredPages(
            dict(self.messages), dict(self.known), dict(self.incidents), list(self.events), self.next_number
        )

    def add(self, notification: Notification) -> int:
        """Hold a new message, and return its number."""
        number = self.next_number
        self.messages[number] = notification
        self.next_number += 1
        return number

    def update(self, number: int, notification: Notification) -> None:
        """Hold the remaining deliveries of a message."""
        if notification.deliveries or number < FIRST_HELD_NUMBER:
            self.messages[number] = notification
        else:
            self.messages.pop(number, None)


def find_held_pages(session: AsyncSession) -> UnstoredPages | None:
    """Return what a session must read in place of stored rows, or None if it reads only the database."""
    held: UnstoredPages | None = session.info.get(UnstoredPages)
    return held
