"""Divides an account into scans that fit a budget of queries, runs them, and estimates their cost."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import TypeVar

from ....analysis.account.defects import causes_in
from ....analysis.account.view import Account
from ....analysis.cluster.defects import lasting
from ....aws import AwsError
from ....domain.base import ServiceName
from ....domain.ports import SourceUnavailable
from ....domain.risk import Capacities, Capacity
from ....domain.telemetry import MetricSeries, Window
from ..estate import Inventory
from ..inventory import InventoryCache
from ..place import Place
from ..state.measures import count_measures
from ..state.reading import AwsState
from ..state.survey import Survey
from .history import FINEST_SECONDS, histories
from .limits import Limited, limited_in

USD_PER_METRIC = Decimal("0.00001")
"""The price of GetMetricData in most regions, which does not depend on the number of values."""
_HOURLY_SECONDS, _CREDITS_SECONDS = 3600, 900
"""The periods of a scan. Credits can run out within a few hours, so they need a shorter one."""
_A_REQUEST = 24
"""The number of metrics whose two weeks of five-minute values fit into one response of 100,800 values."""
_CALLS_PER_SERVICE = 8
"""A generous average of the calls that describe a service and what it uses."""
_MEASURED = timedelta(hours=1)

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class _Plan:
    """The requests for limits and the services to check, for each scan. The shorter of the two lists is repeated."""

    inventory: Inventory
    survey: Survey
    requests: list[list[list[Limited]]]
    services: list[list[ServiceName]]
    calls: int

    def metrics_per_scan(self) -> Decimal:
        """Return the average number of metrics that a scan requests."""
        limits = sum(bool(each.measured) for page in self.requests for some in page for each in some)
        owned = ([each for each in self.inventory.state.resources if each.service in page] for page in self.services)
        measures = sum(count_measures(each, self.survey) for each in owned)
        return Decimal(limits) / len(self.requests) + Decimal(measures) / len(self.services)


class AwsScan:
    """Scans one account and region. The methods are those of `CapacityPort`."""

    def __init__(self, place: Place, inventory: InventoryCache, state: AwsState) -> None:
        self._place, self._inventory, self._state = place, inventory, state
        self.name = f"CloudWatch in {place.name}"  # `place.name` changes when the account becomes known

    async def cost(self, most_queries: int) -> Decimal:
        """Return the average cost of a scan in USD."""
        return USD_PER_METRIC * await asyncio.to_thread((await self._plan(most_queries)).metrics_per_scan)

    async def capacities(self, window: Window, most_queries: int, cursor: str) -> Capacities:
        """Run one scan. The cursor is the number of scans that have run since the first resource."""
        plan, step = await self._plan(most_queries), int(cursor) if cursor.isdecimal() else 0
        requests, services = plan.requests[step % len(plan.requests)], plan.services[step % len(plan.services)]
        found, gaps = list[Capacity](), list(plan.inventory.gaps)
        for some in requests:  # one at a time, so that an incident's requests do not wait
            try:
                period = _CREDITS_SECONDS if some[0].kind == "credits" else _HOURLY_SECONDS
                found += await self._read(some, window, period, plan.inventory)
            except AwsError as error:
                gaps.append(self._place.gap("metrics", error, "the limits"))
        recent = Window(start=window.end - _MEASURED, end=window.end)
        state, calls, missing = await self._state.scanned(services, recent, plan.calls)
        causes = await asyncio.to_thread(causes_in, Account(state))
        # Only the metrics of these services were read, so their neighbours are judged in their own scan.
        defects = lasting((each for each in causes if each.defect.service in services), state.at)
        following = str(step + 1) if step + 1 < max(len(plan.requests), len(plan.services)) else ""
        return Capacities(tuple(found), defects, following, len(requests) + calls, (*dict.fromkeys(gaps + missing),))

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        """Read some limits in the shortest period, so that the effect of a fix shows soon."""
        plan = await self._plan(0)
        wanted = [each for page in plan.requests for some in page for each in some if each.locator in locators]
        try:
            read = [await self._read(some, window, FINEST_SECONDS, plan.inventory) for some in _requests(wanted)]
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("metrics", error, "the limits")) from error
        return tuple(each for some in read for each in some)

    async def _plan(self, most_queries: int) -> _Plan:
        inventory = await self._inventory.inventory()
        if (survey := inventory.survey) is None:
            raise SourceUnavailable(*inventory.gaps)
        limits = await asyncio.to_thread(lambda: sorted(limited_in(inventory, survey), key=lambda each: each.locator))
        requests = _pages(_requests(limits), most_queries // 2)
        calls = max(0, most_queries - len(requests[0]) - 1)
        services = sorted({each.service for each in inventory.state.resources if each.service})
        return _Plan(inventory, survey, requests, _pages(services, calls // _CALLS_PER_SERVICE), calls)

    async def _read(self, some: list[Limited], window: Window, period: int, inventory: Inventory) -> list[Capacity]:
        source = await self._place.source("cloudwatch" if some[0].measured else "acm")
        place = ("account", inventory.state.account), ("region", inventory.state.region)
        return [
            Capacity(
                MetricSeries(each.service, each.metric, each.unit, times, values, source), each.kind, limit,
                "above" if limit else "below", each.subject, self.name, each.locator, each.is_elastic, place,
                each.cures,
            )
            for each, limit, times, values in await histories(self._place, some, window, period)
        ]  # fmt: skip


def _requests(limits: Sequence[Limited]) -> list[list[Limited]]:
    """Group limits into requests. A quota is read alone, because AWS rejects a whole request for one that it lacks."""
    alone = [[each] for each in limits if each.kind in ("quota", "expiry")]
    credits = [each for each in limits if each.kind == "credits"]
    others = [each for each in limits if each.kind not in ("quota", "expiry", "credits")]
    return [*filter(None, (*_pages(credits, _A_REQUEST), *_pages(others, _A_REQUEST))), *alone]


def _pages(items: Sequence[T], size: int) -> list[list[T]]:
    """Split items into at least one page, with room for at least one item on each."""
    return [list(items[first : first + max(1, size)]) for first in range(0, len(items) or 1, max(1, size))]
