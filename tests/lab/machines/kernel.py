"""Reads which processes, files and sockets each program of a private host has."""

import contextlib
import os
import re
import socket
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

PROCESS_IDS = Path("/run/lab")
"""The folder with the pid file of each running program."""
MONITOR_ENDING = ".conmon"
"""The ending of a second pid file, for the process that watches a program's container."""
MACHINE_VARIABLE = "LAB_MACHINE"
"""Marks the processes of a step. Its value is their machine, or empty if the step does not say."""
MACHINE_FILE = ".machine"
"""The file in a view's `/proc` with the name of its machine."""
SOCKET_TABLES = ("tcp", "tcp6", "udp", "udp6")
LOCAL, REMOTE, STATE, INODE = 1, 2, 3, 9
"""The columns of a socket table."""
LISTENING = "0A"
_CONTAINER_CGROUP = re.compile(r"/lab-[0-9a-f]{8}/libpod-([0-9a-f]{64})")


@dataclass
class Running:
    """A running program.

    Attributes:
        processes: The name of each of its processes by id, oldest first.
        sockets: The inodes of its sockets.
        files: The paths of its open files.
        stated_machine: For what a step has left running, the value of `MACHINE_VARIABLE`.
    """

    processes: dict[int, str] = field(default_factory=dict)
    sockets: set[str] = field(default_factory=set)
    files: set[str] = field(default_factory=set)
    stated_machine: str | None = None


def running_programs() -> dict[str, Running]:
    """Return the programs by name. A process belongs to the program of its parent or of its session.

    So does one that `podman exec` has started in its container. What a step has left running counts as a program too,
    which is named after its first process's id.
    """
    owners = dict(_process_ids())
    programs: dict[str, Running] = {}
    containers: dict[str, str] = {}
    for _, pid, parent, session, name in sorted(_processes()):
        owner = owners.get(pid) or owners.get(parent) or owners.get(session)
        container = _read_container_id(pid)
        owner = owner or containers.get(container)
        # Podman passes no variable on to a container, so a step's own container has no stated machine.
        if not owner and (machine := "" if container else _read_stated_machine(pid)) is not None:
            programs[owner := f"process {pid}"] = Running(stated_machine=machine)
        if owner:
            owners[pid] = owner
            if container:
                containers.setdefault(container, owner)
            program = programs.setdefault(owner, Running())
            program.processes[pid] = name
            for target in _descriptors(pid):
                if target.startswith("socket:["):
                    program.sockets.add(target.removeprefix("socket:[").removesuffix("]"))
                else:
                    program.files.add(target)
    return programs


def socket_table(name: str) -> list[list[str]]:
    """Return the rows of one of `SOCKET_TABLES`, without the heading. A kernel without IPv6 has only two of them."""
    table = Path("/proc/net", name)
    return [line.split() for line in table.read_text().splitlines()[1:]] if table.exists() else []


def in_hex(address: str) -> str:
    """Return an IPv4 address as the socket tables print it."""
    return f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}"


def endpoint(text: str) -> tuple[str, int]:
    """Return the IPv4 address in hex and the port of a table's endpoint. IPv6 tables hold it in their last word."""
    address, _, port = text.partition(":")
    return address[-8:], int(port, 16)


def _process_ids() -> Iterator[tuple[int, str]]:
    for file in PROCESS_IDS.iterdir():
        with contextlib.suppress(FileNotFoundError, ValueError):  # The program is just starting or stopping.
            yield int(file.read_text()), file.name.removesuffix(MONITOR_ENDING)


def _processes() -> Iterator[tuple[int, int, int, int, str]]:
    """Yield the start time, the id, the parent, the session and the name of each process."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{pid}/stat") as file:
            before, _, after = file.read().rpartition(") ")
            if fields := after.split():
                yield int(fields[19]), int(pid), int(fields[1]), int(fields[3]), before.partition("(")[2]


def _read_container_id(pid: int) -> str:
    """Return the ID of the lab's container that a process is in, or an empty string."""
    try:
        container = _CONTAINER_CGROUP.search(Path(f"/proc/{pid}/cgroup").read_text())
    except OSError:  # The process has just ended.
        return ""
    return container[1] if container else ""


def _read_stated_machine(pid: int) -> str | None:
    """Return the machine that a process's step has stated, or in whose view it runs. Otherwise, return None."""
    try:
        variables = Path(f"/proc/{pid}/environ").read_bytes().decode(errors="replace").split("\0")
    except OSError:  # The process has just ended.
        return None
    values = dict(variable.partition("=")[::2] for variable in variables)
    return values.get(MACHINE_VARIABLE, _read_viewed_machine(pid))


def _read_viewed_machine(pid: int) -> str | None:
    """Return the machine on which an action has started a process. The lab's own processes belong to none."""
    try:
        machine = Path(f"/proc/{pid}/root/proc", MACHINE_FILE).read_text()
        command = Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:  # The process is in no view, or has just ended.
        return None
    return None if b"\0-m\0tests.lab.machines\0" in command else machine


def _descriptors(pid: int) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):  # The process has just ended.
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                yield os.readlink(f"/proc/{pid}/fd/{descriptor}")
