"""Runs the readers on the report of each host."""

from collections.abc import Callable, Iterable, Iterator

from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.first_symptoms import find_alert_spans
from incident_commander.diagnosis.observations.change_links import is_host_change
from incident_commander.diagnosis.observations.observation import Observation
from incident_commander.diagnosis.observations.period import IncidentPeriod
from incident_commander.diagnosis.observations.strongest import MIN_SIZE, combine_alike_observations

from .changed_files import observe_changed_files
from .disks import observe_full_disks, observe_read_only_disks
from .firewall import list_firewall_remedies, observe_blocking_rules
from .firewall_remedies import FirewallRemedy
from .holders import observe_connection_holders, observe_lost_connections
from .machine import observe_busy_processes, observe_expired_certificates, observe_host_events
from .ports import observe_closed_ports, observe_crowded_ports, observe_outgrown_limits, observe_unaccepted_connections
from .processes import (
    observe_reached_limits,
    observe_service_restarts,
    observe_stopped_services,
    observe_suspended_services,
)
from .releases import observe_releases, observe_upgraded_packages
from .runaways import observe_taken_memory, observe_taken_ports
from .runbooks import add_runbook_cures, observe_blocking_sessions
from .unread_hosts import observe_unread_host
from .view import HostView

READERS: tuple[Callable[[HostView], Iterable[Observation]], ...] = (
    observe_changed_files,
    observe_releases,
    observe_upgraded_packages,
    observe_blocking_rules,
    observe_stopped_services,
    observe_suspended_services,
    observe_service_restarts,
    observe_reached_limits,
    observe_closed_ports,
    observe_unaccepted_connections,
    observe_crowded_ports,
    observe_outgrown_limits,
    observe_connection_holders,
    observe_lost_connections,
    observe_full_disks,
    observe_read_only_disks,
    observe_expired_certificates,
    observe_blocking_sessions,
    observe_busy_processes,
    observe_taken_memory,
    observe_taken_ports,
    observe_host_events,
)


def read_hosts(telemetry: Observations, period: IncidentPeriod) -> list[Observation]:
    """Return the observations in all reports. A report says something only about its own host and its services."""
    symptoms_began = _find_first_symptom(telemetry, period)
    observations = []
    for host in telemetry.hosts:
        if host.report is not None:
            view = HostView(host, host.report, period, symptoms_began, telemetry)
            observations += [add_runbook_cures(seen, view) for reader in READERS for seen in reader(view)]
        else:
            observations += observe_unread_host(host, period, telemetry.window)
    timely = [observation for observation in observations if observation.size >= MIN_SIZE]
    # Each change is judged by itself, so the changes are combined only after that.
    states = [observation for observation in timely if not is_host_change(observation)]
    return [*combine_alike_observations(states), *filter(is_host_change, timely)]


def list_blocking_changes(telemetry: Observations, period: IncidentPeriod) -> Iterator[FirewallRemedy]:
    """Yield the remedies for the firewall changes on all hosts that block measured traffic."""
    for host in telemetry.hosts:
        if host.report is not None and host.report.firewall_changes:
            view = HostView(host, host.report, period, _find_first_symptom(telemetry, period), telemetry)
            yield from list_firewall_remedies(view)


def _find_first_symptom(telemetry: Observations, period: IncidentPeriod) -> float:
    return min((span.start for span in find_alert_spans(telemetry.alerts, telemetry)), default=period.first_alert)
