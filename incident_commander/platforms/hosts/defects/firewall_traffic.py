"""Lists the packets that the services of a host need to get through its firewall."""

import ipaddress
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import HostState, Listener

from .firewall_rules import Address, Packet, covers_address, parse_address_range
from .firewall_ruleset import FirewallRuleset
from .view import HostView

_CLIENT_PORT = 45_678
"""Stands for the ports that Linux gives to clients."""
_MAX_IDLE_TIME = timedelta(hours=1)
"""A connection that was last seen longer before a change is no longer needed."""
_MAX_ADDRESSES_OF_ONE_PEER = 256
"""A rule about a larger private network is usually meant for forged addresses."""
_MAX_PEERS_PER_PORT = 30
_PRIVATE_NETWORKS = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")
_LOOPBACK = (ipaddress.ip_address("127.0.0.1"), ipaddress.ip_address("::1"))
_ARRIVING, _LEAVING = ("ingress", "prerouting", "input"), ("output", "postrouting")
_FORWARDED = ("forward", "postrouting")

Peer = tuple[Address, ...]
"""The addresses of another host. Empty for anybody on the internet."""
_ANYBODY: Peer = ()


class _Client(NamedTuple):
    """A peer that connects to a port. See `ServicePacket` for `is_doubtful`."""

    peer: Peer
    is_doubtful: bool = False


class ServicePacket(NamedTuple):
    """A packet that a service needs.

    Attributes:
        peer, port: The other end of its connection, and the port that the connection is made to.
        is_call: Whether the service is the client of that connection.
        is_doubtful: Whether its other end is a private address that is not among the service's known clients.
    """

    service: ServiceName
    packet: Packet
    peer: Peer
    port: int
    is_call: bool = False
    is_doubtful: bool = False


def list_flows(
    view: HostView, ruleset: FirewallRuleset, named_sources: Sequence[str], since: datetime
) -> list[ServicePacket]:
    """Return the packets to and from the ports that services listen on or connect to.

    Args:
        named_sources: The addresses and networks in a change. Those that may belong to the system count as clients.
    """
    flows: list[ServicePacket] = []
    for listener in (listener for listener in view.report.listeners if not listener.is_internal):
        if listener.last_seen >= since and (service := view.state.service_named(listener.service)):
            for peer, is_doubtful in _list_clients(view, listener, service, named_sources)[:_MAX_PEERS_PER_PORT]:
                packets = _list_served_packets(view, ruleset, listener, peer)
                flows += (ServicePacket(service, packet, peer, listener.port, False, is_doubtful) for packet in packets)
    # The calls of a container leave from an address and a bridge that the report does not have.
    containers = {service.name for service in view.report.services if service.container_id}
    for call in (call for call in view.report.connections if call.service not in containers):
        service, peer = view.state.service_named(call.service), _parse_addresses([call.address])
        if service and peer and call.last_seen >= since - _MAX_IDLE_TIME:
            request = _build_packet(view, call.protocol, _own_addresses(view), peer, call.port, is_arriving=False)
            flows += (ServicePacket(service, sent, peer, call.port, True) for sent in (request, _build_reply(request)))
    return list(dict.fromkeys(flows))


def list_known_addresses(view: HostView) -> Peer:
    """Return the addresses of the system's hosts, and those that this host usually talks to."""
    texts = [call.address for call in view.report.connections]
    texts += (address for address, _ in (view.report.firewall.usual_clients if view.report.firewall else ()))
    for host in view.telemetry.hosts:
        texts += (*host.aliases, *(host.report.addresses if host.report else ()))
    return _parse_addresses(texts)


def find_peer_hosts(peer: Peer, view: HostView) -> list[HostState]:
    """Return the hosts of the system that have one of a peer's addresses."""
    if _is_local(peer, view):
        return [view.state]
    return [host for host in view.telemetry.hosts if not set(peer).isdisjoint(_addresses_of(host, view))]


def is_stranger(source: str, known: Peer) -> bool:
    """Return whether a text is a public address or network that contains no known address."""
    bounds = parse_address_range(source)
    return not (bounds is None or source.endswith("/0") or _is_private(bounds) or covers_address(source, known))


def _list_clients(
    view: HostView, listener: Listener, service: ServiceName, named_sources: Sequence[str]
) -> list[_Client]:
    """Return who connects to a port. The clients that a change names come first, because the list is cut off."""
    if any(address.is_loopback for address in _parse_addresses([listener.address])):
        return [_Client(_LOOPBACK)]
    usual_peers = _list_usual_peers(view, listener)
    # A local connection may be that of an exporter, which says nothing about where the users are.
    remote_peers = [peer for peer in usual_peers if not _is_local(peer, view)]
    known_peers = [peer for peer in (*_list_calling_hosts(view, listener, service), *remote_peers) if peer]
    other_hosts = [_addresses_of(host, view) for host in view.telemetry.hosts if host is not view.state]

    peers = [peer for peer in (*other_hosts, *remote_peers) if _is_named(peer, named_sources)]
    if _may_serve_anybody(view, service, known_peers):
        peers.append(_ANYBODY)
    peers += known_peers
    peers += [peer for peer in usual_peers if peer]

    clients = {peer: _Client(peer) for peer in peers}
    for peer in _list_private_peers(named_sources):
        clients.setdefault(peer, _Client(peer, is_doubtful=bool(known_peers)))
    return list(clients.values())


def _list_usual_peers(view: HostView, listener: Listener) -> list[Peer]:
    """Return the usual clients of a port, and of the ports that the same service has inside its container."""
    ports = {listener.port}
    ports |= {other.port for other in view.report.listeners if other.is_internal and other.service == listener.service}
    usual_clients = view.report.firewall.usual_clients if view.report.firewall else ()
    return [_parse_addresses([address]) for address, port in usual_clients if port in ports]


def _list_calling_hosts(view: HostView, listener: Listener, service: ServiceName) -> list[Peer]:
    callers = view.telemetry.topology.callers(service)
    return [_addresses_of(host, view) for host in view.telemetry.hosts if _calls(host, listener, callers, view)]


def _is_named(peer: Peer, named_sources: Sequence[str]) -> bool:
    return any(covers_address(source, peer) for source in named_sources)


def _may_serve_anybody(view: HostView, service: ServiceName, known_peers: Sequence[Peer]) -> bool:
    if view.telemetry.topology.kind_of(service) == "edge" or not known_peers:
        return True
    return any(not _is_private(peer) for peer in known_peers)


def _calls(host: HostState, listener: Listener, callers: Sequence[ServiceName], view: HostView) -> bool:
    if any(name in callers for _, name in host.services):
        return True
    calls = host.report.connections if host.report and host is not view.state else ()
    return any(call.port == listener.port and call.address in view.report.addresses for call in calls)


def _list_private_peers(sources: Iterable[str]) -> Iterator[Peer]:
    for first, last in filter(None, map(parse_address_range, sources)):
        if _is_private((first,)) and not first.is_loopback and int(last) - int(first) < _MAX_ADDRESSES_OF_ONE_PEER:
            yield (first,)


def _list_served_packets(view: HostView, ruleset: FirewallRuleset, listener: Listener, peer: Peer) -> list[Packet]:
    bound = tuple(address for address in _parse_addresses([listener.address]) if not address.is_unspecified)
    own = bound or (peer if _is_local(peer, view) else _own_addresses(view))
    request = _build_packet(view, listener.protocol, own, peer, listener.port, is_arriving=True)
    if request.version == 6 and ":" not in listener.address:
        return []
    if (forwarded := _forward(request, ruleset, view)) is None:
        return [request, _build_reply(request)]
    return [replace(request, hooks=_ARRIVING[:-1]), forwarded, _build_reply(forwarded)]


def _forward(request: Packet, ruleset: FirewallRuleset, view: HostView) -> Packet | None:
    """Return a request as it goes on to a container, if the firewall rewrites its destination."""
    for decisions in ruleset.list_decisions(replace(request, hooks=("prerouting",))) if request.entry != "lo" else ():
        for target in (decision.clause.target for decision in decisions if decision.clause.verdict == "dnat"):
            address, _, port = target.rpartition(":")
            container = _parse_addresses([address.strip("[]")])
            if container and port.isascii() and port.isdigit() and not _is_local(container, view):
                bridge = _find_interface(view, container)
                return replace(request, hooks=_FORWARDED, destination=container, port=int(port[:5]), exit=bridge)
    return None


def _build_packet(view: HostView, protocol: str, own: Peer, peer: Peer, port: int, *, is_arriving: bool) -> Packet:
    version = min((address.version for address in peer or own), default=4)
    own, peer = (tuple(address for address in side if address.version == version) for side in (own, peer))
    source, destination = (peer, own) if is_arriving else (own, peer)
    packet = Packet(_LEAVING + _ARRIVING, version, protocol, source, _CLIENT_PORT, destination, port, "lo", "lo")
    if _is_local(peer, view):
        return replace(packet, source=destination)  # The kernel uses the destination as the source.
    if is_arriving:
        return replace(packet, hooks=_ARRIVING, entry=_find_interface(view, peer), exit="")
    return replace(packet, hooks=_LEAVING, entry="", exit=_find_interface(view, peer))


def _build_reply(request: Packet) -> Packet:
    hooks = {_ARRIVING: _LEAVING, _LEAVING: _ARRIVING}.get(request.hooks, request.hooks)
    ends = (request.destination, request.port, request.source, request.source_port)
    return Packet(hooks, request.version, request.protocol, *ends, request.exit, request.entry, is_reply=True)


def _find_interface(view: HostView, peer: Peer) -> str | None:
    """Return the interface of the most specific route to a peer, or None if that is not known."""
    sizes = {}
    for network, interface in view.report.firewall.routes if view.report.firewall else ():
        bounds = parse_address_range(network)
        if bounds and (covers_address(network, peer[:1]) if peer else int(bounds[0]) == 0):
            sizes[int(bounds[1]) - int(bounds[0])] = interface
    return sizes[min(sizes)] if sizes else None


def _own_addresses(view: HostView) -> Peer:
    return _parse_addresses(view.report.addresses)


def _addresses_of(host: HostState, view: HostView) -> Peer:
    """Return the addresses of a host, without those that every host has, such as that of Docker's bridge."""
    if host is view.state:
        return _own_addresses(view) or _LOOPBACK
    addresses = _parse_addresses((*host.aliases, *(host.report.addresses if host.report else ())))
    return tuple(address for address in addresses if not _is_local((address,), view))


def _is_local(peer: Peer, view: HostView) -> bool:
    return any(address.is_loopback or str(address) in view.report.addresses for address in peer)


def _is_private(peer: Peer) -> bool:
    return any(covers_address(network, peer) for network in (*_PRIVATE_NETWORKS, "127.0.0.0/8"))


def _parse_addresses(texts: Iterable[str]) -> Peer:
    """Return the texts that are addresses. A report is untrusted, and the aliases of a host include its names."""
    return tuple(dict.fromkeys(bounds[0] for bounds in map(parse_address_range, texts) if bounds))
