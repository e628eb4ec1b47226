"""Provides what an AI assistant may do for a person: read telemetry, diagnose and propose.

No operation requests an investigation, because an investigation may run an action that the policy allows without
approval.
"""

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import Environment, Policy
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.manual_changes import record_manual_change, require_open_real_incident
from incident_commander.core.texts import wording as text
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.agents.case import Case
from incident_commander.telemetry.sources import Sources, open_live_environment

from ..stages import Stages


class Assistance:
    """Diagnoses open real incidents and records proposals for them. Each method raises UnknownIncident or NotPossible.

    Args:
        connect: A function that creates new telemetry sources. The server's own sources are not used, because a failed
            read would mark a source as down, and its recovery would then trigger investigations.
    """

    def __init__(self, stages: Stages, connect: Callable[[], Sources], policy: Policy) -> None:
        self.database, self._stages, self._connect, self.policy = stages.database, stages, connect, policy
        self._diagnosing = asyncio.Lock()

    def live(self) -> AbstractAsyncContextManager[Environment]:
        """Open a live environment with sources of its own."""
        return open_live_environment(self._connect, self.policy)

    async def diagnose(self, incident_id: IncidentId) -> Diagnosis:
        """Diagnose an incident from current telemetry without storing the result."""
        return (await self.examine(incident_id, diagnosis.examine))[1].diagnosis

    async def examine[T](self, incident_id: IncidentId, work: Callable[[Case], T]) -> tuple[Case, T]:
        """Read the current telemetry of an incident, and return it with the result of `work`.

        Calls run one at a time, so that worker processes remain available for incident response.
        """
        async with self._diagnosing:
            async with self.database.read() as unit:
                record = IncidentRecord(
                    await require_open_real_incident(unit, incident_id), await unit.ledger.of_incident(incident_id)
                )
            async with self.live() as live:
                case = await self._stages.case_at(record, live, await live.clock.now())
            return case, (await self._stages.analysts.examine(work, case)).value

    async def propose(self, incident_id: IncidentId, by: str, action: Action, reason: str) -> str:
        """Write a proposal on the timeline, and return its text."""
        note = (
            f"An assistant proposes: {text.describe_action(action)}. It runs only if a person orders it. Why: {reason}"
        )
        async with self.database.write() as unit:
            await require_open_real_incident(unit, incident_id)
            await record_manual_change(unit, incident_id, "incident.noted", by, {"text": note})
        return note
