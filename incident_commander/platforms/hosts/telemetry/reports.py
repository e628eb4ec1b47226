"""Asks hosts for their reports, reuses recent answers, and remembers what each host last said about its services."""

import asyncio
import math
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.hosts import HostReport, HostState
from incident_commander.core.telemetry import Gap

from ..client.client import ListedHost, ProbeFailed
from .host_clock import convert_to_server_clock, estimate_clock_offset

MAX_REPORT_SECONDS = 40.0
"""How long a host may take to report. The transports give up earlier, and know better why a host is silent."""
MAX_REUSE_SECONDS = 5.0
"""How long a report is reused. The stages of a response follow each other within this time."""
MAX_FAILURE_REUSE_SECONDS = 30.0
"""How long a failure is reused, so that not every stage waits for a host that is down."""
MAX_UNNOTICED_OFFSET_SECONDS = 60.0
"""If a host's clock turns out to be further behind than was assumed, its report lacks the start, and is read again."""


@dataclass(frozen=True, slots=True)
class HostProbeOutcome:
    """The result of asking one host. `gap` is set if it gave no report."""

    state: HostState
    gap: Gap | None = None


@dataclass(slots=True)
class _Request:
    since: datetime
    task: asyncio.Task[HostProbeOutcome]
    reusable_until: float = math.inf


class Reports:
    """The reports of a fleet's hosts.

    Attributes:
        gaps: For each host that has been asked, why its last request failed, or None if it succeeded.
        asked_at: When each host was last asked, on `time.monotonic`.
        unwritable_since: For each host that has had a write failure since its last report, the time of the first.
    """

    def __init__(self, now: Callable[[], datetime]) -> None:
        self._now = now
        self._requests: dict[str, _Request] = {}
        self._outlines: dict[str, HostReport] = {}
        self._offsets: dict[str, float] = {}
        self.gaps: dict[str, Gap | None] = {}
        self.asked_at: dict[str, float] = {}
        self.unwritable_since: dict[str, datetime] = {}

    async def recent(self, host: ListedHost, since: datetime) -> HostProbeOutcome:
        """Return a host's report, which may be a few seconds old. Callers that ask at once share one request."""
        now = time.monotonic()
        self._requests = {name: each for name, each in self._requests.items() if now < each.reusable_until}
        request = self._requests.get(host.name)
        if request is None or request.since != since or request.task.cancelled():
            request = self._requests[host.name] = _Request(since, asyncio.create_task(self.fresh(host, since)))
            request.task.add_done_callback(lambda _: _start_expiry(request))
        return await asyncio.shield(request.task)

    async def fresh(self, host: ListedHost, since: datetime) -> HostProbeOutcome:
        """Ask a host for its report, with the samples and events since a time on the server's clock."""
        self.asked_at[host.name] = time.monotonic()
        try:
            report = await self._read(host, since)
        except ProbeFailed as error:
            gap = Gap(signal="host", reason=f"the host {host.name} was not read: {error}", remedy=error.remedy)
            self.gaps[host.name] = gap
            failure: dict[str, object] = {"failure": str(error), "is_unreachable": error.is_unreachable}
            if error.write_failure:
                first_seen = self.unwritable_since.setdefault(host.name, self._now())
                failure["write_failure"] = error.write_failure.updated({"first_seen": first_seen})
            return HostProbeOutcome(_state_of(host).updated(failure), gap)
        self.gaps[host.name] = None
        self.unwritable_since.pop(host.name, None)
        self._outlines[host.name] = _outline(report)
        found = {"report": report, "clock_offset_seconds": self._offsets[host.name]}
        return HostProbeOutcome(_state_of(host).model_copy(update=found))

    def last_known(self, host: ListedHost) -> HostState:
        """Return a host with the services, ports and connections of its last report, if it ever gave one."""
        return _state_of(host).model_copy(update={"report": self._outlines.get(host.name)})

    def is_unexplored(self, name: str) -> bool:
        """Return whether a host's services are unknown because it has not been asked, or because of its disk."""
        return name not in self._outlines and (name not in self.gaps or name in self.unwritable_since)

    def keep_only(self, names: Collection[str]) -> None:
        """Forget the hosts that are no longer listed."""
        for known in (self._outlines, self._offsets, self.gaps, self.asked_at, self.unwritable_since):
            for name in known.keys() - names:
                del known[name]

    def close(self) -> None:
        """Cancel the running requests."""
        for request in self._requests.values():
            request.task.cancel()
        self._requests.clear()

    async def _read(self, host: ListedHost, since: datetime) -> HostReport:
        assumed = self._offsets.get(host.name, 0.0)
        try:
            async with asyncio.timeout(MAX_REPORT_SECONDS):
                report = await self._ask(host, since)
                if self._offsets[host.name] < assumed - MAX_UNNOTICED_OFFSET_SECONDS:
                    report = await self._ask(host, since)
            return await asyncio.to_thread(convert_to_server_clock, report, self._offsets[host.name])
        except TimeoutError:
            reason = f"its probe did not answer within {MAX_REPORT_SECONDS:g} seconds"
            raise ProbeFailed(reason, "check the host's load and its disks", nothing_done=True) from None
        except OverflowError:
            self._offsets.pop(host.name, None)
            raise ProbeFailed("its report has impossible times", "check its clock", nothing_done=True) from None

    async def _ask(self, host: ListedHost, since: datetime) -> HostReport:
        offset, sent = self._offsets.get(host.name, 0.0), self._now()
        report = await host.probe.report(since + timedelta(seconds=offset))
        self._offsets[host.name] = estimate_clock_offset(report.now, sent, self._now(), offset)
        return report


def _state_of(host: ListedHost) -> HostState:
    return HostState(name=host.name, aliases=host.aliases, source=f"the probe on {host.name}")


def _start_expiry(request: _Request) -> None:
    task = request.task
    if task.cancelled() or task.exception():
        request.reusable_until = 0.0
    else:
        seconds = MAX_FAILURE_REUSE_SECONDS if task.result().gap else MAX_REUSE_SECONDS
        request.reusable_until = time.monotonic() + seconds


def _outline(report: HostReport) -> HostReport:
    """Return only the parts of a report that names, calls and fixes come from, because one is kept for every host."""
    times = {name: getattr(report, name) for name in ("now", "sampled_at", "first_sampled_at")}
    return HostReport(
        **times,
        hostname=report.hostname,
        addresses=report.addresses,
        services=tuple(each.model_copy(update={"samples": ()}) for each in report.services),
        listeners=report.listeners,
        connections=report.connections,
        host_policy=report.host_policy,
    )
