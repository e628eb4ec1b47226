"""Adds what the probes on the hosts report to the other telemetry of an incident."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import HostsPort, read_or
from incident_commander.core.telemetry import Gap, Observations, Signal
from incident_commander.telemetry.same_lines import remove_known_records

from .telemetry.changes import list_host_changes
from .telemetry.choosing import choose_relevant_services


async def add_host_state(seen: Observations, port: HostsPort | None, alerts: Sequence[Alert]) -> Observations:
    """Return the observations with the hosts that matter to the alerts, and their services, logs and changes."""
    if port is None:
        return seen
    reading = await port.read(seen.topology, alerts, seen.window)
    gaps = list(reading.gaps)
    on_hosts = (name for host in reading.hosts for name in (*dict(host.services).values(), ServiceName(host.machine)))
    services = list(dict.fromkeys((*choose_relevant_services(reading.topology, alerts), *on_hosts)))
    lines = await read_or(gaps, partial(port.logs, reading.hosts, services, seen.window), ())
    new_lines = await asyncio.to_thread(remove_known_records, lines, seen.logs)
    provided: set[Signal] = {"logs"} if any(host.report for host in reading.hosts) else set()
    if reading.topology.calls or (reading.topology.services and not seen.topology.services):
        provided.add("topology")
    if changes := list_host_changes(reading.hosts, seen.window):
        provided.add("changes")

    def still_open(old: Sequence[Gap]) -> tuple[Gap, ...]:
        return tuple(gap for gap in old if not (gap.has_no_source and gap.signal in provided))

    return replace(
        seen,
        hosts=reading.hosts,
        topology=reading.topology.updated({"gaps": still_open(reading.topology.gaps)}),
        logs=tuple(sorted((*seen.logs, *new_lines), key=lambda each: each.at)),
        changes=tuple(sorted((*seen.changes, *changes), key=lambda each: each.at)),
        gaps=(*still_open(seen.gaps), *gaps),
    )
