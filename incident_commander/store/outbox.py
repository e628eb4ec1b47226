"""Stores the outbox: messages to send, and what people were last told about each incident."""

from sqlalchemy import select
from sqlmodel import col

from ..domain.base import IncidentId
from ..domain.notification import Known, Notification
from .repository import Repository
from .tables import KnownRow, OutboxRow


class Outbox(Repository):
    """The outbox within one transaction, so a decision to notify is stored together with its message."""

    async def add(self, notification: Notification) -> int:
        """Store a message until it is sent; returns its number."""
        row = OutboxRow(incident_id=notification.incident_id, document=notification.model_dump_json())
        self._session.add(row)
        await self._session.flush()
        if row.id is None:
            raise RuntimeError(f"the database gave a message of {notification.incident_id!r} no number")
        return row.id

    async def waiting(self, incident_id: IncidentId | None = None) -> dict[int, Notification]:
        """The messages that still have to be sent to a channel, of one incident or all, by number, the oldest first."""
        query = select(OutboxRow).order_by(col(OutboxRow.id))
        if incident_id is not None:
            query = query.where(col(OutboxRow.incident_id) == incident_id)
        rows = await self._session.scalars(query)
        return {row.id: Notification.model_validate_json(row.document) for row in rows if row.id is not None}

    async def get(self, number: int) -> Notification | None:
        """One message; None if it was sent."""
        row = await self._session.get(OutboxRow, number, populate_existing=True)
        return None if row is None else Notification.model_validate_json(row.document)

    async def update(self, number: int, notification: Notification) -> None:
        """Store a message's remaining deliveries, or delete it if there are none."""
        row = await self._session.get(OutboxRow, number)
        if row is None:
            return
        if notification.deliveries:
            row.document = notification.model_dump_json()
        else:
            await self._session.delete(row)
        await self._session.flush()

    async def known(self, incident_id: IncidentId) -> Known | None:
        """What people were last told about an incident; None if nothing."""
        row = await self._session.get(KnownRow, incident_id)
        return None if row is None else Known.model_validate_json(row.document)

    async def remember(self, incident_id: IncidentId, known: Known) -> None:
        """Store what people have now been told about an incident."""
        await self._session.merge(KnownRow(incident_id=incident_id, document=known.model_dump_json()))
        await self._session.flush()
