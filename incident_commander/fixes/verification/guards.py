"""Defines the safety checks (guards), which watch the metrics that an action must not make worse."""

import math
from collections.abc import Iterable
from statistics import median
from typing import Literal

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Check
from incident_commander.core.telemetry import MetricSeries, Observations
from incident_commander.diagnosis.anomalies.deviations import clean_series
from incident_commander.diagnosis.call_graph import find_reachable_services
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning

from .samples import compute_current_value, extend_period_for_samples, select_samples_between
from .timing import GUARD_SECONDS, HOLD_SECONDS

MAX_GUARDS = 2
"""The maximum number of safety checks. Each further one could fail by chance and roll back a fix that worked."""
_MIN_INSTANCE_SHARE = 0.5
"""The share of the instances that must keep running. A rolling update takes some of them away for a while."""
_MAX_LATENCY_FACTOR = 2.0
"""The factor by which latency may rise. New instances are slower until their caches are warm."""
_MAX_ERROR_FACTOR = 1.5
"""The factor by which an error ratio may rise, because it fluctuates during an incident."""
_TOLERATED_ERROR_RISE = 0.02
"""The share of requests by which errors may always rise, because a ratio near zero leaves no room for noise."""
_MIN_FAILING_SHARE = 0.05
"""A service that fails this share of its requests has a problem, however long it has done so. Many rules alert here."""


def build_action_guards(target: ServiceName, telemetry: Observations) -> tuple[Check, ...]:
    """Return the safety checks for an action, which normally watch the edge services.

    If the edge services have no suitable metrics, the checks watch the action's target. If the target also has no
    suitable metrics, the checks watch the services that the edge services call.
    """
    topology = telemetry.topology
    edges = list_guarded_edges(target, telemetry)
    behind_edges = sorted({callee for edge in edges for callee in topology.callees(edge)})
    guards = (
        _request_guards_of_all(edges, telemetry)
        or build_request_guards(target, telemetry)
        or _replica_guards(target, telemetry)
        or _request_guards_of_all(behind_edges, telemetry)
    )
    return tuple(guards[:MAX_GUARDS])


def list_guarded_edges(target: ServiceName, telemetry: Observations) -> list[ServiceName]:
    """Return the edge services that are the target or depend on it, the target first. If none is known, return all."""
    topology = telemetry.topology
    edges = sorted(service.name for service in topology.services if service.kind == "edge")
    callers = {callee: frozenset(topology.callers(callee)) for _, callee in topology.calls}
    exposed = dict.fromkeys((target, *sorted(find_reachable_services(target, callers))))
    return [name for name in exposed if name in edges] or edges


def build_request_guards(service: ServiceName, telemetry: Observations) -> list[Check]:
    """Return safety checks for a service's error ratios, or for its latency if it has no error ratio."""
    metrics = [series for series in telemetry.metrics if series.service == service]
    error_ratios = [series for series in metrics if _is_error_ratio(series)]
    latencies = [series for series in metrics if infer_metric_meaning(series.metric, series.unit).kind == "latency"]
    guards = []
    for series in error_ratios or sorted(latencies, key=lambda each: each.metric):
        current = compute_current_value(series, telemetry.window.end)
        if current is not None:
            guards.append(_guard(series, "below", current))
    return guards


def build_error_guards(service: ServiceName, telemetry: Observations) -> list[Check]:
    """Return safety checks for those of a service's error ratios that are still being reported and can get worse."""
    recently = telemetry.window.end.timestamp() - HOLD_SECONDS
    own = (series for series in telemetry.metrics if series.service == service and _is_error_ratio(series))
    current = (series for series in own if select_samples_between(series, recently, math.inf))
    highest = {series.metric: _compute_full_scale(series) for series in current}
    guards = build_request_guards(service, telemetry)
    return [guard for guard in guards if guard.metric in highest and guard.threshold < highest[guard.metric]]


def build_instance_guards(service: ServiceName, telemetry: Observations) -> list[Check]:
    """Return safety checks for the number of a service's instances, if any are running."""
    guards = []
    for series in telemetry.metrics:
        if (series.service, series.metric) != (service, "instances"):
            continue
        if count := compute_current_value(series, telemetry.window.end):
            guards.append(_guard(series, "above", count))
    return guards


def compute_guard_threshold(series: MetricSeries, before: float) -> float:
    """Return the threshold of a safety check, given the metric's value before the action."""
    if series.metric == "instances":
        return _MIN_INSTANCE_SHARE * before
    if not _is_error_ratio(series):
        return float(f"{_MAX_LATENCY_FACTOR * before:.4g}")
    full_scale = _compute_full_scale(series)
    tolerated = max(_MAX_ERROR_FACTOR * before, before + _TOLERATED_ERROR_RISE * full_scale)
    return float(f"{min(tolerated, full_scale):.4g}")


def was_already_failing(series: MetricSeries, before: float, began: float) -> bool:
    """Return whether a guarded metric's value before an action was much worse than usual, or a high error ratio.

    Args:
        began: The start of the action, in seconds since the epoch.
    """
    has_many_errors = _is_error_ratio(series) and before >= _MIN_FAILING_SHARE * _compute_full_scale(series)
    earlier = [sample.value for sample in select_samples_between(series, -math.inf, began)]
    return has_many_errors or (bool(earlier) and before > compute_guard_threshold(series, median(earlier)))


def is_total_failure(series: MetricSeries) -> bool:
    """Return whether a metric is an error ratio whose last sample says that nearly every request fails."""
    return _is_error_ratio(series) and series.values[-1] >= (1 - _TOLERATED_ERROR_RISE) * _compute_full_scale(series)


def _compute_full_scale(series: MetricSeries) -> float:
    """Return the value that an error ratio has if every request fails."""
    _, values = clean_series(series.timestamps, series.values)
    return infer_metric_meaning(series.metric, series.unit).capacity(series.unit, float(values.max())) or 1.0


def _request_guards_of_all(services: Iterable[ServiceName], telemetry: Observations) -> list[Check]:
    return [guard for service in services for guard in build_request_guards(service, telemetry)]


def _replica_guards(service: ServiceName, telemetry: Observations) -> list[Check]:
    """Return a safety check of the ready replicas, for a workload without request metrics."""
    metrics = {series.metric: series for series in telemetry.metrics if series.service == service}
    ready = compute_current_value(metrics.get("instances"), telemetry.window.end)
    # Without the second metric, instances may be targets that are scraped, which says nothing about their health.
    if ready is None or "unavailable_replicas" not in metrics:
        return []
    return [_guard(metrics["instances"], "above", ready)]


def _guard(series: MetricSeries, direction: Literal["above", "below"], current: float) -> Check:
    return Check(
        service=series.service,
        metric=series.metric,
        direction=direction,
        threshold=compute_guard_threshold(series, current),
        deadline_seconds=extend_period_for_samples(series, GUARD_SECONDS),
        hold_seconds=HOLD_SECONDS,
        guard=True,
    )


def _is_error_ratio(series: MetricSeries) -> bool:
    meaning = infer_metric_meaning(series.metric, series.unit)
    return meaning.kind == "errors" and meaning.share
