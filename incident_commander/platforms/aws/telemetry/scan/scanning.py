"""Divides an account into scans that fit a budget of queries, runs them, and estimates their cost."""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from decimal import Decimal

import numpy as np

from incident_commander.core.aws.sdk import AwsError, BadAnswer, Pascal, Rejected
from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.diagnosis.risk import Capacities, Capacity
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.diagnosis.defects.lasting import select_lasting_defects
from incident_commander.platforms.aws.defects.defects import find_account_causes
from incident_commander.platforms.aws.defects.view import InspectedAccount

from ..inventory import InventoryCache
from ..metrics.columns import SETTLED_SECONDS
from ..place import AccountRegion
from ..rds.storage import MetricResults
from ..state.measures import count_measures
from ..state.reader import AwsState
from ..state.survey import AccountSurvey
from .limits import Limited, list_account_limits

_USD_PER_METRIC = Decimal("0.00001")  # in most regions, for any number of values
_HOURLY_SECONDS, _CREDITS_SECONDS, _FINEST_SECONDS = 3600, 900, 300  # credits can run out within a few hours
_A_REQUEST = 24  # two weeks of this many metrics in the finest period fit into one response
_CALLS_PER_SERVICE = 8  # a generous average of the calls that describe a service and what it uses
_NO_QUOTA = ("no service quota associated", "does not support quota retrieval")

_Points = list[tuple[float, float]]


class AwsScan:
    """Scans one account and region. Implements `CapacityPort`."""

    def __init__(self, place: AccountRegion, inventory: InventoryCache, state: AwsState) -> None:
        self._place, self._inventory, self._state = place, inventory, state
        self.scan_name = f"CloudWatch in {place.name}"  # `place.name` changes when the account becomes known
        self._defects: tuple[Defect, ...] = ()

    async def scan_cost(self, max_queries: int) -> Decimal | None:
        """Return the average cost of a scan in USD, from the number of metrics that the scans request."""
        survey, requests, services = await self._plan(max_queries)
        resources = (await self._inventory.inventory()).state.resources
        owned = ([each for each in resources if each.service in page] for page in services)
        measures = await asyncio.to_thread(lambda: sum(count_measures(each, survey) for each in owned))
        limits = sum(bool(metric) for page in requests for some in page for _, metric in some)
        return _USD_PER_METRIC * (Decimal(limits) / len(requests) + Decimal(measures) / len(services))

    async def capacities(self, window: Window, max_queries: int, cursor: str = "") -> Capacities:
        """Read one page of limits and check one page of services. The shorter list of pages starts again sooner."""
        _, all_requests, all_services = await self._plan(max_queries)
        step = int(cursor) if cursor.isdecimal() else 0
        requests, services = all_requests[step % len(all_requests)], all_services[step % len(all_services)]
        found, gaps = list[Capacity](), list((await self._inventory.inventory()).gaps)
        for some in requests:  # one at a time, so that an incident's requests do not wait
            period = _CREDITS_SECONDS if some[0][0].kind == "credits" else _HOURLY_SECONDS
            try:
                found += await self._read(some, window, period)
            except AwsError as error:
                gaps.append(self._place.gap("metrics", error, "the limits"))
        recent = Window(start=window.end - timedelta(hours=1), end=window.end)
        state, calls, missing = await self._state.scan_services(
            services, recent, max(0, max_queries - len(requests) - 1)
        )
        causes = await asyncio.to_thread(find_account_causes, InspectedAccount(state))
        # The other services keep the defects from their own page, because their metrics were not read.
        others = {name for page in all_services for name in page}.difference(services)
        defects = select_lasting_defects((each for each in causes if each.service in services), state.at)
        self._defects = defects = (*defects, *(each for each in self._defects if each.service in others))
        following = str(step + 1) if step + 1 < max(len(all_requests), len(all_services)) else ""
        earlier = tuple((await self._inventory.inventory()).names.earlier.items())
        all_gaps = tuple(dict.fromkeys(gaps + missing))
        return Capacities(tuple(found), defects, following, len(requests) + calls, all_gaps, earlier)

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        """Read some limits again in the finest period, so that the effect of a fix shows soon."""
        _, requests, _ = await self._plan(0)
        wanted = _requests([each for page in requests for some in page for each in some if each[0].locator in locators])
        try:
            return tuple([each for some in wanted for each in await self._read(some, window, _FINEST_SECONDS)])
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("metrics", error, "the limits")) from error

    async def _plan(self, max_queries: int) -> tuple[AccountSurvey, list[list[list[Limited]]], list[list[ServiceName]]]:
        """Return the pages of requests, which may take half of the budget, and the pages of services."""
        inventory = await self._inventory.inventory()
        if (survey := inventory.survey) is None:
            raise SourceUnavailable(*inventory.gaps)
        limits = await asyncio.to_thread(
            sorted, list_account_limits(inventory.state, survey), key=lambda each: each[0].locator
        )
        requests = _pages(_requests(limits), max_queries // 2)
        services = sorted({each.service for each in inventory.state.resources if each.service})
        return survey, requests, _pages(services, (max_queries - len(requests[0]) - 1) // _CALLS_PER_SERVICE)

    async def _read(self, some: list[Limited], window: Window, period: int) -> list[Capacity]:
        """Return the limits of one request with their history. A limit without data is omitted."""
        place, (first, metric) = self._place, some[0]
        if metric:
            points = await _points(place, some, window, period)
        else:
            answer = await place.read(_Described, "acm", "DescribeCertificate", {"CertificateArn": first.locator})
            domain, expiry = answer.certificate.domain_name, answer.certificate.not_after
            some = [(replace(first, subject=domain, name=domain), {})]
            points = {"q0": [(window.end.timestamp(), (expiry - window.end).total_seconds())] if expiry else []}
        source, found = await place.source("cloudwatch" if metric else "acm"), []
        labels = ("account", await place.account()), ("region", place.region)
        for number, (each, _) in enumerate(some):
            limit = max(points.get("quota") or [(0.0, each.limit)])[1]
            if (own := points.get(f"q{number}")) and (limit or each.direction == "below"):
                times, values = np.array(sorted(own)).T
                series = replace(each.series, timestamps=times, values=values, source=source)
                found.append(replace(each, series=series, limit=limit, source=self.scan_name, labels=labels))
        return found


async def _points(place: AccountRegion, some: list[Limited], window: Window, period: int) -> dict[str, _Points]:
    """Return the worst value of each period, dated at the period's end, for the queries `q0`, `q1`... and `quota`."""
    queries: list[JsonObject] = []
    for number, (each, metric) in enumerate(some):
        stat = "Minimum" if each.direction == "below" else "Maximum"
        queries.append({"Id": f"q{number}", "MetricStat": {"Metric": metric, "Period": period, "Stat": stat}})
        queries += [{"Id": "quota", "Expression": "SERVICE_QUOTA(q0)"}] if each.kind == "quota" else []
    end = (window.end.timestamp() - SETTLED_SECONDS) // _FINEST_SECONDS * _FINEST_SECONDS
    start = end - max(1, window.seconds // period) * period
    asked = {
        "MetricDataQueries": queries,
        "StartTime": convert_epoch_to_utc(start),
        "EndTime": convert_epoch_to_utc(end),
    }
    try:
        results = (await place.read_all(MetricResults, "cloudwatch", "GetMetricData", asked)).metric_data_results
    except Rejected as error:
        if any(each in str(error) for each in _NO_QUOTA):  # this region does not have the quota
            return {}
        raise
    if failed := set({each.id: each.status_code for each in results}.values()) - {"Complete"}:
        raise BadAnswer("cloudwatch:GetMetricData", "", f"CloudWatch returned incomplete data ({min(failed)})")
    points = defaultdict[str, _Points](list)
    for result in results:
        points[result.id] += zip((at.timestamp() + period for at in result.timestamps), result.values, strict=False)
    return points


def _requests(limits: Sequence[Limited]) -> list[list[Limited]]:
    """Group limits into requests. A quota is read alone, because AWS rejects a whole request for one that it lacks."""
    sizes = {"credits": _A_REQUEST, "disk": _A_REQUEST, "connections": _A_REQUEST}
    kinds = dict.fromkeys(each.kind for each, _ in limits)
    return [some for kind in kinds for some in _pages([e for e in limits if e[0].kind == kind], sizes.get(kind, 1))]


def _pages[T](items: Sequence[T], size: int) -> list[list[T]]:
    return [list(items[first : first + max(1, size)]) for first in range(0, len(items) or 1, max(1, size))]


class _Certificate(Pascal):
    domain_name: str = ""
    not_after: datetime | None = None


class _Described(Pascal):
    certificate: _Certificate
