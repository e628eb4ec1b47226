"""Records every AI call in the database, and computes spending from these records."""

from datetime import datetime
from decimal import Decimal

from incident_commander.core.base import IncidentId
from incident_commander.core.llm.usage import ENDPOINT_SERVICES, Usage
from incident_commander.core.store import Database

UNCOUNTED_TOKENS = 8_000
"""The number of tokens that is charged to the daily budget if a response has no token counts.

Most calls use fewer tokens than this.
"""
_MODELS = (*ENDPOINT_SERVICES, "Claude", "Nova", "Strands")


class UsageLedger:
    """Records the usage of AI calls. Implements `Spending`, from which the budget reads the amounts spent."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def record(self, usage: Usage, *, is_urgent: bool = False) -> None:
        """Record a call. The record is durable when this method returns."""
        async with self._database.write() as unit:
            await unit.usage.add(usage, is_urgent=is_urgent)

    async def latest(self, limit: int) -> tuple[Usage, ...]:
        """Return at most `limit` calls, newest first."""
        async with self._database.read() as unit:
            return await unit.usage.latest(limit)

    async def of_incident(self, incident_id: IncidentId) -> Decimal:
        """Return the USD spent on an incident."""
        async with self._database.read() as unit:
            return await unit.usage.spent(incident_id=incident_id)

    async def since(self, moment: datetime, *, without_urgent: bool = False) -> Decimal:
        """Return the USD spent since the given time."""
        async with self._database.read() as unit:
            return await unit.usage.spent(since=moment, without_urgent=without_urgent)

    async def unpriced_tokens(self, since: datetime, *, without_urgent: bool = False) -> int:
        """Return the number of tokens used since the given time by language models that have no known price."""
        async with self._database.read() as unit:
            calls = await unit.usage.unpriced(since, without_urgent=without_urgent)
        answered = (each for each in calls if each.service in _MODELS and each.provenance.available)
        return sum((each.input_tokens or 0) + (each.output_tokens or 0) or UNCOUNTED_TOKENS for each in answered)
