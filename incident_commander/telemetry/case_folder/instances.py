"""Combines the series of a service's instances when metrics.csv has an `instance` column."""

import re
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from incident_commander.core.telemetry import Change, MetricSeries
from incident_commander.core.utilities.grouping import group_by

_ADDS_UP = re.compile(r"(^|[_.])(total|count|requests|errors|throughput|request_rate)$", re.IGNORECASE)
"""A pattern for metrics that count events. They are summed across instances. Other metrics are averaged."""


def combine_series_by_service(
    series: Sequence[MetricSeries], changes: Sequence[Change] = ()
) -> tuple[tuple[MetricSeries, ...], tuple[MetricSeries, ...]]:
    """Return one series for each service and metric, and the per-instance series of services with several instances.

    A row without an instance gives the value for the whole service. If there are no such rows, that value is computed
    from the instances. If a service has a change with rollout steps, its per-instance series are returned even if it
    has only one instance, because the replacement instance might be missing from the data.
    """
    released = {change.service for change in changes if change.steps}
    groups = group_by(series, lambda each: (each.service, each.metric))
    whole: list[MetricSeries] = []
    instances: list[MetricSeries] = []
    for group in groups.values():
        named = [each for each in group if each.instance]
        whole.append(next((each for each in group if not each.instance), None) or _combine_instances(named))
        instances.extend(named if len(named) > 1 or group[0].service in released else ())
    return tuple(whole), tuple(instances)


def _combine_instances(instances: Sequence[MetricSeries]) -> MetricSeries:
    """Sum or average the values of the instances at each time. The instances need not have the same timestamps."""
    first = replace(instances[0], instance="")
    if len(instances) == 1:
        return first
    steps = np.concatenate([np.diff(each.timestamps) for each in instances])
    step = float(np.median(steps)) if steps.size else 1.0
    times = np.unique(np.concatenate([each.timestamps for each in instances]))
    times = times[np.unique(np.round((times - times[0]) / step), return_index=True)[1]]
    total, present = np.zeros(times.size), np.zeros(times.size)
    for each in instances:
        exists = (times > each.timestamps[0] - step) & (times < each.timestamps[-1] + step)
        total += np.where(exists, np.interp(times, each.timestamps, each.values), 0.0)
        present += exists
    adds_up = first.unit == "per_second" or _ADDS_UP.search(first.metric)
    return replace(first, timestamps=times, values=total if adds_up else total / np.maximum(present, 1.0))
