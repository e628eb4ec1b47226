"""Turns definitions.toml into a dashboard and alarms, in a format that both CloudWatch and CloudFormation accept."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Annotated, NamedTuple

from pydantic import BeforeValidator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

NAMESPACE = "IncidentCommander"
PERIOD_SECONDS = 300


@dataclass(frozen=True, slots=True)
class MetricOrigin:
    """The namespace and dimensions of a group of metrics."""

    namespace: str
    dimensions: Mapping[str, str]

    def format_dimensions(self) -> list[dict[str, str]]:
        """The dimensions in the format of the CloudWatch API."""
        return [{"Name": name, "Value": value} for name, value in sorted(self.dimensions.items())]


def build_own_metric_sources(installation: str) -> dict[str, MetricOrigin]:
    """Return the sources of the metrics that the leader publishes. Real and demo incidents have separate series."""
    named = {"Installation": installation}
    by_environment = {each: MetricOrigin(NAMESPACE, named | {"Environment": each}) for each in ("live", "practice")}
    return {"own": MetricOrigin(NAMESPACE, named), **by_environment}


def build_cloudwatch_dashboard(sources: Mapping[str, MetricOrigin], region: str) -> dict[str, object]:
    """Return the dashboard body. A chart is included only if its source is in `sources`."""

    def line(metric: _Metric) -> list[object]:
        source = sources[metric.source]
        dimensions = [part for pair in source.dimensions.items() for part in pair]
        return [source.namespace, metric.name, *dimensions, {"stat": metric.statistic}]

    charts = (
        {"title": title, "region": region, "period": PERIOD_SECONDS, "metrics": [line(each) for each in metrics]}
        for title, metrics in _definitions().charts.items()
        if all(each.source in sources for each in metrics)
    )
    return {"widgets": [{"type": "metric", "width": 8, "height": 6, "properties": chart} for chart in charts]}


def build_cloudwatch_alarms(sources: Mapping[str, MetricOrigin]) -> dict[str, dict[str, object]]:
    """Return the properties of each alarm whose source is in `sources`, keyed by the alarm's short name."""
    return {
        name: {
            "AlarmDescription": alarm.description,
            "Namespace": source.namespace,
            "MetricName": alarm.metric.name,
            "Dimensions": source.format_dimensions(),
            "Statistic": alarm.metric.statistic,
            "Period": PERIOD_SECONDS,
            "EvaluationPeriods": alarm.periods,
            "Threshold": alarm.threshold,
            "ComparisonOperator": "LessThanThreshold" if alarm.below else "GreaterThanThreshold",
            # What has stopped reports nothing.
            "TreatMissingData": "breaching" if alarm.below else "notBreaching",
        }
        for name, alarm in _definitions().alarms.items()
        if (source := sources.get(alarm.metric.source))
    }


class _Metric(NamedTuple):
    source: str
    name: str
    statistic: str


_Written = Annotated[_Metric, BeforeValidator(lambda text: text.split())]


class _Alarm(Value):
    metric: _Written
    description: str
    threshold: float = 0
    below: bool = False
    periods: int = 1


class _Definitions(Value):
    charts: dict[str, tuple[_Written, ...]]
    alarms: dict[str, _Alarm]


@cache
def _definitions() -> _Definitions:
    return load_toml(Path(__file__).with_suffix(".toml"), _Definitions)
