"""Finds the components that were still running when the first alert fired."""

from collections.abc import Set

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, Observations

from ..meaning.observation_kinds import STOPPED
from .observation import ObservationIndex
from .period import IncidentPeriod

SHUTDOWN_SECONDS = 20
"""Signs of life count only from this long after a stop, because a process still logs while it shuts down."""
MAX_SECONDS_AFTER_ALERT = 60
"""Log lines count only until this long after the first alert, because somebody may then have restarted the process."""
MIN_LOG_LINES = 2
"""The number of lines that show that a process runs. A single one may come from its supervisor."""
MIN_SUCCESSFUL_PROBES = 3
"""The number of latest probes that must have succeeded, so that a process that keeps crashing does not count."""

_ANSWERS_FROM_SERVER = frozenset(("monitoring_denied", "connections_full"))
"""The kinds of refusal that only a running server can send."""
_PROBE_METRICS = frozenset(("probe_success_ratio", "probe_success"))
"""The standard name of a probe's result, and the blackbox exporter's own name, which recorded incidents may use."""
_SIGNS_OF_HANG = frozenset(("hung", "not_accepting", "idle"))
"""The kinds that a process shows although it exists."""
_FAILED_PROBES = frozenset(("timed_out", "failing"))


def find_running_components(
    observations: ObservationIndex, telemetry: Observations, period: IncidentPeriod
) -> set[ServiceName]:
    """Return the observed components that still log or answer their monitoring around the time of the first alert."""
    return {name for name in observations.subjects if _is_running(name, observations, telemetry, period)}


def is_passing_probes(name: ServiceName, telemetry: Observations, since: float) -> bool:
    """Return whether a component is probed, and all its probes have kept succeeding since it seemed to stop."""
    probes = _series_named(_PROBE_METRICS, name, telemetry)
    return bool(probes) and all(_never_failed(probe, since + SHUTDOWN_SECONDS) for probe in probes)


def _is_running(
    name: ServiceName, observations: ObservationIndex, telemetry: Observations, period: IncidentPeriod
) -> bool:
    if observations.kinds_about(name) & _ANSWERS_FROM_SERVER:
        return True

    about_it = observations.about(name)
    if any(each.signal == "host" and each.kind in ("down", "suspended") for each in about_it):
        return False
    stop_times = [each.since for each in about_it if each.kind in STOPPED]
    start = max([*stop_times, period.onset]) + SHUTDOWN_SECONDS
    end = period.first_alert + MAX_SECONDS_AFTER_ALERT
    fell_silent = any(each.kind == "idle" and each.signal == "logs" for each in about_it)
    if not fell_silent and _count_log_lines(name, telemetry, start, end) >= MIN_LOG_LINES:
        return True

    if observations.kinds_self_reported(name) & _FAILED_PROBES:
        return False
    if _has_running_processes(name, telemetry) and not observations.kinds_about(name) & _SIGNS_OF_HANG:
        return True
    probes = _series_named(_PROBE_METRICS, name, telemetry)
    if stop_times:
        return any(_still_succeeds(probe, start) for probe in probes)
    # It is monitored, and the monitoring did not notice a stop.
    return bool(probes or _series_named({"instances"}, name, telemetry))


def _has_running_processes(name: ServiceName, telemetry: Observations) -> bool:
    """Return whether the host probes report that a service runs on every host that has it."""
    states = []
    for host in telemetry.hosts:
        reported = {each.name: each.state for each in host.report.services} if host.report else {}
        states += [reported.get(name_on_host) for name_on_host, service in host.services if service == name]
    return bool(states) and all(state == "running" for state in states)


def _count_log_lines(service: ServiceName, telemetry: Observations, start: float, end: float) -> int:
    times = (record.at.timestamp() for record in telemetry.logs if record.service == service)
    return sum(1 for at in times if start <= at <= end)


def _series_named(metrics: Set[str], service: ServiceName, telemetry: Observations) -> list[MetricSeries]:
    all_series = (*telemetry.metrics, *telemetry.discovered)
    return [series for series in all_series if series.metric in metrics and series.service == service]


def _never_failed(probe: MetricSeries, start: float) -> bool:
    results = probe.values[probe.timestamps >= start]
    return bool(results.size and (results >= 1).all())


def _still_succeeds(probe: MetricSeries, start: float) -> bool:
    has_run_since = probe.timestamps.max(initial=0) >= start
    return bool(has_run_since and probe.values[-MIN_SUCCESSFUL_PROBES:].all())
