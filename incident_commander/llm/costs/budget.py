"""Enforces the per-incident and daily budgets for AI calls."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Protocol

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.llm.requests import Asked
from incident_commander.core.llm.usage import Cost
from incident_commander.core.marks import has_kind, mark_text

_CALL_MAY = mark_text("too_large", ", and the call may")
_DAY = "the day's budget"
_UNRESERVED_HALF = "the half of the day's budget that is not reserved for critical and high incidents"


class OverBudget(Exception):
    """A call could exceed the remaining budget. The message names the budget and explains how to increase it."""


def is_too_large(reason: str) -> bool:
    """Return whether a failure's reason says that some budget is left, but not enough for a call of that size."""
    return has_kind(reason, "too_large")


class Spending(Protocol):
    """The amounts spent so far, in USD. `without_urgent` leaves out the calls for urgent incidents."""

    async def of_incident(self, incident_id: IncidentId) -> Decimal: ...

    async def since(self, moment: datetime, *, without_urgent: bool = False) -> Decimal: ...

    async def unpriced_tokens(self, since: datetime, *, without_urgent: bool = False) -> int: ...


class BudgetLimits(Value):
    """The budgets in USD. None means that there is no limit.

    Attributes:
        day_tokens: The daily token limit, which applies if a language model has no known price.
    """

    incident_usd: Decimal | None = None
    day_usd: Decimal | None = None
    day_tokens: int | None = None


def compute_day_start(now: datetime) -> datetime:
    """Return the start of the day."""
    return now.replace(hour=0, minute=0, second=0, microsecond=0)


@dataclass(frozen=True, slots=True)
class _Hold:
    """The most that a call in progress can cost."""

    asked: Asked
    usd: Decimal
    tokens: int


@dataclass(frozen=True, slots=True)
class _Remainder[T: (int, Decimal)]:
    """What is left of one budget, with the budget's name and the setting that raises it."""

    amount: T
    name: str
    setting: str


class Budget:
    """Keeps AI spending within the limits, counting both the money spent and the maximum cost of calls in progress.

    All calls that are not urgent share half of each daily limit. Urgent calls can use the whole limit, and do not
    count towards that half. Calls in other processes count only after they have been recorded.

    Args:
        now: The current time in UTC; a day is a UTC day.
    """

    def __init__(
        self, limits: BudgetLimits, spending: Spending, now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        self._limits = limits
        self._spending = spending
        self._now = now
        self._deciding = asyncio.Lock()
        self._under_way: list[_Hold] = []

    async def left(self, asked: Asked) -> Decimal | None:
        """Return the USD that a caller may still spend, or None if there is no limit."""
        return min((remainder.amount for remainder in await self._list_usd_remainders(asked)), default=None)

    async def tokens_left(self, asked: Asked) -> int | None:
        """Return the tokens of models without a known price that a caller may still use, or None without a limit."""
        return min((remainder.amount for remainder in await self._list_token_remainders(asked)), default=None)

    @asynccontextmanager
    async def reserve(self, asked: Asked, max_cost: Cost, max_tokens: int = 0) -> AsyncIterator[None]:
        """Reserve the maximum cost of a call until the `with` block ends.

        The caller must record the real cost before the block ends.

        Raises:
            OverBudget: The call could cost more than the remaining budget. A call without a known price is allowed as
                long as some budget remains and `max_tokens` fits into the daily token limit.
        """
        hold = _Hold(asked, max_cost.usd or Decimal(0), max_tokens if max_cost.usd is None else 0)
        async with self._deciding:
            await self._check_usd(hold)
            if hold.tokens:
                await self._check_tokens(hold)
            self._under_way.append(hold)
        try:
            yield
        finally:
            self._under_way.remove(hold)

    async def _check_usd(self, hold: _Hold) -> None:
        for left in await self._list_usd_remainders(hold.asked):
            if left.amount <= 0 or hold.usd > left.amount:
                raise OverBudget(
                    f"{max(left.amount, Decimal(0)):f} USD are left of {left.name}"
                    + (f"{_CALL_MAY} cost {hold.usd:f}" if left.amount > 0 else "")
                    + f"; raise {left.setting}"
                )

    async def _check_tokens(self, hold: _Hold) -> None:
        for left in await self._list_token_remainders(hold.asked):
            if hold.tokens > left.amount:
                raise OverBudget(
                    f"{max(left.amount, 0):,} tokens are left of {left.name}"
                    + (f"{_CALL_MAY} use {hold.tokens:,}" if left.amount > 0 else "")
                    + f"; raise {left.setting}"
                )

    async def _list_usd_remainders(self, asked: Asked) -> list[_Remainder[Decimal]]:
        # The holds are copied before the spending is read, so a call that ends in between is never missed.
        holds, remainders = tuple(self._under_way), []
        if self._limits.incident_usd is not None and asked.incident_id is not None:
            used = await self._spending.of_incident(asked.incident_id)
            used += sum(hold.usd for hold in holds if hold.asked.incident_id == asked.incident_id)
            left = self._limits.incident_usd - used
            remainders.append(_Remainder(left, "the incident's budget", "IC_AI_BUDGET_INCIDENT_USD"))
        if (limit := self._limits.day_usd) is None:
            return remainders
        today, setting = compute_day_start(self._now()), "IC_AI_BUDGET_DAY_USD, or wait"
        used = await self._spending.since(today) + sum(hold.usd for hold in holds)
        remainders.append(_Remainder(limit - used, _DAY, setting))
        if not asked.is_urgent:
            used = await self._spending.since(today, without_urgent=True)
            used += sum(hold.usd for hold in holds if not hold.asked.is_urgent)
            remainders.append(_Remainder(limit / 2 - used, _UNRESERVED_HALF, setting))
        return remainders

    async def _list_token_remainders(self, asked: Asked) -> list[_Remainder[int]]:
        if (limit := self._limits.day_tokens) is None:
            return []
        holds = tuple(self._under_way)
        today, setting = compute_day_start(self._now()), "IC_AI_BUDGET_DAY_TOKENS, or wait"
        used = await self._spending.unpriced_tokens(today) + sum(hold.tokens for hold in holds)
        remainders = [_Remainder(limit - used, _DAY, setting)]
        if not asked.is_urgent:
            used = await self._spending.unpriced_tokens(today, without_urgent=True)
            used += sum(hold.tokens for hold in holds if not hold.asked.is_urgent)
            remainders.append(_Remainder(limit // 2 - used, _UNRESERVED_HALF, setting))
        return remainders
