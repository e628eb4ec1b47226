"""Finds and reads additional CloudWatch metrics of a few services.

The number of metrics is limited, because AWS charges for each one.
"""

import asyncio
import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, zip_longest

import numpy as np

from incident_commander.core.aws.sdk import AwsError
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Details, Gap, MetricSeries, Suspect, Window
from incident_commander.diagnosis.meaning.conditions import infer_measure_from_name, infer_metric_condition
from incident_commander.telemetry.ttl_cache import TtlCache

from ..inventory import InventoryCache
from ..names import AwsServiceNames, parse_resource_name
from ..place import AccountRegion
from .cloudwatch import KEPT_SECONDS, CloudWatchMetrics
from .dimensions import MetricIndex, MetricScope
from .listing import Lister, MetricListing, WantedStatistic
from .metric_identity import MetricIdentity, WatchedStatistic
from .readings import convert_to_snake_case
from .scopes import find_metric_scopes
from .statistics import describe_statistic, infer_metric_definition

MAX_SERVICES = 10
"""The maximum number of services whose other metrics are read, because CloudWatch charges for each metric."""
MAX_METRICS_PER_SERVICE = 150
"""The maximum number of metrics read for one service.

For comparison, an Aurora instance has about 100 metrics. GetMetricData costs USD 0.01 per 1,000 metrics.
"""
MAX_LISTED_RESOURCES = 16
"""The number of resources whose metrics are listed for an incident, with one call each. Others use an earlier list."""
READ_SECONDS = 15.0
"""The time limit for reading the additional metrics."""

_MAX_INDEX_SECONDS = 5.0
"""How long to wait for the list of a large account's metrics. It is still completed, for the next investigation."""
_INSTANCES = ("InstanceId", "TaskId", "FullPodName", "DBInstanceIdentifier", "CacheClusterId")
"""The dimensions whose value may identify an instance."""


@dataclass(frozen=True, slots=True)
class _Selection:
    """The metrics to read for one service.

    Attributes:
        of_instances: The default metrics of its instances, which are otherwise only read as a total.
        is_partial: Whether it has more metrics than these.
    """

    service: ServiceName
    scopes: Sequence[MetricScope]
    of_instances: Sequence[WantedStatistic]
    others: Sequence[WantedStatistic]
    is_partial: bool


class CloudWatchDiscovery:
    """Reads additional metrics of suspected services in one account and region. Implements `DetailsPort`."""

    def __init__(
        self, place: AccountRegion, inventory: InventoryCache, lister: Lister, metrics: CloudWatchMetrics
    ) -> None:
        self._place = place
        self._inventory = inventory
        self._lister = lister
        self._metrics = metrics
        self._cache = place.attach_cache(TtlCache[tuple[tuple[Suspect, ...], int, int], Details](KEPT_SECONDS))

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        """Return additional metrics of the suspects. Requests that fail or time out are reported as gaps."""
        leading = tuple(suspect for suspect in suspects if not suspect.is_machine)[:MAX_SERVICES]
        if not leading:
            return Details()
        key = (leading, int(window.start.timestamp() // 60), int(window.end.timestamp() // 60))
        try:
            async with asyncio.timeout(READ_SECONDS):
                return await self._cache.get(key, lambda: self._read(leading, window))
        except AwsError as error:
            gap = self._place.gap("details", error, "the other metrics of the suspects")
        except TimeoutError:
            reason = f"{self._place.name}: the other metrics of the suspects were not read within {READ_SECONDS:g} s"
            gap = Gap(signal="details", reason=reason, remedy="check the network and the status of CloudWatch")
        return Details(gaps=(gap,))

    async def _read(self, suspects: Sequence[Suspect], window: Window) -> Details:
        selections, gaps = await self._select(suspects)
        wanted = [statistic for each in selections for statistic in (*each.of_instances, *each.others)]
        read, incomplete = await self._metrics.each(wanted, window)
        remaining = iter(read)
        parts = [_details(each, [*islice(remaining, len(each.of_instances) + len(each.others))]) for each in selections]
        gaps += [gap.updated({"signal": "details"}) for gap in incomplete]
        for selection in selections:
            if selection.is_partial:
                reason = (
                    f"{self._place.name}: {selection.service} has more metrics than the "
                    f"{MAX_METRICS_PER_SERVICE} that are read"
                )
                gaps.append(Gap(signal="details", reason=reason, remedy="list those you need in IC_CLOUDWATCH_METRICS"))
        return Details.of([*parts, Details(gaps=tuple(gaps))])

    async def _select(self, suspects: Sequence[Suspect]) -> tuple[list[_Selection], list[Gap]]:
        inventory, listing = await asyncio.gather(self._inventory.inventory(), self._lister.listing())
        known: dict[ServiceName, list[WantedStatistic]] = {suspect.service: [] for suspect in suspects}
        for statistic in listing.wanted:
            if (service := inventory.names.of(statistic.owner, statistic.metric.cluster)) in known:
                known[service].append(statistic)
        (watched, alarm_gaps), (index, gaps) = await asyncio.gather(self._watched(suspects), self._index(listing))
        scopes = await asyncio.to_thread(find_metric_scopes, known, watched, inventory, index)
        listed, truncated = await self._list_metrics(scopes)
        selections = []
        for service, own in scopes.items():
            metrics = [*watched.get(service, ())]
            for scope in own:
                metrics += filter(scope.includes, (*listed.get(scope, ()), *index.metrics_in(scope)))
            owners = {WatchedStatistic(metric, "").owner for metric in watched.get(service, ()) if not metric.cluster}
            of_instances = _of_instances(known[service])[: MAX_METRICS_PER_SERVICE // 2]
            others = _others(metrics, service, known[service], owners, inventory.names)
            others.sort(key=partial(_search_rank, next(each for each in suspects if each.service == service)))
            room = MAX_METRICS_PER_SERVICE - len(of_instances)
            is_partial = len(others) > room or not truncated.isdisjoint(own)
            selections.append(_Selection(service, own, of_instances, others[:room], is_partial))
        return selections, [*alarm_gaps, *gaps]

    async def _watched(self, suspects: Sequence[Suspect]) -> tuple[dict[ServiceName, list[MetricIdentity]], list[Gap]]:
        """Return the metrics that the alarms of each suspect watch."""
        place = {("account", await self._place.account()), ("region", self._place.region)}
        names = {
            suspect: [value for label, value in suspect.labels if label == "alertname"]
            for suspect in suspects
            if place <= set(suspect.labels)
        }
        alarms, gaps = await self._lister.alarms_behind([*chain.from_iterable(names.values())])
        watched: dict[ServiceName, list[MetricIdentity]] = {}
        for suspect, own in names.items():
            behind = (alarm.for_labels(dict(suspect.labels)) for name in own for alarm in alarms.get(name, ()))
            watched[suspect.service] = [statistic.metric for alarm in behind for statistic in alarm.metrics]
        return watched, [gap.updated({"signal": "details"}) for gap in gaps]

    async def _index(self, listing: MetricListing) -> tuple[MetricIndex, list[Gap]]:
        """Return the index of the account's metrics. The list of a large account has only the built-in namespaces."""
        metrics = [*listing.metrics, *(statistic.metric for alarm in listing.alarms for statistic in alarm.metrics)]
        if listing.is_complete:
            return MetricIndex(metrics, is_complete=True), []
        try:
            async with asyncio.timeout(_MAX_INDEX_SECONDS):
                more, is_complete = await self._lister.of_all_namespaces()
        except TimeoutError:
            reason = f"{self._place.name}: the metrics of other namespaces were not listed in {_MAX_INDEX_SECONDS:g} s"
            gap = Gap(signal="details", reason=reason, remedy="investigate again")
            return await asyncio.to_thread(MetricIndex, metrics, is_complete=False), [gap]
        return await asyncio.to_thread(MetricIndex, [*metrics, *more], is_complete=is_complete), []

    async def _list_metrics(
        self, scopes: Mapping[ServiceName, Sequence[MetricScope]]
    ) -> tuple[dict[MetricScope, tuple[MetricIdentity, ...]], set[MetricScope]]:
        """List the metrics of the most relevant resources now, because a count of errors exists only after the first.

        Returns:
            The metrics of each resource that was listed, and the resources that have more than one page of them.
        """
        in_turns = filter(None, chain.from_iterable(zip_longest(*scopes.values())))
        chosen = list(dict.fromkeys(in_turns))[:MAX_LISTED_RESOURCES]
        pages = await asyncio.gather(*(self._lister.having(scope.dimension or scope.namespace) for scope in chosen))
        listed = {scope: metrics for scope, (metrics, _) in zip(chosen, pages, strict=True)}
        return listed, {scope for scope, (_, has_more) in zip(chosen, pages, strict=True) if has_more}


def _others(
    listed: Sequence[MetricIdentity],
    service: ServiceName,
    known: Sequence[WantedStatistic],
    owners: set[str],
    names: AwsServiceNames,
) -> list[WantedStatistic]:
    """Return the service's metrics that have no definition, the most telling first.

    Args:
        owners: The AWS names of the resources that the service's alarms watch.
    """
    defined = {statistic.metric.key for statistic in known if statistic.is_defined}
    wanted = []
    for metric in {metric.key: metric for metric in listed if metric.key not in defined}.values():
        owner = WatchedStatistic(metric, "").owner
        # A load balancer also lists its target groups' metrics, and an ECS service those of its namesakes.
        is_own = service == names.of(owner, metric.cluster) or (service == owner and not metric.cluster)
        if not owner or is_own or owner in owners:
            wanted.append(WantedStatistic(metric, infer_metric_definition(metric.metric_name), owner or service, -1))
    return sorted(wanted, key=lambda statistic: _priority(statistic.metric))


def _search_rank(suspect: Suspect, statistic: WantedStatistic) -> int:
    """Return a key that puts the metrics that a person searches for first."""
    return -suspect.words_in(convert_to_snake_case(f"{statistic.metric.namespace}_{statistic.metric.metric_name}"))


def _priority(metric: MetricIdentity) -> tuple[bool, bool, int, str]:
    measure = infer_measure_from_name(metric.metric_name)
    return infer_metric_condition(measure) is None, measure.kind == "none", len(metric.dimensions), metric.metric_name


def _of_instances(known: Sequence[WantedStatistic]) -> list[WantedStatistic]:
    """Return the default metrics that are reported by more than one instance, as in a database cluster."""
    shown = [each for each in known if _instance(each.metric) and not each.reading.metric.startswith("_")]
    counts = Counter(each.reading.metric for each in shown)
    return [each for each in shown if counts[each.reading.metric] > 1]


def _instance(metric: MetricIdentity) -> str:
    return next((metric.of[name] for name in _INSTANCES if name in metric.of), "")


def _details(selection: _Selection, read: Sequence[MetricSeries | None]) -> Details:
    """Return the details of a service, given the series for its instances followed by those for its other metrics."""
    statistics = (*selection.of_instances, *selection.others)
    own = [
        series and replace(series, service=selection.service, instance=_instance(statistic.metric))
        for statistic, series in zip(statistics, read, strict=True)
    ]
    split = len(selection.of_instances)
    others = zip(selection.others, own[split:], strict=True)
    described = [_add_series_description(series, statistic, selection.scopes) for statistic, series in others if series]
    return Details(
        instances=tuple(filter(None, own[:split])),
        discovered=tuple(series for series in described if np.ptp(series.values) > 0),
        constant=tuple(series for series in described if np.ptp(series.values) == 0),
    )


def _add_series_description(
    series: MetricSeries, statistic: WantedStatistic, scopes: Sequence[MetricScope]
) -> MetricSeries:
    """Add a description to a series, and extend its name with the dimensions that distinguish it from other series."""
    metric = statistic.metric
    own = {scope.dimension for scope in scopes if scope.dimension and scope.is_own}
    counts = Counter(dimension.name for dimension in own)
    implied = {dimension for dimension in own if counts[dimension.name] == 1}
    labels = ",".join(
        f"{dimension.name.replace(' ', '')}={json.dumps(parse_resource_name(dimension.value), ensure_ascii=False)}"
        for dimension in sorted(metric.dimensions, key=lambda dimension: dimension.name)
        if dimension not in implied and dimension.name not in _INSTANCES and not _is_account(dimension.value)
    )
    name = convert_to_snake_case(f"{metric.namespace.removeprefix('AWS/')}_{metric.metric_name}")
    return replace(series, metric=f"{name}{{{labels}}}" if labels else name, help=describe_statistic(statistic))


def _is_account(value: str) -> bool:
    return re.fullmatch(r"\d{12}", value) is not None
