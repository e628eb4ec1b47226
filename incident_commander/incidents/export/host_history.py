"""Works out from a host's history what its probe would have reported at an earlier time."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.hosts import (
    Disk,
    HostReport,
    HostService,
    HostState,
    ObservedEndpoint,
    ProbeEvent,
    ServiceEvent,
)

_READING_TIME = timedelta(seconds=10)
"""A diagnosis has its reports within this time of its start, so it still sees what happens until then."""
_STATE_AFTER = {
    "started": "running",
    "restarted": "running",
    "resumed": "running",
    "stopped": "stopped",
    "paused": "paused",
}
_STATE_BEFORE = {"started": "stopped", "resumed": "paused"}


def rewind_host_state(host: HostState, at: datetime) -> HostState:
    """Return a host without what happened after a time, such as the fix of the incident.

    The probe keeps no history of limits, certificates, the files that fill a disk, or the connections of each port.
    The first three keep their present values, and the numbers of connections are left out.
    """
    until, report = at + _READING_TIME, host.report
    if report is None or report.sampled_at <= until:
        return host
    if report.first_sampled_at > until:
        return host.updated({"report": None, "failure": "its host probe's history does not reach back to that time"})
    return host.updated({"report": _report_until(report, until)})


def _report_until(report: HostReport, until: datetime) -> HostReport:
    samples = tuple(each for each in report.samples if each.at <= until.timestamp())
    # A port or a connection counts as current if it was seen in the last sample.
    sampled_at = datetime.fromtimestamp(samples[-1].at, until.tzinfo) if samples else until
    services = (_service_until(each, report.service_events, until) for each in report.services)
    return report.updated(
        {
            "now": until,
            "sampled_at": sampled_at,
            "booted_at": report.booted_at if report.booted_at and report.booted_at <= until else None,
            "samples": samples,
            "services": tuple(filter(None, services)),
            "listeners": _endpoints_until(report.listeners, sampled_at, waiting=0, clients=()),
            "connections": _endpoints_until(report.connections, sampled_at, open=0, connecting=0),
            "disks": tuple(_disk_until(each, until) for each in report.disks),
            "host_events": _events_until(report.host_events, until),
            "service_events": _events_until(report.service_events, until),
            "limit_changes": _events_until(report.limit_changes, until),
            "file_changes": _events_until(report.file_changes, until),
            "package_changes": _events_until(report.package_changes, until),
            "releases": _events_until(report.releases, until),
            "firewall_changes": _events_until(report.firewall_changes, until),
        }
    )


def _events_until[E: ProbeEvent](events: Iterable[E], until: datetime) -> tuple[E, ...]:
    return tuple(each for each in events if each.at <= until)


def _endpoints_until[P: ObservedEndpoint](
    endpoints: Iterable[P], sampled_at: datetime, **unknown: object
) -> tuple[P, ...]:
    known = (each for each in endpoints if each.first_seen <= sampled_at)
    return tuple(each.updated({"last_seen": min(each.last_seen, sampled_at), **unknown}) for each in known)


def _disk_until(disk: Disk, until: datetime) -> Disk:
    return disk.updated({"samples": tuple(each for each in disk.samples if each.at <= until.timestamp())})


def _service_until(service: HostService, events: Sequence[ServiceEvent], until: datetime) -> HostService | None:
    """Return a service in the state that it had then, or None for a process that did not exist yet."""
    samples = tuple(each for each in service.samples if each.at <= until.timestamp())
    has_started_since = service.started_at is not None and service.started_at > until
    if service.kind == "process" and has_started_since and not samples:
        return None
    service = service.updated({"samples": samples, "started_at": None if has_started_since else service.started_at})
    changes = [each for each in events if each.subject == service.name and each.what in _STATE_AFTER]
    earlier, later = _events_until(changes, until), [each for each in changes if each.at > until]
    if not later:
        return service
    if not earlier:
        return service.updated({"state": _STATE_BEFORE.get(later[0].what, "running"), "exit_reason": ""})
    last = earlier[-1]
    has_failed = last.what == "stopped" and bool(last.reason)
    return service.updated({"state": "failed" if has_failed else _STATE_AFTER[last.what], "exit_reason": last.reason})
