"""Chooses how to read a CloudWatch metric that no file defines. ListMetrics gives only its name."""

from incident_commander.core.aws.cloudwatch_names import build_cloudwatch_help
from incident_commander.diagnosis.meaning import Measure
from incident_commander.diagnosis.meaning.conditions import choose_metric_statistic, infer_measure_from_name

from .listing import WantedStatistic
from .readings import CloudWatchMetricDefinition, Unit

_STATISTICS = {"total": "Sum", "lowest": "Minimum", "highest": "Maximum", "mean": "Average"}
_PHRASES = {"Sum": "per second", "Minimum": "at its lowest", "Maximum": "at its highest", "Average": "on average"}
_UNITS: dict[str, Unit] = {
    "utilization": "percent",
    "percentage": "percent",
    "percent": "percent",
    "milliseconds": "ms",
    "millis": "ms",
    "bytes": "bytes",
}


def infer_metric_definition(name: str) -> CloudWatchMetricDefinition:
    """Return the statistic and the unit for a metric. A count of events is converted to a rate."""
    measure = infer_measure_from_name(name)
    statistic = _STATISTICS[choose_metric_statistic(measure)]
    is_count = statistic == "Sum"
    unit = "per_second" if is_count else _unit(measure)
    return CloudWatchMetricDefinition(name=name, stat=statistic, metric="discovered", unit=unit, rate=is_count)


def describe_statistic(statistic: WantedStatistic) -> str:
    """Return the help text for a metric that is read as `infer_metric_definition` says."""
    return build_cloudwatch_help(
        statistic.metric.metric_name, statistic.metric.namespace, _PHRASES[statistic.reading.stat]
    )


def _unit(measure: Measure) -> Unit:
    return next((unit for word, unit in _UNITS.items() if word in measure.words), "")
