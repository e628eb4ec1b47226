"""Finds the host and the program at the far end of a connection that a host reports."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import cached_property
from typing import NamedTuple

from ..hosts import HostConnection, HostReport, HostService, Listener
from ..utilities.grouping import group_by
from .host_machines import LOOPBACK, HostIdentity, extract_address_host
from .host_programs import identify_service_software, is_plumbing, remove_unit_instance

_ANY_ADDRESS = ("0.0.0.0", "::")


class ReportingHost:
    """A listed host together with its report.

    Attributes:
        listeners: The listeners of each of the report's services. A port of the host belongs to the service that had
            it last.
        software: The keys of the well-known software that each service is.
        units_running: For each program, the number of services whose main program it is.
    """

    def __init__(self, name: str, identity: HostIdentity, report: HostReport) -> None:
        self.name, self.identity, self.report = name, identity, report
        self._on_port: dict[tuple[str, int], dict[str, Listener]] = defaultdict(dict)
        self.listeners: dict[str, list[Listener]] = defaultdict(list)
        for listener in sorted(report.listeners, key=lambda listener: listener.last_seen):
            if listener.is_internal:
                self.listeners[listener.service].append(listener)
            else:
                self._on_port[listener.protocol, listener.port][_bound_host(listener)] = listener
        for each in (listener for bound in self._on_port.values() for listener in bound.values()):
            self.listeners[each.service].append(each)
        self.connections = group_by(report.connections, lambda connection: connection.service)
        self.services = [each for each in report.services if not is_plumbing(each)]
        self.software = {
            each.name: identify_service_software(each, listens=bool(self.ports_of(each))) for each in self.services
        }
        self.units_running = Counter(name for each in report.services for name in each.programs[:1])
        self.own_addresses = {LOOPBACK, *map(extract_address_host, report.addresses)}

    def ports_of(self, service: HostService) -> list[int]:
        """Return the ports that a service listens on, the lowest first."""
        return sorted({each.port for each in self.listeners.get(service.name, ())})

    def host_ports_of(self, service: HostService) -> list[int]:
        """Return the ports of a service without those that are only in its container, the lowest first."""
        return sorted({listener.port for listener in self.listeners.get(service.name, ()) if not listener.is_internal})

    def shorten_name(self, service: HostService) -> str:
        """Return a service's name without its user's, unless that would make it look like another service here."""
        name = service.name.removesuffix(f"@{service.user}") if service.user else service.name
        rivals = (other for other in self.services if other.user != service.user)
        if service.user and any(remove_unit_instance(other.name) == remove_unit_instance(name) for other in rivals):
            return service.name.replace("@", "-")
        return name

    def sockets_of(self, service: HostService) -> list[str]:
        """Return each `host:port` at which a service can be reached, under all names of this host."""
        return [f"{host}:{each.port}" for each in self.listeners.get(service.name, ()) for host in self._hosts_of(each)]

    def listening_at(self, connection: HostConnection) -> str:
        """Return the service of this host that a connection reaches, or an empty string."""
        bound = self._on_port.get((connection.protocol, connection.port), {})
        listener = bound.get(extract_address_host(connection.address)) or bound.get("")
        return listener.service if listener else ""

    def _hosts_of(self, listener: Listener) -> list[str]:
        if listener.is_internal:
            return []
        bound = _bound_host(listener)
        if bound == LOOPBACK:
            return [LOOPBACK] if LOOPBACK in self.identity.names else []
        return sorted(self.identity.names)


class FarEnd(NamedTuple):
    """The listed host that a connection reaches, and the service there. Each is empty if it is unknown."""

    host: str = ""
    service: str = ""


class HostNetwork:
    """The listed hosts, by their addresses."""

    def __init__(self, identities: dict[str, HostIdentity], reporting: Iterable[ReportingHost]) -> None:
        self.identities = identities
        self.reporting = {each.name: each for each in reporting}
        self.host_at = {address: host for host, identity in identities.items() for address in identity.names}

    @cached_property
    def servers_by_client(self) -> dict[str, list[tuple[FarEnd, int]]]:
        """For each host, the services and ports on other hosts that report it as a recent client."""
        servers: dict[str, list[tuple[FarEnd, int]]] = defaultdict(list)
        for host in self.reporting.values():
            for listener in host.report.listeners:
                clients = {self.host_at.get(extract_address_host(address), "") for address in listener.recent_clients}
                for client in clients - {"", host.name}:
                    servers[client].append((FarEnd(host.name, listener.service), listener.port))
        return servers

    def far_end(self, host: ReportingHost, connection: HostConnection) -> FarEnd:
        """Return where one of a host's connections leads."""
        if connection.peer_service:
            return FarEnd(host.name, connection.peer_service)
        address = extract_address_host(connection.address)
        name = host.name if address == LOOPBACK else self.host_at.get(address, "")
        if not name and address in host.own_addresses:
            name = host.name
        other = self.reporting.get(name)
        return FarEnd(name, other.listening_at(connection) if other else "")


def _bound_host(listener: Listener) -> str:
    """Return the only address on which a listener accepts connections, or an empty string if it accepts any."""
    return "" if listener.address in _ANY_ADDRESS else extract_address_host(listener.address)
