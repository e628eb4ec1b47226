"""Adds Linux hosts to the telemetry sources."""

from dataclasses import replace
from functools import partial

from incident_commander.telemetry.sources import Sources

from .telemetry.capacities import HostCapacities
from .telemetry.source import HostsSource


def add_host_sources(sources: Sources, hosts: HostsSource) -> Sources:
    """Add Linux hosts to the other sources."""
    return replace(
        sources,
        every=(*sources.every, hosts),
        infrastructure=(*sources.infrastructure, hosts),
        hosts=hosts,
        scanners=(*sources.scanners, partial(HostCapacities, hosts)),
    )
