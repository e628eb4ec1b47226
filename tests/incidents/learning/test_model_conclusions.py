"""A person confirms or corrects a model's conclusion like the agents' cause, and the weights learn nothing false."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.diagnosis.weights import load_default_weights
from incident_commander.incidents.export.incident_case import read_stated_cause
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.learning.service import Learning
from incident_commander.web.ui.ops.incident import commands
from incident_commander.web.views.incident.learning import CorrectionForm, build_cause_label_view
from incident_commander.web.views.reports.postmortems import load_postmortem
from tests.core.store.databases import opened
from tests.diagnosis.memories import remembered
from tests.incidents.impact.investigated import MODEL_TEXT, cause, concluded
from tests.server.cli.test_mistakes import run
from tests.web.api.acting import ACTING
from tests.web.api.operations import MockedOperations
from tests.web.api.served import api_over, client_of

from .test_learning import FOUND, MISLEADING, ONE, ORDERS, diagnosed, installed_in, local, record_of

NO_CAUSE = FOUND.updated({"verdict": "inconclusive"})
TWO_FAULTS = concluded(cause(), cause("web", "overload", is_simultaneous=True), cause("an-alternative"))
LINK = concluded(cause(fault="dependency_failure", link_to="web"))


async def finished(database: Database, done: ModelInvestigation) -> None:
    async with database.write() as unit:
        await record_manual_change(unit, ONE, "model.finished", "diagnosis", done.model_dump(mode="json"))


async def investigated(database: Database, done: ModelInvestigation, found: Diagnosis = FOUND) -> None:
    await diagnosed(database, found=found)
    await finished(database, done)


async def submit(database: Database, do: str, **fields: str) -> str:
    """Run a command of the incident's page, and return its notice."""
    operations = Mock(database=database, learning=Learning(database))
    operations.notifications.routing = MockedOperations(database).notifications.routing
    return (await commands.run_incident_command(operations, "Ada", {"do": do, "incident": ONE, **fields})).notice


async def press_first_button(database: Database) -> str:
    button = build_cause_label_view(await record_of(database)).buttons[0]
    return await submit(database, "confirm-cause", **button.model_dump(exclude={"text"}))


async def test_confirming_the_model_against_the_agents_teaches_the_weights_and_memory(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        learning, memory = Learning(database), LocalMemory(database, "own")
        await investigated(database, concluded(cause()))
        view = build_cause_label_view(await record_of(database))
        assert [each.text for each in view.buttons] == [
            "Confirm the model's conclusion",
            "Confirm the built-in checks' cause",
        ]
        assert view.form.service == "orders"
        await press_first_button(database)
        assert (await record_of(database)).model_opinion.leads
        assert (await local(learning))[MISLEADING] < load_default_weights()[MISLEADING]
        await memory.remember(remembered(ONE))
        assert (await memory.summarise_memories())[0].latest[0].cause == ORDERS
        postmortem = load_postmortem(await record_of(database), "internal", None).markdown
        assert ("**Confirmed: " in postmortem, "Found by the model. Ada confirmed it." in postmortem) == (True, True)


async def test_one_button_confirms_both_if_the_model_and_the_agents_agree(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        await investigated(database, concluded(cause("web", "overload")))
        assert [each.text for each in build_cause_label_view(await record_of(database)).buttons] == [
            "Confirm the cause"
        ]
        await press_first_button(database)
        label = (await record_of(database)).label
        assert (label.confirms, label.confirms_model, label.unusable) == (True, True, "")


@pytest.mark.parametrize(
    ("done", "said", "teaches"),
    [
        (concluded(outcome="nothing_wrong"), "conclusion: nothing was wrong.", True),
        (concluded(outcome="faulty_alert"), "conclusion: nothing was wrong.", True),
        (TWO_FAULTS, "because it had more than one fault", False),
        (LINK, "the link between orders and web (dependency failure)", False),
        (concluded(cause("pay.example", is_monitored=False)), "the component at fault has no telemetry", False),
    ],
)
async def test_every_kind_of_conclusion_can_be_confirmed(
    tmp_path: Path, done: ModelInvestigation, said: str, teaches: bool
) -> None:
    async with opened(tmp_path) as database:
        await investigated(database, done, NO_CAUSE)
        assert "pay.example" not in build_cause_label_view(await record_of(database)).model_dump_json()
        assert said in await press_first_button(database)
        assert bool(await local(Learning(database))) == teaches
        stored = (await record_of(database)).label.model_dump_json()
        assert not any(words in stored for words in (MODEL_TEXT, "pay.example", "an-alternative"))


async def test_only_the_conclusion_that_the_person_saw_can_be_confirmed(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        learning = Learning(database)
        await investigated(database, concluded(outcome="cannot_tell"), NO_CAUSE)
        assert build_cause_label_view(await record_of(database)).buttons == ()
        with pytest.raises(NotPossible, match="No model has a conclusion"):
            await learning.confirm_model(ONE, "Ada")
        await finished(database, concluded(cause(), number=2))
        with pytest.raises(NotPossible, match="not the model's newest conclusion"):
            await learning.confirm_model(ONE, "Ada", seen=1)


async def test_the_form_starts_from_the_models_faults_and_corrects_one_of_them(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        await investigated(database, TWO_FAULTS, NO_CAUSE)
        form = build_cause_label_view(await record_of(database)).form
        assert form == CorrectionForm(
            service="orders", fault="bad_deploy", second_service="web", second_fault="overload"
        )
        await submit(database, "correct-cause", **form.model_dump() | {"second_service": "search", "link_to": "db"})
        assert await local(Learning(database)) == {}
        async with database.read() as unit:
            truth = await read_stated_cause(unit, ONE)
        assert (truth.service, truth.also_right) == ("orders", ("db", "search"))
        await submit(database, "correct-cause", **form.model_dump() | {"second_service": " "})
        assert await local(Learning(database))


async def test_the_api_confirms_a_conclusion_and_takes_a_link_or_a_second_fault(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        await investigated(database, LINK)
        operations = MockedOperations(database)
        operations.learning = Learning(database)
        async with client_of(api_over(database, operations)) as client:

            async def post(path: str, **body: object):
                return await client.post(f"/api/learning/inc-1/{path}", json={"reason": "why", **body}, headers=ACTING)

            assert (await post("confirm")).json()["service"] == "web"
            assert (await post("confirm", model_investigation=1)).json()["link_to"] == "web"
            assert (await post("confirm", model_investigation=2)).status_code == 409
            two = await post("correct", service="orders", fault="bad_deploy", second_service="web")
            assert two.json()["other_faults"] == [{"service": "web", "fault": "unknown"}]
            assert (await post("correct", service=None, fault=None, link_to="web")).status_code == 422


@pytest.mark.usefixtures("processes")
def test_the_command_confirms_a_conclusion_and_takes_a_link(tmp_path: Path) -> None:
    assert run(tmp_path, "migrate").returncode == 0

    async def prepare() -> None:
        async with opened(installed_in(tmp_path)) as database:
            await investigated(database, TWO_FAULTS)

    asyncio.run(prepare())
    confirmed = run(tmp_path, "learning", "confirm", ONE, "--model", "--reason", "x")
    assert confirmed.stdout.startswith("Confirmed the model's conclusion: "), confirmed.stderr
    link = ("--service", "orders", "--fault", "unknown", "--link-to", "web", "--second-service", "search")
    corrected = run(tmp_path, "learning", "correct", ONE, *link, "--reason", "x")
    assert "the link between orders and web, and a fault in search." in corrected.stdout, corrected.stderr
