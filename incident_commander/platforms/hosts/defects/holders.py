"""Observes the services that hold most of a server's connections, have lost their own, or have filled a disk.

`diagnosis/observations/holders.py` and `consumers.py` decide which of them are suspects. Each observation rests on the
report of the suspect's own host, so that no host can have a service restarted on another.
"""

import ipaddress
from collections.abc import Iterator
from dataclasses import replace
from statistics import quantiles
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import Disk, FileGrowth, HostConnection, HostService
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.texts.host_texts import describe_file_writer
from incident_commander.core.texts.wording import format_quantity
from incident_commander.diagnosis.observations.observation import Observation
from incident_commander.diagnosis.observations.series.clients import MIN_HELD_RISE, MIN_HELD_SHARE

from .processes import build_restart_advice
from .runaways import add_stopping_cure
from .view import HostView

_MIN_BASELINE_SAMPLES = 3
"""The fewest samples that show what is usual."""
_MIN_CONNECTED_SHARE = 0.8
"""A connection was permanent if it was seen in this share of the samples. Others are opened for each request."""
_MIN_SHARE_OF_DISK_GROWTH = 0.5
"""A file has filled a disk if it accounts for this share of what was added to the disk."""
_MIN_SHARE_OF_DISK = 0.05
"""A smaller file has only taken the last free space of a disk that something else had filled."""


class _Client(NamedTuple):
    """A service on one host, with the number of connections that it has open to a server."""

    view: HostView
    service: HostService
    component: ServiceName
    held: int


def observe_connection_holders(view: HostView) -> Iterator[Observation]:
    """Yield each instance of a client that holds most connections to a service here, and far more than usual."""
    for service, server in view.services():
        total = service.samples[-1].incoming_connections if service.samples else 0
        if total < MIN_HELD_RISE.amount:
            continue
        clients = [client for client in _list_clients(service, view) if client.component != server]
        for client in clients:
            held = sum(other.held for other in clients if other.component == client.component)
            if held > MIN_HELD_SHARE * total and (rise := _observe_rise(client)):
                share = f"{min(held, total):,} of the {total:,} connections to {service.name} on {view.name}"
                yield replace(rise, what=f"{rise.what}, and {client.component} holds {share}", victims=(server,))


def is_connection_to(connection: HostConnection, origin: HostView, service: HostService, target: HostView) -> bool:
    """Return whether a connection from one host goes to a port that a service on another host, or the same, serves."""
    if connection.peer_service:
        return origin.state is target.state and connection.peer_service == service.name
    is_local = origin.state is target.state and _is_loopback(connection.address)
    if not is_local and connection.address not in (*target.report.addresses, *target.state.aliases):
        return False
    return any(
        listener.service == service.name and listener.port == connection.port and target.is_current(listener)
        for listener in target.report.listeners
        if not listener.is_internal
    )


def _is_loopback(address: str) -> bool:
    try:
        return ipaddress.ip_address(address).is_loopback
    except ValueError:  # A report is untrusted, and may hold any text here.
        return False


def _list_clients(server: HostService, target: HostView) -> Iterator[_Client]:
    ports = {listener.port for listener in target.report.listeners if listener.service == server.name}
    for origin in target.list_fleet_views():
        to_ports = (connection for connection in origin.report.connections if connection.port in ports)
        connections = [connection for connection in to_ports if is_connection_to(connection, origin, server, target)]
        for service, component in origin.services() if connections else ():
            if held := sum(connection.open for connection in connections if connection.service == service.name):
                yield _Client(origin, service, component, held)


def _observe_rise(client: _Client) -> Observation | None:
    view, service = client.view, client.service
    usual = _usual_connections(service, view)
    if usual is None or not service.samples:
        return None
    threshold = max(MIN_HELD_RISE.factor * usual, usual + MIN_HELD_RISE.amount)
    now = service.samples[-1].outgoing_connections
    if min(now, client.held) < threshold:
        return None
    below = [sample.at for sample in service.samples if sample.outgoing_connections < threshold]
    since = next(sample.at for sample in service.samples if sample.at > max(below, default=0.0))
    what = (
        f"the number of connections that {service.name} on {view.name} holds open has risen from {usual:,.0f} "
        f"to {now:,} since {convert_epoch_to_utc(since):%H:%M} UTC"
    )
    advice = build_restart_advice(service, view, "find out why the connections are not closed, and then restart")
    advice = add_stopping_cure(advice, service.name, "connections", view)
    size = view.period.timeliness(since, view.period.now)
    return view.observation("holds_connections", client.component, what, since, size, advice)


def _usual_connections(service: HostService, view: HostView) -> float | None:
    """Return the lower quartile of a service's connections in the baseline, which a slow leak has not yet raised much.

    It is zero for a service that has started since, and None if the history is too short.
    """
    baseline_end = view.period.baseline_end(view.report.first_sampled_at.timestamp())
    counts = [sample.outgoing_connections for sample in service.samples if sample.at <= baseline_end]
    if len(counts) >= _MIN_BASELINE_SAMPLES:
        return quantiles(counts, method="inclusive")[0]
    is_new = service.started_at is not None and service.started_at > view.report.first_sampled_at
    return 0.0 if is_new else None


def observe_lost_connections(view: HostView) -> Iterator[Observation]:
    """Yield the running services that were always connected to a server that still listens, and no longer are."""
    for service, component in view.services():
        own = [connection for connection in view.report.connections if connection.service == service.name]
        ports_in_use = {connection.port for connection in own if connection.open}
        for lost in own if service.state == "running" else ():
            if lost.port in ports_in_use or not _was_permanent(lost, service, view):
                continue
            for server in (other for other in _find_servers(lost, view) if other != component):
                what = (
                    f"the service {service.name} on {view.name} is running, but has had no connection to {server} "
                    f"since {lost.last_seen:%H:%M} UTC"
                )
                since = lost.last_seen.timestamp()
                advice = build_restart_advice(service, view, "restart")
                size = view.period.timeliness(since, view.period.now)
                yield replace(view.observation("disconnected", component, what, since, size, advice), victims=(server,))


def _was_permanent(connection: HostConnection, service: HostService, view: HostView) -> bool:
    first, last = connection.first_seen.timestamp(), connection.last_seen.timestamp()
    if connection.protocol != "tcp" or view.is_current(connection) or connection.samples < _MIN_BASELINE_SAMPLES:
        return False
    sample_count = sum(first <= sample.at <= last for sample in service.samples)
    return sample_count > 0 and connection.samples >= _MIN_CONNECTED_SHARE * sample_count


def _find_servers(connection: HostConnection, origin: HostView) -> Iterator[ServiceName]:
    for target in origin.list_fleet_views():
        for service, component in target.services():
            if is_connection_to(connection, origin, service, target):
                yield component


def observe_disk_writer(
    full_disk: Observation, disk: Disk, growth: FileGrowth | None, view: HostView
) -> Iterator[Observation]:
    """Yield the service whose file has taken most of the space that a disk has lost, if the disk is still full."""
    if growth is None or full_disk.advice is None:
        return
    writer = view.state.service_named(growth.writer.service if growth.writer else growth.service)
    added = growth.bytes if growth.added_bytes is None else growth.added_bytes
    disk_growth = disk.samples[-1].used_bytes - min(sample.used_bytes for sample in disk.samples)
    is_large = added >= max(_MIN_SHARE_OF_DISK_GROWTH * disk_growth, _MIN_SHARE_OF_DISK * disk.size_bytes)
    if writer is None or writer == view.machine or not is_large:
        return
    what = f"{writer} has written {format_quantity(added, 'bytes')} to {growth.path} on {view.name}"
    if growth.writer:
        what += f", a file that is {describe_file_writer(growth.writer)}"
    neighbours = dict.fromkeys(component for _, component in view.services() if component != writer)
    observation = view.observation("fills_disk", writer, what, full_disk.since, full_disk.size, full_disk.advice)
    is_inferred = growth.writer is not None and growth.writer.is_inferred
    yield replace(observation, victims=(view.machine, *neighbours), is_vague=is_inferred)
