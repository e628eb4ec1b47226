"""Finds the signs that a component is running: now, or when the first alert fired."""

import re
from collections import Counter
from collections.abc import Sequence, Set

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries, Observations

from ..meaning.observation_kinds import STOPPED
from ..platform import find_process_names
from .observation import Observation, ObservationIndex
from .period import IncidentPeriod
from .served_requests import measure_requests

SHUTDOWN_SECONDS = 20
"""Signs of life count only from this long after a stop, because a process still logs while it shuts down."""
MAX_SECONDS_AFTER_ALERT = 60
"""Log lines count only until this long after the first alert, because somebody may then have restarted the process."""
MAX_RESTART_SECONDS = 60
"""How long a restarted process may log before a scrape shows that it answers again. This is the usual interval."""
MIN_LOG_LINES = 2
"""The number of lines that show that a process runs. A single one may come from its supervisor."""
MIN_SUCCESSFUL_PROBES = 3
"""The number of latest probes that must have succeeded, so that a process that keeps crashing does not count."""
PRESENT_SECONDS = 180.0
"""Requests show the present state if they are at most this old. It leaves room for the range of a rate."""
MIN_ANSWERED_REQUESTS = 5
"""The number of successful requests that show that a service answers. Fewer may have begun before it stopped."""
MIN_ANSWERED_SHARE = 0.25
"""They must also be this share of its requests, and of its usual rate. A cache in front of it may answer fewer."""

_ANSWERS_MONITORING = re.compile(r"(?:[a-z0-9]+_)?up|instances")
"""Matches the metrics that say whether a scrape or an exporter got an answer."""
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


def describe_sign_of_life(name: ServiceName, telemetry: Observations, since: float) -> str:
    """Return a sentence that shows that a component runs now, or "". Only what was measured after `since` counts."""
    if is_passing_probes(name, telemetry, since):
        return f"The probe of {name} still succeeds, so it is not down."
    if _is_answering(name, telemetry, since, telemetry.window.end.timestamp()):
        return f"{name} still answers requests, so it is not down."
    are_all_hosts_known = not any(host.is_unreachable for host in telemetry.hosts)
    if are_all_hosts_known and set(_list_process_states(name, telemetry, since)) == {"running"}:
        return f"The host probe reports that {name} is running."
    return ""


def has_other_instances(name: ServiceName, telemetry: Observations) -> bool:
    """Return whether some instances of a service are running, while others have stopped."""
    states = set(_list_process_states(name, telemetry))
    if states - {"running"}:
        return "running" in states
    counts = [series.values for series in _series_named({"instances"}, name, telemetry) if series.values.size]
    return any(0 < values[-1] < values.max() for values in counts)


def find_single_instances(telemetry: Observations) -> set[ServiceName]:
    """Return the services that are scraped at one address, so that their signs of life cannot be another instance's."""
    names = find_process_names(telemetry)
    probed = {series.instance for series in telemetry.discovered if series.metric.startswith("probe_")}
    scrapes = {
        (names.get(series.service, series.service), series.instance)
        for series in telemetry.discovered
        if series.metric == "up" and series.instance not in probed
    }
    counts = Counter(service for service, _ in scrapes)
    totals = (series for series in telemetry.metrics if series.metric == "instances" and series.values.size)
    several = {names.get(series.service, series.service) for series in totals if series.values.max() > 1}
    return {service for service, count in counts.items() if count == 1} - several


def is_lost_by_exporter(observation: Observation) -> bool:
    """Return whether an observation rests on a scrape or an exporter that gets no answer from the component."""
    series = observation.series
    return series is not None and _ANSWERS_MONITORING.fullmatch(series.metric.partition("{")[0]) is not None


def _is_answering(name: ServiceName, telemetry: Observations, stopped_at: float, end: float) -> bool:
    """Return whether a service successfully answered real requests at the end of a period in which it seemed down."""
    start = max(stopped_at + SHUTDOWN_SECONDS, end - PRESENT_SECONDS)
    latest = measure_requests(name, telemetry, start, end)
    if latest is None or latest.successes_per_second * latest.seconds < MIN_ANSWERED_REQUESTS:
        return False
    # A load balancer counts the requests for its backend, but counts those that get no answer as its own errors.
    callers = [measure_requests(caller, telemetry, start, end) for caller in telemetry.topology.callers(name)]
    if callers and all(caller and caller.failed_share > 1 - MIN_ANSWERED_SHARE for caller in callers):
        return False
    earlier = measure_requests(name, telemetry, telemetry.window.start.timestamp(), stopped_at)
    expected_per_second = max(latest.per_second, earlier.per_second if earlier else 0.0)
    return latest.successes_per_second >= MIN_ANSWERED_SHARE * expected_per_second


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
    if _answers_during_outage(about_it, telemetry):
        return True
    end = period.first_alert + MAX_SECONDS_AFTER_ALERT
    if any(claim.kind == "hung" and claim.is_ongoing for claim in about_it):
        # A restart would have ended the hang, so later lines count too, except for those of a restart just now.
        end = max(end, telemetry.window.end.timestamp() - MAX_RESTART_SECONDS)
    fell_silent = any(each.kind == "idle" and each.signal == "logs" for each in about_it)
    if not fell_silent and _count_log_lines(name, telemetry, start, end) >= MIN_LOG_LINES:
        return True

    if observations.kinds_self_reported(name) & _FAILED_PROBES:
        return False
    has_processes = set(_list_process_states(name, telemetry)) == {"running"}
    if has_processes and not observations.kinds_about(name) & _SIGNS_OF_HANG:
        return True
    probes = _series_named(_PROBE_METRICS, name, telemetry)
    if stop_times:
        return any(_still_succeeds(probe, start) for probe in probes)
    # It is monitored, and the monitoring did not notice a stop.
    return bool(probes or _series_named({"instances"}, name, telemetry))


def _answers_during_outage(about_it: Sequence[Observation], telemetry: Observations) -> bool:
    """Return whether a service answers requests while something still claims that it is down or hangs."""
    claims = [claim for claim in about_it if claim.kind in (*STOPPED, "refused") and claim.is_ongoing]
    if not claims:
        return False
    latest = max(claims, key=lambda claim: claim.since)
    return _is_answering(latest.about, telemetry, latest.since, latest.until or telemetry.window.end.timestamp())


def _list_process_states(name: ServiceName, telemetry: Observations, since: float = 0.0) -> list[str]:
    """Return a service's state on each host that has it. It is `unknown` if the host was last sampled before a time."""
    states: list[str] = []
    for host in telemetry.hosts:
        report = host.report if host.report and host.report.sampled_at.timestamp() >= since else None
        reported = {service.name: service.state for service in report.services} if report else {}
        states += [reported.get(name_on_host, "unknown") for name_on_host, service in host.services if service == name]
    return states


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
