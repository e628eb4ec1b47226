"""Observes the ports that a running service has closed or no longer serves, and the clients that crowd them."""

from collections.abc import Iterator
from statistics import median

from incident_commander.core.hosts import HostService, Listener
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.diagnosis.observations.observation import Observation

from ..limits import SERVED_CONNECTIONS, LimitUse, list_limit_uses
from .holders import is_connection_to
from .view import HostView

_MIN_LISTENING_SECONDS = 120.0
"""A port that was open for a shorter time was probably a temporary one."""
_MIN_WAITING_CONNECTIONS = 5
"""A server that works accepts connections at once, so a sample rarely finds more than one or two waiting."""
_MIN_CROWD = 20
_MIN_TIMES_USUAL = 4
"""A service is crowded if it has at least `_MIN_CROWD` connections, and this many times its usual number."""
_MAX_FORWARDED_SHARE = 0.5
"""A server with more connections of its own for each client's may be full only because a dependency is slow."""


def observe_closed_ports(view: HostView) -> Iterator[Observation]:
    for service, component in view.services():
        own = [each for each in view.report.listeners if each.service == service.name and each.protocol == "tcp"]
        current = [each for each in own if view.is_current(each)]
        for old in own if service.state == "running" else ():
            was_lasting = (old.last_seen - old.first_seen).total_seconds() >= _MIN_LISTENING_SECONDS
            if was_lasting and not any(_serves(each, old) for each in current):
                new = [_address(each) for each in current if each.first_seen > old.last_seen]
                instead = f", and listens on {new[0]} instead" if new else ""
                what = f"the service {service.name} on {view.name} no longer listens on {_address(old)}{instead}"
                since = view.between(old.last_seen, view.report.sampled_at)
                size = view.fit_of_state(old.last_seen.timestamp())
                yield view.observation("port_closed", component, what, since, size)


def observe_unaccepted_connections(view: HostView) -> Iterator[Observation]:
    for service, component in view.services():
        for listener in view.report.listeners:
            is_own = listener.service == service.name and view.is_current(listener)
            if is_own and listener.waiting >= _MIN_WAITING_CONNECTIONS:
                what = f"{listener.waiting:,} connections wait for {service.name} on {view.name} to accept them"
                yield view.observation("not_accepting", component, what, view.period.onset, 1.0)


def observe_crowded_ports(view: HostView) -> Iterator[Observation]:
    """Yield the services that have far more connections than usual, with the client that holds most of them."""
    for service, component in view.services():
        baseline = [each.incoming_connections for each in service.samples if each.at <= view.period.baseline_end(0)]
        if not baseline:
            continue
        usual, now = median(baseline), service.samples[-1].incoming_connections
        threshold = max(_MIN_CROWD, _MIN_TIMES_USUAL * usual)
        if now >= threshold:
            since = next(each.at for each in service.samples if each.incoming_connections >= threshold)
            rise = f"have risen from {usual:,.0f} to {now:,} since {convert_epoch_to_utc(since):%H:%M} UTC"
            what = f"the open connections to {service.name} on {view.name} {rise}{_main_client(service, now, view)}"
            yield view.observation("crowded", component, what, since, view.fit_of_state(since))


def observe_outgrown_limits(view: HostView) -> Iterator[Observation]:
    """Yield the services whose clients together have reached a limit on connections that the host would raise."""
    for service, component in view.services():
        uses = list_limit_uses(service, view.name, view.report) if service.is_allowed("raise_limit") else []
        full = [use for use in uses if use.limit.resource in SERVED_CONNECTIONS and use.is_full_now]
        if len(full) == 1 and (since := full[0].reached_at) is not None and _is_outgrown(full[0], view):
            limit = full[0].limit
            advice = view.advice(f"setting {limit.name}", f"raise {limit.name} in {limit.path}.", "", full[0].cure)
            yield view.observation("connections_full", component, full[0].what, since, view.fit_of_state(since), advice)


def _is_outgrown(use: LimitUse, view: HostView) -> bool:
    """Return whether a limit was not just changed, and neither one client nor a wait for a dependency fills it."""
    now, name = use.service.samples[-1], use.limit.name.rpartition("/")[2]
    diffs = "\n".join(change.diff for change in view.report.file_changes if change.subject == use.limit.path)
    was_changed = any(line.startswith("+") and name in line for line in diffs.split("\n"))
    may_wait = now.outgoing_connections > _MAX_FORWARDED_SHARE * now.incoming_connections
    return not (was_changed or may_wait or _main_client(use.service, now.incoming_connections, view))


def _main_client(service: HostService, total: int, view: HostView) -> str:
    listeners = [each for each in view.report.listeners if each.service == service.name and view.is_current(each)]
    programs = [
        (connection.open, f"{connection.service} on {origin.name}")
        for origin in view.list_fleet_views()
        for connection in origin.report.connections
        if connection.open and is_connection_to(connection, origin, service, view)
    ]
    clients = [(count, address) for each in listeners for address, count in each.clients]
    for count, client in (max(each) for each in (programs, clients) if each):
        if 2 * count > total:
            return f", of which {client} holds {min(count, total):,}"
    return ""


def _serves(listener: Listener, old: Listener) -> bool:
    return listener.port == old.port and listener.address in (old.address, "0.0.0.0", "::")


def _address(listener: Listener) -> str:
    return f"port {listener.port}" if listener.address in ("0.0.0.0", "::") else f"{listener.address}:{listener.port}"
