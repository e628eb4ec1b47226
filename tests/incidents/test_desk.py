"""The desk writes what a stage decided, unless what it was decided by is no longer so."""

import asyncio
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.base import RunId
from incident_commander.core.ports import Environment
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.stage_context import StillFiring, load_record, open_context
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.core.store.databases import alert, incident, opened


class Live:
    """Every incident is a real one, with no source configured."""

    async def environment(self, run: RunId | None) -> Environment:
        """See the Environments port."""
        return build_live_environment(DenyAll())


async def test_an_alert_that_fires_at_the_last_moment_keeps_its_incident_from_being_resolved(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        standing = incident()
        async with database.write() as unit:
            await unit.incidents.add(standing)
        context = await open_context(database, Live(), await load_record(database, standing.id), "verify")
        await context.set_status("resolved", "no alert fires", when_clear=True)
        async with database.write() as unit:
            await unit.alerts.save(alert(), standing.id)
        with pytest.raises(StillFiring):
            await context.finish("go_on")
        record = await load_record(database, standing.id)
        assert record.incident.status == "open"
        assert [event.kind for event in record.events] == ["stage.started"]


async def test_a_stage_ends_although_the_clock_was_set_back_meanwhile(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        standing = incident()
        async with database.write() as unit:
            await unit.incidents.add(standing)
        context = await open_context(database, Live(), await load_record(database, standing.id), "detect")
        context.began_at += timedelta(hours=4)
        await asyncio.wait_for(context.finish("go_on"), 120)
        assert (await load_record(database, standing.id)).stage_event("stage.finished", "detect")
