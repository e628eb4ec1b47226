"""Stores heartbeats (alerts that always fire) and their usual intervals, so that missing heartbeats are detected."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from sqlalchemy import delete, func, select
from sqlmodel import col

from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint

from ..masked_values import MaskingRepository
from ..tables import HeartbeatRow


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """An alert that always fires.

    Attributes:
        received: The number of times that the heartbeat was received since it began or resumed.
        since: When the heartbeat began or resumed.
        longest_pause: The longest interval between two consecutive deliveries.
        missing: Whether the heartbeat is currently missing.
    """

    alert: Alert
    received: int
    since: datetime
    last_at: datetime
    longest_pause: timedelta
    missing: bool


class Heartbeats(MaskingRepository):
    """Provides access to the heartbeats within one transaction."""

    async def find(self, fingerprint: Fingerprint) -> Heartbeat | None:
        """Return the heartbeat with this fingerprint, or None if it was never received."""
        row = await self._session.get(HeartbeatRow, fingerprint)
        return None if row is None else (await self._read([row]))[0]

    async def save(self, heartbeat: Heartbeat) -> None:
        (document,) = await self._masked.store([self._masked.mask(heartbeat.alert)])
        row = HeartbeatRow(
            fingerprint=heartbeat.alert.fingerprint,
            received=heartbeat.received,
            since=heartbeat.since,
            last_at=heartbeat.last_at,
            longest_pause_seconds=heartbeat.longest_pause.total_seconds(),
            missing=heartbeat.missing,
            document=document,
        )
        await self._session.merge(row)
        await self._session.flush()

    async def delete(self, fingerprint: Fingerprint) -> None:
        await self._session.execute(delete(HeartbeatRow).where(col(HeartbeatRow.fingerprint) == fingerprint))

    async def containing(self, text: str) -> Sequence[Heartbeat]:
        """Return the heartbeats whose alert contains the given text, such as the sender's name."""
        query = select(HeartbeatRow).where(col(HeartbeatRow.document).contains(text, autoescape=True))
        return await self._read((await self._session.scalars(query)).all())

    async def count_containing(self, text: str) -> int:
        """Return how many heartbeats `containing` returns."""
        query = select(func.count()).where(col(HeartbeatRow.document).contains(text, autoescape=True))
        return await self._session.scalar(query) or 0

    async def expected(self) -> Sequence[Heartbeat]:
        """Return the heartbeats that are not marked as missing."""
        query = select(HeartbeatRow).where(col(HeartbeatRow.missing).is_(False))
        return await self._read((await self._session.scalars(query)).all())

    async def _read(self, rows: Sequence[HeartbeatRow]) -> tuple[Heartbeat, ...]:
        return tuple(map(_heartbeat, rows, await self._masked.read([row.document for row in rows]), strict=True))


def _heartbeat(row: HeartbeatRow, alert: Alert) -> Heartbeat:
    return Heartbeat(
        alert=alert,
        received=row.received,
        since=row.since,
        last_at=row.last_at,
        longest_pause=timedelta(seconds=row.longest_pause_seconds),
        missing=row.missing,
    )
