"""Chooses how to read a CloudWatch metric that no file defines. ListMetrics gives only its name."""

from incident_commander.core.aws.cloudwatch_names import help_text
from incident_commander.diagnosis.meaning import Measure
from incident_commander.diagnosis.meaning.conditions import measure_of_bare_name, statistic_of

from .listing import WantedStatistic
from .readings import MetricDefinition, Unit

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


def definition_for(name: str) -> MetricDefinition:
    """Return the statistic and the unit for a metric. A count of events is converted to a rate."""
    measure = measure_of_bare_name(name)
    statistic = _STATISTICS[statistic_of(measure)]
    is_count = statistic == "Sum"
    unit = "per_second" if is_count else _unit(measure)
    return MetricDefinition(name=name, stat=statistic, metric="discovered", unit=unit, rate=is_count)


def help_for(statistic: WantedStatistic) -> str:
    """Return the help text for a metric that is read as `definition_for` says."""
    return help_text(statistic.metric.metric_name, statistic.metric.namespace, _PHRASES[statistic.reading.stat])


def _unit(measure: Measure) -> Unit:
    return next((unit for word, unit in _UNITS.items() if word in measure.words), "")
