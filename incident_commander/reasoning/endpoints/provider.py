"""Requests one turn from an endpoint's model, and adapts the request to the features that the server supports."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator
from dataclasses import replace
from decimal import Decimal
from typing import TYPE_CHECKING

from ...domain.base import utc_now
from ...domain.usage import UNPRICED, Cost
from ..chat import TEMPLATE_TOKENS, ToolUse, Turn, TurnRequest
from ..costs.prices import Prices
from ..reasoner import Candidate, Reply, Unusable
from .context_size import ContextSize
from .dialect import Dialect
from .endpoint import Endpoint
from .failures import Refused, explained
from .http import certificates
from .json_calls import call_in, parsed, without_thinking

if TYPE_CHECKING:
    from .streams import Streamed

_FILTERED = "The provider's content filter blocked the answer."
_STOPPED = {
    "max_tokens": "The model reached its limit of output tokens. If it is a reasoning model, reduce its reasoning "
    "with IC_AI_PARAMETERS.",
    "model_context_window_exceeded": "The answer did not fit into the model's context.",
    "content_filtered": _FILTERED,
    "refusal": _FILTERED,
}


class EndpointProvider:
    """The `Provider` for an endpoint.

    `has_answered` is true if the server has answered since startup or the last test.
    """

    def __init__(self, endpoint: Endpoint, prices: Prices) -> None:
        self.endpoint = endpoint
        self.context = ContextSize(endpoint)
        self.dialect = Dialect(has_tools=endpoint.tool_calling != "json")
        self.has_answered = False
        self._prices = prices
        self._has_called_tool = False

    def load(self) -> Callable[[Endpoint, Dialect, TurnRequest], Awaitable["Streamed"]]:
        """Return the function that sends a request. The first call blocks for seconds, so make it in a thread."""
        from . import streams

        streams.load(self.endpoint.api)
        certificates()
        self._cost(1, 1)
        return streams.send

    async def context_tokens(self) -> int:
        return (await self.context.get()).tokens

    async def turn(self, request: TurnRequest, left_usd: Decimal | None) -> Iterable[Candidate[Turn]]:
        """Return the calls to try for one turn."""
        ends = time.monotonic() + request.seconds
        await asyncio.to_thread(self.load)
        return self._candidates(request, ends)

    def _candidates(self, request: TurnRequest, ends: float) -> Iterator[Candidate[Turn]]:
        """Yield a call, and then a call that asks for JSON text if the model's first answer ignored the tools."""
        is_trial = self.endpoint.tool_calling == "auto" and self.dialect.has_tools and not self._has_called_tool
        yield self._candidate(request, ends, is_trial)
        if is_trial and not self.dialect.has_tools:
            yield self._candidate(request, ends, False)

    def _candidate(self, request: TurnRequest, ends: float, is_trial: bool) -> Candidate[Turn]:
        endpoint, send = self.endpoint, self.load()
        most_input = request.input_tokens() + TEMPLATE_TOKENS
        most = self._cost(most_input, request.max_tokens, (0, most_input))
        seconds_left = max(ends - time.monotonic(), 0)
        tried: list[Dialect] = []

        async def call() -> Reply[Turn]:
            tried.append(self.dialect)
            while True:
                try:
                    streamed = await send(endpoint, tried[-1], request)
                    break
                except Refused as refused:
                    tried.append(await self._adapted(tried[-1], refused))
            ignored_tools = self._learn(tried[-1], streamed)
            return Reply(
                read=lambda: _turn(streamed, request, tried[-1], must_call=is_trial and ignored_tools),
                cost=self._charged(streamed, most),
                input_tokens=streamed.input_tokens,
                output_tokens=streamed.output_tokens,
            )

        return Candidate(
            service=endpoint.service,
            via=endpoint.host,
            aws=None,
            call=call,
            seconds=min(endpoint.request_seconds, seconds_left),
            hurried=seconds_left < endpoint.request_seconds,
            model=endpoint.model,
            most=most,
            most_tokens=request.input_tokens(bytes_per_token=2) + request.max_tokens,
            sent=lambda: len(tried),
        )

    def _learn(self, dialect: Dialect, streamed: "Streamed") -> bool:
        """Remember the dialect that worked, and return whether the model ignored its tools.

        If the model ignored them, later requests ask for tool calls as JSON text.
        """
        self.has_answered = True
        self._has_called_tool |= bool(streamed.calls)
        is_complete = streamed.stop_reason not in _STOPPED or not self._has_called_tool
        wrote_text = not streamed.calls and is_complete and bool(without_thinking(streamed.text))
        may_write = self._has_called_tool and not dialect.has_tool_choice
        ignored_tools = self.endpoint.tool_calling == "auto" and dialect.has_tools and wrote_text and not may_write
        self.dialect = replace(dialect, has_tools=dialect.has_tools and not ignored_tools, has_thinking=True)
        return ignored_tools

    async def _adapted(self, dialect: Dialect, refused: Refused) -> Dialect:
        """Return the dialect to try next. Raises CallFailed if there is none."""
        if refused.is_overflow:
            await self.context.overflowed(refused.context_tokens)
        may_drop_tools = self.endpoint.tool_calling == "auto"
        other = dialect.after_refusal(refused.message, may_drop_tools=may_drop_tools)
        if other is None or not refused.is_about_request:
            raise explained(refused, self.endpoint) from None
        return other

    def _charged(self, streamed: "Streamed", most: Cost) -> Cost:
        if streamed.input_tokens is not None and streamed.output_tokens is not None:
            return self._cost(streamed.input_tokens, streamed.output_tokens, streamed.cached)
        if most.usd is None:
            return UNPRICED
        return Cost(usd=most.usd, price="assumed", basis="an upper limit, because the server reported no token counts")

    def _cost(self, input_tokens: int, output_tokens: int, cached: tuple[int, int] = (0, 0)) -> Cost:
        endpoint = self.endpoint
        if endpoint.usd_per_million is not None:
            for_input, for_output = endpoint.usd_per_million
            usd = (input_tokens * for_input + output_tokens * for_output) / 1_000_000
            return Cost(usd=usd, price="assumed", basis="IC_AI_PRICE_INPUT_USD and IC_AI_PRICE_OUTPUT_USD")
        # A model's name says nothing about its price on a server that the price list does not know.
        return self._prices.of_tokens(endpoint.model, input_tokens, output_tokens, utc_now(), endpoint.url, cached)


def _turn(streamed: "Streamed", request: TurnRequest, dialect: Dialect, *, must_call: bool) -> Turn:
    if streamed.stop_reason in _STOPPED:
        raise Unusable(_STOPPED[streamed.stop_reason])
    if streamed.calls:
        uses = tuple(ToolUse(name=name, input=parsed(arguments)) for name, arguments in streamed.calls)
        return Turn(uses=uses, verbatim=dialect.verbatim(request, streamed.content))
    text = without_thinking(streamed.text)
    if not text:
        raise Unusable("The model's answer was empty.")
    use = call_in(text, request.tools)
    if use is None and must_call:
        raise Unusable("The model did not call a tool, so it is asked for JSON instead.")
    return Turn(texts=(text,)) if use is None else Turn(uses=(use,))
