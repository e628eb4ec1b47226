"""Describes the present state of a host. Whatever is not unusual is a minor fact."""

from collections.abc import Iterator
from datetime import timedelta

from incident_commander.core.hosts import Disk, HostConnection, HostService, Listener, ObservedEndpoint
from incident_commander.core.texts.host_texts import (
    describe_blocking_session,
    describe_certificate_issuer,
    describe_file_writer,
)
from incident_commander.core.texts.wording import format_quantity
from incident_commander.llm.investigation.briefing.platform_states import HostFact

from ..runaways import list_runaways
from .facts import InspectedHost
from .usage import measure_service_usage

_MIN_FULL_SHARE = 0.9
_MIN_WAITING_CONNECTIONS = 3
"""A sample of a healthy port rarely finds more than one or two connections waiting."""
_MIN_LASTING = timedelta(minutes=2)
"""A port that was open for a shorter time was probably a temporary one."""
_NEAR_ONSET = timedelta(minutes=5)
"""A port that opened at most this long before the onset is new."""
_MAX_RUNAWAY_LEAD = timedelta(minutes=30)
"""A process that took much of a resource for longer than this before the onset is nothing unusual."""
_MAX_NAMED = 3
"""The number of a port's clients, and of the files that fill a disk, that are named."""
_STATES = {"paused": "paused by a signal such as SIGSTOP", "failed": "not running, because it has failed"}


def describe_host_state(host: InspectedHost) -> Iterator[HostFact]:
    """Yield the state of a host's services, ports, connections, disks, certificates and logs."""
    report = host.report
    for service in report.services:
        yield _service(service, host)
        yield from _usage(service, host)
        for session in service.blocking_sessions:
            yield host.fact("lock", describe_blocking_session(session, service.name, host.name), service.name)
    yield from (_listener(each, host) for each in report.listeners)
    yield from (_connection(each, host) for each in report.connections)
    yield from (_disk(each, host) for each in report.disks if each.samples)
    yield from _runaways(host)
    yield from _certificates(host)
    yield _machine(host)
    for log in report.logs:
        access = "" if log.is_allowed else ", which the host does not allow to be read"
        text = f"{log.service or 'the kernel'} on {host.name} logs to {log.name}{access}"
        yield host.fact("log", text, log.service, is_minor=True)


def _service(service: HostService, host: InspectedHost) -> HostFact:
    details = {
        f"exit reason {service.exit_reason}": service.exit_reason,
        f"started {service.started_at and host.time(service.started_at)}": service.started_at,
        f"run by {service.manager} as {service.handle}": service.manager,
        f"image {service.image} ({service.image_id})": service.image,
        f"programs {', '.join(service.programs[:_MAX_NAMED])}": service.programs,
        f"{service.restarts} restarts": service.restarts,
        f"{service.oom_kills} kills for lack of memory": service.oom_kills,
        f"{service.paused_processes} paused processes": service.paused_processes,
        f"{service.blocked_processes} processes waiting for I/O": service.blocked_processes,
    }
    noun = service.kind if service.kind in ("job", "process") else "service"
    state = f"the {noun} {service.name} on {host.name} is {_STATES.get(service.state, service.state)}"
    text = "; ".join((state, *(detail for detail, value in details.items() if value)))
    is_expected = host.is_component(service.name) or service.is_listed
    is_down = service.state != "running" and (is_expected or service.state in ("failed", "paused"))
    return host.fact("service", text, service.name, is_minor=not (is_down or service.paused_processes))


def _usage(service: HostService, host: InspectedHost) -> Iterator[HostFact]:
    usual, unusual = [], []
    # Without an earlier sample, only a process that is new has risen from nothing.
    is_new = service.started_at is not None and service.started_at >= host.onset - _NEAR_ONSET
    for usage in measure_service_usage(service, host.onset.timestamp()):
        has_risen = usage.has_risen and (is_new or usage.before is not None)
        if usage.is_near_limit or has_risen:
            unusual.append(str(usage))
        elif usage.peak or usage.before:
            usual.append(str(usage))
    subject = f"{service.name} on {host.name}"
    if unusual:
        started = f", started at {host.time(service.started_at)}," if is_new and service.started_at else ""
        yield host.fact("usage", f"{subject}{started} uses {'; '.join(unusual)}", service.name)
    if usual:
        yield host.fact("usage", f"{subject} uses {'; '.join(usual)}", service.name, is_minor=True)


def _listener(listener: Listener, host: InspectedHost) -> HostFact:
    subject, address = f"{listener.service} on {host.name}", _address(listener)
    if listener.is_internal:
        address += " in its container"
    is_own = host.is_component(listener.service) and listener.protocol == "tcp"
    if listener.last_seen < host.report.sampled_at:
        text = f"{subject} no longer listens on {address}, last seen at {host.time(listener.last_seen)}"
        was_lasting = listener.last_seen - listener.first_seen >= _MIN_LASTING
        return host.fact("port", text, listener.service, is_minor=not (is_own and was_lasting))
    is_new = _is_new(listener, host)
    text = f"{subject} listens on {address}"
    if is_new:
        text += f" only since {host.time(listener.first_seen)}"
    if listener.waiting:
        text += f"; {listener.waiting} connections wait to be accepted"
    if clients := [f"{count} from {client}" for client, count in listener.clients[:_MAX_NAMED]]:
        text += f"; open connections: {', '.join(clients)}"
    if listener.recent_clients:
        text += f"; clients in the last hour: {', '.join(listener.recent_clients[:_MAX_NAMED])}"
    is_unusual = (is_own and is_new) or listener.waiting >= _MIN_WAITING_CONNECTIONS
    return host.fact("port", text, listener.service, is_minor=not is_unusual)


def _connection(connection: HostConnection, host: InspectedHost) -> HostFact:
    seen = f"first seen at {host.time(connection.first_seen)}, last at {host.time(connection.last_seen)}"
    text = f"{connection.service or 'a process'} on {host.name} connects to {_address(connection)} ({seen})"
    is_current = connection.last_seen >= host.report.sampled_at
    if is_current:
        text += f"; {connection.open} open, {connection.connecting} waiting for a response"
    is_unanswered = is_current and connection.connecting > connection.open
    is_unusual = host.is_component(connection.service) and (is_unanswered or _is_new(connection, host))
    return host.fact("connection", text, connection.service, is_minor=not is_unusual)


def _is_new(endpoint: ObservedEndpoint, host: InspectedHost) -> bool:
    return endpoint.first_seen > max(host.onset - _NEAR_ONSET, host.report.first_sampled_at + _MIN_LASTING)


def _address(endpoint: ObservedEndpoint) -> str:
    return f"{endpoint.address} {endpoint.protocol} port {endpoint.port}"


def _disk(disk: Disk, host: InspectedHost) -> HostFact:
    first, last = disk.samples[0], disk.samples[-1]
    space, inodes = _share(last.used_bytes, disk.size_bytes), _share(last.used_inodes, disk.inodes)
    first_space, first_inodes = _share(first.used_bytes, disk.size_bytes), _share(first.used_inodes, disk.inodes)
    text = (
        f"the {'read-only ' * disk.is_read_only}disk {disk.mount} on {host.name} of "
        f"{format_quantity(disk.size_bytes, 'bytes')} is {space:.0%} full (at first {first_space:.0%}), "
        f"and uses {inodes:.0%} of its inodes (at first {first_inodes:.0%})"
    )
    lacks_inodes = inodes > space
    largest = sorted(disk.grown, key=lambda each: each.files if lacks_inodes else each.bytes, reverse=True)
    for growth in largest[:_MAX_NAMED]:
        files = f" in {growth.files} files" if growth.files > 1 else ""
        writer = f", held open by {growth.service}" if growth.service else ""
        if growth.writer:
            writer = f", {describe_file_writer(growth.writer)}"
        text += f"; recently written: {growth.path} with {format_quantity(growth.bytes, 'bytes')}{files}{writer}"
    return host.fact("disk", text, is_minor=max(space, inodes) < _MIN_FULL_SHARE or disk.is_read_only)


def _runaways(host: InspectedHost) -> Iterator[HostFact]:
    """Yield the processes that take much of a resource. A main process already counts as its service."""
    for runaway in list_runaways(host.name, host.report):
        first = runaway.first
        owner = f"part of {first.service}" if first.service else "outside any service"
        text = f"{runaway.what} ({owner}, started at {host.time(first.started_at)})"
        is_steady = first.first_seen < host.onset - _MAX_RUNAWAY_LEAD
        yield host.fact("process", text, first.service or first.group, is_minor=is_steady or first.is_main)


def _share(used: float, total: float) -> float:
    return used / total if total else 0.0


def _certificates(host: InspectedHost) -> Iterator[HostFact]:
    for certificate in host.report.certificates:
        has_expired = certificate.expires_at <= host.report.now
        expiry = f"{'expired' if has_expired else 'expires'} at {certificate.expires_at:%Y-%m-%d %H:%M:%S}"
        issuer = describe_certificate_issuer(certificate)
        for service in certificate.services:
            text = f"the certificate {certificate.path} of {service} on {host.name} {expiry}{issuer}"
            yield host.fact("certificate", text, service, is_minor=not has_expired)


def _machine(host: InspectedHost) -> HostFact:
    report = host.report
    text = f"the host {host.name} has {report.cpus} CPUs and {format_quantity(report.memory_bytes, 'bytes')} of memory"
    is_short_of_memory = False
    if report.samples:
        first, last = report.samples[0], report.samples[-1]
        available = [format_quantity(each.available_memory_bytes, "bytes") for each in (last, first)]
        text += f", with {available[0]} available (at first {available[1]})"
        text += f"; its load is {last.load:g} (at first {first.load:g})"
        is_short_of_memory = last.available_memory_bytes < (1 - _MIN_FULL_SHARE) * report.memory_bytes
    if report.addresses:
        text += f"; its addresses are {', '.join(report.addresses)}"
    return host.fact("host", text, is_minor=not is_short_of_memory)
