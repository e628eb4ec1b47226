"""Stores statistics of alert senders: when each last reported, and how common its label values are."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from sqlalchemy import bindparam, select, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from ..dialect import insert_rows_in_bulk
from ..tables import SenderRow, SenderValueRow

_VALUES = SenderValueRow.metadata.tables["sender_values"]
_OF_SENDER = select(_VALUES.c.value, _VALUES.c.incidents).where(
    _VALUES.c.sender == bindparam("sender"), _VALUES.c.value.in_(bindparam("values", expanding=True))
)
_UPDATE = update(_VALUES).where(_VALUES.c.sender == bindparam("of"), _VALUES.c.value == bindparam("counted"))
_RESOLUTION = "resolution"
"""A marker that is stored like a label value for each sender that has resolved an alert."""
_EXACT_WITHIN = timedelta(seconds=15)
"""How far `heard_at` may lag behind the true time. This avoids a write for every alert in an alert storm."""


@dataclass(frozen=True, slots=True)
class SenderCounts:
    """The number of incidents that have alerts from a sender, in total and for each label value."""

    incidents: int
    values: Mapping[str, int]


class SenderRepository:
    """Provides access to the senders within one transaction. Each sender and each value is read only once."""

    def __init__(self, session: AsyncSession) -> None:
        self._session = session
        self._senders: dict[str, SenderRow] = {}
        self._values: dict[tuple[str, str], int] = {}
        self._stored: set[tuple[str, str]] = set()
        self._unsaved: set[tuple[str, str]] = set()

    async def heard(self, sender: str, at: datetime) -> None:
        """Record that a sender reported."""
        row = await self._sender(sender)
        if row is None:
            row = self._senders[sender] = SenderRow(id=sender, heard_at=at, incidents=0)
            self._session.add(row)
        elif at > row.heard_at + _EXACT_WITHIN:
            row.heard_at = at

    async def heard_at(self, sender: str) -> datetime | None:
        """Return when a sender last reported, or None if it never did. The time may be up to 15 seconds too early."""
        row = await self._sender(sender)
        return None if row is None else row.heard_at

    async def note_resolution(self, sender: str) -> None:
        """Record that a sender resolves its alerts."""
        if not await self.has_resolved(sender):
            await self.count(sender, [_RESOLUTION], new_incident=False)

    async def has_resolved(self, sender: str) -> bool:
        """Return whether this sender has ever reported a resolved alert."""
        await self._read(sender, [_RESOLUTION])
        return self._values[sender, _RESOLUTION] > 0

    async def newest(self, but: str) -> SenderRow | None:
        """Return the sender that reported most recently, other than `but`, or None if there is none."""
        others = select(SenderRow).where(col(SenderRow.id) != but)
        return (await self._session.scalars(others.order_by(col(SenderRow.heard_at).desc()).limit(1))).first()

    async def counts(self, sender: str, values: Collection[str]) -> SenderCounts:
        """Return how common the given label values are in a sender's alerts."""
        row = await self._sender(sender)
        await self._read(sender, values)
        return SenderCounts(row.incidents if row else 0, {value: self._values[sender, value] for value in values})

    async def count(self, sender: str, values: Collection[str], *, new_incident: bool) -> None:
        """Increment the count of each label value that an alert adds to its incident for the first time."""
        row = await self._sender(sender)
        if row is not None and new_incident:
            row.incidents += 1
        await self._read(sender, values)
        for value in values:
            self._values[sender, value] += 1
            self._unsaved.add((sender, value))

    async def flush(self) -> None:
        unsaved, self._unsaved, counts = self._unsaved, set(), self._values
        if new := unsaved - self._stored:
            rows = [{"sender": sender, "value": value, "incidents": counts[sender, value]} for sender, value in new]
            await insert_rows_in_bulk(self._session, _VALUES, rows)
        if changed := unsaved & self._stored:
            rows = [{"of": sender, "counted": value, "incidents": counts[sender, value]} for sender, value in changed]
            await self._session.execute(_UPDATE, rows)
        self._stored |= unsaved

    async def _sender(self, sender: str) -> SenderRow | None:
        if sender not in self._senders:
            row = await self._session.get(SenderRow, sender)
            if row is None:
                return None
            self._senders[sender] = row
        return self._senders[sender]

    async def _read(self, sender: str, values: Collection[str]) -> None:
        missing = [value for value in values if (sender, value) not in self._values]
        if missing:
            self._values |= {(sender, value): 0 for value in missing}
            for value, incidents in await self._session.execute(_OF_SENDER, {"sender": sender, "values": missing}):
                self._values[sender, value] = incidents
                self._stored.add((sender, value))
