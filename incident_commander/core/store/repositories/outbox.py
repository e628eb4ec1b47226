"""Stores the messages that are waiting to be sent, and the state of each incident as of its last notification."""

from collections.abc import Callable, Collection, Mapping
from weakref import WeakValueDictionary

from sqlalchemy import ColumnElement, bindparam, delete, insert, select, true, update
from sqlmodel import col

from incident_commander.core.base import IncidentId
from incident_commander.core.event import INSTALLATION
from incident_commander.core.oncall.notification import CALL_PREFIX, Notification, NotifiedState
from incident_commander.core.privacy.needed_secrets import hide_message
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.privacy.webhook_urls import hide_earlier_webhook_urls

from ..repository import Repository
from ..tables import OutboxRow
from ..upkeep.held_pages import FIRST_HELD_NUMBER, UnstoredPages, find_held_pages

_OUTBOX, _KNOWN = (OutboxRow.metadata.tables[name] for name in ("outbox", "notified"))
_ADD = insert(_OUTBOX).returning(_OUTBOX.c.id)
_UPDATE = update(_OUTBOX).where(_OUTBOX.c.id == bindparam("number"))
_DELETE = delete(_OUTBOX).where(_OUTBOX.c.id == bindparam("number"))
_KNOWN_OF = select(_KNOWN.c.document).where(_KNOWN.c.incident_id == bindparam("incident"))
_REPLACE_KNOWN = update(_KNOWN).where(_KNOWN.c.incident_id == bindparam("incident")).returning(_KNOWN.c.incident_id)
_parsed: WeakValueDictionary[str, Notification] = WeakValueDictionary()


class Outbox(Repository):
    """Provides access to the outbox within one transaction, so that a decision to notify is stored with its message."""

    @property
    def held(self) -> UnstoredPages | None:
        """The changes that are only in memory. While there are any, this transaction's changes go there too."""
        return find_held_pages(self._session)

    async def store_held(self, held: UnstoredPages) -> None:
        """Store the changes that were held in memory. The new messages get other numbers."""
        for incident_id, known in held.known.items():
            await self.remember(incident_id, known)
        for number, notification in sorted(held.messages.items()):
            if number < FIRST_HELD_NUMBER:
                await self.update(number, notification)
            else:
                await self.add(notification)

    async def renumber(self, messages: Mapping[int, Notification], channel: str) -> dict[int, Notification]:
        """Return a channel's messages under their present numbers. A held one may have been stored since."""
        renumbered = {}
        for number, message in messages.items():
            waiting = await self.waiting(message.incident_id) if number >= FIRST_HELD_NUMBER else {}
            same = (other for other, stored in waiting.items() if _is_same(stored, message, channel))
            renumbered[next((other for other in same if other not in renumbered), number)] = message
        return renumbered

    async def add(self, notification: Notification) -> int:
        """Store a message until it is sent, and return its number."""
        if held := self.held:
            return held.add(notification)
        row = {"incident_id": notification.incident_id, "document": self._dump(notification, hide_message)}
        number: int = (await self._session.execute(_ADD, row)).scalar_one()
        return number

    async def waiting(self, incident_id: IncidentId | None = None) -> dict[int, Notification]:
        """Return the unsent messages of one incident or of all incidents, keyed by number, oldest first."""
        if incident_id is None:
            return await self._read(true(), lambda _number, _message: True)
        is_own = col(OutboxRow.incident_id) == incident_id
        return await self._read(is_own, lambda _, message: message.incident_id == incident_id)

    async def some(self, numbers: Collection[int]) -> dict[int, Notification]:
        """Return the messages with these numbers that are still waiting to be sent."""
        return await self._read(col(OutboxRow.id).in_(list(numbers)), lambda number, _: number in numbers)

    async def after(self, number: int) -> dict[int, Notification]:
        """Return the unsent messages with higher numbers. A new message has a higher number than any that waits."""
        return await self._read(col(OutboxRow.id) > number, lambda other, _: other > number)

    async def update(self, number: int, notification: Notification) -> None:
        """Store a message's remaining deliveries, or delete it if there are none."""
        if held := self.held:
            held.update(number, notification)
        elif notification.deliveries:
            await self._session.execute(_UPDATE, {"number": number, "document": self._dump(notification, hide_message)})
        else:
            await self._session.execute(_DELETE, {"number": number})

    async def known(self, incident_id: IncidentId) -> NotifiedState | None:
        """Return the state of an incident as of its last notification, or None if there was no notification."""
        if (held := self.held) and incident_id in held.known:
            return held.known[incident_id]
        document = (await self._session.execute(_KNOWN_OF, {"incident": incident_id})).scalar()
        return None if document is None else NotifiedState.model_validate_json(document)

    async def remember(self, incident_id: IncidentId, known: NotifiedState) -> None:
        """Store the state of an incident as of its latest notification."""
        if held := self.held:
            held.known[incident_id] = known
            return
        document = known.model_dump_json()
        if (
            await self._session.execute(_REPLACE_KNOWN, {"incident": incident_id, "document": document})
        ).first() is None:
            await self._session.execute(insert(_KNOWN), {"incident_id": incident_id, "document": document})

    async def _read(
        self, condition: ColumnElement[bool], is_wanted: Callable[[int, Notification], bool]
    ) -> dict[int, Notification]:
        """Return the messages that meet a condition. `is_wanted` is the same condition for those in memory."""
        query = select(_OUTBOX.c.id, _OUTBOX.c.document).where(condition).order_by(_OUTBOX.c.id)
        messages = {number: self._parse_message(document) for number, document in await self._session.execute(query)}
        if held := self.held:
            messages |= {number: message for number, message in held.messages.items() if is_wanted(number, message)}
            return {number: message for number, message in sorted(messages.items()) if message.deliveries}
        return messages

    def _parse_message(self, document: str) -> Notification:
        """Parse a stored message, unless this process still holds it. Health checks read the whole outbox."""
        return _parsed.get(document) or _parsed.setdefault(document, _mask(self._parse(Notification, document)))


def _is_same(stored: Notification, sent: Notification, channel: str) -> bool:
    """Return whether two copies are of one message to a channel. The courier may have revised the text of `sent`."""
    is_waiting = any(delivery.channel == channel for delivery in stored.deliveries)
    return is_waiting and (stored.created_at, stored.urgent) == (sent.created_at, sent.urgent)


def _mask(message: Notification) -> Notification:
    """Mask a message about an incident, because an earlier version may have left it unsent.

    No earlier version wrote one with the link to a call, which needs its passcode.
    """
    if message.incident_id == INSTALLATION or (message.timeline_body and f"\n{CALL_PREFIX}" in message.body):
        return message
    texts = {name: hide_earlier_webhook_urls(getattr(message, name)) for name in ("subject", "body", "line")}
    return message.updated({name: redact_secrets(text) for name, text in texts.items()})
