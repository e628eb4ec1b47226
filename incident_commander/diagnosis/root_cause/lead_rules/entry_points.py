"""Finds where requests enter the system, and the services directly behind those entry points."""

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.meaning.lexicon import MetricKind
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning


def find_edge_services(telemetry: Observations, graph: CallGraph) -> tuple[ServiceName, ...]:
    """Return the services at which requests enter the system.

    These are the topology's edge services. If there are none, the services that have metrics about their clients are
    used. The last fallback is the services that have no callers.
    """
    declared = {service.name for service in telemetry.topology.services if service.kind == "edge"}
    without_callers = {service for service in graph.callees if not graph.callers.get(service)}
    return tuple(sorted(declared or _services_measuring("clients", telemetry) or without_callers))


def find_services_behind_edge(edge: ServiceName, telemetry: Observations, graph: CallGraph) -> tuple[ServiceName, ...]:
    """Return the services that an edge service calls.

    Without a call graph, return all other services that have traffic.
    """
    if graph.callees:
        return tuple(sorted(graph.callees.get(edge, frozenset())))
    return tuple(sorted(_services_measuring("traffic", telemetry) - {edge}))


def _services_measuring(kind: MetricKind, telemetry: Observations) -> set[ServiceName]:
    return {
        series.service for series in telemetry.metrics if infer_metric_meaning(series.metric, series.unit).kind == kind
    }
