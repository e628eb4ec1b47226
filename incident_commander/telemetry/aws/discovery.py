"""Finds and reads additional CloudWatch metrics of a few services.

The number of metrics is limited, because AWS charges for each one.
"""

import asyncio
import json
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from ...aws import AwsError
from ...domain.base import ServiceName
from ...domain.telemetry import Details, Gap, MetricSeries, Suspect, Window
from ..ttl_cache import TtlCache
from .cloudwatch import KEPT_SECONDS, CloudWatchMetrics
from .inventory import InventoryCache
from .listing import Dimension, Lister, Metric, WantedStatistic, WatchedStatistic
from .names import Names, own_name
from .place import Place
from .readings import MetricDefinition, Unit, as_words

MOST_RESOURCES = 8
"""The maximum number of ListMetrics calls for one service. Each call returns up to 500 metrics of one resource."""
MOST_SERVICES = 10
"""The maximum number of services whose other metrics are read, because CloudWatch charges for each metric."""
MOST_METRICS = 150
"""The maximum number of metrics read for one service.

For comparison, an Aurora instance has about 100 metrics. GetMetricData costs USD 0.01 per 1,000 metrics.
"""
READ_SECONDS = 15.0
"""The time limit for reading the additional metrics of one service."""

_CUSTOM = ("Service", "service")
"""The dimensions that hold the service name in application metrics, as in Application Signals and Powertools."""
_INSTANCES = ("InstanceId", "TaskId", "FullPodName", "DBInstanceIdentifier", "CacheClusterId")
"""The dimensions whose value may identify an instance."""
_EVENTS = re.compile(
    r"^(HTTPCode_|NumberOf(Messages|Empty|Notifications)|Consumed\w+Units)"
    r"|(Errors?|Failures|Throttles|Invocations|Requests|Events|(Request|Error|NewConnection|RejectedConnection)Count)$"
)
"""A pattern for metrics that count events.

These metrics are summed, and have no sample when no event occurs. They are recognized by name because ListMetrics
returns no unit.
"""
_UNITS: dict[str, Unit] = {"utilization": "percent", "percentage": "percent", "percent": "percent", "bytes": "bytes"}
_CACHED = 24


class CloudWatchDiscovery:
    """Reads additional metrics of suspected services in one account and region. Implements `DetailsPort`."""

    def __init__(self, place: Place, inventory: InventoryCache, lister: Lister, metrics: CloudWatchMetrics) -> None:
        self._place = place
        self._inventory = inventory
        self._lister = lister
        self._metrics = metrics
        self._cache = TtlCache[tuple[ServiceName, int, int], Details](KEPT_SECONDS, most=_CACHED)

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        """Return additional metrics of the suspects. Requests that fail or time out are reported as gaps."""
        leading = [each.service for each in suspects if not each.is_machine][:MOST_SERVICES]
        return Details.of(await asyncio.gather(*(self._or_gap(service, window) for service in leading)))

    def close(self) -> None:
        """Cancel running reads."""
        self._cache.close()

    async def _or_gap(self, service: ServiceName, window: Window) -> Details:
        key = (service, int(window.start.timestamp() // 60), int(window.end.timestamp() // 60))
        try:
            async with asyncio.timeout(READ_SECONDS):
                return await self._cache.get(key, lambda: self._read(service, window))
        except AwsError as error:
            gap = self._place.gap("details", error, "the other metrics of the suspects")
        except TimeoutError:
            reason = f"{self._place.name}: the other metrics of {service} were not read within {READ_SECONDS:g} s"
            gap = Gap(signal="details", reason=reason, remedy="check the network and the status of CloudWatch")
        return Details(gaps=(gap,))

    async def _read(self, service: ServiceName, window: Window) -> Details:
        inventory, listing = await asyncio.gather(self._inventory.inventory(), self._lister.listing())
        known = [each for each in listing.wanted if inventory.names.of(each.owner, each.metric.cluster) == service]
        if not known:
            return Details()
        resources = list(dict.fromkeys(_resources(service, known)))
        pages = await asyncio.gather(*(self._lister.having(each) for each in resources[:MOST_RESOURCES]))
        others = _others([metric for metrics, _ in pages for metric in metrics], service, known, inventory.names)
        apart = _of_instances(known)[: MOST_METRICS // 2]
        wanted = [*apart, *others][:MOST_METRICS]
        columns, gaps = await self._metrics.each(service, wanted, window)
        is_cut = len(apart) + len(others) > MOST_METRICS or len(resources) > MOST_RESOURCES
        if is_cut or any(has_more for _, has_more in pages):
            reason = (
                f"{self._place.name}: {service} has more metrics than are read, which is {MOST_METRICS} of at most "
                f"{MOST_RESOURCES} resources"
            )
            gaps.append(Gap(signal="details", reason=reason, remedy="list those you need in IC_CLOUDWATCH_METRICS"))
        read = [(each.metric, series) for each, series in zip(wanted, columns, strict=True)]
        described = [_described(series, metric, resources) for metric, series in read[len(apart) :] if series]
        return Details(
            instances=tuple(
                replace(series, instance=_instance(metric)) for metric, series in read[: len(apart)] if series
            ),
            discovered=tuple(each for each in described if np.ptp(each.values) > 0),
            constant=tuple(each for each in described if np.ptp(each.values) == 0),
            gaps=tuple(gap.updated({"signal": "details"}) for gap in gaps),
        )


def _resources(service: ServiceName, known: Sequence[WantedStatistic]) -> Iterator[Dimension]:
    """Yield the dimensions that could identify a service, first in resource metrics and then in application metrics."""
    for each in known:
        yield from (dimension for dimension in each.metric.dimensions if own_name(dimension.value) == each.owner)
    yield from (Dimension.model_construct(name=name, value=service) for name in _CUSTOM)


def _others(
    listed: Sequence[Metric], service: ServiceName, known: Sequence[WantedStatistic], names: Names
) -> list[WantedStatistic]:
    """Return the service's metrics that are not read by default, ordered from fewest to most dimensions."""
    read = {each.metric.key for each in known}
    wanted = []
    for metric in {each.key: each for each in listed if each.key not in read}.values():
        owner = WatchedStatistic(metric, "").owner
        # A load balancer also lists its target groups' metrics, and an ECS service those of its namesakes.
        if not owner or service == names.of(owner, metric.cluster) or (service == owner and not metric.cluster):
            wanted.append(WantedStatistic(metric, _reading(metric.metric_name), owner or service, -1))
    return sorted(wanted, key=lambda each: (len(each.metric.dimensions), each.metric.metric_name))


def _reading(name: str) -> MetricDefinition:
    if _EVENTS.search(name):
        return MetricDefinition(name=name, stat="Sum", metric="discovered", unit="per_second", rate=True)
    unit = _UNITS.get(as_words(name).rpartition("_")[2], "")
    return MetricDefinition(name=name, stat="Average", metric="discovered", unit=unit)


def _of_instances(known: Sequence[WantedStatistic]) -> list[WantedStatistic]:
    """Return the default metrics that are reported by more than one instance, as in a database cluster."""
    shown = [each for each in known if _instance(each.metric) and not each.reading.metric.startswith("_")]
    counts = Counter(each.reading.metric for each in shown)
    return [each for each in shown if counts[each.reading.metric] > 1]


def _instance(metric: Metric) -> str:
    return next((metric.of[name] for name in _INSTANCES if name in metric.of), "")


def _described(series: MetricSeries, metric: Metric, resources: Sequence[Dimension]) -> MetricSeries:
    """Add a description to a series, and extend its name with the dimensions that distinguish it from other series."""
    names = {each.name for each in resources}
    several = {name for name, count in Counter(each.name for each in resources).items() if count > 1}
    hidden = (names - several) | set(_INSTANCES)
    labels = ",".join(
        f"{name}={json.dumps(own_name(value), ensure_ascii=False)}"
        for name, value in sorted(metric.of.items())
        if name not in hidden
    )
    name = as_words(f"{metric.namespace.removeprefix('AWS/')}_{metric.metric_name}")
    statistic = "per second" if series.unit == "per_second" else "on average"
    return replace(
        series,
        metric=f"{name}{{{labels}}}" if labels else name,
        instance=_instance(metric),
        help=f"{metric.metric_name} of {metric.namespace} in CloudWatch, {statistic}.",
    )
