"""Adds the machines, services, addresses and calls that the host probes report to a topology.

Everything that is added is an inference, so it never widens a right. No known service or machine is renamed.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ..base import ServiceName
from ..hosts import HostConnection, HostService, HostState
from ..telemetry import Topology
from .draft import STORES, TopologyDraft
from .host_evidence import Unit, find_other_names, match_units_to_services
from .host_machines import LOOPBACK, add_host_machines, extract_address_host
from .host_programs import has_role, remove_unit_instance, sanitise_reported_name
from .host_sockets import FarEnd, HostNetwork, ReportingHost
from .hosts import WEB_PORTS, Address
from .joining import AliasEvidence, Basis

MAX_ADDRESSES_PER_SERVICE = 60
"""How many addresses the hosts add to a service. This is enough for the hosts that one diagnosis reads."""
MAX_PORTS_PER_SERVICE = 4
MAX_NEW_SERVICES_PER_HOST = 150
"""This is enough for a host full of containers, and keeps one host from flooding the topology."""


@dataclass(frozen=True, slots=True)
class HostsInTopology:
    """A topology with what the hosts report.

    Attributes:
        hosts: Each listed host by its name, with `machine`, `services` and `other_names` filled in.
        host_at: The listed host that has each name or address, in lower case.
        reached: For each service, the listed hosts on which it connects to a program that is not known.
    """

    topology: Topology
    hosts: Mapping[str, HostState]
    host_at: Mapping[str, str]
    reached: Mapping[ServiceName, Sequence[str]]


def add_hosts_to_topology(topology: Topology, hosts: Sequence[HostState]) -> HostsInTopology:
    """Return a topology with the listed hosts, and with what their reports say about services and calls."""
    draft = TopologyDraft(topology)
    identities = add_host_machines(draft, hosts)
    reporting = (ReportingHost(each.name, identities[each.name], each.report) for each in hosts if each.report)
    network = HostNetwork(identities, reporting)
    services = match_units_to_services(draft, network)
    sole_members = _list_sole_members(network)
    services |= {member: services[unit] for unit, member in sole_members.items() if unit in services}
    services |= _add_new_services(draft, network, {*services, *sole_members})
    services |= {unit: services[member] for unit, member in sole_members.items() if member in services}
    on_host: dict[str, list[tuple[str, ServiceName]]] = defaultdict(list)
    for (host, unit), service in services.items():
        on_host[host].append((unit, service))
        reason = f"The probe on {host} reports it as {sanitise_reported_name(unit)}."
        draft.place(service, identities[host].machine, reason)
        for key in network.reporting[host].software.get(unit, ())[:1]:
            draft.set_program(service, key, reason)
    draft.join(_addresses(network, services))
    calls = _Calls(draft, network, services)
    _connect_probed_addresses(draft, network, services)
    other_names = find_other_names(draft, network, services)
    for other, service in other_names.items():
        if not draft.depends_on(service, other):
            draft.add_call(other, service, f"A host probe shows that {other} and {service} are the same program.")
    _set_kinds(draft, network, services, frozenset(each.name for each in topology.services))
    named = {}
    for state in hosts:
        own = tuple(on_host[state.name])
        others = tuple(pair for pair in other_names.items() if pair[1] in dict(own).values())
        names = {"machine": identities[state.name].machine, "services": own, "other_names": others}
        named[state.name] = state.updated(names)
    return HostsInTopology(draft.topology(), named, network.host_at, calls.reached)


def _list_sole_members(network: HostNetwork) -> dict[Unit, Unit]:
    """Return the listed services that are only another name for one service, such as a container's program."""
    sole_members = {}
    for host in network.reporting.values():
        names = {service.name for service in host.services}
        for service in host.services:
            is_only_a_name = not host.ports_of(service) and not has_role(service.name, "system")
            if len(service.members) == 1 and service.members[0] in names and is_only_a_name:
                sole_members[host.name, service.name] = host.name, service.members[0]
    return sole_members


def _add_new_services(draft: TopologyDraft, network: HostNetwork, known: Collection[Unit]) -> dict[Unit, ServiceName]:
    """Add the services that only the host probes know. A unit that runs on several hosts becomes one service."""
    earlier = frozenset(draft.services)
    host_of_machine = {each.machine.lower(): host for host, each in network.identities.items()}
    added: dict[Unit, ServiceName] = {}
    for host in network.reporting.values():
        new = [each for each in host.services if (host.name, each.name) not in known and _is_service(host, each)]
        for each in new[:MAX_NEW_SERVICES_PER_HOST]:
            name = _name_of(host, each)
            is_another_host = host_of_machine.get(name.lower(), host.name) != host.name
            if is_another_host or draft.find_service(name) in earlier:
                name = f"{name}-{sanitise_reported_name(host.identity.machine)}"
            if not name or draft.find_service(name) in earlier:
                continue
            if service := draft.add_service(name, f"The probe on {host.name} reports it."):
                added[host.name, each.name] = service
    return added


def _is_service(host: ReportingHost, service: HostService) -> bool:
    """Return whether a unit or a process is a lasting part of the system, unlike a script or a routine job."""
    if service.kind == "process":
        is_stray_copy = service.name.endswith(" (process)")
        return bool(host.ports_of(service) or host.software[service.name]) and not is_stray_copy
    if service.kind == "job":
        return service.is_listed or service.state == "failed" or service.name in host.connections
    return True


def _name_of(host: ReportingHost, service: HostService) -> str:
    """Return the name for a new service. The numbered instances of a unit are one service."""
    ports = host.ports_of(service)
    if service.kind == "process" and ports and has_role(service.name, "runtimes"):
        return sanitise_reported_name(f"{service.name}-{ports[0]}")
    name = host.shorten_name(service)
    template, _, instance = name.partition("@")
    siblings = sum(remove_unit_instance(each.name) == template and "@" in each.name for each in host.services)
    return sanitise_reported_name(template if instance.isdigit() or siblings == 1 else name)


def _addresses(network: HostNetwork, services: Mapping[Unit, ServiceName]) -> Iterator[AliasEvidence]:
    """Yield the addresses of the services, by which other services' logs refer to them."""
    counts: Counter[ServiceName] = Counter()
    for host in network.reporting.values():
        for each in host.services:
            if (service := services.get((host.name, each.name))) is None:
                continue
            sockets = _sockets_to_record(host, each)[: max(0, MAX_ADDRESSES_PER_SERVICE - counts[service])]
            counts[service] += len(sockets)
            for socket in sockets:
                yield AliasEvidence(Basis.ADDRESS, socket, service, f"The probe on {host.name} reports this port.")


def _sockets_to_record(host: ReportingHost, service: HostService) -> list[str]:
    """Return one address for each port, because a draft knows a machine's other names, except on a web port."""
    ports = host.host_ports_of(service)[:MAX_PORTS_PER_SERVICE]
    reachable = [each for each in map(Address.of, host.sockets_of(service)) if each.port in ports]
    machine = host.identity.machine.lower()
    sockets = [each.socket for each in reachable if each.host == machine or each.port in WEB_PORTS]
    local_ports = set(ports) - {each.port for each in reachable}
    return list(dict.fromkeys((*sockets, *(f"{LOOPBACK}:{port}" for port in sorted(local_ports)))))


class _Calls:
    """Adds the calls that the hosts' connections show to a draft. A missing connection proves nothing.

    Attributes:
        reached: See `HostsInTopology`.
    """

    def __init__(self, draft: TopologyDraft, network: HostNetwork, services: Mapping[Unit, ServiceName]) -> None:
        self._draft, self._network, self._services = draft, network, services
        self._observed: set[tuple[ServiceName, ServiceName]] = set()
        self.reached: dict[ServiceName, list[str]] = defaultdict(list)
        for host in network.reporting.values():
            for each in host.report.connections:
                if caller := services.get((host.name, each.service)):
                    self._add_observed(host, caller, each)
        for host in network.reporting.values():
            self._add_closed(host)

    def _add_observed(self, host: ReportingHost, caller: ServiceName, connection: HostConnection) -> None:
        socket = f"{extract_address_host(connection.address)}:{connection.port}"
        reason = f"The probe on {host.name} has seen it connect to {socket}."
        end = self._network.far_end(host, connection)
        if end.service or end.host == host.name:
            callee = self._services.get(end)
        else:
            callee = self._draft.service_at(socket, "" if end.host else reason)
        if end.host and not end.service:
            self.reached[caller].append(end.host)
        if callee and (caller, callee) not in self._observed:
            self._observed.add((caller, callee))
            self._draft.add_call(caller, callee, reason)

    def _add_closed(self, host: ReportingHost) -> None:
        """Assume the caller of connections that were seen only after they had closed, if only one can be meant."""
        own = {self._services.get((host.name, each.name)) for each in host.services} - {None}
        for end in self._list_unowned_ends(host):
            if (callee := self._services.get(end)) is None:
                continue
            callers = [name for name in own if name and self._may_call(name, callee)]
            if len(callers) == 1 and not self._draft.depends_on(callee, callers[0]):
                reason = f"Something on {host.name} connects to {callee}, and no other service there is likely to."
                self._draft.add_call(callers[0], callee, reason, assumed=True)

    def _list_unowned_ends(self, host: ReportingHost) -> list[FarEnd]:
        """Return what a host connects to through no known process. Either end may have recorded the connection."""
        owned, closed = set(), []
        for connection in host.report.connections:
            end = self._network.far_end(host, connection), connection.port
            if connection.service:
                owned.add(end)
            else:
                closed.append(end)
        served = self._network.servers_by_client.get(host.name, ())
        return [end for end, port in (*closed, *served) if (end, port) not in owned]

    def _may_call(self, caller: ServiceName, callee: ServiceName) -> bool:
        """Rule out a data store as the caller, and a web server as the caller of a data store."""
        own_kind, other_kind = (self._draft.services[name].kind for name in (caller, callee))
        return caller != callee and own_kind not in STORES and not (own_kind == "edge" and other_kind in STORES)


def _connect_probed_addresses(draft: TopologyDraft, network: HostNetwork, services: Mapping[Unit, ServiceName]) -> None:
    """Let a service that is known only by an address, such as a probed port, depend on the program behind it."""
    running = set(services.values())
    for host in network.reporting.values():
        for each in host.services:
            listener = services.get((host.name, each.name))
            for socket in host.sockets_of(each):
                probed = draft.find_service(socket)
                if listener and probed and probed not in running and not draft.depends_on(listener, probed):
                    draft.add_call(probed, listener, f"The probe on {host.name} shows that {listener} serves {socket}.")


def _set_kinds(
    draft: TopologyDraft, network: HostNetwork, services: Mapping[Unit, ServiceName], earlier: frozenset[ServiceName]
) -> None:
    """Give a new service that calls others a kind: an API if it listens on a port, and a worker if it does not."""
    callers = {caller for caller, _ in draft.calls}
    for (host, unit), service in services.items():
        if service in earlier or service not in callers:
            continue
        if network.reporting[host].listeners.get(unit):
            draft.set_kind(service, "api", "It listens on a port, and calls other services.")
        else:
            draft.set_kind(service, "worker", "It calls other services, and listens on no port.")
