"""Finds the lasting increases in failure rate and latency that began around a group of releases."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

import numpy as np
import numpy.typing as npt

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.diagnosis.call_graph import CallGraph

from .cohorts import DeployedRelease
from .comparison import MIN_LASTING_MINUTES
from .measures import EPSILON, MINUTE, MeasureKind, ReleaseMeasure, Thresholds, find_release_measure

WINDOW_MINUTES = 6
"""The length of the beginning, or of the end, of a regression. It is long enough that one odd sample does not count."""
_ADDED_FAILURE_RATE = Thresholds(normal=0.005, conclusive=0.05)
"""The thresholds for an increase in the share of requests that fail."""
_ADDED_LATENCY_MS = Thresholds(normal=8.0, conclusive=100.0)
"""The thresholds for an increase in latency. They keep a very fast service from counting when it doubles."""
_LATENCY_RATIO = Thresholds(normal=1.5, conclusive=4.0)
"""The thresholds for the factor by which latency grew. They keep a slow service's usual variation from counting."""
_HIGH_QUANTILE = 0.75
"""The quantile of the baseline that counts as high but normal."""
_MIN_RATIO_TO_MEDIAN = 2.0
"""A sample is abnormal only above this multiple of the baseline's median."""
_MIN_RATIO_TO_HIGH = 1.5
"""A sample is abnormal only above this multiple of the baseline's high value, which allows for a noisy metric."""
_MIN_LASTING_SHARE = 0.52
"""The share of abnormal samples above which a regression is lasting. It is just over half, so a tie does not count."""
_CONCLUSIVE_SHARE = 0.75
"""The share of abnormal samples at which a regression gets its full size."""
_MIN_RISE_DIVISOR = 3
"""A regression starts when it reaches a third of its rise, because a small blip before a step is not its start."""


@dataclass(frozen=True, slots=True)
class Regression:
    """A lasting increase in the failure rate or latency of requests.

    Attributes:
        observer: The service whose metric shows the increase.
        last_good, onset: The times of the last normal and first abnormal sample, in seconds since the epoch.
        threshold: The value above which a sample is abnormal.
        size: How clear the increase is, in [0, 1].
    """

    observer: ServiceName
    measure: ReleaseMeasure
    last_good: float
    onset: float
    before: float
    after: float
    threshold: float
    size: float

    @property
    def service(self) -> ServiceName:
        """The service that receives the requests."""
        return self.measure.callee or self.observer


def find_release_regressions(
    releases: Sequence[DeployedRelease], metrics: tuple[MetricSeries, ...], graph: CallGraph
) -> tuple[Regression, ...]:
    """Return the regressions that began around the releases, except those that a dependency explains."""
    regressions = []
    for series, regression in _all_regressions(metrics, releases[0].minutes, releases[0].began):
        callee = graph.callee_in(series) or regression.measure.callee
        regressions.append(replace(regression, measure=replace(regression.measure, callee=callee)))
    return tuple(each for each in regressions if not _is_explained_by_dependency(each, regressions, graph))


def _is_explained_by_dependency(regression: Regression, others: list[Regression], graph: CallGraph) -> bool:
    dependencies = frozenset(graph.dependencies(regression.service))
    for other in others:
        if other.service in dependencies and _can_cause(other, regression):
            is_circular = regression.service in graph.dependencies(other.service)
            if not is_circular:
                return True
    return False


def _can_cause(cause: Regression, effect: Regression) -> bool:
    """Return whether one regression is of the right kind, early enough and large enough to cause another."""
    if cause.measure.kind not in (effect.measure.kind, "failures"):
        return False
    return cause.last_good <= effect.onset and cause.size >= effect.size / 2


@lru_cache(maxsize=2)
def _all_regressions(
    metrics: tuple[MetricSeries, ...], minutes: range, began: float
) -> tuple[tuple[MetricSeries, Regression], ...]:
    """Return every increase since shortly before the first release.

    The result is cached, because all agents need it.
    """
    results = ((series, _regression_in(series, minutes, began)) for series in metrics)
    return tuple((series, regression) for series, regression in results if regression is not None)


def _regression_in(series: MetricSeries, minutes: range, began: float) -> Regression | None:
    measure = find_release_measure([series])
    if measure is None or not measure.is_of_requests:
        return None
    by_minute = measure.by_minute(series, minutes)
    has_sample = ~np.isnan(by_minute)
    values = by_minute[has_sample]
    times = MINUTE * np.array(minutes)[has_sample]
    baseline = values[times <= began]
    if baseline.size < MIN_LASTING_MINUTES:
        return None

    median, high = map(float, np.quantile(baseline, (0.5, _HIGH_QUANTILE)))
    threshold = _abnormal_threshold(measure.kind, median, high)
    start = _start_index(values, median, threshold)
    is_abnormal = values[start:] > threshold
    if start == 0 or not _is_ongoing(measure.kind, is_abnormal):
        return None
    after = float(np.median(values[start:][is_abnormal]))
    size = _size(measure.kind, high, after) * _persistence(is_abnormal)
    if size <= 0:
        return None
    return Regression(
        observer=series.service,
        measure=measure,
        last_good=float(times[start - 1]),
        onset=float(times[start]),
        before=median,
        after=after,
        threshold=threshold,
        size=size,
    )


def _abnormal_threshold(kind: MeasureKind, median: float, high: float) -> float:
    increase = _ADDED_FAILURE_RATE if kind == "failures" else _ADDED_LATENCY_MS
    return max(_MIN_RATIO_TO_MEDIAN * median, _MIN_RATIO_TO_HIGH * high, median + increase.normal)


def _start_index(values: FloatArray, baseline: float, threshold: float) -> int:
    """Return the index after which most values exceed `threshold`, or 0 if there is none.

    This uses a CUSUM (Page 1954), summed backwards from the last sample.
    """
    excess_from_here = np.cumsum((values > threshold)[::-1] - _MIN_LASTING_SHARE)[::-1]
    start = int(excess_from_here.argmax())
    if excess_from_here[start] <= 0:
        return 0
    beginning = values[start : start + WINDOW_MINUTES]
    rise = float(np.median(beginning)) - baseline
    has_risen = beginning > max(threshold, baseline + rise / _MIN_RISE_DIVISOR)
    return start + int(has_risen.argmax())


def _is_ongoing(kind: MeasureKind, is_abnormal: npt.NDArray[np.bool_]) -> bool:
    if kind == "failures":
        return bool(is_abnormal[-WINDOW_MINUTES:].any())
    # Latency that is normal again came from instances that were warming up.
    latest = is_abnormal[-MIN_LASTING_MINUTES:]
    return bool(latest.sum() > latest.size / 2)


def _size(kind: MeasureKind, high: float, after: float) -> float:
    """Score an increase from the baseline's high value, in [0, 1]."""
    if kind == "failures":
        return _ADDED_FAILURE_RATE.strength(after - high)
    return min(_ADDED_LATENCY_MS.strength(after - high), _LATENCY_RATIO.strength(after / max(high, EPSILON)))


def _persistence(is_abnormal: npt.NDArray[np.bool_]) -> float:
    """Score how long and steady an increase is, up to 1. Replacing an instance can disturb a minute or two."""
    duration = min(1.0, (int(is_abnormal.sum()) - 1) / MIN_LASTING_MINUTES)
    steadiness = min(1.0, float(is_abnormal.mean()) / _CONCLUSIVE_SHARE)
    return duration * steadiness
