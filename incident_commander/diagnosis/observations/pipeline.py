"""The steps that lead from raw telemetry to observations."""

from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.telemetry import Observations

from ..platform import DiagnosedPlatform, find_process_names
from .alerts import read_alerts
from .attribution import attribute_observations
from .change_links import is_host_change, is_same_restart, link_host_changes
from .components import Components
from .consumers import add_stopped_consumers
from .exporters import reclassify_lost_exporters
from .holders import attribute_connection_limits, judge_holders
from .logs import read_logs
from .observation import Observation
from .outages import check_outages
from .period import IncidentPeriod
from .probes import reclassify_content_failures
from .reconciliation import reconcile_observations
from .series import read_series
from .series.clients import read_connection_holders
from .strongest import build_strength_sort_key, keep_strongest_observations
from .systemd_units import read_units


def collect_observations(
    telemetry: Observations, period: IncidentPeriod, components: Components
) -> tuple[Observation, ...]:
    """Return the observations in all log lines, alerts, series and states of platforms, strongest first."""
    observations = [
        *read_logs(telemetry, period, components),
        *read_alerts(telemetry, components),
        *read_series(telemetry, period, components),
    ]
    observations = keep_strongest_observations(reclassify_content_failures(observations, telemetry))
    observations = attribute_observations(observations, telemetry, components)
    observations = _join_shared_processes(observations, telemetry)
    observations += read_units(telemetry, period, components)
    # Who holds a resource, or has lost a connection, matters only once it is known how the others are doing.
    suspects = list(read_connection_holders(telemetry, period, components))
    for platform in list_platforms(DiagnosedPlatform):
        for observation in platform.find_observations(telemetry, period):
            (suspects if observation.victims else observations).append(observation)
    observations = attribute_connection_limits(observations, suspects, components)
    observations = check_outages(observations, telemetry, period, components)
    observations = reclassify_lost_exporters(observations, telemetry, period, components)
    if changes := list(filter(is_host_change, observations)):
        # The changes are compared with what the other observations would show if there had been no change.
        observations = [other for other in observations if not is_same_restart(other, changes) and other not in changes]
        symptoms = _correct_observations(observations, suspects, telemetry, period, components)
        observations += link_host_changes(changes, symptoms, telemetry, period, components)
    observations = _correct_observations(observations, suspects, telemetry, period, components)
    return tuple(sorted(observations, key=build_strength_sort_key))


def _join_shared_processes(observations: Sequence[Observation], telemetry: Observations) -> list[Observation]:
    """Put what is known about one process under one name, which is the one that has its state and its log."""
    names = find_process_names(telemetry)
    return [
        replace(seen, about=names.get(seen.about, seen.about), source=names.get(seen.source, seen.source))
        for seen in observations
    ]


def _correct_observations(
    observations: Sequence[Observation],
    suspects: Sequence[Observation],
    telemetry: Observations,
    period: IncidentPeriod,
    components: Components,
) -> list[Observation]:
    """Correct the observations in the light of each other, and add the suspects that are not victims themselves."""
    corrected = reconcile_observations(observations, telemetry, period, components)
    corrected += judge_holders(suspects, corrected, components)
    return add_stopped_consumers(corrected, suspects, telemetry, period, components)
