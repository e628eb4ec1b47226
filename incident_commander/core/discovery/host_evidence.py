"""Finds the evidence that a unit or a process on a host is a service that the topology already knows."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ..base import ServiceName
from ..hosts import HostService
from ..utilities.grouping import group_pairs
from .draft import TopologyDraft
from .host_machines import LOOPBACK
from .host_programs import has_role, remove_unit_instance
from .host_sockets import HostNetwork, ReportingHost
from .hosts import WEB_PORTS, Address
from .joining import AliasEvidence, Basis, map_to_main_names
from .programs import find_programs_by_port, get_program

MIN_SERVICES_OF_MONITORING_HOST = 3
"""A host without a host probe at which this many services are scraped may run only their exporters."""
MIN_PLACES_OF_LARGE_SERVICE = 20
"""Discovery records at most this many addresses of a service, so such a service may run on other hosts too."""

Unit = tuple[str, str]
"""The name of a listed host, and the name of a service on it."""


def match_units_to_services(draft: TopologyDraft, network: HostNetwork) -> dict[Unit, ServiceName]:
    """Return the service of the topology that each unit is. A host cannot claim a service that runs elsewhere."""
    places = _Places(draft, network)
    hosts = network.reporting.values()
    local = _find_joined_services(
        draft, (each for host in hosts for each in _local_evidence(draft, network, host, places))
    )
    unplaced = places.find_unplaced_services(set(local.values()))
    remote = _find_joined_services(draft, (each for host in hosts for each in _remote_evidence(draft, host, unplaced)))
    joined = remote | local
    units = ((host.name, each.name) for host in hosts for each in host.report.services)
    return {unit: joined[key] for unit in units if (key := _key(*unit)) in joined}


def find_other_names(
    draft: TopologyDraft, network: HostNetwork, services: Mapping[Unit, ServiceName]
) -> dict[ServiceName, ServiceName]:
    """Return the services that are only another view of a unit's process, each with the service of that unit.

    For example, one program may be known both from its exporter and from a probed port. A proxy serves the addresses of
    other programs, and so does any server on a web port.
    """
    by_key = {_key(*unit): name for unit, name in services.items() if draft.services[name].kind != "edge"}
    views = (view for host in network.reporting.values() for view in _list_views(draft, network, host))
    owners = group_pairs((view.name, by_key.get(view.alias)) for view in views if view.name)
    others = owners.keys() - set(services.values())
    return {ServiceName(name): own[0] for name in sorted(others) if len(set(own := owners[name])) == 1 and own[0]}


def _list_views(draft: TopologyDraft, network: HostNetwork, host: ReportingHost) -> Iterator[AliasEvidence]:
    """Yield each service whose exporter watches a unit, or whose address a unit serves."""
    for unit in host.report.services:
        if has_role(unit.name, "monitoring"):
            yield from _watched_by(draft, network, host, unit)
    for unit in host.services:
        sockets = (socket for socket in host.sockets_of(unit) if Address.of(socket).port not in WEB_PORTS)
        for name in filter(None, map(draft.find_service, sockets)):
            if _may_be(draft, host.software[unit.name], name):
                yield _evidence(Basis.ADDRESS, host.name, unit.name, [name])


class _Places:
    """Where the topology says that its services are."""

    def __init__(self, draft: TopologyDraft, network: HostNetwork) -> None:
        self._draft, self._network = draft, network
        self._hosts = {name: draft.hosts_of(name) for name in draft.services}
        self._stated = {each.name for each in draft.topology().established().services if each.runs_on}
        self._services_at: dict[str, set[ServiceName]] = defaultdict(set)
        for name, hosts in self._hosts.items():
            for host in hosts:
                self._services_at[host].add(name)

    def services_on(self, host: ReportingHost) -> set[ServiceName]:
        """Return the services that are known at one of a host's names."""
        return {service for name in host.identity.names for service in self._services_at.get(name, ())}

    def find_unplaced_services(self, found_on_hosts: set[ServiceName]) -> set[ServiceName]:
        """Return the services that may run on a host at which the topology does not know them."""

        def is_placed(name: ServiceName) -> bool:
            if name in self._stated:
                return True
            if len(self._hosts[name]) >= MIN_PLACES_OF_LARGE_SERVICE:
                return False
            return name in found_on_hosts or any(map(self._runs_its_services, self._hosts[name]))

        return {name for name in self._hosts if not is_placed(name)}

    def _runs_its_services(self, host: str) -> bool:
        """Return whether the services that are known at an address can be taken to run there, without a report."""
        if listed := self._network.host_at.get(host):
            return listed not in self._network.reporting
        address = Address(host)
        may_be_any_host = host == LOOPBACK or (address.name and not self._draft.machine_of(address))
        return not may_be_any_host and len(self._services_at[host]) < MIN_SERVICES_OF_MONITORING_HOST


def _local_evidence(
    draft: TopologyDraft, network: HostNetwork, host: ReportingHost, places: _Places
) -> Iterator[AliasEvidence]:
    """Yield the evidence about the services that the topology knows on a host."""
    here = places.services_on(host)
    for each in host.report.services:
        if has_role(each.name, "monitoring"):
            yield from _watched_by(draft, network, host, each)
        if each.name in here:  # Even plumbing counts, because a team's own service may be called invoice-exporter.
            yield _evidence(Basis.UNIT, host.name, each.name, [each.name])
    for each in host.services:
        yield _evidence(Basis.UNIT, host.name, each.name, here.intersection(_named_like(draft, host, each)))
        at_sockets = filter(None, map(draft.find_service, host.sockets_of(each)))
        fitting = (name for name in at_sockets if _may_be(draft, host.software[each.name], name))
        yield _evidence(Basis.ADDRESS, host.name, each.name, fitting)
    yield from _only_instances(draft, host, here)


def _remote_evidence(draft: TopologyDraft, host: ReportingHost, unplaced: set[ServiceName]) -> Iterator[AliasEvidence]:
    """Yield the evidence about the services whose hosts the topology does not know."""
    for each in host.services:
        yield _evidence(Basis.NAME, host.name, each.name, unplaced.intersection(_named_like(draft, host, each)))
    yield from _only_instances(draft, host, unplaced)


def _watched_by(
    draft: TopologyDraft, network: HostNetwork, host: ReportingHost, exporter: HostService
) -> Iterator[AliasEvidence]:
    """Yield the evidence that the one program to which an exporter connects is the service that it is scraped as."""
    scraped_as = set(filter(None, map(draft.find_service, host.sockets_of(exporter))))
    far_ends = {network.far_end(host, each) for each in host.connections.get(exporter.name, ())}
    software = {
        end: network.reporting[end.host].software[end.service]
        for end in far_ends
        if end.service and end.service in network.reporting[end.host].software
    }
    for name in scraped_as:
        watched = [end for end, keys in software.items() if _may_be(draft, keys, name)]
        if len(watched) == 1:
            yield _evidence(Basis.EXPORTER, watched[0].host, watched[0].service, [name])


def _only_instances(draft: TopologyDraft, host: ReportingHost, candidates: set[ServiceName]) -> Iterator[AliasEvidence]:
    """Yield the evidence for each unit that is the only instance of its software on a host."""
    servers = Counter(key for each in host.services if host.ports_of(each) for key in host.software[each.name])
    for each in host.services:
        ports = host.ports_of(each)
        own_count = 1 if ports else 0
        by_port = [key for port in ports for key in find_programs_by_port(port)]
        keys = [key for key in host.software[each.name] or by_port if servers[key] <= own_count]
        yield _evidence(Basis.ONLY_INSTANCE, host.name, each.name, candidates.intersection(draft.running(keys)))


def _named_like(draft: TopologyDraft, host: ReportingHost, service: HostService) -> list[ServiceName]:
    """Return the service that has a unit's name, or else that of a program which no other unit on the host runs."""
    programs = [
        name for name in service.programs[:1] if host.units_running[name] == 1 and not has_role(name, "runtimes")
    ]
    own = host.shorten_name(service)
    container = service.handle if service.container_id and not service.user else ""
    names = filter(None, (own, own.replace("@", "-"), remove_unit_instance(own), container, *programs))
    return list(filter(None, map(draft.find_service, names)))[:1]


def _may_be(draft: TopologyDraft, software: Sequence[str], service: ServiceName) -> bool:
    """Return whether nothing speaks against some software being a service. A probe may know only the protocol."""
    known = draft.services[service].program
    return not software or not known or any(known in (key, *get_program(key).offers) for key in software)


def _evidence(basis: Basis, host: str, unit: str, services: Iterable[str]) -> AliasEvidence:
    """Return the evidence for the only one of some services. If there are several, it leads nowhere."""
    candidates = set(services)
    name = candidates.pop() if len(candidates) == 1 else ""
    return AliasEvidence(basis, _key(host, unit), name, f"It runs on {host} as {unit}.")


def _find_joined_services(draft: TopologyDraft, evidence: Iterable[AliasEvidence]) -> dict[str, ServiceName]:
    return {key: service for key, name in map_to_main_names(evidence).items() if (service := draft.find_service(name))}


def _key(host: str, unit: str) -> str:
    return f"{unit} on {host}".lower()
