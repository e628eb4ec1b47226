"""Computes the results of a period from the ledger. Real and demo incidents are always reported separately."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from heapq import nlargest
from typing import Any, NamedTuple, TypeVar, cast

from cachetools import LRUCache
from pydantic import Field

from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.impact import Costs, Range
from incident_commander.core.provenance import Figure, Provenance
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.risks import count_risk_outcomes

from .facts import Amounts, Bounds, ImpactHistory, IncidentFacts
from .figures import build_money_figure, compute_incident_figures, compute_risk_figures, sum_known_amounts
from .history import StoredHistory
from .model_record import ModelRecord, compute_model_records
from .periods import Period
from .selection import TeamScope, Within, select_incidents
from .trends import Step, compute_trend_steps

MAX_LISTED_INCIDENTS = 10
"""The maximum length of the lists of the most expensive incidents and of open incidents."""
STORE_SECONDS = 5.0
"""How often the leader counts new events and stores the facts."""
_INCIDENTS_PER_SECOND_OF_REUSE = 4000
"""A result is reused for a second for every so many incidents, so that a storm does not keep a thread computing."""
T = TypeVar("T")
_MONTH = timedelta(days=30)
_EVER = datetime(2000, 1, 1, tzinfo=UTC)


class ErrorBudget(Value):
    """The share of a service's error budget that incidents used during the period.

    Attributes:
        allowed_minutes, lost_minutes: The allowed and the actual loss, expressed in minutes of total outage.
        used: The lost minutes divided by the allowed minutes. A value above 1 means that the objective was missed.
    """

    service: str
    slo_percent: float
    allowed_minutes: float
    lost_minutes: Range
    used: Range


class ListedIncident(Value):
    """An incident with its own figures. `seconds` is None while it is open."""

    id: IncidentId
    title: str
    opened_at: UtcDatetime
    seconds: float | None
    resolved: bool
    cost_usd: tuple[float, float] | None
    avoided_usd: tuple[float, float] | None
    severity: str


class EnvironmentResults(Value):
    """The results of either the real or the demo incidents that were opened in the period.

    Attributes:
        open: The number of incidents that have not ended. They have no duration or cost yet.
        outages: The number of incidents of high or critical severity, excluding false alarms.
        estimable: The number of incidents that have measured impact but only default prices.
        longest_outages: The longest outages that have ended.
        oldest_open: The oldest open incidents, with outages listed before warnings.
        measuring_since: When the newest incident ended whose impact has not been measured yet. It is not exported.
        has_run_fix: Whether a fix was applied in any of the incidents. It is not exported.
        dismissed: The number of false alarms and duplicates. It is not exported.
        cleared_outages: The number of outages that cleared by themselves. It is not exported.
    """

    incidents: int
    open: int
    figures: dict[str, Figure]
    most_expensive: tuple[ListedIncident, ...]
    oldest_open: tuple[ListedIncident, ...]
    outages: int
    estimable: int
    longest_outages: tuple[ListedIncident, ...]
    measuring_since: UtcDatetime | None = Field(default=None, exclude=True)
    has_run_fix: bool = Field(default=False, exclude=True)
    dismissed: int = Field(default=0, exclude=True)
    cleared_outages: int = Field(default=0, exclude=True)


class Results(Value):
    """The metrics of a period.

    Attributes:
        passed: Whether the ledger has entries from after the period.
        archived: Whether incidents were archived since the period began. Archived incidents are not counted.
        models: The record of each language model that investigated a real incident of the period.
    """

    period: Period
    live: EnvironmentResults
    practice: EnvironmentResults
    error_budgets: tuple[ErrorBudget, ...]
    passed: bool
    archived: bool
    models: tuple[ModelRecord, ...] = ()


class Trend(Value):
    """The results of a period, of the previous period, and of each step (such as a day) within the period.

    Attributes:
        to_date: Whether the period is still in progress. If so, `before` covers the same number of days.
        before: The results of the previous period, or None for the period `all`.
        is_complete: False while old events are still being counted, so that the figures cannot be shown yet.
    """

    results: Results
    before: Results | None
    to_date: bool
    live: tuple[Step, ...]
    practice: tuple[Step, ...]
    is_complete: bool = True


class _Cached(NamedTuple):
    """A result, the revision of the facts behind it, and until when it is used even if they change."""

    value: Any
    revision: int
    usable_until: float


class LedgerResults:
    """Computes results from the stored facts of incidents. The computing happens in a thread.

    In the methods, `within` is a list of lower-case service names that limits the results to the incidents of those
    services. By default, `amounts` includes only the costs that pages and reports normally show.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._stored = StoredHistory(database)
        self._cache = LRUCache[Hashable, _Cached](64)
        self._lock = asyncio.Lock()

    async def of(self, period: Period, *, within: Within = None, amounts: Amounts = "measured") -> Results:
        """Return the results of a period, based on the current content of the ledger."""

        def compute(incidents: Sequence[IncidentFacts]) -> Results:
            return _compute_results(self._stored.history, incidents, period, within, amounts)

        await self.count_all()
        results = await self.summarise(("results", amounts), compute, period, within=within)
        return await self._with_risks(results) if within is None else results

    async def trend(
        self,
        period: Period,
        now: datetime,
        *,
        within: Within = None,
        amounts: Amounts = "measured",
        team: TeamScope | None = None,
    ) -> Trend:
        """Return the results of a period with their history up to `now`, as far as the ledger has been counted."""
        earlier = period.find_comparable(now)

        def compute(incidents: Sequence[IncidentFacts]) -> Trend:
            history, before = self._stored.history, None
            if earlier:
                before = _compute_results(
                    history, select_incidents(history, earlier, within, team), earlier, within, amounts, team
                )
            real, demos = _split_demos(incidents)
            return Trend(
                results=_compute_results(history, incidents, period, within, amounts, team),
                before=before,
                to_date=period.holds(now),
                live=compute_trend_steps(real, period, now, amounts, is_demo=False),
                practice=compute_trend_steps(demos, period, now, amounts, is_demo=True),
            )

        key = "trend", amounts, now.replace(minute=0, second=0, microsecond=0)
        trend = await self.summarise(key, compute, period, within=within, team=team, earlier=earlier)
        trend = trend.updated({"is_complete": self._stored.share_read == 1})
        if within is not None or team is not None:  # the outcomes of forecasts are not stored by service
            return trend
        before = await self._with_risks(trend.before) if trend.before else None
        return trend.model_copy(update={"results": await self._with_risks(trend.results), "before": before})

    async def summarise(
        self,
        key: Hashable,
        compute: Callable[[Sequence[IncidentFacts]], T],
        period: Period,
        *,
        within: Within = None,
        team: TeamScope | None = None,
        earlier: Period | None = None,
        only_follow_ups: bool = False,
    ) -> T:
        """Call `compute` in a thread with a period's real and demo incidents, as far as the ledger has been counted.

        Args:
            key: Identifies the computation and its other inputs, so that its result can be cached.
            earlier: An earlier period whose incidents must be loaded too.
            only_follow_ups: Whether `compute` needs only the incidents that have follow-ups. Others may be missing.
        """

        def run() -> tuple[T, int]:
            incidents = select_incidents(self._stored.history, period, within, team)
            return compute(incidents), len(incidents)

        async with self._lock:
            await self._stored.catch_up()
            # A person who has ticked a follow-up must see that at once, so the edit ends the reuse of a result.
            key = key, period, within, team, self._stored.edits if only_follow_ups else None
            cached, revision = self._cache.get(key), self._stored.revision
            if cached and (cached.revision == revision or time.monotonic() < cached.usable_until):
                return cast(T, cached.value)
            if only_follow_ups:
                await self._stored.load_follow_ups()
            else:
                await self._stored.load((earlier or period).start)
            value, count = await asyncio.to_thread(run)
            seconds = count // _INCIDENTS_PER_SECOND_OF_REUSE if self._stored.share_read == 1 else 0
            self._cache[key] = _Cached(value, revision, time.monotonic() + seconds)
            return value

    async def measure_progress(self) -> float:
        """Return the share of the ledger that has been counted. It is below 1 only while old events are being read."""
        async with self._lock:
            await self._stored.catch_up()
            return self._stored.share_read

    async def count_all(self, *, store: bool = False) -> None:
        """Wait until all events have been counted. The leader passes `store`, so that a restart loses no work."""
        has_more = True
        while has_more:
            async with self._lock:
                has_more = await self._stored.advance()
                if store:
                    await self._stored.store()

    async def _with_risks(self, results: Results) -> Results:
        """Add the figures of scored forecasts. They are not in the ledger, so they are not cached with the rest."""
        async with self._database.read() as unit:
            found = compute_risk_figures(
                await count_risk_outcomes(unit.values, results.period.start or _EVER, results.period.end)
            )
        live = results.live.model_copy(update={"figures": results.live.figures | found})
        return results.model_copy(update={"live": live}) if found else results


def results_of(history: ImpactHistory, period: Period, within: Within = None, amounts: Amounts = "measured") -> Results:
    """Return the results for the incidents opened in a period.

    A merged incident counts as part of the incident that it was merged into.
    """
    return _compute_results(history, select_incidents(history, period, within), period, within, amounts)


def _compute_results(
    history: ImpactHistory,
    incidents: Sequence[IncidentFacts],
    period: Period,
    within: Within,
    amounts: Amounts,
    team: TeamScope | None = None,
) -> Results:
    real, demos = _split_demos(incidents)
    costs = [(since, each) for since, each in history.costs if since < period.end]
    spend = {"infrastructure_spend": _infrastructure(costs if within is None and team is None else (), period)}
    budgets = (budget for budget in _budgets(real, costs, period) if within is None or budget.service in within)
    return Results(
        period=period,
        live=_environment(real, compute_incident_figures(real, is_demo=False, amounts=amounts) | spend, amounts),
        practice=_environment(demos, compute_incident_figures(demos, is_demo=True), amounts),
        error_budgets=tuple(budget for budget in budgets if team is None or budget.service in team.services),
        passed=history.last_at is not None and history.last_at >= period.end,
        archived=history.archived_at is not None and (period.start is None or period.start < history.archived_at),
        models=compute_model_records(real),
    )


def _split_demos(incidents: Sequence[IncidentFacts]) -> tuple[list[IncidentFacts], list[IncidentFacts]]:
    return [facts for facts in incidents if not facts.is_demo], [facts for facts in incidents if facts.is_demo]


def _environment(incidents: Sequence[IncidentFacts], found: dict[str, Figure], amounts: Amounts) -> EnvironmentResults:
    def list_first(some: Sequence[IncidentFacts]) -> tuple[ListedIncident, ...]:
        return tuple(_build_listed_incident(each, amounts) for each in some[:MAX_LISTED_INCIDENTS])

    unfinished = [each for each in incidents if each.ended_at is None]
    priced = (each for each in incidents if each.cost(amounts) and each.ended_at)
    outages = [each for each in incidents if each.is_outage]
    ended = (each for each in outages if each.ended_at)
    return EnvironmentResults(
        incidents=len(incidents),
        open=len(unfinished),
        figures=found,
        most_expensive=list_first(nlargest(MAX_LISTED_INCIDENTS, priced, key=lambda each: each.cost(amounts) or ())),
        oldest_open=list_first(sorted(unfinished, key=lambda each: not each.is_outage)),
        outages=len(outages),
        dismissed=sum(facts.ending == "no_outage" for facts in incidents),
        cleared_outages=sum(facts.has_cleared_by_itself for facts in outages),
        has_run_fix=any(facts.resolved or facts.is_demo or facts.response.has_run_fix for facts in incidents),
        measuring_since=max((each.measuring_since for each in incidents if each.measuring_since), default=None),
        estimable=sum(each.default_prices and each.cost("estimated") is not None for each in incidents),
        longest_outages=list_first(
            nlargest(MAX_LISTED_INCIDENTS, ended, key=lambda each: (each.ended_at or each.began_at) - each.began_at)
        ),
    )


def _build_listed_incident(facts: IncidentFacts, amounts: Amounts) -> ListedIncident:
    cost, avoided = (
        (float(each.low), float(each.high)) if each else None for each in (facts.cost(amounts), facts.saving(amounts))
    )
    return ListedIncident(
        id=facts.id,
        title=facts.title,
        opened_at=facts.counted_at,
        seconds=round(facts.seconds_until(facts.ended_at), 3) if facts.ended_at else None,
        resolved=facts.resolved,
        cost_usd=cost,
        avoided_usd=avoided,
        severity=facts.severity,
    )


def _infrastructure(costs: Sequence[tuple[datetime, Costs]], period: Period) -> Figure:
    """Return the infrastructure cost of a period.

    Each monthly amount in the cost file is prorated over the time during which that amount applied.
    """
    parts: list[tuple[datetime, Bounds]] = []
    for (since, each), until in zip(costs, (*(since for since, _ in costs[1:]), period.end), strict=False):
        start = max(since, period.start or since)
        if start < until and (prices := each.of_items("infrastructure")):
            monthly, months = Range.total(price.amount for price in prices), Decimal((until - start) / _MONTH)
            parts.append((start, Bounds(monthly.low * months, monthly.high * months)))
    detail = "To see this figure, add infrastructure costs to the file set in IC_COST_FILE."
    if parts:
        detail = f"The cost of running Incident Commander from {parts[0][0]:%Y-%m-%d} to the end of the period."
    assumed = Provenance(kind="assumed", source="cost file")
    return build_money_figure("infrastructure spend", sum_known_amounts(amount for _, amount in parts), assumed, detail)


def _budgets(
    real: Sequence[IncidentFacts], costs: Sequence[tuple[datetime, Costs]], period: Period
) -> Iterator[ErrorBudget]:
    """Yield the error budgets for the whole period, using the objectives that applied at its end.

    The period `all` counts as at least a month, so that a new installation's first outage is not measured against a few
    hours.
    """
    if not costs:
        return
    lost: dict[str, list[Bounds]] = defaultdict(list)
    for incident in real:
        for service, minutes in incident.lost_minutes:
            lost[service].append(minutes)
    start = period.start or min([period.end - _MONTH, costs[0][0], *(each.counted_at for each in real)])
    for objective in costs[-1][1].of_items("slo"):
        allowed = (period.end - start).total_seconds() / 60 * float(1 - objective.amount.low / 100)
        low, high = map(float, sum_known_amounts(lost[objective.service]) or (0, 0))
        yield ErrorBudget(
            service=objective.service,
            slo_percent=float(objective.amount.low),
            allowed_minutes=round(allowed, 4),
            lost_minutes=Range.of(low, high, 4),
            used=Range.of(low / allowed, high / allowed, 4),
        )
