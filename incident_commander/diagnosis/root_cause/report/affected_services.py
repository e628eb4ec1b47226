"""Finds the services that an incident affects, other than the service in which it started."""

import re

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.anomalies.deviations import Deviation, find_significant_deviations
from incident_commander.diagnosis.call_graph import CallGraph, find_service_names_in_text
from incident_commander.diagnosis.logs.patterns import TemplatePattern
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.meaning.metric_kinds import NO_TROUBLE

from ..resources import SIMULTANEOUS_SECONDS

_PLATFORM_COMPONENT = re.compile(
    r"^(kubelet|kube-[\w-]+|node-controller|cluster-autoscaler|coredns|etcd|karpenter|scheduler|systemd|kernel|"
    r"chronyd|ntpd|[\w-]+-events|replicaset-controller|deployment-controller|event-exporter|cloudwatch|monitoring|"
    r"alertmanager|prometheus)$"
)
_MIN_DEVIATION_SCORE = 0.3
"""The score, in [0, 1], at which a deviation marks its service as affected. A lower value would list noisy services."""
_MIN_LOG_GROWTH_FACTOR = 3
"""How many times more frequent than usual an error message must be, so that routine errors do not count."""


def find_affected_services(
    origin: ServiceName,
    since: float,
    telemetry: Observations,
    patterns: tuple[TemplatePattern, ...],
    graph: CallGraph,
) -> tuple[ServiceName, ...]:
    """Return the services that have shown symptoms since `since` (epoch seconds), nearest to the origin first.

    A symptom is an abnormal metric, an error log that mentions another service, or a failed call.
    """
    with_abnormal_metrics = {
        d.series.service for d in find_significant_deviations(telemetry) if _shows_impact(d, since)
    }
    with_failed_calls = {span.service for span in telemetry.traces if span.error and span.start.timestamp() >= since}
    with_symptoms = with_abnormal_metrics | with_failed_calls | _logging_errors_about_others(telemetry, patterns)
    affected = {name for name in with_symptoms if name != origin and not is_machine(name, telemetry)}

    connected = (*graph.dependents(origin), *graph.dependencies(origin))
    positions = {name: position for position, name in enumerate(connected)}
    return tuple(sorted(affected, key=lambda name: (positions.get(name, len(positions)), name)))


def is_machine(service: ServiceName, telemetry: Observations) -> bool:
    """Return whether a name refers to a machine or a platform component rather than a deployed service."""
    if any(change.kind == "deploy" and change.service == service for change in telemetry.changes):
        return False
    if _PLATFORM_COMPONENT.match(service):
        return True
    metrics = [series.metric for series in telemetry.metrics if series.service == service]
    return bool(metrics) and all(split_metric_name(metric)[:1] == ("node",) for metric in metrics)


def _shows_impact(deviation: Deviation, since: float) -> bool:
    """Return whether a deviation is a clear problem that began with the incident."""
    meaning = deviation.meaning
    if not deviation.harmful or meaning.kind in NO_TROUBLE:
        return False
    if meaning.kind == "saturation" and meaning.resource in ("cpu", "memory") and deviation.capacity is None:
        return False  # Without a known limit, higher usage only shows that the service is busier.
    return deviation.score >= _MIN_DEVIATION_SCORE and deviation.onset >= since - SIMULTANEOUS_SECONDS


def _logging_errors_about_others(telemetry: Observations, patterns: tuple[TemplatePattern, ...]) -> set[ServiceName]:
    """Return the services whose new or more frequent errors mention another service."""
    errors = [(pattern.service, pattern.example) for pattern in patterns]
    for summary in telemetry.log_summaries:
        if summary.bad and summary.count >= _MIN_LOG_GROWTH_FACTOR * max(1, summary.usual):
            errors.append((summary.service, summary.template))
    names = {series.service for series in telemetry.metrics} | {record.service for record in telemetry.logs}
    return {service for service, message in errors if set(find_service_names_in_text(message, names)) - {service}}
