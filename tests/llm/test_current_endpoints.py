"""Current models at Anthropic's and OpenAI's APIs: their refusals, their thinking and their prompt caches."""

from decimal import Decimal

import pytest

from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.llm.costs.prices import Prices

from .endpoints import services_of, turn
from .long_conversation import NO_FORCING, NO_TEMPERATURE, WRONG_SIGNATURE, LongConversation, PromptCache, signature
from .model_server import HttpError, model_server

pytestmark = pytest.mark.usefixtures("long_computation")

LOOK = ToolUse(name="search_logs", input={})
NO_TOOLS_WITH_EFFORT = (
    "Function tools with reasoning_effort are not supported for gpt-5.6 in /v1/chat/completions. "
    "To use function tools, use /v1/responses or set reasoning_effort to 'none'."
)
NO_NONE = "Unsupported value: 'reasoning_effort' does not support 'none' with this model."


def priced_as(monkeypatch, model, url):
    """Price the calls to the test server as if they went to a vendor."""
    listed = Prices.of_tokens

    def of_tokens(self, _, input_tokens, output_tokens, at, own_url, cached):
        return listed(self, model, input_tokens, output_tokens, at, url, cached)

    monkeypatch.setattr(Prices, "of_tokens", of_tokens)


class NewestClaude:
    """Refuses what Claude Opus 5.5 refuses, and adds signed thinking and cache counts to a server's answers."""

    def __init__(self):
        self.cache = PromptCache()

    def check(self, request):
        body = request.body
        if "temperature" in body:
            raise HttpError(400, NO_TEMPERATURE)
        if "tool_choice" in body:
            raise HttpError(400, NO_FORCING)
        sent = [block for message in body["messages"] for block in message["content"]]
        blocks = [{key: value for key, value in block.items() if key != "cache_control"} for block in sent]
        head = [body["system"], body["tools"]]
        for index, block in enumerate(blocks):
            if block["type"] == "thinking" and block["signature"] != signature(head, blocks[:index]):
                raise HttpError(400, WRONG_SIGNATURE)
        marked = next((index for index, block in enumerate(sent, 1) if "cache_control" in block), 0)
        self.signature, self.counts = signature(head, blocks), self.cache.count(head, blocks, marked)

    def rewrite(self, chunks):
        start, *rest = chunks
        names = ("input_tokens", "cache_read_input_tokens", "cache_creation_input_tokens")
        start["message"]["usage"] |= dict(zip(names, self.counts, strict=True))
        thinking = [
            {"type": "content_block_start", "content_block": {"type": "thinking", "thinking": "", "signature": ""}},
            {"type": "content_block_delta", "delta": {"type": "signature_delta", "signature": self.signature}},
            {"type": "content_block_stop"},
        ]
        moved = [each | {"index": 1} if "index" in each else each for each in rest]
        return [start, *(each | {"index": 0} for each in thinking), *moved]


async def test_the_newest_claude_keeps_its_thinking_and_its_cache_within_the_default_budget(database, monkeypatch):
    priced_as(monkeypatch, "claude-opus-5-5", "https://api.anthropic.com")
    claude = NewestClaude()
    with model_server(lambda sent: LOOK, check=claude.check, rewrite=claude.rewrite) as server:
        chat = services_of(server, database, ai="anthropic").investigator.chat
        used = await LongConversation(chat, 12, forced=2).run()
    assert [(each.requests, each.error) for each in used] == [(3, ""), *[(1, "")] * 11]
    *earlier, last = server.requests[-1].body["messages"]
    assert [[block["type"] for block in each["content"]] for each in earlier[1::2]] == [["thinking", "tool_use"]] * 11
    assert earlier[1]["content"][1]["id"] == "toolu_1"
    assert f"`{ANSWER}`" in last["content"][-1]["text"]
    assert used[-1].input_tokens == sum(claude.counts) > 23_000
    assert used[-1].cost.usd < used[0].cost.usd / 3


async def test_a_model_that_cannot_be_forced_keeps_its_tools_after_an_answer_in_words(database):
    claude, replies = NewestClaude(), [LOOK, "It is the database.", LOOK]
    with model_server(lambda sent: replies.pop(0), check=claude.check, rewrite=claude.rewrite) as server:
        used = await LongConversation(services_of(server, database, ai="anthropic").investigator.chat, 3).run()
    assert [each.error for each in used] == [""] * 3
    assert server.requests[-1].body["tools"]


async def test_thinking_that_is_refused_is_left_out_of_that_request_only(database):
    claude = NewestClaude()

    def check(request):
        if len(request.body["messages"]) == 3 and "signature" in str(request.body):
            raise HttpError(400, WRONG_SIGNATURE)

    claude.signature, claude.counts = "signed", (100, 0, 0)
    with model_server(lambda sent: LOOK, check=check, rewrite=claude.rewrite) as server:
        used = await LongConversation(services_of(server, database, ai="anthropic").investigator.chat, 3).run()
    assert [(each.requests, each.error) for each in used] == [(1, ""), (2, ""), (1, "")]
    assert "signature" in str(server.requests[-1].body)


async def test_a_single_question_is_not_written_to_the_cache(database):
    with model_server(lambda sent: LOOK) as server:
        services = services_of(server, database, ai="anthropic")
        await turn(services, must_use=ANSWER)
        await turn(services)
    assert ["cache_control" in str(each.body) for each in server.requests] == [False, True]


async def test_the_tokens_that_openai_cached_are_counted_and_cost_less(database, monkeypatch):
    priced_as(monkeypatch, "gpt-4.1", "https://api.openai.com/v1")
    usage = {"prompt_tokens": 10_000, "completion_tokens": 0, "total_tokens": 10_000}
    counted = {"usage": usage | {"prompt_tokens_details": {"cached_tokens": 8_000}}}
    with model_server(lambda sent: LOOK, rewrite=lambda chunks: [*chunks[:-1], chunks[-1] | counted]) as server:
        (used,) = (await turn(services_of(server, database))).used
    assert (used.input_tokens, used.cost.usd) == (10_000, Decimal("0.008"))


@pytest.mark.parametrize("mode", ["auto", "native"])
@pytest.mark.parametrize("parameters", [{}, {"reasoning_effort": "low"}])
async def test_a_model_that_refuses_tools_while_it_reasons_keeps_its_tools(database, mode, parameters):
    def check(request):
        if "tools" in request.body and request.body.get("reasoning_effort") != "none":
            raise HttpError(400, NO_TOOLS_WITH_EFFORT)

    with model_server(lambda sent: LOOK, check=check) as server:
        services = services_of(server, database, ai_tool_calling=mode, ai_parameters=parameters)
        answers = [await turn(services), await turn(services)]
    assert [(each.value.uses, each.used[0].requests) for each in answers] == [((LOOK,), 2), ((LOOK,), 1)]
    assert server.requests[-1].body["tools"]


async def test_a_model_that_cannot_stop_reasoning_is_asked_for_json_with_the_configured_effort(database):
    def check(request):
        if request.body["reasoning_effort"] == "none":
            raise HttpError(400, NO_NONE)
        if "tools" in request.body:
            raise HttpError(400, NO_TOOLS_WITH_EFFORT)

    with model_server(lambda sent: LOOK, check=check) as server:
        answered = await turn(services_of(server, database, ai_parameters={"reasoning_effort": "low"}))
    assert answered.value.uses == (LOOK,)
    assert [each.body["reasoning_effort"] for each in server.requests] == ["low", "none", "low"]
