"""Reads a window's metrics from Datadog.

Each metric takes one request, which contains the queries for all definitions of that metric.
"""

import asyncio
import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.source_links import DatadogMetricLink
from incident_commander.core.telemetry import Gap, Incomplete, MetricSeries, Window, convert_epoch_to_utc
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.utilities.grouping import group_by

from ..json_api import ApiError
from ..source import build_metric_gaps
from ..ttl_cache import TtlCache
from .client import DatadogClient, DatadogQueryResult
from .environments import add_tag_to_scope
from .readings import AvailableDefinitions, DatadogMetricDefinition, DatadogReadings, choose_metric_definitions
from .series import convert_to_service_series, find_service_tags

MAX_SERVICES = 2000
"""The maximum number of services for which a metric is read."""
MAX_POINTS = 240
SETTLED_SECONDS = 30.0
"""The minimum age of an interval before it is read. Newer data is still arriving and would look like a drop."""
KNOWN_SECONDS = 300.0
"""How long the names of the active metrics are cached."""
KEPT_SECONDS = 60.0
"""How long a window's data is cached. The stages of an incident response read it within seconds of each other."""
READ_SECONDS = 20.0
"""The time limit for reading a window. Metrics that have not arrived by then are reported as gaps."""
CHECK_SECONDS = 1800.0
"""How far back a connection check reads. This is long enough for AWS metrics, which arrive up to 20 minutes late."""

_STEPS = (60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 43200, 86400)
_NAMED = 3


@dataclass(frozen=True, slots=True)
class QuerySpan:
    """The time span to query, aligned to whole steps. Times are Unix seconds."""

    start: int
    end: int
    step: int

    @classmethod
    def of(cls, window: Window, now: float) -> QuerySpan:
        """Return the span to query for a window. Its last interval is complete and ends inside the window."""
        step = next((each for each in _STEPS if window.seconds / each <= MAX_POINTS), _STEPS[-1])
        start = math.floor(window.start.timestamp() / step) * step
        end = min(math.ceil(window.end.timestamp() / step) - 1, math.floor((now - SETTLED_SECONDS) / step)) * step
        return cls(start, max(start, end), step)


class DatadogMetrics:
    """Reads metrics from Datadog. Implements `MetricsPort`.

    Args:
        scope: The filter for every query, such as `env:prod`, or `*`.
    """

    def __init__(self, client: DatadogClient, readings: DatadogReadings, scope: str) -> None:
        self._client = client
        self._readings = readings
        self._scope = scope
        self._choice = client.attach_cache(TtlCache[None, AvailableDefinitions](KNOWN_SECONDS))
        self._cache = client.attach_cache(TtlCache[QuerySpan, tuple[MetricSeries, ...]](KEPT_SECONDS, max_entries=2))
        self._recent = client.attach_cache(
            TtlCache[None, tuple[MetricSeries, ...]](KNOWN_SECONDS, lacking=lambda found: not found)
        )

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return the metrics of a window. If some queries fail, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        span = QuerySpan.of(window, time.time())
        return await self._cache.get(span, lambda: self._read(span))

    async def recent(self) -> tuple[MetricSeries, ...]:
        """Return the last half hour of metrics for a connection check.

        The result is cached for a few minutes because of Datadog's rate limits.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        window = Window(start=convert_epoch_to_utc(time.time() - CHECK_SECONDS), end=convert_epoch_to_utc(time.time()))
        return await self._recent.get(None, lambda: self.metrics(window))

    async def _choose(self) -> AvailableDefinitions:
        names = await self._client.active_metrics(int(time.time()) - 3600)
        return await asyncio.to_thread(choose_metric_definitions, self._readings, names)

    async def _read(self, span: QuerySpan) -> tuple[MetricSeries, ...]:
        try:
            choice = await self._choice.get(None, self._choose)
        except ApiError as error:
            raise SourceUnavailable(Gap(signal="metrics", reason=error.reason, remedy=error.remedy)) from error
        if not choice.readings:
            reason = f"{self._client.name} has none of the expected metrics"
            raise SourceUnavailable(Gap(signal="metrics", reason=reason, remedy="add yours with IC_DATADOG_METRICS"))
        if span.end <= span.start:
            return ()
        metrics = group_by(choice.readings, lambda reading: reading.metric)
        deadline = asyncio.get_running_loop().time() + READ_SECONDS
        answers = await asyncio.gather(*(self._ask(each, span, deadline) for each in metrics.values()))
        failures: list[tuple[str, str, str]] = []
        gaps: list[Gap] = []
        series: list[MetricSeries] = []
        for (metric, readings), answer in zip(metrics.items(), answers, strict=True):
            if isinstance(answer, ApiError):
                failures.append((metric, answer.reason, answer.remedy))
                continue
            found = await asyncio.to_thread(convert_to_service_series, readings, answer, span.step)
            if len(found) > MAX_SERVICES:
                reason = (
                    f"{metric}: {self._client.name} has this metric for {len(found):,} services, and only "
                    f"{MAX_SERVICES:,} are read"
                )
                gaps.append(Gap(signal="metrics", reason=reason, remedy="restrict it with IC_DATADOG_ENV"))
            links = self._links(readings, answer)
            for service, (times, values, reach) in islice(found.items(), MAX_SERVICES):
                inside = np.isfinite(values) & (times <= span.end)
                if inside.any():
                    unit, name = readings[0].unit, self._client.name
                    times, values = times[inside], values[inside]
                    link = links.get(service)
                    series.append(
                        MetricSeries(ServiceName(service), metric, unit, times, values, name, reach, link=link)
                    )
        gaps += [*build_metric_gaps(failures), *self._left_out(choice)]
        if len(failures) == len(metrics):
            raise SourceUnavailable(*gaps)
        return Incomplete(series, gaps) if gaps else tuple(series)

    def _links(
        self, readings: Sequence[DatadogMetricDefinition], answer: DatadogQueryResult
    ) -> dict[str, DatadogMetricLink]:
        """Return the link of each service. It shows the numerator of a ratio, and the mean for a percentile."""
        address = self._client.app_url
        return {
            service: DatadogMetricLink(
                address, each.name, add_tag_to_scope(self._scope, tag), "avg" if each.by.startswith("p") else each.by
            )
            for service, (each, tag) in (find_service_tags(readings, answer) if address else {}).items()
        }

    async def _ask(
        self, readings: Sequence[DatadogMetricDefinition], span: QuerySpan, deadline: float
    ) -> DatadogQueryResult | ApiError:
        queries = [query for reading in readings for query in reading.queries(self._scope)]
        try:
            async with asyncio.timeout_at(deadline):
                return await self._client.timeseries(queries, span.start, span.end, span.step)
        except TimeoutError:
            reason = f"{self._client.name} did not answer within {READ_SECONDS:g} s"
            return ApiError(reason, "restrict what is read with IC_DATADOG_ENV")
        except ApiError as error:
            return error

    def _left_out(self, choice: AvailableDefinitions) -> Iterator[Gap]:
        if choice.left_out:
            yield Gap(
                signal="metrics",
                reason=f"{self._client.name} has more traced operations than are read; "
                f"{format_shortened_list(choice.left_out, _NAMED)} are left out",
                remedy="list yours as `operations` in IC_DATADOG_METRICS, the most important first",
            )
