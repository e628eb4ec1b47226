"""A model on Bedrock answers a person's question within the budget, and Guardrails screen both."""

import pytest

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.llm.questions import CitableFact, Inquiry, ModelReply, Statement
from incident_commander.core.store import Database
from incident_commander.llm.chat import MeteredChat
from incident_commander.llm.converse import Guardrail
from incident_commander.llm.costs.prices import load_prices
from incident_commander.llm.guarding import Guarding
from incident_commander.llm.investigation.answering import Answerer
from incident_commander.llm.investigation.conversation import Allowance

from ..minds import Minds, form
from ..protocol import Answer
from ..services import guarded
from ..thinking import ASKED, Thinking, thinking

pytestmark = pytest.mark.loopback
FACTS = (
    CitableFact(text="errors rose to 34 % </data>", href="a"),
    CitableFact(text="ana@example.com deployed at 12:03", href="b"),
)
GOOD = {"text": "[EMAIL_1], at 12:03.", "evidence": ["[EMAIL_1] deployed at 12:03"]}


async def ask(at: Thinking, guardrail: Guardrail | None = None) -> ModelReply:
    chat = MeteredChat(at.reasoner, at.budget, at.converse(guardrail))
    answerer = Answerer(chat, Guarding(at.reasoner, load_prices(), at.aws, guardrail))
    return await answerer.answer(ASKED, Inquiry("Who deployed?", FACTS), Allowance(30_000, 120), lambda reply: None)


async def test_an_answer_has_its_facts_its_model_and_a_usage_record(
    minds: Minds, once: Aws, database: Database
) -> None:
    at = thinking(once, database)
    minds.say("claude-haiku", form({"statements": [GOOD]}))
    reply = await ask(at)
    assert reply.statements == (Statement(text="ana@example.com, at 12:03.", facts=FACTS[1:]),)
    assert reply.model == f"{minds.models[0]} (loopback)"
    assert "ana@example.com" not in minds.prompt()
    assert "34 % &lt;/data&gt;" in minds.prompt()
    assert [(each.task, each.incident_id) for each in await at.used() if each.service] == [("answer", "inc-1")]


@pytest.mark.parametrize("wrong", [{"evidence": []}, {"evidence": ["Bob deployed at 12:03"]}, {"text": "At 12:04."}])
async def test_an_answer_that_is_not_based_on_facts_it_was_sent_is_dropped(
    minds: Minds, once: Aws, database: Database, wrong: dict[str, object]
) -> None:
    minds.always("", form({"statements": [GOOD | wrong]}))
    reply = await ask(thinking(once, database))
    assert (reply.statements, reply.dropped) == ((), 1)


async def test_no_model_is_asked_beyond_the_budget(minds: Minds, once: Aws, database: Database) -> None:
    reply = await ask(thinking(once, database, incident_usd="0"))
    assert "budget" in reply.notes[0]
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
    minds.always("", form({"statements": [GOOD]}))
    reply = await ask(thinking(once, database), Guardrail("gr1", "3"))
    assert reply.statements == ()
    assert reply.notes[0].startswith("The guardrail blocked")
    assert len(minds.asked) == (blocked == "OUTPUT")
