"""A model answers with tools and checked statements, and each person's conversation is remembered."""

import asyncio
import json
import threading
from dataclasses import replace
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.incidents.model.answers import MAX_CONCURRENT_QUESTIONS
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.investigation.answering import _complete_statements
from incident_commander.web.views.incident.conversations import Asker, localise_exchange
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.llm.model_server import HttpError, hanging, model_server
from tests.running import wait_until

from .asking import ALERT, LINE, statements, with_logs

pytestmark = [
    pytest.mark.usefixtures("processes"),
]
GOOD = ("orders is down.", ALERT)


def person(name="Grace", role="responder"):
    return Asker.of(Operator(name, "proof", Rights.of([role], {}), has_account=True))


@pytest.fixture(scope="module")
def served():
    with model_server(hanging) as server:
        yield server


@pytest.fixture
def model(served):
    served.sent.clear()
    served.script, served.after_chunk = lambda sent: statements(GOOD), lambda chunk: None
    return served


class Asking:
    def __init__(self, team, incident):
        self.team, self.incident, self.conversations = team, incident, team.commander.operations.conversations

    async def start(self, question="Why?", asker=None):
        asker = asker or person()
        data = await Pages(self.team.commander.operations, None).incident(self.incident, asker.within)
        return self.conversations.ask(data, asker, question)

    async def states(self, question="Why?", asker=None):
        return [each async for each in await self.start(question, asker)]

    async def __call__(self, question="Why?", asker=None):
        return (await self.states(question, asker))[-1]


@pytest.fixture
async def ask(tmp_path, model):
    with with_logs():
        async with team_in(tmp_path, **model.settings) as team:
            yield Asking(team, await team.incident("orders"))


async def test_the_readers_time_zone_reaches_neither_the_model_nor_the_stored_conversation(ask, model):
    with use_reader_zone(ZoneInfo("Asia/Kolkata")):
        answer = await ask("When did it begin?")
        data = await Pages(ask.team.commander.operations, None).incident(ask.incident)
        shown = localise_exchange(answer, data)
    for kept in (model.sent, await ask.conversations.history(ask.incident, person())):
        assert " UTC" in str(kept)
        assert " IST" not in str(kept)
    assert " IST" in str(shown)


async def test_a_model_reads_logs_and_only_statements_with_real_evidence_are_ever_shown(ask, model):
    def script(sent):
        if not sent.lines("log lines"):
            return ToolUse(name="search_logs", input={"component": "orders", "note": "invented"})
        return statements(
            ("A checksum differs for [EMAIL_1].", LINE),
            ("The disk is invented.", "FATAL the invented disk is full"),
            ("Segment 99 is invented.", LINE),
            ("This is invented too.",),
            GOOD,
        )

    model.script = script
    states = await ask.states()
    first, second = states[-1].statements
    assert (first.text, first.facts[0].source) == (
        "A checksum differs for [EMAIL_1].",
        "log lines, from search_logs",
    )
    assert second.facts[0].href.endswith("tab=evidence")
    assert states[-1].note.startswith("3 statements by the model were removed")
    assert states[-1].by.startswith("Written by the model scripted.")
    assert [each.tools for each in states if each.is_running and not each.statements][-1] == ("search_logs (orders)",)
    assert not any(word in each.model_dump_json() for each in states for word in ("invented", "ana@example.com"))


async def test_a_statement_is_shown_while_the_model_still_writes_the_next(ask, model):
    seen, written = threading.Event(), []
    model.script = lambda sent: statements(GOOD, ("It is still down, WAITING for somebody to look at it.", ALERT))

    def hold(chunk):
        calls = [call for choice in chunk["choices"] for call in choice["delta"].get("tool_calls", ())]
        written.extend(call["function"]["arguments"] for call in calls)
        if "WAITING" in "".join(written):
            seen.wait(60)

    model.after_chunk, counts = hold, []
    async for each in await ask.start():
        counts.append((len(each.statements), each.is_running))
        if each.statements:
            seen.set()
    assert counts[:2] == [(0, True), (1, True)]
    assert counts[-1] == (2, False)


def test_no_part_of_an_unfinished_statement_counts():
    whole = [{"text": 'It is "}]}" down', "evidence": ["a", "b"]}, {"evidence": ["c"], "text": "It is not up"}]
    written = json.dumps({"statements": whole}, indent=1)
    found = [[each.model_dump() for each in _complete_statements(written[:end])] for end in range(len(written) + 1)]
    assert all(each == whole[: len(each)] for each in found)
    assert [len(each) for each in found] == sorted(len(each) for each in found)
    assert found[-1] == whole


async def test_earlier_questions_and_answers_are_context_but_no_evidence(ask, model):
    await ask("I think the moon phase is to blame")
    model.script = lambda sent: statements(
        ("It is the moon.", "the moon phase is to blame"),
        ("As I said.", "Answer: orders is down"),
        ("Yes.", "Are you really sure"),
    )
    answer = await ask("Are you really sure?")
    assert model.sent[-1].lines("earlier") == [
        "Question: I think the moon phase is to blame",
        "Answer: orders is down.",
    ]
    assert answer.statements == ()
    assert "3 statements by the model were removed" in answer.note


def refusing(sent):
    raise HttpError(400, "no such model")


@pytest.mark.parametrize(
    ("script", "reason"),
    [(refusing, "to the model failed"), (lambda sent: statements(), "found nothing"), (lambda sent: "Reboot!", "no ")],
)
async def test_if_the_model_fails_the_stored_answer_is_given_with_the_reason(ask, model, script, reason):
    model.script = script
    answer = await ask("Is orders ok?")
    assert (answer.stored.text, answer.statements, answer.is_running) == ("orders has 1 firing alert.", (), False)
    assert reason in answer.note
    assert "Reboot" not in answer.model_dump_json()


async def test_the_time_limit_ends_the_wait_for_a_model(tmp_path, model):
    model.script = hanging
    async with team_in(tmp_path, ai_investigation_seconds=1, **model.settings) as team:
        answer = await Asking(team, await team.incident("orders"))()
    assert ("within" in answer.note or "time limit" in answer.note, answer.is_running) == (True, False)


async def test_only_responders_spend_money_and_a_long_question_is_refused(ask, model):
    visitor = Asker.of(Operator("", "", Rights.everywhere("browse", "read")))
    other_team = Asker.of(Operator("Lin", "proof", Rights.of(["viewer", "responder:search"], {}), has_account=True))
    for asker in (visitor, person(role="viewer"), other_team):
        assert (await ask("Is orders ok?", asker)).stored.text == "orders has 1 firing alert."
    assert (await ask("x" * 301)).stored.text == "This question has 301 characters. Shorten it to 300 or fewer."
    assert model.sent == []
    assert await ask.conversations.history(ask.incident, visitor) == ()


@pytest.mark.parametrize(("role", "sees"), [("responder", True), ("responder:orders", False)])
async def test_a_limited_role_gets_tools_only_for_its_services(tmp_path, model, role, sees):
    calls = [ToolUse(name=name, input={}) for name in ("search_logs", "read_changes")] + [statements(GOOD)]
    model.script = lambda sent: calls.pop(0)
    (runbooks := tmp_path / "runbooks").mkdir()
    (runbooks / "orders.md").write_text("# ordersDown\n\nIf orders is down, call the warehouse.")
    more = {"runbooks_dir": runbooks, "prometheus_url": f"{model.url}/empty"}
    with with_logs():
        async with team_in(tmp_path / "data", **more, **model.settings) as team:
            await Asking(team, await team.incident("orders"))(asker=person(role=role))
    first, _, last = model.sent
    assert LINE in last.text
    assert ("salary tables" in last.text, "query_metrics" in last.tools) == (sees, sees)
    assert ("salary export" in last.text, "payroll" in first.text, "warehouse" in first.text) == (sees,) * 3


async def test_an_ended_incident_can_be_asked_about(ask):
    data = await Pages(ask.team.commander.operations, None).incident(ask.incident)
    ended = data.record.incident.updated({"status": "closed", "ended_at": datetime.now(UTC)})
    data = replace(data, record=IncidentRecord(ended, data.record.events))
    answers = [each async for each in ask.conversations.ask(data, person(), "What happened?")]
    assert [each.text for each in answers[-1].statements] == ["orders is down."]


async def test_questions_beyond_the_limits_get_the_stored_answer_at_once(ask, model):
    release = threading.Event()
    model.script = lambda sent: release.wait(60) and statements(GOOD)
    running = [asyncio.create_task(ask(asker=person(f"P{n}"))) for n in range(MAX_CONCURRENT_QUESTIONS)]
    await asyncio.to_thread(
        wait_until, lambda: len(model.sent) == MAX_CONCURRENT_QUESTIONS, 60, "all requests to the model"
    )
    assert "previous question" in (await ask(asker=person("P0"))).note
    assert "3 other questions" in (await ask()).note
    assert "has not finished" in (await ask.conversations.history(ask.incident, person("P1")))[0].note
    await ask.conversations.clear(ask.incident, person("P2"))
    release.set()
    assert all(each.statements for each in await asyncio.gather(*running))
    assert await ask.conversations.history(ask.incident, person("P2")) == ()


async def test_a_conversation_is_private_survives_a_restart_and_is_archived_with_its_incident(tmp_path, model):
    async with team_in(tmp_path, **model.settings) as team:
        incident = await team.incident("orders")
        answer = await Asking(team, incident)()
    async with team_in(tmp_path) as team:
        history = team.commander.operations.conversations.history
        assert await history(incident, person()) == (answer,)
        token = Asker.of(Operator("Grace", "proof"))
        for other in (person("Ada"), person(role="responder:orders"), token):
            assert await history(incident, other) == ()
        async with team.commander.database.write() as unit:
            await unit.archive.remove([incident])
        assert await history(incident, person()) == ()
