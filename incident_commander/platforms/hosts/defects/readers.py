"""Runs the readers on the report of each host."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import HostState
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.first_symptoms import find_alert_spans
from incident_commander.diagnosis.observations.observation import Observation
from incident_commander.diagnosis.observations.period import IncidentPeriod
from incident_commander.diagnosis.observations.strongest import MIN_SIZE, build_strength_sort_key

from .changed_files import observe_changed_files
from .disks import observe_full_disks, observe_read_only_disks
from .firewall import observe_blocking_rules
from .machine import (
    observe_busy_processes,
    observe_expired_certificates,
    observe_host_events,
    observe_upgraded_packages,
)
from .ports import observe_closed_ports, observe_crowded_ports, observe_unaccepted_connections
from .processes import (
    observe_reached_limits,
    observe_service_restarts,
    observe_stopped_services,
    observe_suspended_services,
)
from .view import HostView

READERS: tuple[Callable[[HostView], Iterable[Observation]], ...] = (
    observe_changed_files,
    observe_upgraded_packages,
    observe_blocking_rules,
    observe_stopped_services,
    observe_suspended_services,
    observe_service_restarts,
    observe_reached_limits,
    observe_closed_ports,
    observe_unaccepted_connections,
    observe_crowded_ports,
    observe_full_disks,
    observe_read_only_disks,
    observe_expired_certificates,
    observe_busy_processes,
    observe_host_events,
)
_MAX_NAMED_HOSTS = 3


def read_hosts(telemetry: Observations, period: IncidentPeriod) -> list[Observation]:
    """Return the observations in all reports. A report says something only about its own host and its services."""
    symptoms_began = min(
        (span.start for span in find_alert_spans(telemetry.alerts, telemetry)), default=period.first_alert
    )
    observations = []
    for host in telemetry.hosts:
        if host.report is not None:
            view = HostView(host, host.report, period, symptoms_began, telemetry)
            observations += [each for reader in READERS for each in reader(view)]
        elif host.is_unreachable:
            observations.append(_unreachable(host, period))
    alike: defaultdict[tuple[str, ServiceName], list[Observation]] = defaultdict(list)
    for observation in sorted(observations, key=build_strength_sort_key):
        if observation.size >= MIN_SIZE:
            alike[observation.kind, observation.about].append(observation)
    return [_combine_observations(group) for group in alike.values()]


def _unreachable(host: HostState, period: IncidentPeriod) -> Observation:
    """Return that a host does not respond. That is only a hint, because the path to it may be at fault."""
    what = f"the host {host.name} does not respond to requests for its probe"
    return Observation("node_lost", host.component, host.component, "host", what, period.onset, is_vague=True)


def _combine_observations(alike: Sequence[Observation]) -> Observation:
    """Return the strongest of the same observations, with the cures of all. They concern several files or hosts."""
    strongest = alike[0]
    if strongest.advice is None:
        return strongest
    advice = [each.advice for each in alike if each.advice and each.is_vague == strongest.is_vague]
    cures = tuple(dict.fromkeys(cure for each in advice for cure in each.cures))
    other_hosts = sorted({each.host for each in advice} - {strongest.advice.host})[:_MAX_NAMED_HOSTS]
    what = f"{strongest.what} (likewise on {join_with_and(other_hosts)})" if other_hosts else strongest.what
    return replace(strongest, what=what, advice=replace(strongest.advice, cures=cures))
