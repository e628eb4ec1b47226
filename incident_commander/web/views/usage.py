"""Reports on the calls to AI services: totals, speed, cost, and what is left of the budgets."""

import asyncio
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from decimal import Decimal

from pydantic import Field

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.llm.usage import UNPRICED, AiService, Cost, Usage, Usd
from incident_commander.core.store import CountedCall, Database
from incident_commander.incidents.impact.usage import AttributedCall, UsageFigures, compute_usage_figures
from incident_commander.llm.costs.budget import BudgetLimits, compute_day_start
from incident_commander.llm.costs.prices import Prices
from incident_commander.llm.costs.usage_ledger import UsageLedger
from incident_commander.llm.models import Models

MAX_RECENT_CALLS = 2_000
"""The number of recent calls that the figures are computed from. Spending is summed over all calls."""
COMPARED_WITH = "claude-sonnet"
"""The name, in models.toml, of the baseline model for calculating savings.

Savings are calculated against the cost of using this model for every call.
"""
LANGUAGE_MODELS: frozenset[AiService] = frozenset(("Nova", "Claude", "Strands"))
"""The services whose calls the baseline model, COMPARED_WITH, could have answered instead."""


class BudgetState(Value):
    """How much of one budget was spent. `left_usd` is never below zero, and is None if there is no limit.

    Attributes:
        setting: The setting that changes the limit.
    """

    limit_usd: Usd | None
    spent_usd: Usd
    left_usd: Usd | None
    setting: str


class TokenBudget(Value):
    """The token usage and token limit for an endpoint's unpriced models."""

    limit: int
    used: int


class UsageReport(Value):
    """All usage figures, and what is left of the budget for the current UTC day.

    `day_tokens` is present only if a custom model endpoint is used.
    """

    figures: UsageFigures
    day: BudgetState
    day_tokens: TokenBudget | None = Field(default=None, exclude_if=lambda budget: budget is None)


class IncidentUsage(Value):
    """Every call for one incident, oldest first, with what is left of its budget."""

    incident_id: IncidentId
    budget: BudgetState
    calls: tuple[Usage, ...]


class UsageReports:
    """Builds reports from the recorded calls. Figures are recomputed only after new calls.

    Args:
        now: Returns the wall-clock time in UTC; a day is a UTC calendar day.
    """

    def __init__(
        self,
        database: Database,
        limits: BudgetLimits,
        models: Models,
        prices: Prices,
        now: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        self._database = database
        self.limits = limits
        self._models = models
        self._prices = prices
        self._now = now
        self._goals: dict[str, float] = {task: rules.goal_ms for task, rules in models.tasks.items()}
        self._reading = asyncio.Lock()
        self._calls: tuple[AttributedCall, ...] = ()
        self._newest = 0
        self._tokens: tuple[tuple[int, datetime], int] | None = None
        self._figures = self._figures_of(())

    async def report(self) -> UsageReport:
        async with self._database.read() as unit:
            spent = await unit.usage.spent(since=compute_day_start(self._now()))
        return UsageReport(
            figures=await self._counted(),
            day=_state(self.limits.day_usd, spent, "IC_AI_BUDGET_DAY_USD"),
            day_tokens=await self._token_budget(),
        )

    async def of_incident(self, incident_id: IncidentId) -> IncidentUsage:
        """Return the calls for one incident.

        Raises:
            UnknownIncident: There is no incident with this id.
        """
        async with self._database.read() as unit:
            await unit.incidents.get(incident_id)
            calls = await unit.usage.of(incident_id)
            spent = await unit.usage.spent(incident_id=incident_id)
        budget = _state(self.limits.incident_usd, spent, "IC_AI_BUDGET_INCIDENT_USD")
        return IncidentUsage(incident_id=incident_id, budget=budget, calls=calls)

    async def _token_budget(self) -> TokenBudget | None:
        if self.limits.day_tokens is None:
            return None
        state = (self._newest, compute_day_start(self._now()))
        if self._tokens is None or self._tokens[0] != state:
            self._tokens = (state, await UsageLedger(self._database).unpriced_tokens(state[1]))
        return TokenBudget(limit=self.limits.day_tokens, used=self._tokens[1])

    async def _counted(self) -> UsageFigures:
        async with self._reading:
            async with self._database.read() as unit:
                added = await unit.usage.after(self._newest, MAX_RECENT_CALLS)
            if added:
                # In a thread: importing the price list takes a fifth of a second.
                self._calls, self._figures = await asyncio.to_thread(self._with, added)
                self._newest = added[-1].number
            return self._figures

    def _with(self, added: Sequence[CountedCall]) -> tuple[tuple[AttributedCall, ...], UsageFigures]:
        new = (AttributedCall(each.usage, each.practice, self._compared(each.usage)) for each in added)
        calls = (*self._calls, *new)[-MAX_RECENT_CALLS:]
        return calls, self._figures_of(calls)

    def _figures_of(self, calls: Sequence[AttributedCall]) -> UsageFigures:
        return compute_usage_figures(calls, MAX_RECENT_CALLS, self._goals, COMPARED_WITH)

    def _compared(self, usage: Usage) -> Cost:
        """Return what the call's tokens would have cost with the baseline model."""
        if usage.service not in LANGUAGE_MODELS or usage.cost.price != "listed":
            return UNPRICED
        if usage.input_tokens is None or usage.output_tokens is None:
            return UNPRICED
        model = self._models.models[COMPARED_WITH].id_in(usage.region)
        return self._prices.of_tokens(model, usage.input_tokens, usage.output_tokens, usage.at)


def _state(limit: Decimal | None, spent: Decimal, setting: str) -> BudgetState:
    left = None if limit is None else max(Decimal(0), limit - spent)
    return BudgetState(limit_usd=limit, spent_usd=spent, left_usd=left, setting=setting)
