"""Chooses and fetches the logs that the hosts' probes have found."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_programs import has_role
from incident_commander.core.hosts import JOURNAL, KERNEL_JOURNAL, PROBE_POLICY_FILE, HostLog, HostReport, HostState
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import (
    Gap,
    LogSearch,
    Window,
)
from incident_commander.core.texts.messages import format_shortened_list

from ..client.client import ListedHost, ProbeFailed
from .log_chunks import FetchedLog, LogChunks
from .log_records import FetchedHostLogs, describe_host_log

MAX_LOGS_PER_HOST = 24
MAX_LOGS_PER_REQUEST = 6
MIN_CHARACTERS_PER_LOG = 8_000
"""The share of an answer that a log needs for a few hundred lines. Systems Manager's answers hold three such logs."""
MAX_REQUESTS_PER_HOST = 2
"""How many requests a host gets at the same time."""
MAX_LOGS_SECONDS = 25.0
MAX_NAMED_LOGS = 3

_KERNEL_FILES = ("/kern.log", "/messages", "/syslog")
"""The files to which syslog usually writes the kernel's lines."""


@dataclass(slots=True)
class HostLogs:
    """One reading of a host's logs.

    Attributes:
        services: The services whose logs are wanted, the most important first.
        search: A person's search, which is applied before the lines are sampled.
    """

    host: ListedHost
    state: HostState
    report: HostReport
    services: Sequence[ServiceName]
    window: Window
    search: LogSearch | None = None
    gaps: list[Gap] = field(default_factory=list)
    _fetched: dict[str, FetchedLog] = field(default_factory=dict)

    async def fetch(self, chunks: LogChunks) -> None:
        """Fetch the logs, a few at a time. Those that cannot be read in time are recorded as gaps."""
        logs, turns = self._chosen(), asyncio.Semaphore(MAX_REQUESTS_PER_HOST)
        fitting = self.host.probe.transport.max_characters // MIN_CHARACTERS_PER_LOG
        size = max(1, min(fitting, MAX_LOGS_PER_REQUEST))

        async def fetch_some(some: Sequence[HostLog]) -> None:
            try:
                async with turns:
                    offset = self.state.clock_offset_seconds
                    self._fetched.update(await chunks.fetch(self.host, self.report, offset, some, self.window))
            except ProbeFailed as error:
                self._add_gap(some, str(error), error.remedy)
            except SourceUnavailable as error:
                self._add_gap(some, error.gap.reason, error.gap.remedy)

        try:
            async with asyncio.timeout(MAX_LOGS_SECONDS):
                await asyncio.gather(*(fetch_some(logs[first : first + size]) for first in range(0, len(logs), size)))
        except TimeoutError:
            late = [each for each in logs if each.name not in self._fetched]
            self._add_gap(late, f"reading took more than {MAX_LOGS_SECONDS:g} seconds", "check the host's load")
        for each in logs:
            if each.name in self._fetched and (problem := self._fetched[each.name].problem):
                self._add_gap([each], problem, "look at the log on the host")

    def get_fetched(self) -> FetchedHostLogs:
        """Return what was fetched, without the connection to the host."""
        return FetchedHostLogs(self.state, self.report, self.services, self.window, self.search, self._fetched)

    def _chosen(self) -> list[HostLog]:
        """Return the logs to read, and record those that are left out."""
        rank = {name: number for number, name in enumerate(self.services)}

        kernel_journal = self._choose_kernel_journal()

        def rank_of(log: HostLog) -> int | None:
            if log.name == KERNEL_JOURNAL:
                return 1 if log is kernel_journal else None  # It follows the logs of the alerting service.
            if has_role(log.service, "syslog"):
                return None if log.name.startswith(JOURNAL) else len(rank)
            return rank.get(self.state.service_named(log.service) or ServiceName(""))

        ranks = {log: number for log in self.report.logs if log.size != 0 and (number := rank_of(log)) is not None}
        wanted = sorted(ranks, key=ranks.__getitem__)
        allowed, denied = [each for each in wanted if each.is_allowed], [each for each in wanted if not each.is_allowed]
        files = [each for each in denied if not each.name.startswith(JOURNAL)]
        journals = [each for each in denied if each.name.startswith(JOURNAL)]
        self._add_gap(
            files, "the host does not allow it", f"add the folder to `logs` under [read] in {PROBE_POLICY_FILE}"
        )
        self._add_gap(
            journals, "the host does not allow it", f"set `journal = yes` under [read] in {PROBE_POLICY_FILE}"
        )
        too_many = f"at most {MAX_LOGS_PER_HOST} logs of a host are read"
        self._add_gap(allowed[MAX_LOGS_PER_HOST:], too_many, "connect a log server")
        return allowed[:MAX_LOGS_PER_HOST]

    def _choose_kernel_journal(self) -> HostLog | None:
        """Return the kernel's journal if it is needed and allowed. Record a gap if syslog cannot replace it."""
        syslog = [log.name for log in self.report.logs if log.is_allowed and has_role(log.service, "syslog")]
        files = [name for name in syslog if not name.startswith(JOURNAL)]
        journal = next((log for log in self.report.logs if log.name == KERNEL_JOURNAL), None)
        if journal and journal.is_allowed:
            return None if any(name.endswith(_KERNEL_FILES) for name in files) else journal
        if not files:
            remedy = f"set `journal = yes` under [read] in {PROBE_POLICY_FILE}"
            if journal is None:
                remedy = "upgrade its host probe or, if the host has no systemd, run a syslog daemon"
            reason = f"the kernel's log on {self.state.name} could not be read, from the journal or from a syslog file"
            # A gap in the logs would cast doubt on the services' own lines, which are complete.
            self.gaps.append(Gap(signal="details", reason=reason, remedy=remedy))
        return None

    def _add_gap(self, logs: Sequence[HostLog], reason: str, remedy: str) -> None:
        if logs:
            names = format_shortened_list([describe_host_log(each) for each in logs], MAX_NAMED_LOGS)
            reason = f"{names} on {self.state.name} could not be read: {reason}"
            self.gaps.append(Gap(signal="logs", reason=reason, remedy=remedy))
