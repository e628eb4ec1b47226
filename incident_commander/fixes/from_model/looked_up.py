"""Turns the CloudWatch metrics that a model has looked up into series of the services that they measure."""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from incident_commander.core.aws.lookups.results import CloudWatchMetric
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, Observations
from incident_commander.diagnosis.meaning.lexicon import split_metric_name

_PERCENT_WORDS = ("utilization", "percent", "percentage")
"""The last words of a metric that is a percentage. CloudWatch does not return the unit with the values."""


def add_looked_up_metrics(telemetry: Observations) -> Observations:
    """Return the telemetry with the metrics that a model has looked up.

    They join a service's standard metrics only if it has some. Otherwise, one normal metric of the model's choice would
    make the service count as healthy.
    """
    measured = {series.service for series in telemetry.metrics}
    looked_up = list(_looked_up_series(telemetry))
    return replace(
        telemetry,
        metrics=(*telemetry.metrics, *(series for series in looked_up if series.service in measured)),
        discovered=(*telemetry.discovered, *(series for series in looked_up if series.service not in measured)),
    )


def _looked_up_series(telemetry: Observations) -> Iterator[MetricSeries]:
    """Yield each looked-up metric that belongs to exactly one service. The model has no say in which one that is."""
    metrics = (metric for lookup in telemetry.aws_lookups for metric in lookup.findings.metrics)
    for metric in metrics:
        owners = _owners(metric, telemetry)
        points = [point for point in metric.points if point[0] >= telemetry.window.start.timestamp()]
        if len(owners) == 1 and points:
            timestamps, values = np.array(points, dtype=np.float64).T
            words = split_metric_name(f"{metric.namespace.removeprefix('AWS/')} {metric.name}")
            unit = "percent" if words and words[-1] in _PERCENT_WORDS else ""
            description = f"{metric.name} of {metric.namespace} in CloudWatch."
            yield MetricSeries(owners.pop(), "_".join(words), unit, timestamps, values, help=description)


def _owners(metric: CloudWatchMetric, telemetry: Observations) -> set[ServiceName]:
    """Return the services of the resources that a metric's dimensions name."""
    names = set(metric.dimensions.values())
    resources = (resource for account in telemetry.accounts for resource in account.resources)
    return {resource.service for resource in resources if resource.service and names & {resource.name, resource.id}}
