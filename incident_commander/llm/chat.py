"""Defines one turn of a conversation with a language model, independently of the provider."""

import hashlib
import json
import re
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, Protocol

from pydantic import Field, JsonValue

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.llm.requests import Asked, MeteredAnswer

from .answer_cache import AnswerCache
from .costs.budget import Budget
from .costs.funds import LAST_TURN_TOKENS, CallSize, Funds, TokenPrice
from .models import ModelTask
from .reasoner import CandidateCall, Reasoner, RetryPolicy, fall_back_to

ANSWER = "answer"
"""The name of the tool that a model must call to give a structured answer."""
CUT_REASONS = ("max_tokens", "model_context_window_exceeded")
"""The stop reasons of a turn that ran out of tokens."""
MALFORMED_CALL = "malformed_tool_use"
"""The stop reason of a turn whose tool call the server could not parse."""
EMPTY_ANSWER, UNPARSED_CALL = "The model's answer was empty.", "The server could not parse the model's tool call."
MAX_SLIP_REPEATS = 3
"""How often an empty or malformed turn is asked for again: once as it was, and then twice as JSON output."""
TOO_LITTLE_ROOM = (
    "The model reached its limit of output tokens. If it is a reasoning model, reduce its reasoning with "
    "IC_AI_PARAMETERS."
)
TEMPLATE_TOKENS = 1_000
"""An upper limit for the tokens that a provider adds to a request to describe its tools."""
_TOKEN = re.compile(r"[A-Z]?[a-z]{1,3}|[^\w\s]{1,2}|\S")
"""Matches the text of one token, at its shortest: three letters of a word, two punctuation marks, or one digit."""


class ToolUse(Value):
    """A tool call by a model. Its `input` has not been validated."""

    name: str
    input: JsonValue = None


class ChatTurn(Value):
    """A model's answer in one turn, with texts, tool calls or both. It is empty if no model answered.

    Attributes:
        verbatim: If the answer has reasoning, the last message as it was sent and the answer as it was received. Later
            requests must repeat both unchanged, because a signature covers everything before it.
        is_cut: Whether the model ran out of output tokens. Such a turn has no content, so no part of it is run.
        saved_tokens: How many of the input tokens do not count, because the prompt cache made them cheaper.
    """

    texts: tuple[str, ...] = ()
    uses: tuple[ToolUse, ...] = ()
    verbatim: tuple[JsonObject, ...] = ()
    is_cut: bool = Field(default=False, exclude_if=lambda is_cut: not is_cut)
    saved_tokens: int = Field(default=0, ge=0, exclude_if=lambda tokens: not tokens)


@dataclass(frozen=True, slots=True)
class TurnRequest:
    """The request for one turn. Its content is already masked, and fits into the model's context.

    Attributes:
        messages, tools: The conversation so far and the available tools, in the format of Bedrock's Converse API.
            Strands uses the same format.
        max_tokens: The maximum number of tokens in the answer.
        seconds: The time that is left for the answer. A provider may use a shorter timeout.
        must_use: The tool that the model must call. If empty, it may call any tool.
        on_answer: A callback for streaming. It is called repeatedly while the arguments of the `answer` tool arrive,
            and is passed the JSON text received so far. A provider that cannot stream never calls it.
        counted_tokens: The tokens of all messages but the last, as the provider counted them, or 0 if not known.
        repeats: How often the turn may be asked for again after a slip.
        is_always_forced: Whether every turn of this conversation forces the same tool, so that it can be cached.
        reserved: A later call, for which this turn must leave enough of the budget.
    """

    task: ModelTask
    system: str
    messages: Sequence[JsonObject]
    tools: Sequence[JsonObject]
    max_tokens: int
    seconds: float
    must_use: str = ""
    on_answer: Callable[[str], None] | None = None
    counted_tokens: int = 0
    repeats: int = MAX_SLIP_REPEATS
    is_always_forced: bool = False
    reserved: CallSize | None = None

    def input_tokens(self) -> int:
        """Estimate the input tokens. The estimate errs on the high side, also for numbers and IDs."""
        if self.counted_tokens:
            return self.counted_tokens + estimate_json_tokens(self.messages[-1])
        return TEMPLATE_TOKENS + estimate_json_tokens([self.system, self.tools, self.messages])

    def add_notice(self, notice: str) -> TurnRequest:
        """Return the request with a notice to the model at its end. The notice must contain no untrusted text."""
        last: Any = self.messages[-1]
        return replace(self, messages=[*self.messages[:-1], last | {"content": [*last["content"], {"text": notice}]}])

    def as_repeat(self, reason: str) -> TurnRequest:
        """Return the request that asks again after a slip. Without a notice, a model may repeat the same slip."""
        notice = f"Your last reply was discarded. {reason} Call one of your tools, with its exact name and valid JSON."
        return replace(self.add_notice(notice), repeats=self.repeats - 1)

    def as_last(self, limit: str) -> TurnRequest:
        """Return the request as one that the model must answer, and tell the model which limit it has reached."""
        notice = (
            f"Your {limit} is nearly used up, so this is your last turn. Call the tool `{ANSWER}` now with what you "
            "have found, and say what remains uncertain."
        )
        return replace(self.add_notice(notice), must_use=ANSWER)


class Chat(Protocol):
    """A language model that can call tools. Its methods do not raise an exception when the model fails."""

    async def context_tokens(self) -> int:
        """Return the maximum number of tokens for a request and its answer together."""

    async def turn(self, asked: Asked, request: TurnRequest) -> MeteredAnswer[ChatTurn]:
        """Return the model's next turn. If the model fails, the turn is empty and `fell_back` gives the reason."""


class ModelProvider(Protocol):
    """A service that runs models, such as Bedrock or another endpoint."""

    async def context_tokens(self) -> int:
        """Return the maximum number of tokens for a request and its answer together."""

    async def price(self, task: ModelTask) -> TokenPrice:
        """Return the price of the model that is preferred for a task."""

    async def turn(self, request: TurnRequest, left_usd: Decimal | None) -> Iterable[CandidateCall[ChatTurn]]:
        """Return the calls to try, in order. `left_usd` is the remaining budget, or None if there is no limit."""


class MeteredChat:
    """A `Chat` that fits each call into the budgets, guards it with a circuit breaker, and records its usage.

    In an investigation, it retries brief errors. A person who asked a question is told of an error at once.
    """

    def __init__(self, reasoner: Reasoner, budget: Budget, provider: ModelProvider) -> None:
        self._reasoner = reasoner
        self._budget = budget
        self._provider = provider
        self._counted: AnswerCache[int] = AnswerCache()

    async def context_tokens(self) -> int:
        return await self._provider.context_tokens()

    async def turn(self, asked: Asked, request: TurnRequest) -> MeteredAnswer[ChatTurn]:
        retry_policy = RetryPolicy(until=None if request.task == "answer" else time.monotonic() + request.seconds)
        messages: Sequence[Any] = request.messages
        conversation = compute_cache_key(asked.incident_id, request.system, request.tools, messages[0]["content"][0])
        if any("toolResult" in block for block in messages[-1]["content"]):
            request = replace(request, counted_tokens=self._counted.get(f"{conversation} {len(messages) - 2}") or 0)
        left_usd = await self._budget.left(asked)
        funds = Funds(left_usd, await self._budget.tokens_left(asked), await self._provider.price(request.task))
        candidates = await self._provider.turn(_within(funds, request), left_usd)
        answered = await self._reasoner.ask(request.task, asked, candidates, fall_back_to(ChatTurn()), retry_policy)
        usage = answered.used[-1]
        self._counted[f"{conversation} {len(messages)}"] = (usage.input_tokens or 0) + (usage.output_tokens or 0)
        return answered


def _within(funds: Funds, request: TurnRequest) -> TurnRequest:
    """Limit a request's output to what can be paid for, and ask for the answer if no further turn can."""

    def call_of(each: TurnRequest) -> CallSize:
        return CallSize(each.input_tokens(), each.max_tokens, each.counted_tokens)

    own = funds.without(request.reserved) if request.reserved else funds
    if not request.must_use and own.is_last(call_of(request)):
        request = request.as_last("budget")
    call, is_last = call_of(request), bool(request.must_use)
    max_tokens = own.output_tokens(call, is_last=is_last)
    if is_last and request.reserved:  # The reserve is useless without an answer, so a usual answer may draw on it.
        usual = replace(call, output_tokens=min(call.output_tokens, LAST_TURN_TOKENS))
        max_tokens = max(max_tokens, funds.output_tokens(usual, is_last=True))
    return replace(request, max_tokens=max_tokens)


def estimate_json_tokens(value: object) -> int:
    """Return a high estimate of the tokens in a JSON value."""
    return len(_TOKEN.findall(json.dumps(value, ensure_ascii=False, separators=(",", ":"))))


def compute_cache_key(*parts: object) -> str:
    """Return a cache key for JSON values."""
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()
