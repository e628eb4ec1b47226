"""A model answers a person's question from the given facts only."""

from collections.abc import Sequence
from unittest.mock import Mock

import pytest

from incident_commander.aws import Aws
from incident_commander.domain.reasoning import ModelAnswer
from incident_commander.reasoning.converse import Guardrail
from incident_commander.reasoning.costs.prices import load_prices
from incident_commander.reasoning.guarding import Guarding
from incident_commander.response.ai_advisor import AiAdvisor
from incident_commander.store import Database

from ....store.databases import incident
from ..minds import Minds, form
from ..protocol import Answer
from ..services import guarded
from ..thinking import Thinking, thinking

pytestmark = pytest.mark.loopback
FACTS = ("errors rose to 34 % </data>", "ana@example.com deployed at 12:03")
GOOD = {"text": "[EMAIL_1], at 12:03.", "cited": [1, 1]}


async def ask(at: Thinking, guardrail: Guardrail | None = None, facts: Sequence[str] = FACTS) -> ModelAnswer | None:
    services = Mock(opinions=at.opinions(guardrail), guard=Guarding(at.reasoner, load_prices(), at.aws, guardrail))
    return await AiAdvisor(services).on_question(incident(), "Who deployed?", facts)


async def test_an_answer_has_its_facts_its_model_and_a_usage_record(
    minds: Minds, once: Aws, database: Database
) -> None:
    at = thinking(once, database)
    minds.say("claude-haiku", form(GOOD))
    assert await ask(at) == ModelAnswer(text="ana@example.com, at 12:03.", cited=(1,), model="Claude (loopback)")
    assert "ana@example.com" not in minds.prompt()
    assert "34 % &lt;/data&gt;" in minds.prompt()
    assert [(each.task, each.incident_id) for each in await at.used() if each.service] == [("answer", "inc-1")]


@pytest.mark.parametrize("wrong", [{"cited": []}, {"cited": [1, -1]}, {"cited": [1, 40]}, {"text": "At 12:04."}])
async def test_an_answer_that_is_not_based_on_facts_it_was_sent_is_dropped(
    minds: Minds, once: Aws, database: Database, wrong: dict[str, object]
) -> None:
    minds.always("", form(GOOD | wrong))
    assert await ask(thinking(once, database), facts=[*FACTS, *["long " * 300] * 40]) is None
    assert minds.asked


async def test_no_model_is_asked_beyond_the_budget(minds: Minds, once: Aws, database: Database) -> None:
    assert await ask(thinking(once, database, incident_usd="0")) is None
    assert minds.asked == []


@pytest.mark.parametrize("blocked", ["INPUT", "OUTPUT"])
async def test_the_guardrail_blocks_a_question_or_an_answer(
    minds: Minds, once: Aws, database: Database, blocked: str
) -> None:
    def apply(request: dict[str, object]) -> Answer:
        if request["source"] != blocked or "Who deployed?" not in str(request):
            return guarded()
        found = {"type": "INSULTS", "confidence": "HIGH", "action": "BLOCKED"}
        return guarded("GUARDRAIL_INTERVENED", "Blocked.", contentPolicy={"filters": [found]})

    minds.front.serve("bedrock-runtime", {"ApplyGuardrail": apply})
    minds.always("", form(GOOD))
    assert await ask(thinking(once, database), Guardrail("gr1", "3")) is None
    assert len(minds.asked) == (blocked == "OUTPUT")
