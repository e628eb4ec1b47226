"""Works out how many more calls to a model the remaining budget pays for, and how long their answers may be."""

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import dataclass, replace
from decimal import Decimal

from incident_commander.core.llm.usage import Cost

TokenPrice = Callable[[int, int, tuple[int, int]], Cost]
"""Returns the cost of input tokens and output tokens, given the input tokens read from and written to the cache."""

MIN_OUTPUT_TOKENS = 1_000
"""The room that an answer needs without any thinking. The budget never shortens a turn further."""
_TOOL_TURN_TOKENS, LAST_TURN_TOKENS = 1_500, 2_500
"""The output tokens that a model usually needs to think and then call tools, and to think and then conclude."""
_RESULT_TOKENS = 2_000
"""How much a conversation usually grows by the tool calls of one turn."""
_USABLE_SHARE = Decimal("0.9")
"""The share of the remaining budget that a turn plans with. The rest is left to calls that run at the same time."""
_USUAL_CACHE_PRICE = Decimal("0.1")
"""What a cached token costs at most vendors, as a share of the price of a new one."""


@dataclass(frozen=True, slots=True)
class CallSize:
    """The size of a call in tokens. `cached_tokens` are the input tokens that the prompt cache probably holds."""

    input_tokens: int
    output_tokens: int
    cached_tokens: int = 0


@dataclass(frozen=True, slots=True)
class Funds:
    """What is left of the budgets, with the price of the model that spends them. None means that there is no limit.

    Attributes:
        usd: The smaller of the incident's and the day's remaining budget.
        tokens: The day's remaining tokens, which apply if the model has no known price.
    """

    usd: Decimal | None
    tokens: int | None
    price: TokenPrice

    def without(self, call: CallSize) -> Funds:
        """Return the funds that remain if a later call is paid for first. That call gets at most half of them."""
        usd = self._usd(call)
        if usd is not None:
            return self if self.usd is None else replace(self, usd=max(self.usd - usd, self.usd / 2))
        tokens = call.input_tokens + call.output_tokens
        return self if self.tokens is None else replace(self, tokens=max(self.tokens - tokens, self.tokens // 2))

    def is_last(self, call: CallSize) -> bool:
        """Return whether the model must answer in this call, because another call might not be paid for."""
        with_tools = replace(call, output_tokens=min(call.output_tokens, _TOOL_TURN_TOKENS))
        return not self._covers(with_tools, _answer_after(call))

    def output_tokens(self, call: CallSize, *, is_last: bool) -> int:
        """Return how many of a call's output tokens can be paid for. Unless it is the last, an answer can follow it."""

        def is_too_expensive(tokens: int) -> bool:
            leaves_enough = is_last or self._covers(replace(call, output_tokens=tokens), _answer_after(call))
            return not (leaves_enough and self._covers(CallSize(call.input_tokens, tokens)))

        if call.output_tokens <= MIN_OUTPUT_TOKENS or not is_too_expensive(call.output_tokens):
            return call.output_tokens
        longer = range(MIN_OUTPUT_TOKENS + 1, call.output_tokens)
        return MIN_OUTPUT_TOKENS + bisect_left(longer, True, key=is_too_expensive)

    def _covers(self, *calls: CallSize) -> bool:
        costs = [self._usd(call) for call in calls]
        if None in costs:
            tokens = sum(call.input_tokens + call.output_tokens for call in calls)
            return self.tokens is None or tokens <= _USABLE_SHARE * self.tokens
        return self.usd is None or sum(filter(None, costs)) <= _USABLE_SHARE * self.usd

    def _usd(self, call: CallSize) -> Decimal | None:
        cached = call.cached_tokens, call.input_tokens - call.cached_tokens
        return self.price(call.input_tokens, call.output_tokens, cached).usd


def count_saved_tokens(price: TokenPrice, cached_tokens: int) -> int:
    """Return what reading tokens from the prompt cache has saved, as a number of tokens at the full price."""
    if not cached_tokens:
        return 0
    full, reduced = price(cached_tokens, 0, (0, 0)).usd, price(cached_tokens, 0, (cached_tokens, 0)).usd
    share = reduced / full if full and reduced is not None else _USUAL_CACHE_PRICE
    return max(0, int(cached_tokens * (1 - share)))


def _answer_after(call: CallSize) -> CallSize:
    """Return the call that concludes after this one. Forcing the answer invalidates the prompt cache."""
    return CallSize(call.input_tokens + _RESULT_TOKENS, min(call.output_tokens, LAST_TURN_TOKENS))
