"""An approval also acknowledges the incident, if the approver may respond to it and nobody else has."""

from unittest.mock import AsyncMock

import pytest

from incident_commander.incidents.fixing.approvals import Approvals
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.decisions.teams import Responder
from tests.conclusions import cause, conclude
from tests.fixes.consensus.ballot_box import INCIDENT
from tests.fixes.sites import approval

from ..model.test_disagreement import trust_fully
from ..scripted import CATALOGUE, plan, scripted_incident


@pytest.mark.parametrize(("before", "after"), [("", "Ada"), ("Ben", "Ben")])
async def test_an_approval_acknowledges_but_never_takes_over(tmp_path, monkeypatch, before, after):
    async def holder_after(answer, services, **how):
        await approvals.answer(
            INCIDENT, asked.plan, answer, "Ada", "why", responder=Responder("Ada", (), services, **how)
        )
        return (await load_record(world.database, INCIDENT)).incident.taken_by

    monkeypatch.setattr("incident_commander.incidents.stages.decision.find_plan_refusal", lambda *_: "")
    async with scripted_incident(tmp_path, answered=approval(plan(), scope="class")) as world:
        await trust_fully(world)
        await conclude(world.database, INCIDENT, cause())
        async with world.database.write() as unit:
            await unit.incidents.update((await unit.incidents.get(INCIDENT)).updated({"held_open": True}))
        await world.run("authorise")
        if before:
            await record_acknowledgement(world.database, INCIDENT, before, before)
        approvals = Approvals(world.database, CATALOGUE, AsyncMock())
        (asked,) = await approvals.pending()
        assert await holder_after("denied", None) == await holder_after("approved", ("another-service",)) == before
        assert await holder_after("approved", None, uses_token=True) == before
        assert await holder_after("approved", None) == after
