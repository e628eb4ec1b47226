"""Chooses the services to collect detailed telemetry for, based on the basic metrics of all services."""

from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations

from ..anomalies.deviations import find_significant_deviations
from ..call_graph import CallGraph, build_call_graph
from ..meaning.metric_kinds import NO_TROUBLE
from .incident_reading import IncidentReading

MAX_SUSPECTS = 24
"""The number of services whose detailed telemetry is collected. Each one adds queries while responders are waiting."""
_LOAD_OBSERVATIONS = ("demand", "scans", "slow_query", "locked", "busy")


def select_leading_suspects(telemetry: Observations) -> tuple[ServiceName, ...]:
    """Return the services to collect detailed telemetry for, in order of priority.

    The order is: the alerting services, the first abnormal dependency, recently deployed dependencies, the other
    abnormal dependencies, the consumers of affected queues, and everything else that an affected service depends on.
    If any of these may have calls that are not known, the remaining services follow.
    """
    graph = build_call_graph(telemetry)
    topology = telemetry.topology
    alerting = [alert.service for alert in telemetry.alerts if alert.service is not None]
    dependencies = {name for service in alerting for name in graph.dependencies(service)}
    abnormal = _abnormal_services(telemetry)
    if dependencies:
        abnormal = [name for name in abnormal if name in dependencies]
    deployed = [name for name in _deployed_services(telemetry) if name in dependencies or name in abnormal]

    # Many services become abnormal in a large outage, and must not crowd out the releases that may be the cause.
    suspects = [*alerting, *abnormal[:1], *deployed, *abnormal]
    suspects += _connected_services([*alerting, *abnormal], telemetry, graph)
    if not suspects or not topology.services_with_known_calls().issuperset(suspects):
        suspects += [service.name for service in topology.services]
    return tuple(dict.fromkeys(suspects))[:MAX_SUSPECTS]


def find_busier_services(telemetry: Observations) -> list[ServiceName]:
    """Return the services whose load or use of a resource has risen, which routine work could explain."""
    reading = IncidentReading(replace(telemetry, logs=(), traces=(), clusters=(), accounts=()))
    with_more_load = [each.source for each in reading.observations if each.kind in _LOAD_OBSERVATIONS]
    with_more_usage = [d.series.service for d in reading.abnormal if d.meaning.kind == "saturation"]
    return list(dict.fromkeys((*with_more_usage, *with_more_load)))


def _abnormal_services(telemetry: Observations) -> list[ServiceName]:
    """Return the service of each ongoing problem in the metrics, most important first."""
    return [
        d.series.service
        for d in find_significant_deviations(telemetry)
        if d.harmful_now and d.meaning.kind not in NO_TROUBLE
    ]


def _deployed_services(telemetry: Observations) -> list[ServiceName]:
    """Return the service of each deployment, latest first."""
    deployments = (change for change in reversed(telemetry.changes) if change.kind == "deploy")
    return [change.service for change in deployments if change.service is not None]


def _connected_services(failing: list[ServiceName], telemetry: Observations, graph: CallGraph) -> list[ServiceName]:
    """Return the clients of failing queues, then the direct dependencies, then all other connected services."""
    connected: list[ServiceName] = []
    for service in failing:
        if telemetry.topology.kind_of(service) == "queue":
            connected += sorted(graph.callers.get(service, ()))
    for service in reversed(failing):
        connected += sorted(graph.callees.get(service, ()))
    for service in failing:
        connected += [*graph.dependencies(service), *graph.dependents(service)]
    return connected
