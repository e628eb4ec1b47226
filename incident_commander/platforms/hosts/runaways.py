"""Reads what a host's report lists as runaway or restorable, for the built-in checks and for the actions alike."""

from dataclasses import dataclass
from datetime import timedelta

from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.hosts import Disk, DiskSample, HostRelease, HostReport, RunawayFile, RunawayProcess
from incident_commander.core.texts.wording import format_quantity, join_with_and

MAX_STOPPED_TOGETHER = 8
"""Each process is a request of its own, and a host runs only 20 actions in an hour."""
MAX_START_DIFFERENCE = timedelta(seconds=10)
"""Alike processes that started within this time were started by one command."""
MIN_FULL_SHARE = 0.98
"""Programs delete their temporary files after a failed write, so a full disk often shows a little free space."""
MAX_FREE_BYTES = 500e6
"""A large disk that still has this much room fails no write, however small a share that is."""


@dataclass(frozen=True, slots=True)
class Runaway:
    """A runaway process, or several alike ones that one command has started, on the host with the name `host`."""

    host: str
    processes: tuple[RunawayProcess, ...]

    @property
    def first(self) -> RunawayProcess:
        return self.processes[0]

    @property
    def amount(self) -> float:
        return sum(process.amount for process in self.processes)

    @property
    def cure(self) -> DefectFix:
        identities = " ".join(process.id for process in self.processes)
        return DefectFix(action="stop_process", resource=self.host, setting=identities)

    @property
    def proposed_cures(self) -> tuple[DefectFix, ...]:
        """The cure, if the host allows it. The built-in checks never propose to take a whole service down."""
        return () if self.first.stop.refusal or self.first.is_main else (self.cure,)

    @property
    def name(self) -> str:
        """A phrase such as `the process 4711 (export.sh, user app)`."""
        noun = "process" if len(self.processes) == 1 else "processes"
        pids = join_with_and([str(process.pid) for process in self.processes])
        return f"the {noun} {pids} ({self.first.program}, user {self.first.user})"

    @property
    def what(self) -> str:
        """A clause about what was measured."""
        first, ending = self.first, "s" if len(self.processes) == 1 else ""
        size = format_quantity(self.amount, "bytes")
        deeds = {
            "disk": f"write{ending} {first.subject}, which takes up {size}",
            "cpu": f"use{ending} {self.amount:.1f} CPU cores",
            "memory": f"use{ending} {size} of memory",
            "connections": f"hold{ending} {self.amount:,.0f} connections to port {first.port} of {first.subject}",
            "port": f"hold{ending} port {first.port}, which {first.subject} used to listen on",
        }
        return f"{self.name} on {self.host} {deeds.get(first.resource, f'use{ending} much of a resource')}"


def list_runaways(host: str, report: HostReport, resource: str = "") -> list[Runaway]:
    """Return the runaways that the latest sample has measured, of one resource or of all."""
    groups: list[list[RunawayProcess]] = []
    for process in sorted(report.runaway_processes, key=lambda process: process.pid):
        if process.last_seen < report.sampled_at or resource not in ("", process.resource):
            continue
        open_groups = (group for group in groups if len(group) < MAX_STOPPED_TOGETHER)
        if group := next((group for group in open_groups if _are_alike(group[0], process)), None):
            group.append(process)
        else:
            groups.append([process])
    return sorted((Runaway(host, tuple(group)) for group in groups), key=lambda runaway: -runaway.amount)


def _are_alike(one: RunawayProcess, other: RunawayProcess) -> bool:
    compared = {"program", "user", "service", "is_main", "resource", "subject", "port", "stop"}
    started_together = abs(one.started_at - other.started_at) <= MAX_START_DIFFERENCE
    return started_together and one.model_dump(include=compared) == other.model_dump(include=compared)


def build_file_cure(action: str, host: str, file: RunawayFile) -> DefectFix:
    return DefectFix(action=action, resource=host, setting=file.path, current=file.inode)


def holds_protected_file(report: HostReport, path: str) -> bool:
    """Return whether a path is or contains a file that no setting lets the probe empty, such as a data store's."""
    permits = (file.truncate for file in report.runaway_files if f"{file.path}/".startswith(f"{path}/"))
    return any(permit.refusal and not permit.needs_setting for permit in permits)


def build_release_cure(host: str, release: HostRelease) -> DefectFix:
    versions = {"previous": release.before, "current": release.now}
    return DefectFix(action="restore_release", resource=host, setting=release.path, **versions)


def lacks_space(disk: Disk, sample: DiskSample) -> bool:
    is_nearly_used = sample.used_bytes >= MIN_FULL_SHARE * disk.size_bytes > 0
    return is_nearly_used and disk.size_bytes - sample.used_bytes < MAX_FREE_BYTES


def lacks_inodes(disk: Disk, sample: DiskSample) -> bool:
    return sample.used_inodes >= MIN_FULL_SHARE * disk.inodes > 0
