"""What the reasoning services said once stands when a stage is begun again, and changes no diagnosis or vote."""

from collections.abc import Sequence
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.base import RunId
from incident_commander.core.diagnosis.findings import Diagnosis, Evidence
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.event import Update
from incident_commander.core.incident import Incident
from incident_commander.core.llm.requests import AiAnswers, Draft
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.fixes.agents import panel
from incident_commander.fixes.agents.case import Case
from incident_commander.incidents.model.advisor import AiAdvisor
from tests.diagnosis.advice import CLAUDE, analysed, asked
from tests.fixes.consensus.ballot_box import INCIDENT

from ..scripted import scripted_incident

WORDS = "The pool of orders was full, and a person was told."


class Told(AiAdvisor):
    """Says what a test says, and counts how often it is asked."""

    def __init__(self) -> None:
        self.times = 0

    def hears(self, incident: Incident) -> bool:
        return True

    async def on_causes(self, case: Case, found: Diagnosis | None, seen: Sequence[Evidence]) -> AiAnswers:
        self.times += 1
        return analysed(*(Cause(service=each.service, fault=each.fault) for each in found.hypotheses[:1]))

    async def on_words(self, incident: Incident, update: Update) -> AiAnswers:
        self.times += 1
        return AiAnswers(draft=Draft(text=WORDS), usage=(asked("draft", "Claude", CLAUDE),))


class CutOnce:
    """Is cut off when it is to tell people for the first time."""

    def __init__(self) -> None:
        self.sent: list[Update] = []
        self._cut = False

    async def send(self, update: Update) -> Update:
        if not self._cut:
            self._cut = True
            raise ConnectionAbortedError("the process ends here")
        self.sent.append(update)
        return update


async def test_a_draft_that_was_given_before_the_process_ended_is_still_what_people_are_told(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        ai_answers, notifier = Told(), CutOnce()
        world.advisor, world.notifier = ai_answers, notifier
        async with world.database.write() as unit:
            practised = (await unit.incidents.get(INCIDENT)).model_copy(update={"practice_run": RunId("run-1")})
            await unit.incidents.update(practised)
        with pytest.raises(ConnectionAbortedError):
            await world.run("communicate")
        await world.run("communicate")
    assert ai_answers.times == 1
    (update,) = notifier.sent
    assert update.body.startswith(f"{WORDS}\n\nDrafted by Claude (loopback); ")


async def diagnosed(world):
    """Diagnose the incident after latency and errors have risen."""
    world.gauges.acted_at = world.clock.at - timedelta(minutes=10)
    world.gauges.latency, world.gauges.errors = (50.0, lambda _: 400.0), (0.001, lambda _: 0.1)
    return await world.run("diagnose")


async def judgements(world):
    """What each agent would put on its ballot for the incident as it is stored now."""
    record = await world.record()
    case = await world._stages().case_at(record, await world.environment(None), world.clock.at)
    return [vote.judgement for vote in panel.collect_votes(case, record.plans)]


@pytest.mark.usefixtures("processes")
async def test_a_models_suspicions_are_shown_but_change_neither_probabilities_nor_ballots(tmp_path_factory):
    async with scripted_incident(tmp_path_factory.mktemp("alone")) as world:
        alone = await diagnosed(world)
        without_model = await judgements(world)
    async with scripted_incident(tmp_path_factory.mktemp("advised")) as world:
        world.advisor = Told()
        advised = await diagnosed(world)
        with_model, timeline = await judgements(world), await world.timeline()
    (suspicion,) = advised.ai_answers.analysis.suspicions
    assert any(f"suspected {suspicion.service}" in str(row).lower() for row in timeline)
    assert advised.diagnosis == alone.diagnosis
    assert None not in without_model
    assert with_model == without_model


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(("is_requested", "questions"), [(False, 0), (True, 1)])
async def test_the_services_are_asked_about_a_low_incident_only_on_request(tmp_path, is_requested, questions):
    async with scripted_incident(tmp_path) as world:
        world.advisor = advisor = Told()
        async with world.database.write() as unit:
            await unit.incidents.update((await unit.incidents.get(INCIDENT)).updated({"severity": "low"}))
            if is_requested:
                await record_manual_change(unit, INCIDENT, "investigation.requested", "Ada", {"reason": "Why?"})
        await diagnosed(world)
    assert advisor.times == questions
