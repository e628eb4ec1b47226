"""Gives each entry of the hosts' logs to its service, and converts a sample of the entries to records."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_programs import has_role, remove_unit_instance
from incident_commander.core.hosts import JOURNAL, KERNEL_JOURNAL, HostLog, HostReport, HostState
from incident_commander.core.telemetry import (
    LogRecord,
    LogSearch,
    Window,
    convert_epoch_to_utc,
    mark_logs_as_sample,
)
from incident_commander.telemetry.log_files.entries import LogEntry, sample_log_entries
from incident_commander.telemetry.log_files.service_logs import MAX_OTHER_ENTRIES, MAX_WARNINGS_AND_ERRORS
from incident_commander.telemetry.log_parsing.levels import COMPLAINTS
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.same_lines import remove_known_records

from .log_chunks import FetchedLog

LAST_MOMENT_SECONDS = 0.001

_KERNEL = "kernel"


@dataclass(frozen=True, slots=True)
class FetchedHostLogs:
    """The logs that were fetched from one host, by their names. The other attributes are those of `HostLogs`."""

    state: HostState
    report: HostReport
    services: Sequence[ServiceName]
    window: Window
    search: LogSearch | None
    logs: Mapping[str, FetchedLog]

    def count_entries(self) -> int:
        chunks = chain.from_iterable(log.chunks for log in self.logs.values())
        return sum(len(chunk.entries) for chunk in chunks)

    def records(self, hosts_per_service: Mapping[ServiceName, int]) -> list[LogRecord]:
        """Return the warnings and errors, and a sample of the other entries. A service's hosts share its limits."""
        own_logs: list[list[LogRecord]] = []
        shared_logs: list[list[LogRecord]] = []
        unread = dict(self.logs)
        for log in self.report.logs:
            if fetched := unread.pop(log.name, None):
                is_copy = log.name.startswith(JOURNAL) or has_role(log.service, "syslog")
                records = list(self._records_of(log, fetched, hosts_per_service))
                (shared_logs if is_copy else own_logs).append(records)
        records = [record for each in own_logs for record in each]
        for each in shared_logs:  # Syslog copies the journal, and may write a line to several files.
            records += remove_known_records(each, records)
        return records

    def _records_of(
        self, log: HostLog, fetched: FetchedLog, hosts_per_service: Mapping[ServiceName, int]
    ) -> Iterator[LogRecord]:
        is_sampled = any(chunk.is_sampled for chunk in fetched.chunks)
        source = f"{describe_host_log(log)} on {self.state.name}"
        for service, entries in self._entries_by_service(log, fetched).items():
            complaints = [each for each in entries if each.level in COMPLAINTS]
            others = [each for each in entries if each.level not in COMPLAINTS]
            is_match = partial(_is_match, self.search, service) if self.search else None
            for some, limit in ((complaints, MAX_WARNINGS_AND_ERRORS), (others, MAX_OTHER_ENTRIES)):
                kept, is_cut = sample_log_entries(some, limit // hosts_per_service.get(service, 1), is_match)
                records = [_record(each, service, source) for each in kept]
                yield from mark_logs_as_sample(records) if is_sampled or is_cut else records

    def _entries_by_service(self, log: HostLog, fetched: FetchedLog) -> dict[ServiceName, list[LogEntry]]:
        """Return the entries in the window, on the server's clock."""
        offset = self.state.clock_offset_seconds
        start, end = self.window.start.timestamp(), self.window.end.timestamp()
        owners = self._services_by_tag() if has_role(log.service, "syslog") else {}
        own = self.state.component if log.name == KERNEL_JOURNAL else self.state.service_named(log.service)
        entries: dict[ServiceName, list[LogEntry]] = defaultdict(list)
        for chunk in (each for each in fetched.chunks if each.after - offset < end):
            for tag, entry in chunk.entries:
                has_chunk_time = entry.at == chunk.until
                at = min(entry.at - offset, end - LAST_MOMENT_SECONDS) if has_chunk_time else entry.at - offset
                service = own or owners.get(tag.lower().partition("/")[0])
                if service and start <= at < end:
                    entries[service].append(entry._replace(at=at))
        return entries

    def _services_by_tag(self) -> dict[str, ServiceName]:
        """Return the service that each syslog tag means. The kernel's lines belong to the machine."""
        of_program: dict[str, set[ServiceName | None]] = defaultdict(set)
        for each in self.report.services:
            for program in each.programs:
                of_program[program.lower()].add(self.state.service_named(each.name))
        owners = {program: services.pop() for program, services in of_program.items() if len(services) == 1}
        for unit, service in self.state.services:
            owners |= dict.fromkeys((service.lower(), remove_unit_instance(unit).lower(), unit.lower()), service)
        owners[_KERNEL] = ServiceName(self.state.machine)
        wanted = {*self.services, self.state.machine}
        return {tag: service for tag, service in owners.items() if service and service in wanted}


def convert_host_logs(hosts: Sequence[FetchedHostLogs]) -> list[LogRecord]:
    """Return the records of all hosts in time order."""
    hosts_per_service = Counter[ServiceName]()
    for host in hosts:
        hosts_per_service.update(set(dict(host.state.services).values()))
    records = chain.from_iterable(host.records(hosts_per_service) for host in hosts)
    return sorted(records, key=lambda record: record.at)


def _is_match(search: LogSearch, service: ServiceName, entry: LogEntry) -> bool:
    return search(_record(entry, service, source=""))


def _record(entry: LogEntry, service: ServiceName, source: str) -> LogRecord:
    return replace(read_line(entry.text, convert_epoch_to_utc(entry.at), service, source), level=entry.level)


def describe_host_log(log: HostLog) -> str:
    if log.name == KERNEL_JOURNAL:
        return "the kernel's journal"
    return f"the journal of {log.service}" if log.name.startswith(JOURNAL) else log.name
