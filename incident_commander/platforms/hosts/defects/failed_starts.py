"""Finds the services that have already failed to start, so that another start would fail in the same way."""

from collections.abc import Iterator
from datetime import datetime, timedelta

from incident_commander.core.hosts import HostReport, HostService, HostState, ServiceEvent
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.meaning.errors import parse_error

from ..runaways import lacks_inodes, lacks_space

_MAX_FAILED_START_DURATION = timedelta(seconds=15)
"""A process that exits with an error this soon has failed to start. One that ran for longer may work again."""
_MIN_FAILURES_OF_LOOP = 3
"""So many exits with an error in a row show that a supervisor starts the service in vain."""
_MAX_LOOP_DURATION = timedelta(minutes=3)
"""The time within which those exits must lie. The probe sees one of them in each minute."""
_MAX_ERROR_STATUS = 127
"""A higher exit status means that a signal killed the process."""
_LASTING_ERRORS = frozenset(("missing", "misconfigured", "bad_data", "exception", "crashed", "failing", "error"))
"""The kinds of error that do not point to a dependency or a resource, which may have recovered unseen."""


def describe_failed_start(service: HostService, host: HostState, telemetry: Observations) -> str:
    """Say that a service is down because its start failed. Return an empty string if another start may succeed."""
    if host.report is None or service.state in ("running", "paused") or service.kind == "job":
        return ""
    events = [event for event in host.report.service_events if event.subject == service.name]
    failure = _find_failed_start(service, events)
    if failure is None:
        return ""
    has_improved = _has_freed_disk(host.report) or any(
        at >= failure.earliest for at in _list_possible_repairs(service, host, telemetry)
    )
    if has_improved or _has_passing_error(service, host, failure, telemetry):
        return ""
    return f"a start of {service.name} has already failed, and its host shows no change since"


def _find_failed_start(service: HostService, events: list[ServiceEvent]) -> ServiceEvent | None:
    """Return a service's last exit, if that ended a start at once or belongs to a loop of failures."""
    exits = [event for event in events if event.what in ("stopped", "restarted")]
    if exits and exits[-1].reason == "start-limit-hit":  # It does not say whether the process failed or was killed.
        return exits[-1] if len(exits) > 1 and _is_error_exit(exits[-2]) else None
    if not exits or not _is_error_exit(last := exits[-1]):
        return None
    if sum(map(_is_error_exit, exits[-_MIN_FAILURES_OF_LOOP:])) == _MIN_FAILURES_OF_LOOP:
        first = exits[-_MIN_FAILURES_OF_LOOP]
        if last.at - first.at <= _MAX_LOOP_DURATION:
            return last
    starts = [event.at for event in events if event.what in ("started", "restarted") and event.at < last.at]
    started_at = max(filter(None, (service.started_at, *starts)), default=None)
    is_brief = started_at is not None and timedelta(0) <= last.at - started_at <= _MAX_FAILED_START_DURATION
    return last if is_brief and last.what == "stopped" else None


def _is_error_exit(event: ServiceEvent) -> bool:
    result, _, status = event.reason.partition(" ")
    return result == "exit-code" and status.isdecimal() and 0 < int(status) <= _MAX_ERROR_STATUS


def _has_freed_disk(report: HostReport) -> bool:
    for disk in report.disks:
        was_full = [lacks_space(disk, sample) or lacks_inodes(disk, sample) for sample in disk.samples]
        if any(was_full) and not was_full[-1]:
            return True
    return False


def _list_possible_repairs(service: HostService, host: HostState, telemetry: Observations) -> Iterator[datetime]:
    """Yield when something was changed, and when any other service came back. A start may depend on each of them."""
    yield from (change.at for change in telemetry.changes)
    for other in telemetry.hosts:
        if other.report is None:
            continue
        yield from (change.at for change in other.report.file_changes if other.name == host.name)
        for event in other.report.service_events:
            is_own = (other.name, event.subject) == (host.name, service.name)
            if not is_own and event.what in ("started", "restarted", "resumed"):
                yield event.at


def _has_passing_error(service: HostService, host: HostState, failure: ServiceEvent, telemetry: Observations) -> bool:
    """Return whether a failing start logged a reason that can end by itself, such as a refused connection."""
    component, since = host.service_named(service.name), failure.earliest - _MAX_FAILED_START_DURATION
    lines = (line for line in telemetry.logs if line.service == component and line.at >= since)
    errors = (parse_error(line.message) for line in lines)
    return any(error is not None and error.kind not in _LASTING_ERRORS for error in errors)
