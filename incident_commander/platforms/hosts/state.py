"""Adds what the probes on the hosts report to the other telemetry of an incident."""

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.hosts import PROBE_POLICY_FILE
from incident_commander.core.marks import mark_text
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

    seen = replace(
        seen,
        hosts=reading.hosts,
        topology=reading.topology.updated({"gaps": still_open(reading.topology.gaps)}),
        logs=tuple(sorted((*seen.logs, *new_lines), key=lambda each: each.at)),
        changes=tuple(sorted((*seen.changes, *changes), key=lambda each: each.at)),
        gaps=(*still_open(seen.gaps), *gaps),
    )
    return replace(seen, gaps=(*_list_alerting_without_logs(seen, alerts), *seen.gaps))


def _list_alerting_without_logs(seen: Observations, alerts: Sequence[Alert]) -> Iterator[Gap]:
    """Yield a gap for each alerting service on a host that has no log lines from any source."""
    logging = {record.service for record in seen.logs} | {summary.service for summary in seen.log_summaries}
    units = {service: unit for host in seen.hosts if host.report for unit, service in host.services}
    for service in dict.fromkeys(alert.service for alert in alerts):
        if service is not None and service in units and service not in logging:
            reason = mark_text("no_log_lines", f"no log lines of the alerting service {service} were found")
            remedy = f"if it has a log file, add it to `logs` under [service {units[service]}] in {PROBE_POLICY_FILE}"
            # A gap in the logs would cast doubt on the other services' lines, which are complete.
            yield Gap(signal="details", reason=reason, remedy=remedy)
