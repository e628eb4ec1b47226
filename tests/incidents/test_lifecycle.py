"""Whatever fails, an accepted alert's incident gets its response, and the response comes to an end."""

import asyncio
import logging
import re
from datetime import timedelta

import pytest

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.plan import Action, Receipt
from incident_commander.core.incident import Incident, Stage
from incident_commander.core.ports import ActionFailed, OutcomeUnknown
from incident_commander.demo.simulator.simulation_requests import SimulationQueue
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.incidents.stage_context import Next, StageContext
from incident_commander.incidents.stages import Stages

from ..core.store.databases import Home
from .serving import begun, commander, ended, handed_over, post

pytestmark = pytest.mark.usefixtures("processes")


async def test_an_incident_whose_response_could_not_be_started_gets_it_without_a_restart(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    begin = Lifecycle.take_turn
    failures = 0

    async def fail_once(self: Lifecycle, incident_id: IncidentId, round: int = 1) -> None:
        nonlocal failures
        failures += 1
        if failures == 1:
            raise ConnectionError("the workflow database did not answer")
        await begin(self, incident_id, round)

    monkeypatch.setattr(Lifecycle, "take_turn", fail_once)
    monkeypatch.setattr("incident_commander.incidents.follow_up.RETRY_AFTER", timedelta(0))
    async with commander(home) as serving:
        (incident_id,) = await post(serving, {"alertname": "DiskFull", "service": "billing"})
        record = await handed_over(serving, incident_id)
    assert record.incident.status == "escalated"
    assert failures == 2


async def test_a_last_stage_that_always_fails_is_left_out_and_says_so(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(incident: Incident, events: object) -> str:
        raise ValueError("no postmortem today")

    monkeypatch.setattr("incident_commander.incidents.stages.closing.write_postmortem", fail)
    async with commander(home) as serving:
        (incident_id,) = await post(serving, {"alertname": "DiskFull", "service": "billing"})
        await handed_over(serving, incident_id)
        await post(serving, {"alertname": "DiskFull", "service": "billing"}, status="resolved")
        record = await ended(serving, incident_id)
    assert record.incident.status == "closed"
    assert record.incident.stage is None
    left_out = record.stage_event("stage.finished", "learn")
    assert left_out is not None
    assert "learn" in str(left_out.payload["error"])


async def test_a_practice_run_taken_up_before_its_first_alert_has_its_incident_answered(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.server.composition.lifetime.TIDY_SECONDS", 3600)
    async with commander(home) as serving:
        run = await serving.company.start("database_cascade", 2)
        await serving.company.close()  # as after a restart: the world is rebuilt by the step that drives the run
        await serving.lifecycle.practise(run.id)
        record = await ended(serving, await begun(serving, run.id, "detect"))
    assert record.incident.status == "resolved"
    updates = [event.payload for event in record.of_kind("update.published")]
    (acting,) = (update["body"] for update in updates if update["subject"].startswith("Fix in progress"))
    assert acting.startswith("This fix is running: Roll back")
    assert record.incident.practice_run == run.id


@pytest.mark.parametrize(
    ("error", "said"),
    [
        (
            OutcomeUnknown("the answer was lost; look at it"),
            "It is unknown whether the action was applied. Details: the",
        ),
        (ActionFailed("it is being deployed already"), "The action was refused: it is being deployed already"),
        (RuntimeError("a bug"), "The automatic response stopped because of an internal error: .*RuntimeError: a bug"),
    ],
)
async def test_whatever_hands_do_the_incident_ends_with_a_person_and_the_reason(
    home: Home, monkeypatch: pytest.MonkeyPatch, error: Exception, said: str
) -> None:
    asked: list[str] = []

    async def fail(self: SimulationQueue, action: Action, idempotency_key: str) -> Receipt:
        asked.append(idempotency_key)
        raise error

    monkeypatch.setattr(SimulationQueue, "execute", fail)
    monkeypatch.setattr(SimulationQueue, "received", nothing_received)
    async with commander(home) as serving:
        run = await serving.operations.start_scenario("database_cascade", 2)
        record = await ended(serving, await begun(serving, run.id, "execute"))
    assert record.incident.status == "escalated"
    changed = record.latest("incident.status_changed")
    assert changed is not None
    assert re.match(said, str(changed.payload["reason"]))
    assert record.receipt is None
    assert len(set(asked)) == 1
    assert len(asked) == (1 if isinstance(error, ActionFailed) else 3)


async def nothing_received(self: SimulationQueue, idempotency_key: str) -> Receipt | None:
    return None


@pytest.mark.parametrize(
    "stage",
    ["detect", pytest.param("deliberate", marks=pytest.mark.full), pytest.param("verify", marks=pytest.mark.full)],
)
async def test_a_reset_closes_what_was_being_answered(home: Home, stage: Stage) -> None:
    async with commander(home) as serving:
        run = await serving.operations.start_scenario("database_cascade", 2)
        incident_id = await begun(serving, run.id, stage)
        await serving.company.reset()
        record = await ended(serving, incident_id)
        assert record.incident.status == "closed"
        report = await serving.operations.run_report(run.id)
        assert report is not None
        assert report.status == "closed"
        assert (
            await serving.operations.results.of(parse_reporting_period("7d", serving.database.now()))
        ).practice.incidents == 0
        async with serving.database.read() as unit:
            assert not await unit.alerts.any_firing(incident_id)


async def test_hostile_texts_go_through_the_whole_lifecycle(home: Home) -> None:
    hostile = "<script>alert(1)</script>\x1b[31m\r\n\u202e\U0001f600{{7*7}}'; DROP TABLE events;-- %s %n \x7f\x01"
    async with commander(home) as serving:
        incidents = await post(
            serving,
            {"alertname": hostile, "service": hostile, "severity": hostile, hostile: hostile},
            {"summary": "no name and no service"},
            *({"alertname": f"Storm{number}", "service": "storm"} for number in range(50)),
        )
        records = [await handed_over(serving, each) for each in dict.fromkeys(incidents)]
        async with serving.database.read() as unit:
            assert (await unit.ledger.verify()).valid
    assert len(records) == 3
    assert {record.incident.status for record in records} == {"escalated"}
    assert len(records[2].groupings) == 50


async def test_an_incident_whose_alert_went_away_before_a_decision_is_closed_and_calls_nobody(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    labels = {"alertname": "Blip", "service": "billing"}
    diagnose = Stages.diagnose

    async def after_it_went_away(self: Stages, context: StageContext) -> Next:
        await post(serving, labels, status="resolved")
        return await diagnose(self, context)

    monkeypatch.setattr(Stages, "diagnose", after_it_went_away)
    async with commander(home) as serving:
        (incident_id,) = await post(serving, labels)
        record = await ended(serving, incident_id)
    assert record.incident.status == "closed"
    assert record.receipt is None
    assert record.of_kind("update.published") == ()


async def test_what_is_under_way_when_the_commander_stops_is_cut_off_before_the_database_closes(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    reading = asyncio.Event()
    cut_off: list[IncidentId] = []

    async def never_ends(self: Stages, context: StageContext) -> Next:
        async with serving.database.read() as unit:
            await unit.incidents.get(context.incident.id)
            reading.set()
            try:
                return await asyncio.Future[Next]()
            finally:
                cut_off.append((await unit.incidents.get(context.incident.id)).id)

    monkeypatch.setattr(Stages, "diagnose", never_ends)
    async with commander(home) as serving:
        (incident_id,) = await post(serving, {"alertname": "HighErrorRatio", "service": "checkout"})
        await asyncio.wait_for(reading.wait(), 180)
    assert cut_off == [incident_id]


async def test_a_reset_at_the_end_of_a_stage_is_not_logged_as_a_failure(home: Home, monkeypatch, caplog) -> None:
    finish = StageContext.finish

    async def reset_and_finish(context, following):
        if context.stage == "diagnose" and not await context.environment.is_shut_down():
            await serving.company.reset()
        await finish(context, following)

    monkeypatch.setattr(StageContext, "finish", reset_and_finish)
    async with commander(home) as serving:
        logging.getLogger("dbos").addHandler(caplog.handler)
        try:
            run = await serving.operations.start_scenario("database_cascade", 2)
            record = await ended(serving, await begun(serving, run.id, "detect"))
        finally:
            logging.getLogger("dbos").removeHandler(caplog.handler)
    assert record.incident.status == "closed"
    assert [line.getMessage() for line in caplog.records if line.exc_info] == []
