"""The steps that lead from raw telemetry to observations."""

from incident_commander.core.telemetry import Observations
from incident_commander.platforms.hosts.defects import read_hosts

from .alerts import read_alerts
from .attribution import attribute
from .components import Components
from .logs import read_logs
from .observation import Observation
from .period import Period
from .probes import with_content_failures
from .reconciliation import reconcile
from .series import read_series
from .strongest import keep_strongest, strongest_first
from .systemd_units import read_units


def observe(telemetry: Observations, period: Period, components: Components) -> tuple[Observation, ...]:
    """Return the observations in all log lines, alerts, series and reports of hosts, strongest first."""
    observations = [
        *read_logs(telemetry, period, components),
        *read_alerts(telemetry, components),
        *read_series(telemetry, period, components),
    ]
    observations = keep_strongest(with_content_failures(observations, telemetry))
    observations = attribute(observations, telemetry, components)
    observations += [*read_units(telemetry, period, components), *read_hosts(telemetry, period)]
    observations = reconcile(observations, telemetry, period, components)
    return tuple(sorted(observations, key=strongest_first))
