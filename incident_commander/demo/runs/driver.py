"""Advances a demo run to its first alert, waits for its incidents to finish, and then ends the run."""

import asyncio

from incident_commander.core.base import RunId
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database
from incident_commander.core.utilities.activity import wait_for_event
from incident_commander.incidents.stage_context import load_record

from ..simulator import DemoCompany


class DemoDriver:
    """Drives a demo run to its end. After a crash, the run resumes from the environment's previous state."""

    def __init__(self, database: Database, company: DemoCompany) -> None:
        self._database = database
        self._company = company

    async def drive(self, run_id: RunId) -> None:
        """Drive a demo run, and return when it has ended."""
        async with self._database.read() as unit:
            run = await unit.practice.get(run_id)
        if run.ended:
            return
        if run.pace is not None or await self._company.run_to_first_alert(run_id):
            await self._wait_until_answered(run_id)
        await self._company.end(run_id)

    async def _answered(self, run_id: RunId) -> bool:
        async with self._database.read() as unit:
            if (await unit.practice.get(run_id)).ended:
                return True
            incidents = await unit.incidents.page(limit=100, practice_run=run_id)
        if not incidents:
            return False
        return all([await self._finished(incident) for incident in incidents])

    async def _finished(self, incident: Incident) -> bool:
        if incident.ended_at is None or incident.stage is not None:
            return False
        record = await load_record(self._database, incident.id)
        return record.stage_event("stage.finished", "learn") is not None

    async def _wait_until_answered(self, run_id: RunId) -> None:
        """Check the run's incidents after every commit, and at least every five seconds."""
        changed = asyncio.Event()
        unsubscribe = self._database.subscribe(lambda _: changed.set())
        try:
            while not await self._answered(run_id):
                await wait_for_event(changed, 5)
                changed.clear()
        finally:
            unsubscribe()
