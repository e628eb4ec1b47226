"""Requests one turn from an endpoint's model, and adapts the request to the features that the server supports."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING, Any

from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.usage import UNPRICED, Cost
from incident_commander.core.utilities.network import load_trusted_certificates

from ..answer_cache import AnswerCache
from ..chat import (
    CUT_REASONS,
    EMPTY_ANSWER,
    MALFORMED_CALL,
    UNPARSED_CALL,
    ChatTurn,
    ToolUse,
    TurnRequest,
    compute_cache_key,
    estimate_json_tokens,
)
from ..costs.funds import TokenPrice, count_saved_tokens
from ..costs.prices import Prices
from ..models import ModelTask
from ..reasoner import CandidateCall, EndpointCallFailed, Reply, Slip, UnusableAnswer
from .call_variants import normalise_tool_use, require_usable_call
from .context_size import ContextSize
from .dialect import SAFE_OUTPUT_TOKENS, Dialect, build_verbatim_messages
from .endpoint import ModelEndpoint
from .failures import BrokenAnswer, EndpointRefused, explain_endpoint_refusal
from .json_calls import extract_tool_calls, remove_thinking_text
from .retries import is_brief_response, parse_retry_after_seconds

if TYPE_CHECKING:
    from .streams import Streamed

FALLBACK_MODELS = {
    "claude-haiku-5-5": "claude-haiku-4-5",
    "claude-sonnet-5-5": "claude-sonnet-5",
    "claude-opus-5-5": "claude-opus-5",
    "claude-opus-5": "claude-opus-4-8",
    "claude-fable-5": "claude-opus-5",
    "claude-fable-5-1": "claude-opus-5",
    "claude-fable-5-2": "claude-opus-5",
}
"""The model that takes over a conversation after a refusal, which harmless work on security can cause.

Anthropic advises this retry, and lists these fallbacks. It lists none for Haiku, which gets its predecessor.
https://platform.claude.com/docs/en/build-with-claude/refusals-and-fallback/reference/fallback-models
"""
_NO_FALLBACK_CATEGORY = "reasoning_extraction"
"""The category of refusal for which Anthropic recommends no retry."""
_DECLINED = "refusal"
_FILTERED_REASONS = ("content_filtered", _DECLINED)
MAX_TOOL_TRIALS = 2
"""The number of conversations in a row in which a model may ignore its tools before it is always asked for JSON.

One answer in plain text can be a slip, but each trial with a model that cannot call tools wastes a call.
"""
MAX_NATIVE_SLIPS = 2
"""After this many unusable replies to one turn, the conversation goes on with JSON output."""
MAX_BROKEN_STREAMS = 2
"""After this many streams have broken off, the conversation goes on without streaming. One can be an accident."""


class EndpointProvider:
    """The `Provider` for an endpoint.

    `has_answered` is true if the server has answered since startup or the last test.
    """

    def __init__(self, endpoint: ModelEndpoint, prices: Prices) -> None:
        self.endpoint = endpoint
        self.context = ContextSize(endpoint)
        # Google warns that Gemini can loop or reason worse below its default temperature.
        has_temperature = "gemini" not in endpoint.model.lower()
        self.dialect = Dialect(has_tools=endpoint.tool_calling != "json", has_temperature=has_temperature)
        if endpoint.vendor == "openai":
            self.dialect = replace(self.dialect, limit_name="max_completion_tokens")
        self.has_answered = False
        self._prices = prices
        self._has_called_tool = self._was_cut = False
        self._json_conversations: set[str] = set()
        self._broken_streams: AnswerCache[int] = AnswerCache()
        self._declined: AnswerCache[bool] = AnswerCache()
        fallback = FALLBACK_MODELS.get(endpoint.model) if endpoint.api == "anthropic" else None
        self._fallback = EndpointProvider(replace(endpoint, model=fallback), prices) if fallback else None

    @property
    def calls_tools(self) -> bool:
        """Whether the server supports tool calls, and the model has not ignored its tools since it last called one."""
        return self.dialect.has_tools and not self._json_conversations

    def load(self) -> Callable[[ModelEndpoint, Dialect, TurnRequest], Awaitable[Streamed]]:
        """Return the function that sends a request. The first call blocks for seconds, so make it in a thread."""
        from . import streams

        streams.import_client_library(self.endpoint.api)
        load_trusted_certificates()
        self._cost(1, 1)
        return streams.send_model_request

    async def context_tokens(self) -> int:
        return (await self.context.get()).tokens

    async def price(self, task: ModelTask) -> TokenPrice:
        """Return the price of the endpoint's model, which does every task."""
        await asyncio.to_thread(self.load)
        return self._cost

    async def turn(self, request: TurnRequest, left_usd: Decimal | None) -> Iterable[CandidateCall[ChatTurn]]:
        ends = time.monotonic() + request.seconds
        await asyncio.to_thread(self.load)
        return self._list_candidates(request, ends)

    def _list_candidates(self, request: TurnRequest, ends: float) -> Iterator[CandidateCall[ChatTurn]]:
        """Yield the call to the model and, once it has declined this conversation, the call to its fallback.

        A model that has declined one turn would also decline all later ones.
        """
        conversation = _conversation(request)
        if self._fallback is None or conversation not in self._declined:
            yield self._candidate(request, ends, slips=0)
        if self._fallback is not None and conversation in self._declined:
            self._declined[conversation] = True  # A long conversation must not expire from the cache.
            yield from self._fallback._list_candidates(request, ends)

    def _dialect_for(self, request: TurnRequest) -> Dialect:
        """Return the server's dialect, without the tools or the streaming that have failed in this conversation."""
        conversation, ignored_in = _conversation(request), self._json_conversations
        needs_json = conversation in ignored_in or len(ignored_in) >= MAX_TOOL_TRIALS
        dialect = replace(self.dialect, has_tools=False) if needs_json else self.dialect
        can_stream = (self._broken_streams.get(conversation) or 0) < MAX_BROKEN_STREAMS
        return dialect if can_stream else replace(dialect, has_streaming=False)

    def _repeat(self, request: TurnRequest, ends: float, slips: int, reason: str) -> CandidateCall[ChatTurn] | None:
        """Return the call that asks again after some slips, or None if the request allows no more."""
        if slips >= MAX_NATIVE_SLIPS and self.endpoint.tool_calling == "auto" and self._dialect_for(request).has_tools:
            self._json_conversations.add(_conversation(request))
        return self._candidate(request.as_repeat(reason), ends, slips) if request.repeats > 0 else None

    def _candidate(self, request: TurnRequest, ends: float, slips: int) -> CandidateCall[ChatTurn]:
        endpoint = self.endpoint
        max_input = request.input_tokens()
        max_cost = self._cost(max_input, request.max_tokens, (0, max_input))
        seconds_left = max(ends - time.monotonic(), 0)
        tried: list[Dialect] = []

        async def call() -> Reply[ChatTurn]:
            tried[:] = [self._dialect_for(request)]
            streamed = await self._send(request, tried)
            must_call = self._learn(tried, request, streamed) and not self._has_called_tool
            return Reply(
                read=lambda: self._read(streamed, request, tried[-1], must_call=must_call),
                cost=self._charged(streamed, request),
                input_tokens=streamed.input_tokens,
                output_tokens=streamed.output_tokens,
            )

        return CandidateCall(
            service=endpoint.service,
            via=endpoint.host,
            aws=None,
            call=call,
            seconds=min(endpoint.request_seconds, seconds_left),
            hurried=seconds_left < endpoint.request_seconds,
            model=endpoint.model,
            max_cost=max_cost,
            max_total_tokens=max_input + request.max_tokens,
            sent=lambda: len(tried),
            after_slip=lambda reason: self._repeat(request, ends, slips + 1, reason),
        )

    def _read(self, streamed: Streamed, request: TurnRequest, dialect: Dialect, *, must_call: bool) -> ChatTurn:
        if streamed.stop_reason == _DECLINED and streamed.refusal_category != _NO_FALLBACK_CATEGORY:
            self._declined[_conversation(request)] = True
        turn = _turn(streamed, request, must_call=must_call)
        if streamed.calls and turn.uses and dialect.has_tools:
            self._json_conversations.clear()
        return turn.model_copy(update={"saved_tokens": count_saved_tokens(self._cost, streamed.cached[0])})

    async def _send(self, request: TurnRequest, tried: list[Dialect]) -> Streamed:
        """Send a request in the last dialect of `tried`, and add another dialect for as long as one may help."""
        send = self.load()
        while True:
            try:
                return await send(self.endpoint, tried[-1], request)
            except EndpointRefused as refused:
                if refused.is_slip:
                    raise Slip(UNPARSED_CALL) from None
                tried.append(await self._adapted(tried[-1], refused, request))
            except EndpointCallFailed as failure:
                if isinstance(failure, BrokenAnswer):
                    conversation = _conversation(request)
                    self._broken_streams[conversation] = (self._broken_streams.get(conversation) or 0) + 1
                if self.has_answered:  # The address is right, so the server is probably restarting.
                    failure.as_brief()
                raise

    def _learn(self, tried: Sequence[Dialect], request: TurnRequest, streamed: Streamed) -> bool:
        """Remember the dialect that worked, and return whether the model ignored its tools.

        If the model ignored them, the rest of the conversation asks for tool calls as JSON text. A turn that was cut
        off shows this only if the one before it was cut off too, because the model may have been about to call a tool.
        """
        dialect = tried[-1]
        self.has_answered = True
        self._has_called_tool |= bool(streamed.calls)
        is_cut = streamed.stop_reason in CUT_REASONS
        is_rambling = is_cut and self._was_cut and not self._has_called_tool
        self._was_cut = is_cut
        is_complete = not is_cut and streamed.stop_reason not in _FILTERED_REASONS
        wrote_text = not streamed.calls and (is_complete or is_rambling) and bool(remove_thinking_text(streamed.text))
        may_write = self._has_called_tool and not dialect.has_tool_choice
        ignored_tools = self.endpoint.tool_calling == "auto" and dialect.has_tools and wrote_text and not may_write
        refused_tools = tried[0].has_tools and not dialect.has_tools
        refused_streaming = tried[0].has_streaming and not dialect.has_streaming
        self.dialect = replace(
            dialect,
            has_tools=self.dialect.has_tools and not refused_tools,
            has_streaming=self.dialect.has_streaming and not refused_streaming,
            has_thinking=True,
        )
        if ignored_tools:
            self._json_conversations.add(_conversation(request))
        return ignored_tools

    async def _adapted(self, dialect: Dialect, refused: EndpointRefused, request: TurnRequest) -> Dialect:
        """Return the dialect to try next. Raises CallFailed if there is none."""
        is_brief = not refused.is_overflow and is_brief_response(refused.status, f"{refused.message} {refused.body}")
        # A refusal that gives the context size is about the whole request, even if it mentions the output limit.
        may_be_output = not is_brief and refused.context_tokens is None
        if may_be_output and (shorter := dialect.with_shorter_output(refused.message, request)):
            return shorter
        if refused.is_overflow:
            await self.context.reduce_after_overflow(refused.context_tokens)
        other = dialect.after_refusal(refused.reason, may_drop_tools=self.endpoint.tool_calling == "auto")
        # An account can lack the permission to stream, and still have the permission to use the model.
        is_about_streaming = other is not None and other.has_streaming != dialect.has_streaming
        if other is not None and (refused.is_about_request or (is_about_streaming and not is_brief)):
            return other
        failure = explain_endpoint_refusal(refused, self.endpoint)
        raise (
            failure.as_brief(parse_retry_after_seconds(refused.headers, refused.body)) if is_brief else failure
        ) from None

    def _charged(self, streamed: Streamed, request: TurnRequest) -> Cost:
        if streamed.input_tokens is not None and streamed.output_tokens is not None:
            return self._cost(streamed.input_tokens, streamed.output_tokens, streamed.cached)
        # The model may have thought without showing it.
        written = max(SAFE_OUTPUT_TOKENS, estimate_json_tokens(streamed.content))
        usd = self._cost(request.input_tokens(), min(written, request.max_tokens)).usd
        if usd is None:
            return UNPRICED
        return Cost(usd=usd, price="assumed", basis="a high estimate, because the server reported no token counts")

    def _cost(self, input_tokens: int, output_tokens: int, cached: tuple[int, int] = (0, 0)) -> Cost:
        endpoint = self.endpoint
        if endpoint.usd_per_million is not None:
            for_input, for_output = endpoint.usd_per_million
            usd = (input_tokens * for_input + output_tokens * for_output) / 1_000_000
            return Cost(usd=usd, price="assumed", basis="IC_AI_PRICE_INPUT_USD and IC_AI_PRICE_OUTPUT_USD")
        # A model's name says nothing about its price on a server that the price list does not know.
        return self._prices.of_tokens(endpoint.model, input_tokens, output_tokens, get_utc_now(), endpoint.url, cached)


def _conversation(request: TurnRequest) -> str:
    """Return a key that is the same for all turns of one conversation."""
    opening: Any = request.messages[0]
    return compute_cache_key(request.system, opening["content"][0])


def _turn(streamed: Streamed, request: TurnRequest, *, must_call: bool) -> ChatTurn:
    if streamed.stop_reason == _DECLINED:
        category = f" (category: {streamed.refusal_category})" if streamed.refusal_category else ""
        raise UnusableAnswer(f"The provider's safeguards declined the request{category}.")
    if streamed.stop_reason in _FILTERED_REASONS:
        raise UnusableAnswer("The provider's content filter blocked the answer.")
    if streamed.stop_reason == MALFORMED_CALL:
        raise Slip(UNPARSED_CALL)
    is_cut, text = streamed.stop_reason in CUT_REASONS, remove_thinking_text(streamed.text)
    written = () if is_cut or streamed.calls else extract_tool_calls(text, request.tools)
    if must_call and not written:
        raise Slip("The model did not call a tool, so it is asked for JSON instead.")
    if is_cut:
        return ChatTurn(is_cut=True)
    native = tuple(normalise_tool_use(ToolUse(name=name, input=given), request.tools) for name, given in streamed.calls)
    _require_usable_reply(native or written, text, request)
    if written:
        return ChatTurn(uses=written)
    received = build_verbatim_messages(streamed.last_sent, streamed.content, streamed.origin)
    return ChatTurn(uses=native, verbatim=received) if native else ChatTurn(texts=(text,), verbatim=received)


def _require_usable_reply(uses: Sequence[ToolUse], text: str, request: TurnRequest) -> None:
    """Raise Slip unless a reply has a call that can be run, or is ordinary text."""
    if uses:
        require_usable_call(uses, request.tools)
    elif not text:
        raise Slip(EMPTY_ANSWER)
    elif text.startswith(("{", "```json", "<tool_call>", "<function=")):
        raise Slip("The model wrote a tool call that is not valid JSON.")
