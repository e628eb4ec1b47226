"""Reads whether an action on hosts has reached its goal, such as that a service is running."""

import asyncio
import math
from dataclasses import dataclass
from datetime import timedelta

import numpy as np

from incident_commander.core.fixes.plan import Check
from incident_commander.core.hosts import HostReport
from incident_commander.core.ports import Clock, SourceUnavailable
from incident_commander.core.telemetry import Gap, MetricSeries

from ..client.client import Fleet, ProbeFailed
from ..runaways import lacks_space

HISTORY = timedelta(minutes=20)
"""The period that a series covers. It is longer than the deadline of any check of a host."""
SAMPLE_SECONDS = 15.0
"""The interval of a series, which is that at which checks are evaluated."""


@dataclass(frozen=True, slots=True)
class HostServices:
    """Implements the HostServicesPort."""

    fleet: Fleet
    clock: Clock

    async def running(self, check: Check) -> MetricSeries:
        names = list(dict.fromkeys(host for host, _ in check.units))
        reports = dict(zip(names, await asyncio.gather(*map(self._read_report, names)), strict=True))
        measure = {"process_is_gone": _gone_seconds, "disk_has_room": _roomy_seconds}.get(check.goal, _uptime_seconds)
        uptimes = [measure(reports[host], unit) for host, unit in check.units]
        ages = np.arange(HISTORY.total_seconds(), -1, -SAMPLE_SECONDS)
        now = (await self.clock.now()).timestamp()
        return MetricSeries(check.service, check.metric, "count", now - ages, (ages < min(uptimes)).astype(np.float64))

    async def _read_report(self, name: str) -> HostReport:
        host = next((each for each in await self.fleet.hosts() if each.name == name), None)
        if host is None:
            raise SourceUnavailable(Gap(signal="host", reason=f"{name} is not listed", remedy="see IC_HOSTS_FILE"))
        try:
            return await host.probe.report(await self.clock.now() - HISTORY)
        except ProbeFailed as error:
            raise SourceUnavailable(Gap(signal="host", reason=f"{name}: {error}", remedy=error.remedy)) from error


def _gone_seconds(report: HostReport, identity: str) -> float:
    """Return 0 if a process still runs. The probe lists a runaway for an hour after it has last measured it."""
    running = (*report.runaway_processes, *report.stoppable_processes)
    return 0.0 if any(process.id == identity for process in running) else math.inf


def _roomy_seconds(report: HostReport, mount: str) -> float:
    """Return for how long a disk has not been full."""
    disk = next((disk for disk in report.disks if disk.mount == mount and disk.samples), None)
    if disk is None or lacks_space(disk, disk.samples[-1]):
        return 0.0
    return report.now.timestamp() - max((sample.at for sample in disk.samples if lacks_space(disk, sample)), default=0)


def _uptime_seconds(report: HostReport, unit: str) -> float:
    """Return for how long a service has run without an interruption, which is 0 if it is not running.

    A job that has ended without an error counts as running, because it is not meant to go on.
    """
    service = next((each for each in report.services if each.name == unit), None)
    if service is None:
        return 0.0
    has_finished = service.kind == "job" and service.state == "stopped" and not service.exit_reason
    if service.state != "running" and not has_finished:
        return 0.0
    starts = [each.at for each in report.service_events if each.subject == unit]
    starts += [service.started_at] if service.started_at else []
    return (report.now - max(starts, default=report.now - HISTORY)).total_seconds()
