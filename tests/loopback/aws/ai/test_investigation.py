"""An investigation by the models of Bedrock, over HTTP: counted, within the budget, and with a fallback."""

from decimal import Decimal

import pytest

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.llm.requests import Asked
from incident_commander.core.store import Database
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.llm.chat import MeteredChat
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.conversation import MAX_ANSWER_ATTEMPTS, MAX_TURNS
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.llm.investigation.text_telemetry import StrandsInvestigator
from incident_commander.llm.investigation.tools import Tool
from tests.llm.incident import overview_with
from tests.llm.scripted import answer

from .. import minds as said
from ..front import Trouble
from ..minds import DENIED, THROTTLED, TOKENS_IN, TOKENS_OUT, TOO_LONG, Minds, Saying
from ..protocol import Refusal
from ..thinking import DATABASE, INCIDENT, SITUATION, Thinking, thinking

pytestmark = pytest.mark.loopback
SONNET, HAIKU = "claude-sonnet", "claude-haiku"
CALL = "bedrock-runtime:Converse"
ASKED = Asked("diagnosis", INCIDENT, is_urgent=True)
LINE = "connections 100 of 100"
CLAIM = {"component": DATABASE, "explanation": "The pool is full.", "kind": "connection_pool_exhaustion"}
FOUND = answer("cause", LINE, **CLAIM).input
OVERVIEW = overview_with(DATABASE, Section("metrics", [LINE]))
LOOK = said.form({}, "sessions")


async def sessions(arguments: object) -> Section:
    return Section("sessions", ["payment holds 97 sessions"])


async def investigated(at: Thinking, minds: Minds) -> ModelInvestigation:
    """An investigation, whose calls must be those in the usage ledger and at the server."""
    investigator = Investigator(MeteredChat(at.reasoner, at.budget, at.converse()))
    done = await investigator.investigate(
        ASKED, OVERVIEW, [Tool("sessions", "Lists sessions.", {"type": "object"}, sessions)]
    )
    recorded = [each for each in await at.used() if each.service]
    assert tuple(recorded[len(recorded) - len(done.usage) :]) == done.usage
    assert sum(each.requests for each in recorded) == minds.front.calls.count(CALL)
    return done


async def test_a_model_calls_a_tool_and_cites_its_result(minds: Minds, once: Aws, database: Database) -> None:
    minds.say(SONNET, LOOK, said.form(answer("cause", "payment holds 97 sessions", **CLAIM).input))
    done = await investigated(thinking(once, database), minds)
    assert [(each.service, each.fault) for each in done.suggestions] == [(DATABASE, "connection_pool_exhaustion")]
    assert [(each.service, each.provenance.source) for each in done.usage] == [("Strands", "loopback")] * 2
    assert (done.model, done.tokens) == ("eu.anthropic.claude-sonnet-4-6", 2 * (TOKENS_IN + TOKENS_OUT))
    assert done.usd > 0


async def test_a_model_that_only_calls_tools_is_made_to_answer(minds: Minds, once: Aws, database: Database) -> None:
    minds.always(SONNET, said.form("not an object", "sessions"))
    done = await investigated(thinking(once, database), minds)
    choices = [request["toolConfig"]["toolChoice"] for request in minds.asked]
    assert choices == [{"auto": {}}] * MAX_TURNS + [{"tool": {"name": "answer"}}] * MAX_ANSWER_ATTEMPTS
    assert done.suggestions == ()


@pytest.mark.parametrize(
    "saying",
    [
        said.said(),
        said.words("no", "guardrail_intervened"),
        THROTTLED,
        DENIED,
        TOO_LONG,
    ],
    ids=["empty", "guardrail", "throttled", "denied", "too long"],
)
async def test_the_next_model_takes_over(minds: Minds, once: Aws, database: Database, saying: Saying) -> None:
    minds.say(SONNET, LOOK)
    minds.always(SONNET, saying)
    minds.say(HAIKU, said.form(FOUND))
    done = await investigated(thinking(once, database), minds)
    assert [each.service for each in done.suggestions] == [DATABASE]
    assert HAIKU in done.model
    assert done.usage[-1].fell_back
    assert "payment holds 97 sessions" in minds.prompt()


@pytest.mark.parametrize("trouble", ["throttle", "deny", "expire", "fail", "garbage", "drop_before", "cut"])
async def test_it_says_why_no_model_answered(minds: Minds, once: Aws, database: Database, trouble: Trouble) -> None:
    minds.always("claude", said.form(FOUND))
    minds.front.trouble(CALL, trouble, times=1000)
    done = await investigated(thinking(once, database), minds)
    assert (done.suggestions, done.model) == ((), "")
    assert done.ended.startswith("The request to the model failed. Strands (eu.anthropic.claude-sonnet-4-6): ")


@pytest.mark.parametrize("trouble", ["throttle", "fail", "drop_before", "cut"])
async def test_a_brief_error_is_retried_with_the_same_model(
    minds: Minds, once: Aws, database: Database, trouble: Trouble
) -> None:
    minds.always("claude", said.form(FOUND))
    minds.front.trouble(CALL, trouble, times=2)
    done = await investigated(thinking(once, database), minds)
    assert [(SONNET in each.model, each.cost.usd is None) for each in done.usage] == [(True, True)] * 2 + [
        (True, False)
    ]
    assert done.has_answer


async def test_a_cut_turn_is_repeated_with_the_room_that_the_model_allows(
    minds: Minds, once: Aws, database: Database
) -> None:
    too_much = Refusal("ValidationException", "The maximum tokens you requested exceeds the model limit of 20000.")
    minds.say(SONNET, said.form({}, "sessions", stopped="max_tokens"), too_much, said.form(FOUND))
    done = await investigated(thinking(once, database), minds)
    assert [each["inferenceConfig"]["maxTokens"] for each in minds.asked] == [16_000, 32_000, 20_000]
    assert done.has_answer
    assert "tool" not in [step.kind for step in done.steps]


async def test_a_silent_model_costs_one_time_out(minds: Minds, hasty: Aws, database: Database) -> None:
    at = thinking(hasty, database, breaker=lambda: Breaker(15, 120, lambda: 0.0))
    minds.always("claude", said.form(FOUND))
    minds.front.trouble(CALL, "stall_before", times=1000)
    investigator = Investigator(MeteredChat(at.reasoner, at.budget, at.converse()))
    await investigator.investigate(ASKED, OVERVIEW, ())
    again = await investigator.investigate(ASKED, OVERVIEW, ())
    assert again.usage == ()
    assert "it is asked again in 15 s" in again.ended


async def test_nothing_is_asked_beyond_the_budget(minds: Minds, once: Aws, database: Database) -> None:
    minds.always(SONNET, LOOK)
    done = await investigated(thinking(once, database, incident_usd="0.01"), minds)
    assert (done.usd or 0) <= Decimal("0.01")
    assert "IC_AI_BUDGET_INCIDENT_USD" in done.ended


class Lines:
    """Telemetry that a program supplies as text."""

    async def metrics(self, service):
        return [LINE] if service == DATABASE else []

    async def logs(self, *_):
        return []

    traces = changes = similar_incidents = logs


async def test_a_program_can_supply_its_own_telemetry(minds: Minds, once: Aws, database: Database) -> None:
    at = thinking(once, database)
    minds.say(SONNET, said.form(FOUND))
    found = await StrandsInvestigator(at.reasoner, at.budget, at.converse()).investigate(ASKED, SITUATION, Lines())
    assert [(each.service, each.reason) for each in found.value.suspicions] == [(DATABASE, "The pool is full.")]
    assert SITUATION.suspicions[0].reason not in minds.prompt()
    local = await StrandsInvestigator(at.reasoner, at.budget, None).investigate(ASKED, SITUATION, Lines())
    assert (local.value.suspicions, local.provenance.source) == (SITUATION.suspicions, "local")
