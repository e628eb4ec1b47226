"""Has a language model investigate the real incidents that are due, in parallel with the stages of the response."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from datetime import datetime

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.repositories.backlog import ChangedIncident
from incident_commander.fixes.agents.case import Case

from ..stage_context import load_record
from .follow_up import NEW_EVIDENCE, find_investigation_to_resume, is_wanted
from .investigations import ModelInvestigations

LOOK_SECONDS = 0.5

log = logging.getLogger(__name__)


class ModelQueue:
    """Investigates real incidents one at a time, most severe first. The ledger determines which incidents are due."""

    def __init__(
        self,
        investigations: ModelInvestigations,
        case_at: Callable[[IncidentRecord, Environment, datetime], Awaitable[Case]],
        environments: Environments,
    ) -> None:
        self._investigations, self._case_at, self._environments = investigations, case_at, environments
        self._database = investigations.database

    async def run(self, is_connected: Callable[[], bool]) -> None:
        """Investigate the incidents that are due, until cancelled or until the model is no longer connected."""
        changed: set[IncidentId] = set()
        seen: dict[IncidentId, ChangedIncident] = {}
        unsubscribe = self._database.subscribe(changed.update)
        try:
            async with self._database.read() as unit:
                changed.update(await unit.backlog.list_unfinished())
            while is_connected():
                if changed:
                    await self._take_next(changed, seen)
                else:
                    await self._database.activity.wait_while_idle()
                await asyncio.sleep(LOOK_SECONDS)
        finally:
            unsubscribe()

    async def _take_next(self, changed: set[IncidentId], seen: dict[IncidentId, ChangedIncident]) -> None:
        """Investigate the most urgent incident. `seen` maps each incident to its state when last considered."""
        incidents = changed.copy()
        changed.clear()
        async with self._database.read() as unit:
            diagnosed = await unit.backlog.changed_since_model(incidents)
        for gone in incidents.difference(each.id for each in diagnosed):
            seen.pop(gone, None)
        due = [each for each in diagnosed if seen.get(each.id) != each]
        changed.update(each.id for each in due)
        for each in sorted(due, key=lambda each: (SEVERITIES.index(each.severity), -each.sequence)):
            seen[each.id] = each
            try:
                if await self._investigate(each.id):
                    return
            except Exception:  # one incident must not hold up the others; it is tried again when it changes
                log.exception("incident=<%s> | could not be investigated by a model", each.id)

    async def _investigate(self, incident_id: IncidentId) -> bool:
        record = await load_record(self._database, incident_id)
        found, is_due = record.diagnosis, is_wanted(record)
        environment = await self._environments.environment(None)
        unfixed = None if is_due or environment.executor is None else find_investigation_to_resume(record)
        if found is None or not (is_due or unfixed):
            return False
        case = await self._case_at(record, environment, await environment.clock.now())
        is_over = not record.incident.held_open and all(alert.status != "firing" for alert in case.alerts)
        if is_over or (unfixed and not await self._investigations.has_evidence(unfixed, case, environment)):
            return False
        await self._investigations.run(record, case, found, environment, [NEW_EVIDENCE] if unfixed else [])
        return True
