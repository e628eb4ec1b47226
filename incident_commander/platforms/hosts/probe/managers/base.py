"""Defines what a manager's module gets and returns. A manager is a container runtime or a process manager.

Any user can run a manager, and make it say anything. So what it says counts only for its own child processes, its
services carry the name of its user, and its programs run only as that user.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from ..errors import CommandFailed
from ..history import Process, Sample
from ..limits import (
    MAX_DESCRIPTORS_PER_PROCESS,
    MAX_MANAGING_USERS,
    MAX_ROOTS_MANAGERS_SECONDS,
    MAX_USERS_MANAGERS_SECONDS,
    Json,
)
from ..system import read_kernel_text
from ..users import get_user_name

SHELL_SIGNAL_OFFSET = 128
"""A shell or a container runtime reports a kill as this number plus that of the signal."""
UNIX_LISTENER = re.compile(r"^\S+ \S+ \S+ 00010000 \S+ \S+ +(\d+) (/.*)$", re.MULTILINE)


class ManagedService(NamedTuple):
    """A container, or a program of a process manager.

    Attributes:
        owner: The ID of the user who controls the manager.
        names: The names that an admin may use for it, from the shortest to the most exact one.
        handle: What the manager's own commands call it.
        roots: Its first processes. Their descendants belong to it too.
        facts: What the manager knows, under the keys of a service in the history. `state` corrects what the
            processes suggest.
        restart: The command that restarts it, which runs as the owner.
        journal: The matches that select its entries in the journal.
        published: For each published port, the protocol, the host's address and port, and the container's port.
        mounts: For each file or folder that a container mounts, its path on the host and its path in the container.
        kind: Its kind in the history. One that is only meant to run for a while is a `process`.
        read_exit_reason: Returns why it last exited since a time. It is called only after an exit.
    """

    manager: str
    owner: int
    names: Sequence[str]
    handle: str
    roots: Sequence[int]
    facts: Json
    restart: Sequence[str] = ()
    logs: Sequence[str] = ()
    journal: Sequence[str] = ()
    published: Sequence[tuple[str, str, int, int]] = ()
    mounts: Sequence[Sequence[str]] = ()
    kind: str = "listed"
    read_exit_reason: Callable[[float], str] | None = None

    @property
    def key(self) -> str:
        """What stays the same when it is restarted or created again."""
        return f"{self.manager} {self.owner} {self.names[:2][-1]}"

    @property
    def is_container(self) -> bool:
        return "container_id" in self.facts


class ProcessTree:
    """The processes of one sample, and what the managers' modules remember between samples."""

    def __init__(self, sample: Sample, processes: Sequence[Process]) -> None:
        self.sample = sample
        self.by_pid = {process.pid: process for process in processes}
        self.children: dict[int, list[int]] = defaultdict(list)
        for process in processes:
            self.children[process.parent].append(process.pid)
        self._remembered, sample.state["managers"] = sample.part("managers"), {}
        self._unix_listeners: dict[str, str] | None = None

    def find_managers(self, program: str) -> dict[int, list[Process]]:
        """Return the processes whose name matches a pattern, by their user. Those in containers are left out."""
        pattern, by_owner = re.compile(program), defaultdict(list)
        for process in (process for process in self.by_pid.values() if pattern.fullmatch(process.program)):
            with contextlib.suppress(OSError):  # The process has ended.
                if _is_on_host(process.pid):
                    by_owner[read_process_owner(process.pid)].append(process)
        self.sample.warn_of_limit(len(by_owner), MAX_MANAGING_USERS, "users who run the same service manager")
        return {owner: by_owner[owner] for owner in sorted(by_owner)[:MAX_MANAGING_USERS]}

    def select_children(self, pid: object, parents: Sequence[Process]) -> list[int]:
        """Return a list with a process that a manager claims, if the manager really has started it."""
        process = self.by_pid.get(pid) if isinstance(pid, int) else None
        return [process.pid] if process and any(parent.pid == process.parent for parent in parents) else []

    def recall(self, key: str) -> Json:
        """Return a dictionary that is kept for as long as each sample asks for it."""
        memories: dict[str, Json] = self.sample.part("managers")
        return memories.setdefault(key, self._remembered.get(key, {}))

    def list_socket_paths(self, pid: int) -> list[str]:
        """Return the paths of the Unix sockets that a process listens on."""
        if self._unix_listeners is None:
            rows = UNIX_LISTENER.findall(read_kernel_text("/proc/net/unix"))
            self._unix_listeners = {f"socket:[{inode}]": path for inode, path in rows}
        return [self._unix_listeners[target] for target in list_open_paths(pid) if target in self._unix_listeners]

    @contextlib.contextmanager
    def asking(self, manager: str, owner: int) -> Iterator[None]:
        """Let a manager fail without an effect on the others. Its services keep the processes that they had."""
        try:
            yield
        except Exception as error:  # noqa: BLE001  # A user's manager can answer with anything.
            self.sample.silent_managers.add(f"{manager} {owner}")
            sentence = f"The probe could not read the services that {manager} runs for {get_user_name(owner)}: {error}"
            self.sample.add_warning(sentence)


def require_time_for(sample: Sample, owner: int) -> None:
    """Raise CommandFailed if slow managers have used up the time, so that they cannot keep a sample from ending."""
    if time.time() - sample.now > (MAX_USERS_MANAGERS_SECONDS if owner else MAX_ROOTS_MANAGERS_SECONDS):
        raise CommandFailed("the probe ran out of time")


def read_process_owner(pid: int) -> int:
    """Return the real user of a process, which running a setuid program does not change."""
    return int(read_kernel_text(f"/proc/{pid}/status").partition("\nUid:")[2].split()[0])


def _is_on_host(pid: int) -> bool:
    has_same_processes = os.readlink(f"/proc/{pid}/ns/pid") == os.readlink("/proc/self/ns/pid")
    return has_same_processes and os.path.samefile(f"/proc/{pid}/root", "/")


def list_open_paths(pid: int) -> list[str]:
    targets = []
    with contextlib.suppress(FileNotFoundError):  # The process has ended.
        for descriptor in os.listdir(f"/proc/{pid}/fd")[:MAX_DESCRIPTORS_PER_PROCESS]:
            with contextlib.suppress(FileNotFoundError):  # The descriptor has been closed.
                targets.append(os.readlink(f"/proc/{pid}/fd/{descriptor}"))
    return targets


def describe_exit_status(status: int) -> str:
    """Return a reason in systemd's words, such as `exit-code 1`. As for systemd, SIGTERM is no failure."""
    if status in (0, SHELL_SIGNAL_OFFSET + signal.SIGTERM):
        return ""
    if status - SHELL_SIGNAL_OFFSET in set(signal.Signals):
        return f"signal {signal.Signals(status - SHELL_SIGNAL_OFFSET).name}"
    return f"exit-code {status}"


def describe_exit_signal(name: str) -> str:
    return "" if name in ("SIGTERM", "SIGINT") else f"signal {name}"
