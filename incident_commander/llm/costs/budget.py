"""Enforces the per-incident and daily budgets for AI calls."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from decimal import Decimal
from typing import Protocol

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.llm.usage import Cost
from incident_commander.core.marks import has_kind, mark_text

_CALL_MAY = mark_text("too_large", ", and the call may")


class OverBudget(Exception):
    """A call could exceed the remaining budget. The message names the budget and explains how to increase it."""


def is_too_large(reason: str) -> bool:
    """Return whether a failure's reason says that some budget is left, but not enough for a call of that size."""
    return has_kind(reason, "too_large")


class Spending(Protocol):
    """The amounts spent so far, in USD."""

    async def of_incident(self, incident_id: IncidentId) -> Decimal: ...

    async def since(self, moment: datetime) -> Decimal: ...

    async def unpriced_tokens(self, since: datetime) -> int: ...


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


class Budget:
    """Keeps AI spending within the limits, counting both the money spent and the maximum cost of calls in progress.

    Calls in other processes count only after they have been recorded.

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
        self._under_way: list[tuple[IncidentId | None, Decimal, int]] = []

    async def left(self, incident_id: IncidentId | None) -> Decimal | None:
        """Return the remaining budget in USD, or None if there is no limit.

        `incident_id` is None for calls that do not belong to an incident.
        """
        return min((usd for _, usd, _ in await self._lefts(incident_id)), default=None)

    async def tokens_left(self) -> int | None:
        """Return the day's remaining tokens for models without a known price, or None if there is no limit."""
        if self._limits.day_tokens is None:
            return None
        held = sum(count for _, _, count in self._under_way)
        return self._limits.day_tokens - held - await self._spending.unpriced_tokens(compute_day_start(self._now()))

    @asynccontextmanager
    async def reserve(self, incident_id: IncidentId | None, max_cost: Cost, max_tokens: int = 0) -> AsyncIterator[None]:
        """Reserve the maximum cost of a call until the `with` block ends.

        The caller must record the real cost before the block ends.

        Raises:
            OverBudget: The call could cost more than the remaining budget. A call without a known price is allowed as
                long as some budget remains and `max_tokens` fits into the daily token limit.
        """
        usd = max_cost.usd or Decimal(0)
        tokens = max_tokens if max_cost.usd is None else 0
        async with self._deciding:
            for name, left, setting in await self._lefts(incident_id):
                if left <= 0 or usd > left:
                    raise OverBudget(
                        f"{max(left, Decimal(0)):f} USD are left of the {name} budget"
                        + (f"{_CALL_MAY} cost {usd:f}" if left > 0 else "")
                        + f"; raise {setting}"
                    )
            await self._check_tokens(tokens)
            held = (incident_id, usd, tokens)
            self._under_way.append(held)
        try:
            yield
        finally:
            self._under_way.remove(held)

    async def _check_tokens(self, tokens: int) -> None:
        if tokens and (left := await self.tokens_left()) is not None and tokens > left:
            raise OverBudget(
                f"{max(left, 0):,} tokens are left of the day's budget"
                + (f"{_CALL_MAY} use {tokens:,}" if left > 0 else "")
                + "; raise IC_AI_BUDGET_DAY_TOKENS, or wait"
            )

    async def _lefts(self, incident_id: IncidentId | None) -> list[tuple[str, Decimal, str]]:
        """Return the remaining amount of each budget, with the budget's name and the setting to raise."""
        found = []
        if self._limits.incident_usd is not None and incident_id is not None:
            held = sum((usd for whose, usd, _ in self._under_way if whose == incident_id), Decimal(0))
            spent = await self._spending.of_incident(incident_id)
            found.append(("incident's", self._limits.incident_usd - spent - held, "IC_AI_BUDGET_INCIDENT_USD"))
        if self._limits.day_usd is not None:
            held = sum((usd for _, usd, _ in self._under_way), Decimal(0))
            spent = await self._spending.since(compute_day_start(self._now()))
            found.append(("day's", self._limits.day_usd - spent - held, "IC_AI_BUDGET_DAY_USD, or wait"))
        return found
