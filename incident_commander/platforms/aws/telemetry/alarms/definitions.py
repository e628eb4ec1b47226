"""Reads what a CloudWatch alarm watches: a metric, metric math, a Metrics Insights query or other alarms."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from pydantic import Field

from incident_commander.core.aws.alarm_expressions import find_metric_selections
from incident_commander.core.aws.alarm_rule import find_child_alarms
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject

from ..metrics.metric_identity import Dimension, MetricIdentity, WatchedStatistic

_SELECT = re.compile(
    r'SELECT +(\w+)\( *"?([^")]{1,255})"? *\) +FROM +(?:SCHEMA *\( *)?"?([^",) ]{1,255})', re.IGNORECASE
)
"""Matches the function, the metric and the namespace of a Metrics Insights query."""
_INSIGHTS_STATISTICS = {"AVG": "Average", "COUNT": "SampleCount", "MAX": "Maximum", "MIN": "Minimum", "SUM": "Sum"}
MAX_NESTING = 3
"""How many levels of composite alarms are followed, with one call each."""


@dataclass(frozen=True, slots=True)
class CloudWatchAlarm:
    """A CloudWatch alarm, with its metrics.

    Attributes:
        threshold: None for an alarm on an anomaly band.
        queries: The queries of an alarm on metric math, as GetMetricData accepts them. Empty for any other alarm.
        select: The query of an alarm on Metrics Insights.
        children: The names of the alarms that can make a composite alarm fire.
    """

    name: str
    state: str
    reason: str
    metrics: tuple[WatchedStatistic, ...]
    threshold: float | None = None
    direction: Literal["above", "below"] | None = None
    period_seconds: int = 60
    queries: tuple[JsonObject, ...] = field(default=(), hash=False)
    select: str = ""
    children: tuple[str, ...] = ()

    def for_labels(self, labels: Mapping[str, str]) -> CloudWatchAlarm:
        """Return an alarm on Metrics Insights with the metric that an alert's labels identify. Others stay the same."""
        if not (query := _SELECT.search(self.select)):
            return self
        values: dict[str, str] = {}
        for selection in find_metric_selections(self.select):
            values |= selection.dimensions
        grouping = self.select.partition("GROUP BY")[2].partition("ORDER BY")[0].partition("LIMIT ")[0]
        names = (name.strip(' "') for name in grouping.split(","))
        values |= {name: labels[name] for name in names if name in labels}
        dimensions = tuple(Dimension.model_construct(name=name, value=value) for name, value in values.items())
        metric = MetricIdentity.model_construct(namespace=query[3], metric_name=query[2].strip(), dimensions=dimensions)
        return replace(self, metrics=(WatchedStatistic(metric, _INSIGHTS_STATISTICS.get(query[1].upper(), "Average")),))


def list_metric_alarms(name: str, alarms: Mapping[str, CloudWatchAlarm]) -> list[CloudWatchAlarm]:
    """Return the metric alarms at or below an alarm. If some of a composite alarm's alarms fire, only those count."""
    level = [alarms[name]] if name in alarms else []
    leaves: dict[str, CloudWatchAlarm] = {}
    for _ in range(MAX_NESTING + 1):
        leaves |= {alarm.name: alarm for alarm in level if not alarm.children}
        children = {child: alarms[child] for alarm in level for child in alarm.children if child in alarms}
        level = [alarm for alarm in children.values() if alarm.state == "ALARM"] or list(children.values())
    return list(leaves.values())


class _MetricStat(Pascal):
    metric: MetricIdentity
    stat: str = "Average"
    period: int = 0


class AlarmQuery(Pascal):
    """A metric or an expression that an alarm evaluates."""

    id: str = ""
    account_id: str = ""
    expression: str = ""
    return_data: bool = True
    period: int = 0
    metric_stat: _MetricStat | None = None


class _MetricAlarm(Pascal):
    alarm_name: str
    state_value: str = ""
    state_reason: str = ""
    namespace: str = ""
    metric_name: str = ""
    dimensions: tuple[Dimension, ...] = ()
    statistic: str = ""
    extended_statistic: str = ""
    metrics: tuple[AlarmQuery, ...] = ()
    sent_queries: tuple[JsonObject, ...] = Field(default=(), alias="Metrics")
    threshold_metric_id: str = ""
    threshold: float | None = None
    comparison_operator: str = ""
    period: int = 60

    @property
    def alarm(self) -> CloudWatchAlarm:
        """The alarm with its metrics and threshold."""
        periods = [query.metric_stat.period if query.metric_stat else query.period for query in self.metrics]
        alarm = CloudWatchAlarm(
            name=self.alarm_name,
            state=self.state_value,
            reason=self.state_reason,
            metrics=self.watched,
            period_seconds=max(periods, default=0) or self.period,
            queries=self._math,
            select=next((query.expression for query in self.metrics if _SELECT.search(query.expression)), ""),
        )
        is_above, is_below = "Greater" in self.comparison_operator, "Less" in self.comparison_operator
        if is_above == is_below:
            return alarm
        threshold = None if self.threshold_metric_id else self.threshold
        return replace(alarm, threshold=threshold, direction="above" if is_above else "below")

    @property
    def _math(self) -> tuple[JsonObject, ...]:
        """The queries without the anomaly band, if the alarm compares an expression over other queries."""
        pairs = zip(self.metrics, self.sent_queries, strict=True)
        kept = [(query, sent) for query, sent in pairs if query.id != self.threshold_metric_id]
        compared = next((query for query, _ in kept if query.return_data), None)
        is_math = compared is not None and compared.expression and not _SELECT.search(compared.expression)
        return tuple(sent for _, sent in kept) if is_math else ()

    @property
    def watched(self) -> tuple[WatchedStatistic, ...]:
        """The metrics that the alarm watches: a single metric, or all metrics of an expression."""
        if self.metric_name:
            metric = MetricIdentity.model_construct(
                namespace=self.namespace, metric_name=self.metric_name, dimensions=self.dimensions
            )
            return (WatchedStatistic(metric, self.extended_statistic or self.statistic or "Average"),)
        queries = (each.metric_stat for each in self.metrics if each.metric_stat is not None)
        return tuple(WatchedStatistic(each.metric, each.stat) for each in queries)


class _CompositeAlarm(Pascal):
    alarm_name: str
    alarm_rule: str = ""
    state_value: str = ""
    state_reason: str = ""

    @property
    def alarm(self) -> CloudWatchAlarm:
        """The alarm with the names of its alarms."""
        return CloudWatchAlarm(
            self.alarm_name, self.state_value, self.state_reason, (), children=(*find_child_alarms(self.alarm_rule),)
        )


class DescribedAlarms(Pascal):
    """The response of DescribeAlarms."""

    metric_alarms: tuple[_MetricAlarm, ...] = ()
    composite_alarms: tuple[_CompositeAlarm, ...] = ()
