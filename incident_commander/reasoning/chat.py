"""Defines one turn of a conversation with a language model, independently of the provider."""

import hashlib
import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Protocol

from pydantic import JsonValue

from ..domain.base import JsonObject, Value
from ..domain.reasoning import Answered, Asked
from .answer_cache import AnswerCache
from .costs.budget import Budget
from .models import ModelTask
from .reasoner import Candidate, Reasoner

ANSWER = "answer"
"""The name of the tool that a model must call to give a structured answer."""
TEMPLATE_TOKENS = 1_000
"""An upper limit for the tokens that a provider adds to a request to describe its tools."""


class ToolUse(Value):
    """A tool call by a model. Its `input` has not been validated."""

    name: str
    input: JsonValue = None


class Turn(Value):
    """A model's answer in one turn, with texts, tool calls or both. It is empty if no model answered.

    If the answer has signed thinking, `verbatim` holds the last message as it was sent and the answer as it was
    received. Later requests must repeat both unchanged, because a signature covers everything before it.
    """

    texts: tuple[str, ...] = ()
    uses: tuple[ToolUse, ...] = ()
    verbatim: tuple[JsonObject, ...] = ()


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
        counted_tokens: The input tokens that the provider counted in the previous turn, or 0 if they are not known.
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

    def input_tokens(self, bytes_per_token: int = 1) -> int:
        """Estimate the input tokens. The default gives an upper limit, because a token has at least one byte."""
        new = self.messages[-2:] if self.counted_tokens else [self.system, self.tools, self.messages]
        return self.counted_tokens + len(json.dumps(new, ensure_ascii=False).encode()) // bytes_per_token


class Chat(Protocol):
    """A language model that can call tools. Its methods do not raise an exception when the model fails."""

    async def context_tokens(self) -> int:
        """Return the maximum number of tokens for a request and its answer together."""
        ...

    async def turn(self, asked: Asked, request: TurnRequest) -> Answered[Turn]:
        """Return the model's next turn. If the model fails, the turn is empty and `fell_back` gives the reason."""
        ...


class Provider(Protocol):
    """A service that runs models, such as Bedrock or another endpoint."""

    async def context_tokens(self) -> int:
        """Return the maximum number of tokens for a request and its answer together."""
        ...

    async def turn(self, request: TurnRequest, left_usd: Decimal | None) -> Iterable[Candidate[Turn]]:
        """Return the calls to try, in order. `left_usd` is the remaining budget, or None if there is no limit."""
        ...


class MeteredChat:
    """A `Chat` that checks each call against the budgets, guards it with a circuit breaker, and records its usage."""

    def __init__(self, reasoner: Reasoner, budget: Budget, provider: Provider) -> None:
        self._reasoner = reasoner
        self._budget = budget
        self._provider = provider
        self._counted: AnswerCache[int] = AnswerCache()

    async def context_tokens(self) -> int:
        return await self._provider.context_tokens()

    async def turn(self, asked: Asked, request: TurnRequest) -> Answered[Turn]:
        """Return the model's next turn, or an empty turn if no model answers."""

        async def nobody() -> Turn:
            return Turn()

        conversation = digest(asked.incident_id, request.system, request.tools, request.messages[0])
        request = replace(request, counted_tokens=self._counted.get(f"{conversation} {len(request.messages) - 2}") or 0)
        candidates = await self._provider.turn(request, await self._budget.left(asked.incident_id))
        answered = await self._reasoner.ask(request.task, asked, candidates, nobody)
        self._counted[f"{conversation} {len(request.messages)}"] = answered.used[-1].input_tokens or 0
        return answered


def digest(*parts: object) -> str:
    """Return a cache key for JSON values."""
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()
