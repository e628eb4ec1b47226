"""Starts the programs of a build so that they cannot outlive this process, however it ends."""

import contextlib
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

_WATCHDOG = ("/bin/sh", "-c", "read -r _; kill -s KILL 0")
"""Waits until its input is closed, and then kills its process group. The kernel closes it if this process is killed."""


def run_child(
    command: Sequence[str],
    *,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    pass_fds: Sequence[int] = (),
    timeout_seconds: float | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run a program and capture its output. Whatever it starts is killed when it ends, or when this process ends.

    Raises:
        TimeoutExpired: The program did not end in time.
    """
    with open_process_group() as group:
        return subprocess.run(
            command,
            cwd=cwd,
            env=env,
            pass_fds=pass_fds,
            timeout=timeout_seconds,
            process_group=group,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )


@contextlib.contextmanager
def open_process_group() -> Iterator[int]:
    """Yield the ID of a new process group, whose processes are killed when the block or this process ends."""
    with subprocess.Popen(_WATCHDOG, stdin=subprocess.PIPE, process_group=0) as watchdog:
        yield watchdog.pid
