"""Runs a program in its own process group without a terminal, waits for conditions, and always stops the program."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Self

import httpx

STOP_SECONDS = 10.0
"""How long a process group has to exit after SIGTERM before it is killed."""

POLL_SECONDS = 0.02


class EndedTooSoon(Exception):
    """The program ended before a condition was met; the message contains the end of its log."""


class NeverHappened(Exception):
    """A condition was not met in time. The message gives the condition and the last error."""


def find_free_port() -> int:
    """Return a TCP port of 127.0.0.1 that was free a moment ago."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def list_running_processes() -> Iterator[tuple[int, int, int]]:
    """Yield the ID of each running process, together with the IDs of its parent and its process group."""
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
            state, parent, group, *_ = (entry / "stat").read_text().rpartition(") ")[2].split()
            if state != "Z":
                yield int(entry.name), int(parent), int(group)


def wait_until[T](condition: Callable[[], T | None], seconds: float, what: str) -> T:
    """Call `condition` until it returns a truthy value, and return that value.

    If a connection is refused, breaks or times out, the condition is tried again.

    Raises:
        NeverHappened: the condition was not met within `seconds`.
    """
    began = time.monotonic()
    while True:
        try:
            answer = condition()
            if answer:
                return answer
            last = "it stayed false"
        except (OSError, httpx.HTTPError) as error:
            last = repr(error)
        waited = time.monotonic() - began
        if waited >= seconds:
            raise NeverHappened(f"waited {seconds:g} s for {what}: {last}")
        # Asking costs the program that answers. A measured wait is too long by a twentieth at most.
        time.sleep(min(1.0, max(POLL_SECONDS, waited / 20)))


class ProcessGroup:
    """A running program and all processes it starts. Leaving the context stops the whole group.

    Args:
        log: The file for the program's stdout and stderr. Output is appended, so that it survives a restart.
        env: The program's complete environment, or None to inherit this process's environment.
    """

    def __init__(
        self, command: Sequence[str | Path], *, log: Path, cwd: Path | None = None, env: Mapping[str, str] | None = None
    ) -> None:
        self.command = [str(part) for part in command]
        self.log = log
        with log.open("ab") as output:
            self._process = subprocess.Popen(
                self.command,
                cwd=cwd,
                env=None if env is None else dict(env),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    @property
    def pid(self) -> int:
        """The ID of the first process, which is also the ID of the group."""
        return self._process.pid

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def wait_until[T](self, condition: Callable[[], T | None], seconds: float, what: str) -> T:
        """Call `condition` until it returns a truthy value, and return that value.

        Raises:
            EndedTooSoon: the program exited before the condition was met.
            NeverHappened: the condition was not met within `seconds`; the message contains the end of the log.
        """

        def unless_ended() -> T | None:
            code = self._process.poll()
            if code is not None:
                raise EndedTooSoon(f"{self.command[0]} ended with {code} before {what}:\n{self.log_tail()}")
            return condition()

        try:
            return wait_until(unless_ended, seconds, what)
        except NeverHappened as error:
            raise NeverHappened(f"{error}\nthe end of its log:\n{self.log_tail()}") from None

    def log_tail(self, characters: int = 4000) -> str:
        """Return the end of the program's output."""
        return self.log.read_text(errors="replace")[-characters:]

    def members(self) -> tuple[int, ...]:
        """Return the IDs of the group's running processes. This reads /proc, so it works only on Linux."""
        return tuple(sorted(pid for pid, _, group in list_running_processes() if group == self.pid))

    def proportional_memory_mib(self) -> float:
        """Return the proportional set size of the process group in MiB.

        Each shared memory page is divided among the processes that use it. This works only on Linux.
        """
        kib = 0
        for pid in self.members():
            for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines():
                if line.startswith("Pss:"):
                    kib += int(line.split()[1])
        return kib / 1024

    def cpu_seconds(self) -> float:
        """Return the CPU time of the group's processes and of their ended children. This works only on Linux."""
        ticks = 0
        for pid in self.members():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
                fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
                ticks += sum(map(int, fields[11:15]))  # utime, stime, cutime and cstime
        return ticks / os.sysconf("SC_CLK_TCK")

    def stop(self) -> None:
        """Send SIGTERM to the group, and SIGKILL to any process left after ten seconds.

        It is safe to call this twice.
        """
        self._signal(signal.SIGTERM)
        if not self._ended():
            self.kill()

    def kill(self) -> None:
        """Send SIGKILL to the whole group to simulate a crash."""
        self._signal(signal.SIGKILL)
        if not self._ended():
            raise NeverHappened(f"process group {self.pid} is still there {STOP_SECONDS:g} s after SIGKILL")

    def _ended(self) -> bool:
        deadline = time.monotonic() + STOP_SECONDS
        while True:
            self._process.poll()
            if not self._signal(0):
                return True
            if time.monotonic() >= deadline:
                return False
            time.sleep(POLL_SECONDS)

    def _signal(self, number: int) -> bool:
        try:
            os.killpg(self.pid, number)
        except ProcessLookupError:
            return False
        return True
