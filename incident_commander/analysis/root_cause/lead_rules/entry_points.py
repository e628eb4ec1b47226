"""Finds where requests enter the system, and the services directly behind those entry points."""

from ....domain.base import ServiceName
from ....domain.telemetry import Observations
from ...call_graph import CallGraph
from ...meaning.metric_kinds import meaning_of


def edges(observations: Observations, graph: CallGraph) -> tuple[ServiceName, ...]:
    """Return the services at which requests enter the system.

    These are the topology's edge services. If there are none, the services that have metrics about their clients are
    used. The last fallback is the services that have no callers.
    """
    named = {service.name for service in observations.topology.services if service.kind == "edge"}
    counting = {s.service for s in observations.metrics if meaning_of(s.metric, s.unit).kind == "clients"}
    first = {service for service in graph.callees if not graph.callers.get(service)}
    return tuple(sorted(named or counting or first))


def behind(edge: ServiceName, observations: Observations, graph: CallGraph) -> tuple[ServiceName, ...]:
    """Return the services that an edge service calls.

    Without a call graph, return all other services that have traffic.
    """
    if graph.callees:
        return tuple(sorted(graph.callees.get(edge, frozenset())))
    asked = {s.service for s in observations.metrics if meaning_of(s.metric, s.unit).kind == "traffic"}
    return tuple(sorted(asked - {edge}))
