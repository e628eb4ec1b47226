"""Finds the measurements which show that traffic, which a firewall now blocks, is real and belongs to the system.

They come only from the probes' tables of connections and from the firewall's counters, and never from text.
"""

from collections.abc import Iterator, Sequence

from incident_commander.core.hosts import FirewallChange, HostState

from .firewall_rules import PacketCondition
from .firewall_traffic import Peer, ServicePacket, find_peer_hosts
from .view import HostView


def describe_measured_traffic(
    flow: ServicePacket, change: FirewallChange, conditions: Sequence[PacketCondition], view: HostView
) -> str:
    """Say what shows that a blocked flow is needed, or return an empty string if nothing does.

    Args:
        conditions: The conditions under which the change applies to a packet.
    """
    if flow.is_call:
        return _describe_call(flow, change, view)
    reasons = (*_describe_client(flow, change, view), *_describe_closed_port(flow, change, conditions, view))
    return next(iter(reasons), "")


def _describe_call(flow: ServicePacket, change: FirewallChange, view: HostView) -> str:
    calls = (call for call in view.report.connections if call.port == flow.port and _is_among(call.address, flow.peer))
    if any(call.first_seen < change.at for call in calls):
        return f"{flow.service} connected to port {flow.port} of {flow.peer[0]} before the change."
    if hosts := find_peer_hosts(flow.peer, view):
        return f"{flow.service} has tried to connect to port {flow.port} of {hosts[0].name} since the change."
    return ""


def _describe_client(flow: ServicePacket, change: FirewallChange, view: HostView) -> Iterator[str]:
    hosts, port = find_peer_hosts(flow.peer, view), f"port {flow.port} of {view.name}"
    for host in hosts:
        if _calls_port(host, flow.port, view):
            yield f"The probe on {host.name} has seen its connections to {port}."
    newcomers = change.undo.newcomers if change.undo else ()
    for address, client_port in view.report.firewall.usual_clients if view.report.firewall else ():
        if client_port in _list_same_ports(flow, view) and _is_among(address, flow.peer) and address not in newcomers:
            yield f"{address} was a usual client of {port} before the change."
    callers = view.telemetry.topology.callers(flow.service)
    for host in hosts if change.what == "added" and change.packets else ():
        if any(service in callers for _, service in host.services):
            yield f"The new rule has blocked packets, and it applies to traffic from {host.name} to {port}."


def _describe_closed_port(
    flow: ServicePacket, change: FirewallChange, conditions: Sequence[PacketCondition], view: HostView
) -> Iterator[str]:
    """A public port has no usual clients, only ever new ones. They count if the change singles out none of them."""
    is_edge = view.telemetry.topology.kind_of(flow.service) == "edge"
    selectors = ("source",) if is_edge else ("source", "entry")
    is_for_everybody = not change.set_name and all(condition.field not in selectors for condition in conditions)
    if is_for_everybody and change.undo and not _list_same_ports(flow, view).isdisjoint(change.undo.used_ports):
        yield f"Other hosts connected to port {flow.port} of {view.name} before the change. All are now blocked."


def _list_same_ports(flow: ServicePacket, view: HostView) -> set[int]:
    """Return a flow's port with those inside of its service's container, at which the probe sees the clients."""
    inner = (listener for listener in view.report.listeners if listener.is_internal)
    own = (listener.port for listener in inner if view.state.service_named(listener.service) == flow.service)
    return {flow.port, *own}


def _calls_port(host: HostState, port: int, view: HostView) -> bool:
    own = {*view.report.addresses, *(("127.0.0.1", "::1") if host is view.state else ())}
    return any(call.port == port and call.address in own for call in (host.report.connections if host.report else ()))


def _is_among(address: str, peer: Peer) -> bool:
    return address in map(str, peer)
