"""Reads a window's metrics from Prometheus with one range query per metric, and corrects for clock skew."""

import asyncio
import re
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import islice
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, MetricSeries, Topology, Window
from incident_commander.core.utilities.grouping import deduplicate_by_key, group_by

from ..json_api import ApiError
from ..source import build_metric_gaps
from ..ttl_cache import TtlCache
from .client import PARTIAL_REMEDY, PrometheusClient, RangeAnswer, RangeSeries, Warnings, convert_warnings_to_gaps
from .cloudwatch import expand_pattern_selectors, list_pattern_selectors
from .naming import SERVICE, Naming
from .pace import INTERVAL, PrometheusGrid, ScrapePace
from .queries import Queries
from .readings import RANK, PrometheusMetricDefinition
from .selectors import format_one_of_matcher
from .services.inventory import ServiceInventory, Surveyor
from .spelling import DOTTED_NAMES, Spelling

MAX_SERVICES = 2000
"""The maximum number of services for which a metric is read."""
KNOWN_SECONDS = 300.0
"""How long the server's scrape interval, clock difference and metric names are cached."""
KEPT_SECONDS = 60.0
"""How long a window's data is cached. The stages of an incident response read it within seconds of each other."""
READ_SECONDS = 20.0
"""The time limit for reading a window. Queries that have not returned by then are reported as gaps."""
MAX_QUERY_LENGTH = 12_000
"""The maximum length of a query that joins several definitions. VictoriaMetrics rejects queries of 16 KiB."""
MAX_NAMES_PER_QUERY = 50
LABELS_SECONDS = 6 * 3600.0
"""How far back to look when listing label names. This is longer than the period that an investigation reads."""

_NAMED = 3


@dataclass(frozen=True, slots=True)
class DiscoveredServer:
    """The metrics and conventions that were discovered on a Prometheus server.

    Attributes:
        recorded: The metrics that already exist on the server under the names that Incident Commander uses.
        readings: The definitions of the remaining metrics, in order of preference. Only definitions for which the
            server has data are included.
        naming: The rules for deriving a series' service from its labels.
        names: The metric names that the server listed. `warnings` explains why the list might be incomplete.
        topology: The services that were discovered.
    """

    pace: ScrapePace
    recorded: tuple[str, ...]
    readings: tuple[PrometheusMetricDefinition, ...]
    naming: Naming
    names: frozenset[str]
    warnings: Warnings = ()
    topology: Topology = Topology()  # noqa: RUF009 - it is immutable


@dataclass(frozen=True, slots=True)
class _Query:
    """One query and the metric it returns.

    Attributes:
        parts: The queries that `promql` combines, keyed by their rank, or by their metric if it is recorded.
        recorded: Whether the metric names are taken from the response.
        reach: The number of seconds that the query looks back for each sample.
    """

    metric: str
    unit: str
    promql: str
    parts: Mapping[str, str]
    recorded: bool = False
    reach: float = 0.0


class _Trouble(NamedTuple):
    """A problem with the response to one query."""

    metric: str
    reason: str
    remedy: str


@dataclass(frozen=True, slots=True)
class _QueryResult:
    series: tuple[MetricSeries, ...]
    troubles: tuple[_Trouble, ...] = ()
    failed: bool = False


class PrometheusMetrics:
    """Reads metrics from Prometheus. Implements `MetricsPort`.

    Args:
        match: Matchers that restrict every selector to the right environment, such as `practice_run="",cluster="prod"`.
        surveyor: The source of definitions for the metrics that `queries` does not cover.
    """

    def __init__(self, client: PrometheusClient, queries: Queries, match: str, surveyor: Surveyor) -> None:
        self._surveyor = surveyor
        self._client = client
        self._queries = queries
        self._match = match
        self._server = client.attach_cache(
            TtlCache[None, DiscoveredServer](KNOWN_SECONDS, lacking=lambda each: bool(each.warnings) or not each.names)
        )
        self._earlier = client.attach_cache(TtlCache[float, DiscoveredServer](KNOWN_SECONDS, max_entries=2))
        self._readings = client.attach_cache(
            TtlCache[PrometheusGrid, tuple[MetricSeries, ...]](KEPT_SECONDS, max_entries=2)
        )

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return the metrics of a window. If some queries fail, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: The server does not answer.
        """
        server = await self.server(window)
        grid = PrometheusGrid.of(window, server.pace, time.time())
        return await self._readings.get(grid, lambda: self._read(grid, server))

    async def server(self, window: Window) -> DiscoveredServer:
        """Return the metrics and conventions that the server had at the end of a window.

        Raises:
            SourceUnavailable: The server does not answer.
        """
        try:
            server = await self._server.get(None, self._ask_server)
            if (end := window.end.timestamp()) < time.time() - KNOWN_SECONDS:  # it may have had other metrics then
                ahead = server.pace.ahead
                then = await self._earlier.get(end, lambda: self._ask_server(end + ahead))
                server = replace(then, pace=replace(then.pace, ahead=ahead))
        except ApiError as error:
            raise SourceUnavailable(Gap(signal="metrics", reason=error.reason, remedy=error.remedy)) from error
        return _with_inventory(server, await self._surveyor.current())

    async def forwarders(self, server: DiscoveredServer) -> list[str]:
        """Return the scrape jobs and collectors that are mistaken for services because they forward request metrics.

        Raises:
            ApiError: The query failed.
        """
        naming = server.naming
        counted = (each for each in server.readings if each.metric == "request_rate" and not each.named_by)
        names = {name for each in counted for name in each.names} & server.names
        # A scraper's own metrics begin with its name, as in pushgateway_http_requests_total.
        others = sorted(name for name in names if not re.fullmatch(naming.scrapers.pattern, name))[:MAX_NAMES_PER_QUERY]
        if not others or self._client.cloudwatch:
            return []
        series = (
            f"count by ({','.join(naming.written)}) ({{{self._match},{format_one_of_matcher('__name__', others)}}})"
        )
        found, _ = await self._client.vector(f"count by ({SERVICE}) ({naming.add_service_label(series)})")
        return sorted(filter(naming.scrapers.is_forwarder, (labels.get(SERVICE, "") for labels in found)))

    async def _ask_server(self, at: float | None = None) -> DiscoveredServer:
        moment = await self._client.scalar(INTERVAL, at)
        selectors = (
            *_named_exactly(self._queries.names),
            *(selector for each in self._queries.requests for selector in each.selectors),
            *(list_pattern_selectors(self._queries) if self._client.cloudwatch else [f"{{$match,{DOTTED_NAMES}}}"]),
        )
        try:
            here = [selector.replace("$match", self._match) for selector in selectors]
            names, warnings = await self._client.names(here, moment.at - 3600, moment.at)
        except ApiError as error:
            if error.down:
                raise
            names, warnings = None, ()  # some servers with this API do not list names; then all are queried
        recorded = tuple(name for name in self._queries.recorded if names is None or name in names)
        naming = await self._naming(moment.at) if names else self._queries.naming
        dotted = self._queries.list_available_dotted(Spelling.of(names or (), naming.dotted), naming)
        readings = (*self._queries.list_available(names), *dotted)
        return DiscoveredServer(
            ScrapePace.of(moment), recorded, readings, naming, names or frozenset(recorded), warnings
        )

    async def _naming(self, at: float) -> Naming:
        """Return the rules for identifying a series' service.

        If the server's list of labels is complete, any label that is not in the list is removed from the rules.
        """
        naming = self._queries.naming
        if self._client.cloudwatch:
            return naming
        try:
            present, warnings = await self._client.label_names(at - LABELS_SECONDS, at)
        except ApiError:
            return naming  # it gives the same results with longer queries; a proxy may refuse only this request
        return naming if warnings else naming.among(present)

    async def _read(self, grid: PrometheusGrid, server: DiscoveredServer) -> tuple[MetricSeries, ...]:
        if grid.empty:
            return ()
        queries = tuple(self._asked(grid, server))
        tasks = [asyncio.ensure_future(self._answer(query, grid, server.pace)) for query in queries]
        if tasks:
            await asyncio.wait(tasks, timeout=READ_SECONDS)
        answers = []
        for query, task in zip(queries, tasks, strict=True):
            if task.done():
                answers.append(task.result())
            else:
                task.cancel()
                late = f"{self._client.name} did not answer within {READ_SECONDS:g} s"
                answers.append(
                    _QueryResult((), (_Trouble(query.metric, late, "restrict it by IC_PROMETHEUS_MATCH"),), True)
                )
        gaps = tuple(build_metric_gaps(trouble for answer in answers for trouble in answer.troubles))
        if not any(gap.remedy == PARTIAL_REMEDY for gap in gaps):
            gaps = (*gaps, *convert_warnings_to_gaps("metrics", server.warnings))
        if server.pace.ahead:
            gaps = (*gaps, self._skewed(server.pace.ahead))
        read = (each for answer in answers for each in answer.series)
        series = tuple(deduplicate_by_key(read, lambda each: (each.service, each.metric)))
        if answers and all(answer.failed for answer in answers):
            raise SourceUnavailable(*gaps)
        return Incomplete(series, gaps) if gaps else series

    def _asked(self, grid: PrometheusGrid, server: DiscoveredServer) -> Iterator[_Query]:
        naming = server.naming
        # A union would drop series that differ only in their names, so CloudWatch is asked for each on its own.
        for pattern in filter(None, server.recorded if self._client.cloudwatch else ["|".join(server.recorded)]):
            parts = {name: self._recorded(name, grid, server) for name in pattern.split("|")}
            yield _Query("precomputed metrics", "", self._recorded(pattern, grid, server), parts, recorded=True)
        readings = group_by(server.readings, lambda reading: reading.metric)
        for metric, of_metric in readings.items():
            reach = (
                grid.reach if any("$range" in each for reading in of_metric for each in reading.expressions) else 0.0
            )
            parts = {str(rank): self._filled(each.promql(naming), grid, server) for rank, each in enumerate(of_metric)}
            ranked = (f'label_replace({part}, "{RANK}", "{rank}", "", "")' for rank, part in parts.items())
            for promql in join_queries(ranked):
                yield _Query(metric, of_metric[0].unit, promql, parts, reach=reach)

    def _recorded(self, pattern: str, grid: PrometheusGrid, server: DiscoveredServer) -> str:
        selected = server.naming.add_service_label(f'{{$match,__name__=~"{pattern}"}}')
        return self._filled(f"avg by (__name__, {SERVICE}) ({selected})", grid, server)

    def _filled(self, promql: str, grid: PrometheusGrid, server: DiscoveredServer) -> str:
        if self._client.cloudwatch:
            promql = expand_pattern_selectors(promql, server.names)
        return promql.replace("$match", self._match).replace("$range", f"{grid.reach:g}s")

    async def _answer(self, query: _Query, grid: PrometheusGrid, pace: ScrapePace) -> _QueryResult:
        try:
            answer = await self._client.range(query.promql, grid.first, grid.last, grid.step)
        except ApiError as error:
            return _QueryResult((), (_Trouble(query.metric, error.reason, error.remedy),), True)
        troubles = [_Trouble(query.metric, warning, PARTIAL_REMEDY) for warning in answer.warnings]
        found = _choose_preferred_series(answer, query)
        if len(found) > MAX_SERVICES:
            reason = (
                f"{self._client.name} has this metric for {len(found):,} services, and only {MAX_SERVICES:,} are read"
            )
            troubles.append(_Trouble(query.metric, reason, "restrict it by IC_PROMETHEUS_MATCH"))
        doubled = sorted({service for (_, service), several in found.items() if len(several) > 1})
        if doubled:
            reason = f"there are several series of {', '.join(doubled[:_NAMED])}, and only one of them is used"
            troubles.append(_Trouble(query.metric, reason, "add them up in the query, by (service)"))
        series = tuple(
            MetricSeries(
                service=ServiceName(service),
                metric=metric,
                unit=query.unit or self._queries.recorded[metric],
                timestamps=several[0].timestamps - pace.ahead,
                values=several[0].values,
                source=self._client.name,
                reach=query.reach,
                link=self._client.link(query.parts.get(several[0].labels.get(RANK, metric), query.promql), service),
            )
            for (metric, service), several in islice(found.items(), MAX_SERVICES)
        )
        return _QueryResult(series, tuple(troubles))

    def _skewed(self, ahead: float) -> Gap:
        way = "ahead of" if ahead > 0 else "behind"
        return Gap(
            signal="metrics",
            reason=f"the clock of {self._client.name} is {abs(ahead):g} s {way} ours; its timestamps were corrected",
            remedy="synchronise both clocks with NTP",
        )


def _with_inventory(server: DiscoveredServer, found: ServiceInventory) -> DiscoveredServer:
    """Add the derived definitions after the catalogue's, except that a program's `_up` metric comes before `up`."""
    known = frozenset(name for each in server.readings for name in each.names)
    new = [each for each in found.readings if not each.names <= known]
    at = max((at for at, each in enumerate(server.readings) if each.names == {"up"}), default=len(server.readings))
    ups, others = ([each for each in new if (each.metric == "instances") == is_up] for is_up in (True, False))
    readings = (*server.readings[:at], *ups, *server.readings[at:], *others)
    return replace(server, readings=readings, naming=found.adapt_naming(server.naming), topology=found.topology)


def _named_exactly(names: Iterable[str]) -> Iterator[str]:
    """Yield selectors that each match a few dozen metric names. They still contain the `$match` placeholder."""
    rest = iter(sorted(names))
    while some := tuple(islice(rest, MAX_NAMES_PER_QUERY)):
        yield f'{{$match,__name__=~"{"|".join(some)}"}}'


def join_queries(queries: Iterable[str]) -> Iterator[str]:
    """Join queries with `or` into a few long queries.

    The series of different queries must differ in at least one label, or `or` would drop some of them.
    """
    long = ""
    for query in queries:
        if long and len(long) + len(query) > MAX_QUERY_LENGTH:
            yield long
            long = ""
        long = f"{long} or {query}" if long else query
    if long:
        yield long


def _choose_preferred_series(answer: RangeAnswer, query: _Query) -> dict[tuple[str, str], list[RangeSeries]]:
    """Choose the series to use for each metric and service.

    If several definitions have data, the first is used. A definition is skipped if it has less than half as many
    samples as another, because its exporter was probably added or removed during the window. Series without a service
    are dropped.
    """
    by_rank: dict[tuple[str, str], dict[int, list[RangeSeries]]] = {}
    for series in answer.series:
        service = series.labels.get(SERVICE, "").strip()
        metric = series.labels.get("__name__", "") if query.recorded else query.metric
        if service and series.values.size:
            ranks = by_rank.setdefault((metric, service), {})
            ranks.setdefault(int(series.labels.get(RANK, "0")), []).append(series)
    found: dict[tuple[str, str], list[RangeSeries]] = {}
    for key, ranks in by_rank.items():
        most = max(each.values.size for several in ranks.values() for each in several)
        found[key] = next(
            ranks[rank] for rank in sorted(ranks) if 2 * max(each.values.size for each in ranks[rank]) >= most
        )
    return found
