"""Finds the process behind a file that fills a disk."""

from __future__ import annotations

import contextlib
import os
import stat
import time
from collections.abc import Iterator

from ..history import Process, Sample
from ..limits import Json
from ..managers.base import read_process_owner
from ..system import read_numbers
from ..users import get_user_name
from .grouping import CLOCK_TICKS

MIN_INFERRED_BYTES = 1_000_000
"""Many processes have written less than this, so a smaller amount identifies none."""
MAX_IDLE_SECONDS = 600
"""A file that nobody has open and that has not changed for longer has no running writer."""
MAX_HELPER_SECONDS = 60
"""A younger process may be only one step of a script, such as `dd` in a loop."""
CLOSE_WRITTEN_SHARES = (0.9, 1.1)
WIDE_WRITTEN_SHARES = (0.5, 4.0)
"""How much a writer has written, as a multiple of its file's size. Each step of a pipeline counts the bytes again."""


def find_file_writer(sample: Sample, path: str, size: int) -> Json | None:
    """Return the process that has a file open, or else the only one that has written about as much as it holds."""
    processes = {process.pid: (name, process) for name, own in sample.processes.items() for process in own}
    try:
        link = _find_descriptor(sample, path)
        pid = _find_holder(processes, link, size) if link else _infer_writer(sample, os.lstat(path), size)
        if pid not in processes:
            return None
        name, process = processes[pid]
        user = read_process_owner(pid)
    except OSError:  # The file has been deleted, or the process has ended.
        return None
    service = sample.part("services").get(name, {})
    is_service = service.get("kind", "process") != "process" or service.get("has_listened")
    return {
        "pid": pid,
        "started_at": round(sample.now - measure_process_age(process), 2),
        "program": process.program,
        "user": get_user_name(user),
        "service": name if is_service else "",
        "is_inferred": not link,
    }


def _find_descriptor(sample: Sample, path: str) -> str:
    """Return a descriptor that writes a file, if there is one. A process with unknown mounts has another path."""
    if path in sample.written_files:
        return sample.written_files[path][1]
    for other, (_, link) in sample.written_files.items():
        with contextlib.suppress(OSError):  # It has just been closed.
            if os.path.basename(other) == os.path.basename(path) and os.path.samestat(os.lstat(path), os.stat(link)):
                return link
    return ""


def _find_holder(processes: dict[int, tuple[str, Process]], link: str, size: int) -> int:
    """Return the process that has a descriptor, or the script that has started it and would start another one."""
    _, _, pid, _, descriptor = link.split("/")
    _, process = processes[int(pid)]
    while process.parent != 1 and process.parent in processes:
        _, parent = processes[process.parent]
        inherited = f"/proc/{parent.pid}/fd/{descriptor}"
        has_it_too = os.path.exists(inherited) and os.path.samefile(inherited, link)
        is_young = measure_process_age(process) < MAX_HELPER_SECONDS
        is_step = is_young and _count_written_bytes(process) < size / 2 < _count_written_bytes(parent)
        if parent.session != process.session or not (has_it_too or is_step):
            break
        process = parent
    return process.pid


def _infer_writer(sample: Sample, status: os.stat_result, size: int) -> int:
    """Return the process that keeps reopening a file, or 0. Its count includes what its ended children wrote."""
    if size < MIN_INFERRED_BYTES or sample.now - status.st_mtime > MAX_IDLE_SECONDS:
        return 0
    close, wide = [], []
    for name, pid, share in _list_possible_writers(sample, status, size):
        if CLOSE_WRITTEN_SHARES[0] <= share <= CLOSE_WRITTEN_SHARES[1]:
            close.append(pid)
        elif not sample.part("services").get(name, {}).get("has_listened"):  # A server also writes to its clients.
            wide.append(pid)
    matches = close or wide
    return matches[0] if len(matches) == 1 else 0


def _list_possible_writers(sample: Sample, status: os.stat_result, size: int) -> Iterator[tuple[str, int, float]]:
    """Yield the service and the ID of each process that may have written a file, and its bytes as a share of those."""
    is_shared = bool(status.st_mode & (stat.S_IWGRP | stat.S_IWOTH))
    for name, processes in sample.processes.items():
        for process in processes:
            share = _count_written_bytes(process) / size
            if process.pid == 1 or not WIDE_WRITTEN_SHARES[0] <= share <= WIDE_WRITTEN_SHARES[1]:
                continue
            may_write = is_shared or read_process_owner(process.pid) == status.st_uid
            if may_write and not _has_own_file(sample, process, size):
                yield name, process.pid, share


def _has_own_file(sample: Sample, process: Process, size: int) -> bool:
    """Return whether the files that a process has open explain what it has written."""
    total = 0
    for _, link in sample.written_files.values():
        if link.startswith(f"/proc/{process.pid}/"):
            with contextlib.suppress(OSError):  # It has just been closed.
                total += os.stat(link).st_size
    return total >= size * WIDE_WRITTEN_SHARES[0]


def _count_written_bytes(process: Process) -> int:
    try:
        return read_numbers(f"/proc/{process.pid}/io").get("wchar", 0)
    except OSError:  # The process has ended, or the kernel does not count.
        return 0


def measure_process_age(process: Process) -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME) - process.start_ticks / CLOCK_TICKS
