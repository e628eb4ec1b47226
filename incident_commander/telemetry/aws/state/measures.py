"""Reads the CloudWatch metrics that show whether resources have reached their limits. This takes one request."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from ....domain.account import Edit, Measure, Resource
from ....domain.base import JsonObject
from ....domain.telemetry import from_epoch
from ..place import Place
from ..rds.storage import MetricResults
from .survey import Survey

_A_REQUEST = 500


@dataclass(frozen=True, slots=True)
class _Query:
    resource: str
    name: str
    setting: str
    statistic: JsonObject


async def with_measures(
    resources: Sequence[Resource], survey: Survey, place: Place, start: datetime, end: datetime, requests: int = 1
) -> list[Resource]:
    """Return the resources with their metrics, and with the earlier settings that those record.

    Raises:
        AwsError: The metrics cannot be read.
    """
    queries = [query for each in resources for query in _queries(each.id, survey)][: _A_REQUEST * requests]
    points: defaultdict[tuple[str, str, str], defaultdict[float, float]] = defaultdict(lambda: defaultdict(float))
    for first in range(0, len(queries) if start < end else 0, _A_REQUEST):
        batch = enumerate(queries[first : first + _A_REQUEST], first)
        asked = [{"Id": f"q{number}", "MetricStat": each.statistic} for number, each in batch]
        parameters = {"MetricDataQueries": asked, "StartTime": start, "EndTime": end}
        answer = await place.read_all(MetricResults, "cloudwatch", "GetMetricData", parameters)
        for result in answer.metric_data_results:
            query = queries[int(result.id.removeprefix("q"))]
            for at, value in zip(result.timestamps, result.values, strict=False):
                points[query.resource, query.name, query.setting][at.timestamp()] += value
    measures: defaultdict[str, list[Measure]] = defaultdict(list)
    earlier: defaultdict[str, list[Edit]] = defaultdict(list)
    for (id, name, setting), values in points.items():
        measures[id].append(Measure(name=name, points=tuple(sorted(values.items()))))
        earlier[id] += _last_edit(setting, values) if setting else ()
    return [
        each.model_copy(update={"measures": tuple(measures[each.id]), "earlier": (*earlier[each.id], *each.earlier)})
        for each in resources
    ]


def count_measures(resources: Sequence[Resource], survey: Survey) -> int:
    """Return the number of metrics that `with_measures` reads in one request."""
    return min(_A_REQUEST, sum(1 for each in resources for _ in _queries(each.id, survey)))


def _queries(id: str, survey: Survey) -> Iterator[_Query]:
    entry = survey.entries[id]
    for measures in entry.kind.measures:
        for dimensions in survey.read.objects(measures.dimensions, entry.document):
            part = f"{dimensions.pop('part')}." if "part" in dimensions else ""
            for name, stat in measures.names.items() if all(dimensions.values()) else ():
                metric: JsonObject = {"Namespace": measures.namespace, "MetricName": name}
                metric["Dimensions"] = [{"Name": key, "Value": value} for key, value in dimensions.items()]
                setting = part + measures.settings[name] if name in measures.settings else ""
                yield _Query(id, part + name, setting, {"Metric": metric, "Period": 60, "Stat": stat})


def _last_edit(setting: str, values: Mapping[float, float]) -> Iterator[Edit]:
    newest, *older = sorted(values.items(), reverse=True)
    for at, value in [each for each in older if each[1] != newest[1]][:1]:
        yield Edit(setting=setting, before=f"{value:.0f}", after=f"{newest[1]:.0f}", at=from_epoch(at), is_exact=False)
