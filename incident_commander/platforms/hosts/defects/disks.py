"""Observes the disks that are full or have become read-only, with what has filled them."""

import shlex
from collections.abc import Callable, Iterator
from dataclasses import replace

from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.hosts import DISPOSABLE_PATH, Disk, DiskSample, FileGrowth, FileWriter
from incident_commander.core.texts.host_texts import describe_file_writer
from incident_commander.core.texts.wording import format_quantity
from incident_commander.diagnosis.observations.observation import Advice, Observation

from ..runaways import build_file_cure, holds_protected_file, lacks_inodes, lacks_space, list_runaways
from .holders import observe_disk_writer
from .view import HostView, describe_event_time

_DELETED = " (deleted)"


def observe_full_disks(view: HostView) -> Iterator[Observation]:
    for disk in view.report.disks:
        yield from _when_full(disk, view, lacks_space, of_inodes=False)
        yield from _when_full(disk, view, lacks_inodes, of_inodes=True)


def observe_read_only_disks(view: HostView) -> Iterator[Observation]:
    for event in view.report.host_events:
        if event.what == "read_only":
            what = f"the file system {event.subject} on {view.name} became read-only {describe_event_time(event)}"
            fix = "look for disk errors in the kernel's log before you mount the file system for writing again."
            advice, since = view.advice(event.subject, fix, "sudo dmesg --level=err,warn"), view.time_of(event)
            yield view.observation("read_only_disk", view.machine, what, since, view.fit_of_state(since), advice)


def _when_full(
    disk: Disk, view: HostView, is_full: Callable[[Disk, DiskSample], bool], *, of_inodes: bool
) -> Iterator[Observation]:
    full = [index for index, sample in enumerate(disk.samples) if is_full(disk, sample)]
    if not full or disk.is_read_only:
        return
    first, last = full[0], full[-1]
    since = min(max(view.period.onset, disk.samples[max(0, first - 1)].at), disk.samples[first].at)
    until = None if last == len(disk.samples) - 1 else disk.samples[last + 1].at
    culprit = max(disk.grown, key=lambda each: each.files, default=None) if of_inodes else _largest(disk)
    state = "has no free inodes" if of_inodes else "is full"
    what = f"the disk {disk.mount} on {view.name} {state}{_filled_by(culprit)}"
    advice = replace(_advice(disk, culprit, view), cures=_choose_cures(culprit, view)) if until is None else None
    observation = view.observation("out_of_space", view.machine, what, since, 1.0, advice)
    # A disk that has been full throughout the report may be one that nothing writes to.
    size = view.period.timeliness(since, until or view.period.now)
    yield replace(observation, size=size, is_vague=first == 0)
    yield from observe_disk_writer(observation, disk, None if of_inodes else culprit, view)


def _largest(disk: Disk) -> FileGrowth | None:
    """Return the file or the folder that took most space. A file is preferred if it is most of its folder."""

    def weight(growth: FileGrowth) -> int:
        added = growth.bytes if growth.added_bytes is None else growth.added_bytes
        return 2 * added if growth.files == 1 else added

    return max(disk.grown, key=weight, default=None)


def _filled_by(growth: FileGrowth | None) -> str:
    if growth is None:
        return ""
    size = format_quantity(growth.bytes, "bytes")
    writer = f", which {growth.service} holds open" if growth.service else ""
    if growth.writer:
        writer = f", {describe_file_writer(growth.writer)}"
    if growth.files > 1:
        amount = f" that take up {size}" if growth.bytes else ""
        return f", and {growth.path} has {growth.files:,} recent files{amount}{writer}"
    return f", and its largest recent file is {growth.path} with {size}{writer}"


def _advice(disk: Disk, growth: FileGrowth | None, view: HostView) -> Advice:
    subject = f"disk {disk.mount}"
    if growth is None or not growth.path.startswith("/"):
        command = f"sudo du -xh --max-depth=3 -- {shlex.quote(disk.mount)} | sort -h | tail"
        return view.advice(subject, f"find out what fills {disk.mount}, and delete it or enlarge the disk.", command)
    writer = growth.writer
    if growth.path.endswith(_DELETED):
        if writer and not writer.service:
            fix = f"stop {_name_process(writer)}, which still holds a deleted file open."
            return view.advice(subject, fix, f"sudo kill {writer.pid}")
        return view.advice(subject, f"restart {growth.service}, which still holds a deleted file open.")
    fix, command = _plan_cleanup(growth, view)
    if writer is None or (_may_be_data(growth, view) and _stores_data(writer, view)):
        return view.advice(subject, fix, command)
    step, command = _plan_stopping(writer, command)
    return view.advice(subject, f"{step}, or the disk will fill up again. Then {fix}", command)


def _choose_cures(growth: FileGrowth | None, view: HostView) -> tuple[DefectFix, ...]:
    """Return the allowed steps that end a full disk. The writer comes first, because it would fill the disk again."""
    if growth is None:
        return ()
    writers = list_runaways(view.name, view.report, "disk")
    stops = next((writer.proposed_cures for writer in writers if writer.first.subject == growth.path), ())
    file = next((file for file in view.report.runaway_files if file.path == growth.path), None)
    if file is None or (stops and file.is_deleted):
        return stops
    permits = {"move_file": file.move, "truncate_file": file.truncate}
    if not file.is_deleted and _may_be_data(growth, view):
        # Stopping frees no space. What only a stray process writes can be moved, because a move can be undone.
        is_stray = growth.writer is not None and not (growth.writer.service or growth.writer.is_inferred)
        permits = {"move_file": file.move} if stops and is_stray and not growth.service else {}
    allowed = [action for action, permit in permits.items() if not permit.refusal]
    return *stops, *(build_file_cure(action, view.name, file) for action in allowed[:1])


def _stores_data(writer: FileWriter, view: HostView) -> bool:
    """Return whether a writer is a service such as a database, whose job is to write, so that nobody stops it."""
    service = view.state.service_named(writer.service)
    return service is not None and view.telemetry.topology.kind_of(service) in ("database", "cache", "queue", "storage")


def _plan_cleanup(growth: FileGrowth, view: HostView) -> tuple[str, str]:
    """Return what to do about the files that fill a disk, and the command for it."""
    path = shlex.quote(growth.path)
    if _may_be_data(growth, view):
        fix = f"find out why {growth.path} has grown, or enlarge the disk. Do not delete the data of a service."
        return fix, f"sudo du -xh --max-depth=1 -- {path}"
    # A path does not show whose data a file is, so a command deletes only a file that the probe has examined.
    if all(file.path != growth.path for file in view.report.runaway_files):
        fix = f"check {growth.path}, and delete only what is not needed. Do not delete the data of a service."
        return fix, f"sudo ls -lht -- {path} | head -n 30"
    # Deleting a file that is open would free no space.
    command = f"sudo truncate --size=0 -- {path}" if growth.service or growth.writer else f"sudo rm -- {path}"
    return f"check whether {growth.path} is needed. If it is not, free its space.", command


def _plan_stopping(writer: FileWriter, cleanup: str) -> tuple[str, str]:
    """Return how to stop a writer, and the command. A service is not killed, because its manager would restart it."""
    if writer.service:
        return f"first stop {writer.service} from writing so much", cleanup
    if writer.is_inferred:
        step = f"first confirm that {_name_process(writer)} is filling the disk and stop it"
        return step, f"ps -o pid,user,lstart,args -p {writer.pid}"
    return f"first stop {_name_process(writer)}", f"sudo kill {writer.pid} && {cleanup}"


def _name_process(writer: FileWriter) -> str:
    return f"the process {writer.pid} ({writer.program})"


def _may_be_data(growth: FileGrowth, view: HostView) -> bool:
    """Return whether a service may need some files, so that no command to delete them is offered."""
    service = growth.writer.service if growth.writer else growth.service
    is_in_use = bool(service) or growth.files > 1 or growth.path.startswith("/var/lib/")
    return holds_protected_file(view.report, growth.path) or (is_in_use and not DISPOSABLE_PATH.search(growth.path))
