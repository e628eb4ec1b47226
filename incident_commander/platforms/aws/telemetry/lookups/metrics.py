"""Lists the CloudWatch metrics that match a model's query, and reads their values."""

import math
from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.aws.lookups.ports import CallBudget, MetricQuery, MetricsFound
from incident_commander.core.aws.lookups.results import CloudWatchMetric
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject

from ..metrics.metric_identity import MetricIdentity
from ..place import AccountRegion
from ..rds.storage import MetricResult, MetricResults
from .redaction import redact_lookup_text

MAX_READ_METRICS = 120
"""The number of metrics whose values one query reads. An Aurora instance has about 100."""
MAX_POINTS = 180
"""The number of values of a metric. A longer range gets a longer period."""
ACTIONS = ("cloudwatch:GetMetricData", "cloudwatch:ListMetrics")
_MINUTE_SECONDS = 60

Points = tuple[tuple[float, float], ...]


async def find_matching_metrics(place: AccountRegion, query: MetricQuery, budget: CallBudget) -> MetricsFound:
    """Return the metrics that match a query, with their values unless there are too many.

    Raises:
        AwsError: A call failed.
        LookupRefused: The budget is used up.
    """
    minutes = (query.window.end - query.window.start) / timedelta(minutes=1)
    period_seconds = _MINUTE_SECONDS * max(1, math.ceil(minutes / MAX_POINTS))
    budget.spend()
    listing = await place.read(_Listing, "cloudwatch", "ListMetrics", _filters(query))
    matching = _narrow_metrics(listing.metrics, query)
    if not 0 < len(matching) <= MAX_READ_METRICS:
        listed = tuple(metric.with_values("", ()) for metric in matching)
        return MetricsFound(listed, period_seconds, are_read=False, has_more=bool(listing.next_token))
    budget.spend()
    data = await place.read(_Data, "cloudwatch", "GetMetricData", _data_request(matching, query, period_seconds))
    points = {result.id: _read_points(result, period_seconds) for result in data.metric_data_results}
    read = []
    for number, metric in enumerate(matching):
        by_statistic = {name: points.get(_id(number, name), ()) for name in _statistics(query)}
        statistic = query.statistic or _telling_statistic(by_statistic["Average"], by_statistic["Sum"])
        read.append(metric.with_values(statistic, by_statistic[statistic]))
    has_more = bool(listing.next_token or data.next_token)
    return MetricsFound(tuple(read), period_seconds, are_read=True, has_more=has_more)


def _filters(query: MetricQuery) -> dict[str, object]:
    dimensions = [
        {"Name": name, "Value": value} if value else {"Name": name} for name, value in query.dimensions.items()
    ]
    filters = {"Namespace": query.namespace, "MetricName": query.name, "Dimensions": dimensions}
    return {name: value for name, value in filters.items() if value}


def _narrow_metrics(metrics: Sequence[_Metric], query: MetricQuery) -> Sequence[_Metric]:
    """If too many metrics match, prefer those that have no other dimensions than the requested ones."""
    exact = [metric for metric in metrics if {each.name for each in metric.dimensions} == query.dimensions.keys()]
    return exact if exact and query.dimensions and len(metrics) > MAX_READ_METRICS else metrics


def _data_request(metrics: Sequence[_Metric], query: MetricQuery, period_seconds: int) -> dict[str, object]:
    """Ask only for whole periods, because the sum over a part of one looks like a drop."""
    end = query.window.end.replace(second=0, microsecond=0)
    period = timedelta(seconds=period_seconds)
    queries = [
        {"Id": _id(number, name), "MetricStat": {"Metric": metric.as_request(), "Period": period_seconds, "Stat": name}}
        for number, metric in enumerate(metrics)
        for name in _statistics(query)
    ]
    periods = max(1, (end - query.window.start) // period)
    return {"MetricDataQueries": queries, "StartTime": end - periods * period, "EndTime": end}


def _statistics(query: MetricQuery) -> tuple[str, ...]:
    return (query.statistic,) if query.statistic else ("Average", "Sum")


def _id(number: int, statistic: str) -> str:
    return f"m{number}_{statistic.replace('.', '_')}"


def _telling_statistic(averages: Points, sums: Points) -> str:
    """Return `Sum` for a count of events, which AWS publishes as many samples of 1, and otherwise `Average`."""
    is_count = all(value in (0, 1) for _, value in averages) and len({value for _, value in sums} - {0}) > 1
    return "Sum" if is_count else "Average"


def _read_points(result: MetricResult, period_seconds: int) -> Points:
    """Date each value at the last minute of its period, so that the one with the onset counts as after it."""
    times = (start.timestamp() + period_seconds - _MINUTE_SECONDS for start in result.timestamps)
    pairs = zip(times, result.values, strict=False)
    return tuple(sorted((at, value) for at, value in pairs if math.isfinite(value)))[-MAX_POINTS:]


class _Metric(MetricIdentity):
    def as_request(self) -> JsonObject:
        return self.model_dump(mode="json", by_alias=True)

    def with_values(self, statistic: str, points: Points) -> CloudWatchMetric:
        return CloudWatchMetric(
            namespace=redact_lookup_text(self.namespace),
            name=redact_lookup_text(self.metric_name),
            dimensions={redact_lookup_text(each.name): redact_lookup_text(each.value) for each in self.dimensions},
            statistic=statistic,
            points=points,
        )


class _Listing(Pascal):
    metrics: tuple[_Metric, ...] = ()
    next_token: str = ""


class _Data(MetricResults):
    next_token: str = ""
