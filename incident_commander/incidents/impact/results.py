"""Computes the results of a period from the ledger. Real and demo incidents are always reported separately."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Hashable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import chain
from typing import Any, NamedTuple, cast

from cachetools import LRUCache
from pydantic import Field

from incident_commander.core.base import IncidentId, UtcDatetime, Value, find_day_start
from incident_commander.core.impact import Costs, Range
from incident_commander.core.provenance import Figure, Provenance
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.risks import count_risk_outcomes

from .day_documents import GroupLine, GroupParser, TotalsParser, combine_groups, write_groups
from .facts import Amounts, Bounds, ImpactHistory, IncidentFacts
from .figures import build_money_figure, compute_incident_figures, compute_risk_figures, sum_known_amounts
from .groups import IncidentGroup, TableGrouping
from .history import StoredHistory
from .model_record import ModelRecord, compute_model_records
from .periods import Period
from .selection import TeamScope, Within, select_incidents
from .totals import OPEN_BY_AGE, OUTAGES_BY_LENGTH, IncidentTotals, TimeTotals, combine_totals
from .trends import HOURLY_SPAN, Step, compute_trend_steps, list_divided_days, sum_by_time

STORE_SECONDS = 5.0
"""How often the leader counts new events and stores the facts."""
_INCIDENTS_PER_SECOND_OF_REUSE = 4000
"""A result is reused for a second for every so many incidents, so that a storm does not keep a thread computing."""
_MAX_CACHED_RESULTS = 64
MAX_CACHED_INCIDENTS = 60_000
"""For how many incidents the cached tables of Insights may have groups. Each takes up to a kilobyte."""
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
        outages: The number of incidents of high or critical severity, excluding false alarms and alerts that cleared
            by themselves.
        estimable: The number of incidents that have measured impact but only default prices.
        longest_outages: The longest outages that have ended.
        oldest_open: The oldest open incidents, with outages listed before warnings.
        measuring_since: When the newest incident ended whose impact has not been measured yet. It is not exported.
        has_run_fix: Whether a fix was applied in any of the incidents. It is not exported.
        dismissed: The number of false alarms and duplicates. It is not exported.
        cleared_alerts: The number of severe incidents that are no outages. It is not exported.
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
    cleared_alerts: int = Field(default=0, exclude=True)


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
    """A result, the revision of the facts behind it, until when it is used even if they change, and its incidents."""

    value: Any
    revision: int
    usable_until: float
    incidents: int

    def weigh(self) -> int:
        """Return the share of MAX_CACHED_INCIDENTS that a table takes. Between 2 and 64 tables fit."""
        return min(max(self.incidents, MAX_CACHED_INCIDENTS // _MAX_CACHED_RESULTS), MAX_CACHED_INCIDENTS // 2)


class _PeriodTotals(NamedTuple):
    """The totals of a period, and those of its days or hours."""

    real: IncidentTotals
    demo: IncidentTotals
    parts: Sequence[TimeTotals]

    @property
    def incidents(self) -> int:
        return self.real.counts.incidents + self.demo.counts.incidents

    def list_ranked(self) -> list[IncidentId]:
        rankings = *self.real.rankings.values(), *self.demo.rankings.values()
        return [ranked.id for ranked in chain(*rankings)]


class LedgerResults:
    """Computes results from the stored totals of days and facts of incidents. The computing happens in a thread.

    In the methods, `within` is a list of lower-case service names that limits the results to the incidents of those
    services. By default, `amounts` includes only the costs that pages and reports normally show.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._stored = StoredHistory(database)
        self._cache = LRUCache[Hashable, _Cached](_MAX_CACHED_RESULTS)
        self._tables = LRUCache[Hashable, _Cached](MAX_CACHED_INCIDENTS, getsizeof=_Cached.weigh)
        self._lock = asyncio.Lock()

    async def of(self, period: Period, *, within: Within = None, amounts: Amounts = "measured") -> Results:
        """Return the results of a period, based on the current content of the ledger."""

        async def compute() -> tuple[Results, int]:
            totals, history = await self._sum_period(period, within), self._stored.history
            return await asyncio.to_thread(_compute_results, history, totals, period, within, amounts), totals.incidents

        await self.count_all()
        results = await self._reuse(("results", amounts, period, within), compute)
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

        def build(totals: _PeriodTotals, earlier_totals: _PeriodTotals | None) -> Trend:
            history, before = self._stored.history, None
            if earlier and earlier_totals:
                before = _compute_results(history, earlier_totals, earlier, within, amounts, team)
            return Trend(
                results=_compute_results(history, totals, period, within, amounts, team),
                before=before,
                to_date=period.holds(now),
                live=compute_trend_steps(totals.parts, period, now, amounts, is_demo=False),
                practice=compute_trend_steps(totals.parts, period, now, amounts, is_demo=True),
            )

        async def compute() -> tuple[Trend, int]:
            totals = await self._sum_period(period, within, team, steps_until=now)
            earlier_totals = await self._sum_period(earlier, within, team) if earlier else None
            return await asyncio.to_thread(build, totals, earlier_totals), totals.incidents

        hour = now.replace(minute=0, second=0, microsecond=0)
        trend = await self._reuse(("trend", amounts, hour, period, within, team), compute)
        trend = trend.updated({"is_complete": self._stored.share_read == 1})
        if within is not None or team is not None:  # the outcomes of forecasts are not stored by service
            return trend
        before = await self._with_risks(trend.before) if trend.before else None
        return trend.model_copy(update={"results": await self._with_risks(trend.results), "before": before})

    async def summarise[P, T](
        self,
        key: Hashable,
        grouping: TableGrouping[P],
        compute: Callable[[Sequence[IncidentGroup[P]]], T],
        period: Period,
        *,
        within: Within = None,
        team: TeamScope | None = None,
    ) -> T:
        """Call `compute` in a thread with the groups of a period's incidents, oldest first, as far as they are counted.

        Args:
            key: Identifies the computation and its other inputs, so that its result can be cached.
        """
        parser = GroupParser(grouping, within, team)

        def run(days: Mapping[datetime, Sequence[GroupLine[P]]]) -> tuple[T, int]:
            others = _leave_out_days(select_incidents(self._stored.history, period, within, team), days)
            groups = combine_groups([*days.values(), parser.parse(write_groups(grouping, others))])
            return compute(groups), sum(group.size for group in groups)

        async def load_and_run() -> tuple[T, int]:
            days = await self._stored.load_days(period, parser.column, parser.parse, period.end)
            return await asyncio.to_thread(run, days)

        return await self._reuse((key, period, within, team), load_and_run, is_table=True)

    async def load_facts(self, incidents: Collection[IncidentId]) -> dict[IncidentId, IncidentFacts]:
        """Return the facts of up to a few hundred incidents. One is missing if it was archived a moment ago."""
        async with self._lock:
            await self._stored.load_incidents(incidents)
            loaded = self._stored.history.incidents
            return {key: loaded[key] for key in incidents if key in loaded}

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
        has_more = store
        while has_more:
            async with self._lock:
                has_more = await self._stored.store_next_day(self._database.now() - HOURLY_SPAN)

    async def _reuse[T](
        self, key: Hashable, compute: Callable[[], Awaitable[tuple[T, int]]], *, is_table: bool = False
    ) -> T:
        """Return a cached result, or compute it. `compute` also returns how many incidents the result covers."""
        async with self._lock:
            await self._stored.catch_up()
            cache = self._tables if is_table else self._cache
            # A person who has ticked a follow-up must see that at once, so the edit ends the reuse of a table.
            key = key, self._stored.edits if is_table else None
            cached, revision = cache.get(key), self._stored.revision
            if cached and (cached.revision == revision or time.monotonic() < cached.usable_until):
                return cast(T, cached.value)
            value, count = await compute()
            seconds = count // _INCIDENTS_PER_SECOND_OF_REUSE if self._stored.share_read == 1 else 0
            cache[key] = _Cached(value, revision, time.monotonic() + seconds, count)
            return value

    async def _sum_period(
        self, period: Period, within: Within, team: TeamScope | None = None, *, steps_until: datetime | None = None
    ) -> _PeriodTotals:
        """Return the totals of a period, and load the facts of the incidents that they rank.

        Args:
            steps_until: The present time, if the parts are used for the steps of a trend.
        """
        parser = TotalsParser(within, team)
        days = await self._stored.load_days(period, parser.column, parser.parse, period.end - HOURLY_SPAN)
        totals = await asyncio.to_thread(_sum_period, self._stored.history, period, within, team, days)
        if steps_until and (divided := list_divided_days(totals.parts, period, steps_until) & days.keys()):
            await self._stored.load_facts(divided)
            days = {day: parts for day, parts in days.items() if day not in divided}
            totals = await asyncio.to_thread(_sum_period, self._stored.history, period, within, team, days)
        await self._stored.load_incidents(totals.list_ranked())
        return totals

    async def _with_risks(self, results: Results) -> Results:
        """Add the figures of scored forecasts. They are not in the ledger, so they are not cached with the rest."""
        async with self._database.read() as unit:
            found = compute_risk_figures(
                await count_risk_outcomes(unit.values, results.period.start or _EVER, results.period.end)
            )
        live = results.live.model_copy(update={"figures": results.live.figures | found})
        return results.model_copy(update={"live": live}) if found else results


def _sum_period(
    history: ImpactHistory,
    period: Period,
    within: Within,
    team: TeamScope | None,
    days: Mapping[datetime, Sequence[TimeTotals]],
) -> _PeriodTotals:
    """Combine the stored totals of some days with the facts of the period's other incidents."""
    others = _leave_out_days(select_incidents(history, period, within, team), days)
    parts = [*chain(*days.values()), *sum_by_time(others, period)]
    return _PeriodTotals(
        combine_totals(part.real for part in parts), combine_totals(part.demo for part in parts), parts
    )


def _leave_out_days(incidents: Sequence[IncidentFacts], days: Collection[datetime]) -> list[IncidentFacts]:
    return [facts for facts in incidents if find_day_start(facts.counted_at) not in days]


def _compute_results(
    history: ImpactHistory,
    totals: _PeriodTotals,
    period: Period,
    within: Within,
    amounts: Amounts,
    team: TeamScope | None = None,
) -> Results:
    """Return the results for the incidents opened in a period.

    A merged incident counts as part of the incident that it was merged into.
    """
    real, demos = totals.real, totals.demo
    costs = [(since, each) for since, each in history.costs if since < period.end]
    spend = {"infrastructure_spend": _infrastructure(costs if within is None and team is None else (), period)}
    budgets = (budget for budget in _budgets(real, costs, period) if within is None or budget.service in within)
    return Results(
        period=period,
        live=_environment(
            history, real, compute_incident_figures(real, is_demo=False, amounts=amounts) | spend, amounts
        ),
        practice=_environment(history, demos, compute_incident_figures(demos, is_demo=True), amounts),
        error_budgets=tuple(budget for budget in budgets if team is None or budget.service in team.services),
        passed=history.last_at is not None and history.last_at >= period.end,
        archived=history.archived_at is not None and (period.start is None or period.start < history.archived_at),
        models=compute_model_records(real.models),
    )


def _environment(
    history: ImpactHistory, totals: IncidentTotals, figures: dict[str, Figure], amounts: Amounts
) -> EnvironmentResults:
    def list_ranked(name: str) -> tuple[ListedIncident, ...]:
        # An incident is missing if it was archived a moment ago.
        loaded = (history.incidents.get(ranked.id) for ranked in totals.rankings.get(name, ()))
        return tuple(_build_listed_incident(facts, amounts) for facts in loaded if facts)

    counts = totals.counts
    return EnvironmentResults(
        incidents=counts.incidents,
        open=counts.incidents - counts.ended,
        figures=figures,
        most_expensive=list_ranked(amounts),
        oldest_open=list_ranked(OPEN_BY_AGE),
        outages=counts.outages,
        dismissed=counts.dismissed,
        cleared_alerts=counts.cleared_alerts,
        has_run_fix=counts.with_fix > 0,
        measuring_since=totals.measuring_since,
        estimable=counts.estimable,
        longest_outages=list_ranked(OUTAGES_BY_LENGTH),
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
        first = period.localise(parts[0][0])
        detail = f"The cost of running Incident Commander from {first:%Y-%m-%d} to the end of the period."
    assumed = Provenance(kind="assumed", source="cost file")
    return build_money_figure("infrastructure spend", sum_known_amounts(amount for _, amount in parts), assumed, detail)


def _budgets(real: IncidentTotals, costs: Sequence[tuple[datetime, Costs]], period: Period) -> Iterator[ErrorBudget]:
    """Yield the error budgets for the whole period, using the objectives that applied at its end.

    The period `all` counts as at least a month, so that a new installation's first outage is not measured against a few
    hours.
    """
    if not costs:
        return
    start = period.start or min(period.end - _MONTH, costs[0][0], real.first_counted_at or period.end)
    for objective in costs[-1][1].of_items("slo"):
        allowed = (period.end - start).total_seconds() / 60 * float(1 - objective.amount.low / 100)
        low, high = map(float, real.lost_minutes.get(objective.service, (0, 0)))
        yield ErrorBudget(
            service=objective.service,
            slo_percent=float(objective.amount.low),
            allowed_minutes=round(allowed, 4),
            lost_minutes=Range.of(low, high, 4),
            used=Range.of(low / allowed, high / allowed, 4),
        )
