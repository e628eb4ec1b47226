"""Records every AI call in the database, and reads from there how much was spent."""

from datetime import datetime
from decimal import Decimal

from ...domain.base import IncidentId
from ...domain.usage import Usage
from ...store import Database


class UsageLedger:
    """Records usage, and reports the money spent to the budget. See Spending."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def record(self, usage: Usage) -> None:
        """Record a call; durable on return."""
        async with self._database.write() as unit:
            await unit.usage.add(usage)

    async def latest(self, limit: int) -> tuple[Usage, ...]:
        """The newest calls first, at most `limit`."""
        async with self._database.read() as unit:
            return await unit.usage.latest(limit)

    async def of_incident(self, incident_id: IncidentId) -> Decimal:
        """See Spending."""
        async with self._database.read() as unit:
            return await unit.usage.spent(incident_id=incident_id)

    async def since(self, moment: datetime) -> Decimal:
        """See Spending."""
        async with self._database.read() as unit:
            return await unit.usage.spent(since=moment)
