"""Stores each call to an AI service as one row, with its duration and cost."""

from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal

from sqlalchemy import func, select
from sqlmodel import col

from incident_commander.core.base import IncidentId
from incident_commander.core.llm.usage import Usage

from ..repository import Repository
from ..tables import IncidentRow, UsageRow

_PICO = Decimal(10) ** 12


@dataclass(frozen=True, slots=True)
class CountedCall:
    """A stored call to an AI service.

    Attributes:
        number: The call's sequence number. Later calls have higher numbers.
        practice: Whether the call was for a demo incident.
    """

    number: int
    usage: Usage
    practice: bool


class UsageLog(Repository):
    """Provides access to the recorded calls to AI services within one transaction."""

    async def add(self, usage: Usage, *, is_urgent: bool = False) -> None:
        """Store a call. `is_urgent` says that it may have used the reserved half of the daily budget."""
        usd = usage.cost.usd
        self._session.add(
            UsageRow(
                incident_id=usage.incident_id,
                at=usage.at,
                cost_pico_usd=None if usd is None else int((usd * _PICO).to_integral_value()),
                document=usage.model_dump_json(),
                is_urgent=is_urgent,
            )
        )
        await self._session.flush()

    async def of(self, incident_id: IncidentId) -> tuple[Usage, ...]:
        """Return the AI service calls for an incident, oldest first."""
        query = select(col(UsageRow.document)).where(col(UsageRow.incident_id) == incident_id)
        return await self._documents(Usage, query.order_by(col(UsageRow.id)))

    async def since(self, moment: datetime) -> tuple[Usage, ...]:
        """Return the AI service calls since the given time, oldest first."""
        query = select(col(UsageRow.document)).where(col(UsageRow.at) >= moment)
        return await self._documents(Usage, query.order_by(col(UsageRow.id)))

    async def unpriced(self, since: datetime, *, without_urgent: bool = False) -> tuple[Usage, ...]:
        """Return the AI service calls since the given time that have no known cost."""
        query = select(col(UsageRow.document)).where(col(UsageRow.at) >= since, col(UsageRow.cost_pico_usd).is_(None))
        if without_urgent:
            query = query.where(~col(UsageRow.is_urgent))
        return await self._documents(Usage, query)

    async def latest(self, limit: int) -> tuple[Usage, ...]:
        """Return at most `limit` calls, newest first."""
        query = select(col(UsageRow.document)).order_by(col(UsageRow.id).desc()).limit(limit)
        return await self._documents(Usage, query)

    async def after(self, number: int, limit: int) -> tuple[CountedCall, ...]:
        """Return the newest `limit` calls whose number is above `number`, oldest first."""
        query = (
            select(col(UsageRow.id), col(UsageRow.document), col(IncidentRow.practice_run))
            .outerjoin(IncidentRow, col(IncidentRow.id) == col(UsageRow.incident_id))
            .where(col(UsageRow.id) > number)
            .order_by(col(UsageRow.id).desc())
            .limit(limit)
        )
        rows = (await self._session.execute(query)).all()
        return tuple(
            CountedCall(id or 0, Usage.model_validate_json(document), run is not None)
            for id, document, run in reversed(rows)
        )

    async def spent(
        self, *, incident_id: IncidentId | None = None, since: datetime | None = None, without_urgent: bool = False
    ) -> Decimal:
        """Return the total cost of AI service calls in USD, exact to 1e-12.

        The calls can be filtered by incident and by start time. Calls without a price are not included.
        """
        query = select(func.sum(col(UsageRow.cost_pico_usd)))
        if incident_id is not None:
            query = query.where(col(UsageRow.incident_id) == incident_id)
        if since is not None:
            query = query.where(col(UsageRow.at) >= since)
        if without_urgent:
            query = query.where(~col(UsageRow.is_urgent))
        return Decimal((await self._session.execute(query)).scalar_one() or 0) / _PICO
