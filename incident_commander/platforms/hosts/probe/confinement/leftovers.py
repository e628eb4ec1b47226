"""Finds and kills the processes of a written command, even in a container or after the probe was killed."""

from __future__ import annotations

import contextlib
import os
import re
import resource
import signal
import time
import zlib

from ..collectors.grouping import list_processes
from ..system import read_kernel_text

RLIMIT_LOCKS = 10
"""Linux no longer uses this limit, but all descendants inherit it. So it can mark them."""
MIN_MARK = 2**20
MAX_KILLING_SECONDS = 10
"""A process that waits for a hung disk ends only when the disk answers."""


def mark_command_process(token: str) -> None:
    resource.setrlimit(RLIMIT_LOCKS, (_compute_mark(token), _compute_mark(token)))


def kill_command_processes(token: str) -> None:
    """Kill the processes that have a command's mark, and all descendants of those and of this process."""
    deadline = time.monotonic() + MAX_KILLING_SECONDS
    while (pids := _find_command_processes(token)) and time.monotonic() < deadline:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.05)


def _find_command_processes(token: str) -> list[int]:
    mark, pids = re.compile(rf"Max file locks +\S+ +{_compute_mark(token)} "), [os.getpid()]
    for process in list_processes():  # Parents come before their children.
        with contextlib.suppress(OSError):  # The process has ended.
            if process.parent in pids or mark.search(read_kernel_text(f"/proc/{process.pid}/limits")):
                pids.append(process.pid)
    return pids[1:]


def _compute_mark(token: str) -> int:
    return MIN_MARK + zlib.crc32(token.encode()) // 4
