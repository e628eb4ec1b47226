"""Stores the outcome of each incident."""

from sqlalchemy import select
from sqlmodel import col

from incident_commander.core.base import IncidentId
from incident_commander.core.llm.requests import Outcome

from ..repository import Repository
from ..tables import OutcomeRow


class OutcomeRepository(Repository):
    """Provides access to the outcomes within one transaction."""

    async def put(self, outcome: Outcome) -> None:
        """Store an outcome, replacing any earlier outcome of the same incident."""
        await self._session.merge(
            OutcomeRow(incident_id=outcome.incident_id, ended_at=outcome.ended_at, document=outcome.model_dump_json())
        )
        await self._session.flush()

    async def recent(self, limit: int) -> tuple[Outcome, ...]:
        """Return at most `limit` outcomes, most recently ended first."""
        query = select(col(OutcomeRow.document))
        query = query.order_by(col(OutcomeRow.ended_at).desc(), col(OutcomeRow.incident_id)).limit(limit)
        return await self._documents(Outcome, query)

    async def forget(self, incident_id: IncidentId) -> bool:
        """Delete the outcome of an incident. Returns False if there was none."""
        row = await self._session.get(OutcomeRow, incident_id)
        if row is None:
            return False
        await self._session.delete(row)
        await self._session.flush()
        return True
