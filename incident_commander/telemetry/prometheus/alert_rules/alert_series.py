"""Searches a rule's results for the series that triggered an alert, and finds the threshold that was crossed."""

import operator
from collections.abc import Callable, Mapping, Sequence
from typing import Literal

import numpy as np

from incident_commander.core.telemetry import FloatArray

from ..client import RangeSeries

Direction = Literal["above", "below"]

COMPARISONS: dict[str, Callable[[float, float], bool]] = {
    ">": operator.gt,
    ">=": operator.ge,
    "<": operator.lt,
    "<=": operator.le,
    "==": operator.eq,
    "!=": operator.ne,
}
_OF_AN_INSTANCE = frozenset(
    {"instance", "pod", "pod_name", "kubernetes_pod_name", "pod_template_hash", "controller_revision_hash", "uid"}
    | {"id", "container_id", "image", "name", "node", "pid", "task_id", "service_instance_id", "version"}
)
"""Labels that change when a process is restarted, moved or deployed again."""


def find_alert_series(
    results: Sequence[RangeSeries], labels: Mapping[str, str], fired_at: float, is_high_bad: bool
) -> RangeSeries | None:
    """Return the series that matches an alert's labels, or None if no series matches.

    If the alert's instance was replaced, the series is extended with the samples of the instances that replaced it.

    Args:
        labels: The alert's labels that came from the series. A label is compared only if both the alert and the series
            have it.
        is_high_bad: Whether high values are bad. If several series match, the series with the worst value is chosen.
    """
    sign = 1.0 if is_high_bad else -1.0
    results = [each for each in results if each.values.size]
    fitting = [each for each in results if not _differing(each, labels)]
    if not fitting:
        return None
    own = max(
        fitting, key=lambda each: (len(each.labels.keys() & labels.keys()), sign * find_nearest_value(each, fired_at))
    )
    later: dict[float, float] = {}
    for each in results:
        # An instance that was already there when the alert fired is a peer, and may have a problem of its own.
        if each.timestamps[0] > fired_at and _differing(each, own.labels) <= _OF_AN_INSTANCE:
            after = each.timestamps > own.timestamps[-1]
            for at, value in zip(each.timestamps[after].tolist(), each.values[after].tolist(), strict=True):
                later[at] = sign * max(sign * value, sign * later.get(at, value))
    times = sorted(later)
    return RangeSeries(own.labels, np.append(own.timestamps, times), np.append(own.values, [later[at] for at in times]))


def find_nearest_value(series: RangeSeries, at: float) -> float:
    """Return the value of the sample that is nearest to a time."""
    return float(series.values[np.argmin(np.abs(series.timestamps - at))])


def fill_missing_with_zeros(series: RangeSeries, times: FloatArray) -> RangeSeries:
    """Return the series with a zero added at each of the given times that has no sample."""
    missing = times[~np.isin(np.round(times), np.round(series.timestamps))]
    every = np.append(series.timestamps, missing)
    order = np.argsort(every)
    return RangeSeries(series.labels, every[order], np.append(series.values, np.zeros(missing.size))[order])


def find_crossed_threshold(
    series: RangeSeries, limits: Sequence[tuple[str, float]], fired_at: float
) -> tuple[float, Direction]:
    """Return the threshold that a series crossed to trigger its alert, and whether the alert fires above or below it.

    Args:
        limits: One or more (comparison, threshold) pairs. If the series does not show which one was crossed, the first
            is used.
    """
    before, then = series.values[series.timestamps <= fired_at], find_nearest_value(series, fired_at)
    sides = [(limit, _side(comparison, limit, before, then)) for comparison, limit in limits]

    def evidence(side: tuple[float, Direction]) -> tuple[int, bool]:
        limit, sign = side[0], 1.0 if side[1] == "above" else -1.0
        return int(np.sum(sign * before < sign * limit)), bool(sign * then > sign * series.values[0])

    return max(sides, key=evidence)


def _side(comparison: str, limit: float, before: FloatArray, then: float) -> Direction:
    if comparison == "!=":
        return "above" if then > limit else "below"
    if comparison == "==":
        other = before[before != limit]
        return "below" if (np.median(other) > limit if other.size else limit == 0) else "above"
    return "above" if ">" in comparison else "below"


def _differing(series: RangeSeries, labels: Mapping[str, str]) -> set[str]:
    return {name for name, value in series.labels.items() if labels.get(name, value) != value}
