"""Describes the CloudWatch metrics that a model has asked for."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.aws.lookups.ports import MetricsFound
from incident_commander.core.aws.lookups.results import CloudWatchMetric, LookupFindings
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.words import format_rounded_amount
from incident_commander.llm.investigation.briefing.metric_lines import (
    LEAD_SECONDS,
    describe_series_levels,
    measure_series_change,
)

MAX_KEPT_METRICS = 8
"""The number of metrics, largest change first, whose values are stored so that they can be evidence for a fix."""
_MAX_PLOTTED_METRICS, _PLOTTED_POINTS = 3, 15
_MAX_EXAMPLES = 8
_NO_MATCH = (
    "No metric matches. Names are case-sensitive, and CloudWatch lists only metrics with data in the last two weeks. "
    "Omit `metric` or `dimensions` to see what exists."
)


def build_metric_findings(found: MetricsFound, onset: datetime) -> LookupFindings:
    """Compare each metric before and since the onset, largest change first. If they were not read, list them."""
    notes = ["CloudWatch has more than was read. Select fewer metrics."] if found.has_more else []
    if not found.metrics:
        return LookupFindings(notes=(_NO_MATCH,))
    if not found.are_read:
        notes.append(f"{len(found.metrics)} metrics match, which is too many to read. Select some of those below.")
        return LookupFindings(records=tuple(_catalogue(found.metrics)), notes=tuple(notes))
    measured = [metric for metric in found.metrics if metric.points]
    measured.sort(key=lambda metric: -_change(_series(metric), onset))
    records = [
        f"{_name(metric)} {metric.statistic}: {describe_series_levels(_series(metric), onset)}" for metric in measured
    ]
    if len(measured) <= _MAX_PLOTTED_METRICS:
        records += map(_course, measured)
    records += (f"{_name(metric)}: no values in this range." for metric in found.metrics if not metric.points)
    notes.append(f"The period is {found.period_seconds} seconds, and the newest one may be incomplete.")
    return LookupFindings(records=tuple(records), notes=tuple(notes), metrics=tuple(measured[:MAX_KEPT_METRICS]))


def _change(series: MetricSeries, onset: datetime) -> float:
    """Return how much a series changed at the onset or just before it. An error count may begin only then."""
    return max(
        measure_series_change(series, onset), measure_series_change(series, onset - timedelta(seconds=LEAD_SECONDS))
    )


def _catalogue(metrics: Sequence[CloudWatchMetric]) -> Iterator[str]:
    """Yield a line for each namespace and set of dimensions, with its metrics and some of its resources."""
    groups = group_by(metrics, lambda metric: (metric.namespace, tuple(sorted(metric.dimensions))))
    for (namespace, _), group in sorted(groups.items()):
        names = sorted({metric.name for metric in group})
        resources = sorted({_dimensions(metric) for metric in group})
        more = f" and {len(resources) - _MAX_EXAMPLES} more" if len(resources) > _MAX_EXAMPLES else ""
        yield f"{namespace}, with the metrics {', '.join(names)} for {' '.join(resources[:_MAX_EXAMPLES])}{more}"


def _course(metric: CloudWatchMetric) -> str:
    series = _series(metric)
    parts = np.array_split(np.arange(series.values.size), min(_PLOTTED_POINTS, series.values.size))
    means = ((convert_epoch_to_utc(series.timestamps[part[0]]), float(series.values[part].mean())) for part in parts)
    is_within_a_day = series.timestamps[-1] - series.timestamps[0] < timedelta(days=1).total_seconds()
    clock = "%H:%M" if is_within_a_day else "%m-%d %H:%M"
    values = ", ".join(f"{at:{clock}} {format_rounded_amount(mean, '')}" for at, mean in means)
    return f"{_name(metric)} over time, as means: {values}"


def _name(metric: CloudWatchMetric) -> str:
    return f"{metric.namespace} {metric.name} {_dimensions(metric)}"


def _dimensions(metric: CloudWatchMetric) -> str:
    return "{" + " ".join(f"{name}={value}" for name, value in sorted(metric.dimensions.items())) + "}"


def _series(metric: CloudWatchMetric) -> MetricSeries:
    timestamps, values = np.array(metric.points, dtype=np.float64).T
    # With a reach, a large value is never taken for a date.
    return MetricSeries(ServiceName(""), metric.name, "", timestamps, values, reach=1.0)
