"""Reads the CloudWatch metrics that show whether resources have reached their limits. This takes one request."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise

from incident_commander.core.aws.account import Edit, Resource, ResourceMetric
from incident_commander.core.aws.metric_periods import MINUTE_SECONDS, infer_metric_period
from incident_commander.core.base import JsonObject
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.utilities.grouping import group_by
from incident_commander.platforms.aws.resource_types.resource_type import Measures

from ..place import AccountRegion
from ..rds.storage import MetricResults
from .survey import AccountSurvey

_A_REQUEST = 500
_MAX_EDITS = 10
"""The number of edits that are kept of a setting. Auto scaling may change it all day."""


@dataclass(frozen=True, slots=True)
class _Query:
    resource: str
    name: str
    setting: str
    statistic: JsonObject
    is_global: bool


async def add_resource_measures(
    resources: Sequence[Resource],
    survey: AccountSurvey,
    place: AccountRegion,
    start: datetime,
    end: datetime,
    requests: int = 1,
) -> list[Resource]:
    """Return the resources with their metrics, and with the earlier settings that those record.

    Raises:
        AwsError: The metrics cannot be read.
    """
    queries = [query for each in resources for query in _queries(each.id, survey)][: _A_REQUEST * requests]
    points: defaultdict[tuple[str, str, str], defaultdict[float, float]] = defaultdict(lambda: defaultdict(float))
    for target, batch in _batches(queries if start < end else [], place):
        asked = [{"Id": f"q{number}", "MetricStat": each.statistic} for number, each in enumerate(batch)]
        parameters = {"MetricDataQueries": asked, "StartTime": start, "EndTime": end}
        answer = await target.read_all(MetricResults, "cloudwatch", "GetMetricData", parameters)
        for result in answer.metric_data_results:
            query = batch[int(result.id.removeprefix("q"))]
            for at, value in zip(result.timestamps, result.values, strict=False):
                points[query.resource, query.name, query.setting][at.timestamp()] += value
    measures: defaultdict[str, list[ResourceMetric]] = defaultdict(list)
    earlier: defaultdict[str, list[Edit]] = defaultdict(list)
    for (id, name, setting), values in points.items():
        measures[id].append(ResourceMetric(name=name, points=tuple(sorted(values.items()))))
        earlier[id] += _edits(setting, values) if setting else ()
    return [
        each.model_copy(update={"measures": tuple(measures[each.id]), "earlier": (*earlier[each.id], *each.earlier)})
        for each in resources
    ]


def count_measures(resources: Sequence[Resource], survey: AccountSurvey) -> int:
    """Return the number of metrics that `add_resource_measures` reads in one request."""
    return min(_A_REQUEST, sum(1 for each in resources for _ in _queries(each.id, survey)))


def count_unread_measures(resources: Sequence[Resource], survey: AccountSurvey, requests: int) -> int:
    """Return how many metrics `add_resource_measures` leaves out, because they do not fit into its requests."""
    wanted = sum(1 for resource in resources for _ in _queries(resource.id, survey))
    return max(0, wanted - _A_REQUEST * requests)


def _batches(queries: Sequence[_Query], place: AccountRegion) -> Iterator[tuple[AccountRegion, list[_Query]]]:
    """Yield the queries of each request, with the region to send it to."""
    by_place = group_by(queries, lambda query: place.home() if query.is_global else place)
    for target, own in by_place.items():
        for first in range(0, len(own), _A_REQUEST):
            yield target, own[first : first + _A_REQUEST]


def _queries(id: str, survey: AccountSurvey) -> Iterator[_Query]:
    entry = survey.entries[id]
    for measures in () if entry.is_foreign else entry.all(entry.kind.measures):
        if all(measures.dimensions.values()):
            yield from _queries_of(id, measures)


def _queries_of(id: str, measures: Measures) -> Iterator[_Query]:
    part = f"{measures.part}." if measures.part else ""
    for name, stat in measures.statistics.items():
        metric: JsonObject = {"Namespace": measures.namespace, "MetricName": name}
        metric["Dimensions"] = [{"Name": key, "Value": value} for key, value in measures.dimensions.items()]
        statistic: JsonObject = {"Metric": metric, "Period": MINUTE_SECONDS, "Stat": stat}
        setting = part + measures.settings[name] if name in measures.settings else ""
        yield _Query(id, part + name, setting, statistic, measures.is_global)


def _edits(setting: str, values: Mapping[float, float]) -> list[Edit]:
    """Return the latest edits that a metric of a setting shows, oldest first."""
    steps = [(old, new) for old, new in pairwise(sorted(values.items())) if old[1] != new[1]]
    period = infer_metric_period(sorted(values))
    return [
        Edit(
            setting=setting,
            before=f"{before:.0f}",
            after=f"{after:.0f}",
            at=convert_epoch_to_utc(last),
            is_exact=False,
            seen_at=convert_epoch_to_utc(first + period),
        )
        for (last, before), (first, after) in steps[-_MAX_EDITS:]
    ]
