"""Reads the standard metrics separately for each instance of a few services."""

import asyncio
from collections.abc import Iterator, Sequence, Set

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Details, Gap, MetricSeries
from incident_commander.core.utilities.grouping import group_by

from .client import PrometheusClient, RangeSeries, convert_warnings_to_gaps
from .metrics import DiscoveredServer, join_queries
from .naming import SERVICE, build_service_vector
from .pace import PrometheusGrid
from .readings import INSTANCE, RANK, VERSION, PrometheusMetricDefinition

MAX_INSTANCES = 50
"""The maximum number of instances that are compared for a service. With 20 metrics each, that is 1,000 series."""
MAX_QUERIES = 16
"""The maximum number of queries for the instances of all suspects. Each query reads several metrics."""


async def read_instances(
    client: PrometheusClient,
    match: str,
    server: DiscoveredServer,
    grid: PrometheusGrid,
    services: Sequence[ServiceName],
    names: Set[str],
) -> Details:
    """Return per-instance series for the metrics that at least two instances of a service report.

    If a metric has several definitions, the first definition that returns data is used.

    Args:
        names: The metrics that these services have.

    Raises:
        ApiError: A query failed.
    """
    readings = [each for each in server.readings if not each.query and _is_among(each, names)]
    filled = {
        each: each.promql(server.naming, by_instance=True)
        .replace("$match", match)
        .replace("$range", f"{grid.reach:g}s")
        for each in readings
    }
    ranked = (f'label_replace({filled[each]}, "{RANK}", "{rank}", "", "")' for rank, each in enumerate(readings))
    wanted = " or ".join(map(build_service_vector, services))
    queries = [f"({each}) and on ({SERVICE}) ({wanted})" for each in join_queries(ranked)]
    answers = await asyncio.gather(
        *(client.range(query, grid.first, grid.last, grid.step) for query in queries[:MAX_QUERIES])
    )
    found: list[MetricSeries] = []
    is_cut = len(queries) > MAX_QUERIES
    for service, reading, several in _choose_preferred_series(
        [each for answer in answers for each in answer.series], readings
    ):
        is_cut |= len(several) > MAX_INSTANCES
        found.extend(
            MetricSeries(
                service=service,
                metric=reading.metric,
                unit=reading.unit,
                timestamps=each.timestamps - server.pace.ahead,
                values=each.values,
                source=client.name,
                reach=grid.reach if any("$range" in part for part in reading.expressions) else 0.0,
                instance=each.labels.get(INSTANCE) or each.labels[VERSION],
                version=each.labels.get(VERSION, ""),
                link=client.link(filled[reading], service),
            )
            for each in _oldest_and_newest(several)
        )
    reason = f"not all instances were compared: the limits are {MAX_INSTANCES} per service and {MAX_QUERIES} queries"
    gap = Gap(signal="details", reason=reason, remedy="restrict what is read with IC_PROMETHEUS_MATCH")
    partial = convert_warnings_to_gaps("details", (warning for answer in answers for warning in answer.warnings))
    return Details(instances=tuple(found), gaps=(*partial, gap) if is_cut else partial)


def _oldest_and_newest(several: list[RangeSeries]) -> list[RangeSeries]:
    """Choose up to `MAX_INSTANCES` instances. The oldest and newest are taken, to cover old and new releases."""
    if len(several) <= MAX_INSTANCES:
        return several
    by_age = sorted(several, key=lambda each: each.timestamps[0])
    return [*by_age[: MAX_INSTANCES // 2], *by_age[-MAX_INSTANCES // 2 :]]


def _is_among(reading: PrometheusMetricDefinition, names: Set[str]) -> bool:
    """Return whether the metric that a definition reads is in `names`.

    For a histogram, its `_count` metric is checked, because `names` does not include buckets.
    """
    return any(name in names or f"{name.removesuffix('_bucket')}_count" in names for name in reading.names)


def _choose_preferred_series(
    answered: Sequence[RangeSeries], readings: Sequence[PrometheusMetricDefinition]
) -> Iterator[tuple[ServiceName, PrometheusMetricDefinition, list[RangeSeries]]]:
    labelled = (one for one in answered if one.values.size and (INSTANCE in one.labels or VERSION in one.labels))
    by_rank = group_by(labelled, lambda series: (int(series.labels[RANK]), ServiceName(series.labels[SERVICE])))
    known: set[tuple[ServiceName, str]] = set()
    for (rank, service), several in sorted(by_rank.items(), key=lambda item: item[0]):
        if (service, readings[rank].metric) not in known:
            known.add((service, readings[rank].metric))
            if len(several) > 1:
                yield service, readings[rank], several
