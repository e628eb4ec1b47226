"""The results of a period, from the ledger alone. Real and practice incidents are never added up."""

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from decimal import Decimal
from heapq import nlargest

import structlog
from cachetools import LRUCache

from ..domain.base import IncidentId, UtcDatetime, Value
from ..domain.impact import Costs, Range
from ..domain.provenance import Figure, Provenance
from ..store import Database
from ..store.milestones import Milestone
from .facts import Bounds, Facts, History
from .figures import figures, money, total
from .periods import Period

LISTED = 10
"""How many of the most expensive incidents are listed, and how many of the open ones."""
_EVENTS_AT_ONCE = 5000
_MONTH = timedelta(days=30)
_log = structlog.get_logger(__name__)


class ErrorBudget(Value):
    """What incidents took of the failures that a service's objective allows in the period.

    Attributes:
        allowed_minutes, lost_minutes: As minutes of total outage.
        used: The lost share of the allowed; above 1 the objective is missed.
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


class EnvironmentResults(Value):
    """The results of the real incidents, or of the practice ones, that were opened in the period.

    Attributes:
        open: How many have not ended. They have no duration and no cost yet.
    """

    incidents: int
    open: int
    figures: dict[str, Figure]
    most_expensive: tuple[ListedIncident, ...]
    oldest_open: tuple[ListedIncident, ...]


class Results(Value):
    """The metrics of a period.

    Attributes:
        passed: Whether the ledger has entries from after the period.
        archived: Whether incidents were archived since the period began. Those are not counted.
    """

    period: Period
    live: EnvironmentResults
    practice: EnvironmentResults
    error_budgets: tuple[ErrorBudget, ...]
    passed: bool
    archived: bool


class LedgerResults:
    """Computes results. It reads each event once, and keeps a few hundred bytes of each incident."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._history = History()
        self._read = 0
        self._known = LRUCache[Period, Results](32)
        self._lock = asyncio.Lock()

    async def of(self, period: Period) -> Results:
        """Return the results of a period as the ledger is now."""
        async with self._lock:
            async with self._database.read() as unit:
                newest = await unit.milestones.newest()
            while self._read < newest:
                last = min(newest, self._read + _EVENTS_AT_ONCE)
                async with self._database.read() as unit:
                    events = await unit.milestones.between(self._read, last)
                for event in events:
                    self._add(event)
                self._read = last
                await asyncio.sleep(0)  # SQLite is read in the event loop
            if period not in self._known:
                self._known[period] = results_of(self._history, period)
            return self._known[period]

    def _add(self, event: Milestone) -> None:
        self._known.clear()
        try:
            self._history.add(event)
        except (ValueError, KeyError, AttributeError) as error:  # one damaged event must not stop /metrics for good
            _log.error(f"sequence=<{event.sequence}> | left out of the results; run `ledger verify`: {error!r}")


def results_of(history: History, period: Period) -> Results:
    """Return the results of the incidents that were opened in a period. Merged ones count where they went."""
    inside = [each for each in history.incidents.values() if period.holds(each.counted_at) and each.ending != "merged"]
    real = [each for each in inside if not each.practice]
    costs = [(since, each) for since, each in history.costs if since < period.end]
    spend = {"infrastructure_spend": _infrastructure(costs, period)}
    return Results(
        period=period,
        live=_environment(real, figures(real, practice=False) | spend),
        practice=_environment(drills := [each for each in inside if each.practice], figures(drills, practice=True)),
        error_budgets=tuple(_budgets(real, costs, period)),
        passed=history.last_at is not None and history.last_at >= period.end,
        archived=history.archived_at is not None and (period.start is None or period.start < history.archived_at),
    )


def _environment(incidents: Sequence[Facts], found: dict[str, Figure]) -> EnvironmentResults:
    unfinished = [each for each in incidents if each.ended_at is None]
    priced = (each for each in incidents if each.cost_usd and each.ended_at)
    return EnvironmentResults(
        incidents=len(incidents),
        open=len(unfinished),
        figures=found,
        most_expensive=tuple(map(_listed, nlargest(LISTED, priced, key=lambda each: each.cost_usd or ()))),
        oldest_open=tuple(map(_listed, unfinished[:LISTED])),
    )


def _listed(facts: Facts) -> ListedIncident:
    cost, avoided = (
        (float(each.low), float(each.high)) if each else None for each in (facts.cost_usd, facts.avoided_usd)
    )
    return ListedIncident(
        id=facts.id,
        title=facts.title,
        opened_at=facts.counted_at,
        seconds=round(facts.seconds_until(facts.ended_at), 3) if facts.ended_at else None,
        resolved=facts.resolved,
        cost_usd=cost,
        avoided_usd=avoided,
    )


def _infrastructure(costs: Sequence[tuple[datetime, Costs]], period: Period) -> Figure:
    """The monthly amounts of the cost file, each for the part of the period in which it applied."""
    parts: list[tuple[datetime, Bounds]] = []
    for (since, each), until in zip(costs, (*(since for since, _ in costs[1:]), period.end), strict=False):
        start = max(since, period.start or since)
        if start < until and (prices := each.of_items("infrastructure")):
            monthly, months = Range.total(price.amount for price in prices), Decimal((until - start) / _MONTH)
            parts.append((start, Bounds(monthly.low * months, monthly.high * months)))
    detail = "the cost file names none"
    if parts:
        detail = f"from {parts[0][0]:%Y-%m-%d %H:%M} to {period.end:%Y-%m-%d %H:%M} UTC"
    assumed = Provenance(kind="assumed", source="cost file")
    return money("infrastructure spend", total(amount for _, amount in parts), assumed, detail)


def _budgets(real: Sequence[Facts], costs: Sequence[tuple[datetime, Costs]], period: Period) -> Iterator[ErrorBudget]:
    """The budgets of the objectives that applied at the end of the period, over the whole period.

    All time is at least a month, so that the first outage of a new installation is not measured against a few hours.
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
        low, high = map(float, total(lost[objective.service]) or (0, 0))
        yield ErrorBudget(
            service=objective.service,
            slo_percent=float(objective.amount.low),
            allowed_minutes=round(allowed, 4),
            lost_minutes=Range.of(low, high, 4),
            used=Range.of(low / allowed, high / allowed, 4),
        )
