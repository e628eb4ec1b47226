"""Defines what moving and truncating a runaway file have in common."""

from abc import abstractmethod
from collections.abc import Iterator

from incident_commander.core.base import JsonObject
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.arguments import ArgumentSpec, TextArgument
from incident_commander.core.fixes.plan import Action, Check, HostStep, StepSubject, TouchedService
from incident_commander.core.hosts import MAX_NAME_CHARACTERS, Disk, HostReport, HostState, Permit, RunawayFile
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.core.texts.wording import capitalise_first_letter, format_probability, format_quantity
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import PLAUSIBLE, SHOWN, Rating

from ..runaways import Runaway, build_file_cure, lacks_inodes, lacks_space, list_runaways
from .permitted import PermittedAction, PermittedFix
from .units import list_host_components, list_host_units, list_reports

FILE_ARGUMENTS: dict[str, ArgumentSpec] = {
    "path": TextArgument(
        type="text",
        optional=True,
        max_length=MAX_NAME_CHARACTERS,
        describe="the path of the file, if several files fill a disk of the host",
    )
}
MIN_FILLING_SHARE = 0.02
"""A nearly full disk is filling up if its use has grown by this share of its size during the report."""


class RunawayFileAction(PermittedAction):
    """An action that frees the space of one file. Its target is the machine, because all services share the disk."""

    frees_shared_resource = True
    no_use = "The host probe has found no file that fills a disk of {component}."

    @abstractmethod
    def get_permit(self, file: RunawayFile) -> Permit:
        """Return whether the host would run the action on a file."""

    @abstractmethod
    def describe_loss(self, file: RunawayFile, *, is_open: bool) -> str:
        """Say what becomes of the file's content."""

    def list_permits(self, telemetry: Observations) -> Iterator[PermittedFix]:
        for host, report in list_reports(telemetry):
            disks = {disk.mount: disk for disk in report.disks if disk.samples}
            for file in report.runaway_files:
                if file.mount in disks and file.path.isprintable():
                    yield self._build_fix(host, report, disks[file.mount], file)

    def _build_fix(self, host: HostState, report: HostReport, disk: Disk, file: RunawayFile) -> PermittedFix:
        share = format_probability(min(1.0, disk.samples[-1].used_bytes / max(1, disk.size_bytes)))
        size = format_quantity(file.bytes, "bytes")
        defect = Defect(
            service=host.component,
            fault="disk_full",
            check="out_of_space",
            host=host.name,
            object=f"disk {disk.mount}",
            what=f"The disk {disk.mount} on {host.name} is {share} full, and {file.path} takes up {size} of it.",
            fix=f"On {host.name}, check whether {file.path} is needed. If it is not, free its space.",
            since=convert_epoch_to_utc(min(disk.samples, key=lambda sample: (sample.used_bytes, -sample.at)).at),
            affected=tuple(sorted(list_host_components(host))),
        )
        writers = [writer for writer in list_runaways(host.name, report, "disk") if writer.first.subject == file.path]
        is_open = bool(writers) or any(growth.service for growth in disk.grown if growth.path == file.path)
        subject = StepSubject(id=file.inode, name=file.path, present=file.mount, wanted=file.move_to)
        return PermittedFix(
            service=host.component,
            sign=defect.what,
            since=defect.since,
            arguments={"path": file.path},
            steps=(HostStep(host=host.name, unit=host.name, subject=subject),),
            permit=self.get_permit(file),
            cures=(build_file_cure(self.name, host.name, file),),
            harms=(self.describe_loss(file, is_open=is_open), *map(_warn_of_writer, writers)),
            concerns=list_host_components(host) if is_filling(disk) else frozenset(),
            measured=defect,
        )

    def list_touched(self, action: Action, telemetry: Observations) -> tuple[TouchedService, ...]:
        """Return the services that write the file. A cron job or a person's command is no service."""
        path, touched = str(action.arguments["path"]), []
        for unit in list_host_units(telemetry):
            writers = {process.service for process in unit.report.runaway_processes if process.subject == path}
            if unit.reported.is_listed or unit.host.service_named(unit.reported.name):
                writers.update(file.service for disk in unit.report.disks for file in disk.grown if file.path == path)
            if unit.host.name in action.host_names and unit.reported.name in writers:
                touched.append(unit.build_touched(unit.reported.name, path))
        return tuple(touched)

    def rate_recovery(self, fix: PermittedFix, case: Case) -> Rating:
        if len(fix.harms) > 1:
            return Rating(PLAUSIBLE, f"The disk would have room again, at least for a while. {fix.harms[-1]}")
        path = fix.arguments["path"]
        return Rating(SHOWN, f"The disk would have room again, and no process was seen writing to {path}.")

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        return {"path": step.subject.name, "inode": step.subject.id} if step.subject else {}

    def build_checks(self, action: Action, fix: PermittedFix, context: FixContext) -> tuple[Check, ...]:
        from .checks import build_host_goal_checks

        disks = tuple((step.host, step.subject.present) for step in fix.steps if step.subject)
        condition = f"the disk {disks[0][1]} on {disks[0][0]} has room"
        return build_host_goal_checks(action, context, "disk_has_room", condition, disks)


def is_filling(disk: Disk) -> bool:
    """Return whether a disk is full or is filling up. One that has long been nearly full explains no incident."""
    if not disk.samples:
        return False
    latest = disk.samples[-1]
    growth = latest.used_bytes - min(sample.used_bytes for sample in disk.samples)
    return lacks_space(disk, latest) or lacks_inodes(disk, latest) or growth >= MIN_FILLING_SHARE * disk.size_bytes


def _warn_of_writer(writer: Runaway) -> str:
    name = capitalise_first_letter(writer.name)
    return f"{name} writes this file, and uses up disk space for as long as it runs."
