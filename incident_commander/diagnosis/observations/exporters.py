"""Recognises failed scrapes of an exporter, which say nothing about the program or the machine that it watches."""

from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_programs import has_role
from incident_commander.core.hosts import HostService, HostState
from incident_commander.core.telemetry import Observations

from ..meaning.observation_kinds import OUTAGES, STOPPED
from .components import Components
from .liveness import is_lost_by_exporter
from .observation import MIN_SIGNIFICANT_STRENGTH, Observation
from .period import IncidentPeriod
from .user_impact import find_users_served

_STATES = {"paused": "is paused", "stopped": "has stopped", "failed": "has failed", "starting": "is still starting"}


def reclassify_lost_exporters(
    observations: Sequence[Observation], telemetry: Observations, period: IncidentPeriod, components: Components
) -> list[Observation]:
    """Return the observations, in which a component is only unmonitored if nothing but its exporter's scrape fails."""
    reasons: dict[ServiceName, str] = {}
    stops = [stop for stop in observations if stop.kind in STOPPED and stop.is_ongoing and _is_from_scrape(stop)]
    for stop in stops:
        targets = _list_failed_targets(stop.about, telemetry)
        if not targets or _has_other_signs(stop.about, observations):
            continue
        if reason := _describe_exporters(targets, telemetry, stop.since):
            reasons[stop.about] = reason
        elif _may_have_exporters(stop.about, targets, telemetry, components) and find_users_served(
            observations, telemetry, period, components
        ):
            reasons[stop.about] = f"the scrape of {targets[0]} fails, but other scrapes of its host succeed"
    return [
        replace(seen, kind="unmonitored", what=reasons[seen.about]) if seen in stops and seen.about in reasons else seen
        for seen in observations
    ]


def _is_from_scrape(observation: Observation) -> bool:
    is_duration = observation.series is not None and observation.series.metric.startswith("scrape_")
    return is_duration or observation.signal == "alerts" or is_lost_by_exporter(observation)


def _has_other_signs(name: ServiceName, observations: Sequence[Observation]) -> bool:
    """Return whether a caller complains about a component, or anything besides a scrape shows an outage of it."""
    return any(
        (seen.source != name and seen.strength >= MIN_SIGNIFICANT_STRENGTH)
        or (seen.kind in (*OUTAGES, "not_accepting", "port_closed", "node_lost") and not _is_from_scrape(seen))
        for seen in observations
        if seen.about == name
    )


def _list_failed_targets(name: ServiceName, telemetry: Observations) -> list[str]:
    """Return the addresses of a component that cannot be scraped. Its alerts know them before its series are read."""
    own = [series for series in telemetry.discovered if series.service == name and series.metric == "up"]
    failed = {series.instance for series in own if series.values.size and series.values[-1] == 0}
    alerts = (alert for alert in telemetry.alerts if alert.service == name and set(alert.metrics) == {"up"})
    return sorted((failed | {dict(alert.labels).get("instance", "") for alert in alerts}) - {""})


def _describe_exporters(targets: Sequence[str], telemetry: Observations, since: float) -> str:
    """Say what a host probe knows of the exporter behind failed scrapes. Return "" unless all are of exporters."""
    clauses = []
    for target in targets:
        exporters = [(host, unit) for host in telemetry.hosts if (unit := _find_exporter(target, host, since))]
        if not exporters:
            return ""
        host, unit = exporters[0]
        state = _STATES.get(unit.state, "is running, but cannot be scraped")
        clauses.append(f"the exporter {unit.name} on {host.name} {state}")
    return clauses[0]


def _find_exporter(target: str, host: HostState, since: float) -> HostService | None:
    """Return the monitoring program that listens, or used to listen, at an address on a host that still reports."""
    address, _, port = target.rpartition(":")
    report = host.report
    if report is None or report.sampled_at.timestamp() < since:
        return None
    listeners = [listener for listener in report.listeners if str(listener.port) == port and not listener.is_internal]
    if address not in (host.name, host.machine, *host.aliases, *(listener.address for listener in listeners)):
        return None
    owner = max(listeners, key=lambda listener: listener.last_seen).service if listeners else ""
    is_exporter = has_role(owner, "monitoring") and host.service_named(owner) is None
    return next((unit for unit in report.services if is_exporter and unit.name == owner), None)


def _may_have_exporters(
    name: ServiceName, targets: Sequence[str], telemetry: Observations, components: Components
) -> bool:
    """Return whether a component is a store or a machine, and the hosts of its failed scrapes still answer."""
    scrapes = (series for series in telemetry.discovered if series.metric == "up" and series.values.size)
    answering = {series.instance.rpartition(":")[0] for series in scrapes if series.values[-1] == 1}
    is_watched = components.is_store(name) or name in components.machines
    return is_watched and all(target.rpartition(":")[0] in answering for target in targets)
