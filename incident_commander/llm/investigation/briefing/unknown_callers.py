"""Finds the hosts from which a service is called, although the call graph has no caller there."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import HostState
from incident_commander.diagnosis.call_graph import CallGraph


def find_unknown_callers(hosts: Sequence[HostState], graph: CallGraph) -> dict[ServiceName, set[str]]:
    """Return those hosts for each service. A short connection shows its client's host, but not its process."""
    host_at: dict[str, HostState] = {}
    for host in hosts:
        host_at |= dict.fromkeys(host.report.addresses if host.report else (), host)
    unknown: dict[ServiceName, set[str]] = defaultdict(set)
    for host in hosts:
        for service, client in _list_client_hosts(host, host_at):
            if set(graph.callers.get(service, ())).isdisjoint(name for _, name in client.services):
                unknown[service].add(client.component)
    return unknown


def _list_client_hosts(host: HostState, host_at: Mapping[str, HostState]) -> Iterator[tuple[ServiceName, HostState]]:
    for listener in host.report.listeners if host.report else ():
        service = host.service_named(listener.service)
        for client in map(host_at.get, listener.recent_clients):
            if service and client and client.name != host.name:
                yield service, client
