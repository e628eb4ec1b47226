"""Builds the call graph of the services from the topology, traces and logs."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.mentions import find_call_targets
from incident_commander.core.telemetry import MetricSeries, Observations, Span


@dataclass(frozen=True, slots=True)
class CallGraph:
    """The direct calls between services. The graph may contain cycles and disconnected parts.

    Attributes:
        guessed: The (caller, callee) pairs that follow only from a mention in a log. They are leads, not known calls.
    """

    callees: dict[ServiceName, frozenset[ServiceName]]
    callers: dict[ServiceName, frozenset[ServiceName]]
    guessed: frozenset[tuple[ServiceName, ServiceName]] = frozenset()

    def dependents(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return all services that depend on `service` directly or indirectly, nearest first."""
        return find_reachable_services(service, self.callers)

    def dependencies(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return all direct and indirect dependencies of `service`, nearest first."""
        return find_reachable_services(service, self.callees)

    def is_only_guessed(self, services: Iterable[ServiceName], dependency: ServiceName) -> bool:
        """Return whether calls lead from any of `services` to a dependency, but every such path has a guessed call."""
        shown = {
            caller: frozenset(each for each in callees if (caller, each) not in self.guessed)
            for caller, callees in self.callees.items()
        }
        callers = [name for name in services if dependency in (name, *self.dependencies(name))]
        return bool(callers) and not any(
            dependency in (name, *find_reachable_services(name, shown)) for name in callers
        )

    def callee_in(self, series: MetricSeries) -> ServiceName | None:
        """Return the dependency that a client-side metric measures, if its name or labels identify it unambiguously."""
        name, _, labels = series.metric.lower().partition("{")
        words = {*re.split(r"[^a-z0-9-]+", name), *re.findall(r'="(?:https?://)?([\w-]+)[".:]', labels)}
        named = [callee for callee in self.callees.get(series.service, ()) if callee.lower() in words]
        return named[0] if len(named) == 1 else None


def build_call_graph(observations: Observations) -> CallGraph:
    """Build the call graph from the topology and traces.

    If there is no topology, also use service names in log lines. Neither traces nor logs add a call that a person has
    ruled out.
    """
    ruled_out = set(observations.topology.not_calls)
    edges = set(observations.topology.calls) | (set(find_span_edges(observations.traces)) - ruled_out)
    guessed: set[tuple[ServiceName, ServiceName]] = set()
    if not observations.topology.calls:
        logged = _log_edges(observations)
        guessed = {edge for edge, is_shown in logged.items() if not is_shown} - edges
        edges |= logged.keys() - ruled_out
        edges = {(caller, callee) for caller, callee in edges if (callee, caller) not in edges or caller < callee}
    callees: dict[ServiceName, set[ServiceName]] = {}
    callers: dict[ServiceName, set[ServiceName]] = {}
    for caller, callee in edges:
        if caller != callee:
            callees.setdefault(caller, set()).add(callee)
            callers.setdefault(callee, set()).add(caller)
    return CallGraph(
        {service: frozenset(others) for service, others in callees.items()},
        {service: frozenset(others) for service, others in callers.items()},
        frozenset(guessed & edges),
    )


def find_span_edges(spans: Iterable[Span]) -> Iterable[tuple[ServiceName, ServiceName]]:
    """Yield (caller, callee) for every span whose parent is known and belongs to another service."""
    by_id = {(span.trace_id, span.span_id): span for span in spans}
    for span in by_id.values():
        parent = by_id.get((span.trace_id, span.parent_id)) if span.parent_id is not None else None
        if parent is not None and parent.service != span.service:
            yield parent.service, span.service


def find_service_names_in_text(text: str, names: Iterable[ServiceName]) -> tuple[ServiceName, ...]:
    """Return the service names that a text contains as whole words or as host names, in alphabetical order."""
    words = frozenset(re.findall(r"[A-Za-z0-9_.-]+", text))
    stripped = frozenset(word.strip(".-_") for word in words)
    hosts = frozenset(word.partition(".")[0] for word in stripped if word.count(".") >= 2)
    return tuple(sorted(name for name in names if name in stripped or name in hosts))


def find_reachable_services[Name: str](start: Name, neighbours: Mapping[Name, frozenset[Name]]) -> tuple[Name, ...]:
    """Return every other service that is reachable from `start`, nearest first."""
    seen = {start}
    order: list[Name] = []
    layer = [start]
    while layer:
        layer = sorted({other for service in layer for other in neighbours.get(service, frozenset())} - seen)
        seen.update(layer)
        order.extend(layer)
    return tuple(order)


def _log_edges(observations: Observations) -> dict[tuple[ServiceName, ServiceName], bool]:
    """Return (caller, callee) for every other service that a service mentions in a warning or an error.

    An alias counts like the name. The value says whether any line names the callee as the target of a call.
    """
    names = {series.service for series in observations.metrics} | {log.service for log in observations.logs}
    observed = (each for each in observations.topology.services if each.name in names)
    aliases = {alias: each.name for each in observed for alias in each.aliases}
    service_of = aliases | {name: name for name in names}
    errors = {(log.service, log.message) for log in observations.logs if log.level in ("WARN", "ERROR", "FATAL")}
    edges: dict[tuple[ServiceName, ServiceName], bool] = {}
    for caller, message in errors:
        for word in find_service_names_in_text(message, map(ServiceName, service_of)):
            if (callee := service_of[word]) != caller:
                edges[caller, callee] = edges.get((caller, callee)) or word.lower() in find_call_targets(message)
    return edges
