"""Describes processes, with their open files and connections. It reads no command line and no environment."""

from __future__ import annotations

import contextlib
import os
from collections import Counter
from collections.abc import Iterator

from ..collectors.sockets import list_sockets
from ..collectors.writers import measure_process_age
from ..errors import Refused
from ..history import Process, Sample
from ..limits import MAX_DESCRIPTORS_PER_PROCESS, Json
from ..managers.base import list_open_paths
from ..runaways.owners import ProcessOwners, find_process_user
from ..system import read_kernel_text
from .folders import format_utc_time

PROCESS_STATES = {"R": "running", "S": "sleeping", "D": "waiting for I/O", "T": "paused", "Z": "a zombie"}
SOCKET_PHRASES = {"listening": "listens on", "unconnected": "listens on", "connecting": "waits for a response from"}


def inspect_processes(sample: Sample, request: Json) -> list[str]:
    """Return a line for each process, the newest first, or the details of the process with a `pid`.

    `of` selects the processes of a service, a user or a program, or those that have a file open.
    """
    owners, wanted = ProcessOwners(sample), request.get("of")
    if (pid := request.get("pid")) is None:
        newest_first = sorted(owners.by_pid.values(), key=lambda process: -process.start_ticks)
        members = sample.part("services").get(wanted or "", {}).get("members", ())
        selected = (
            process
            for process in newest_first
            if wanted is None or owners.services[process.pid] in members or _is_process_of(wanted, process, owners)
        )
        return [_describe_process(sample, process, owners) for process in selected]
    if pid not in owners.by_pid:
        raise Refused(f"No process has the ID {pid}.")
    details = Counter((*_list_process_sockets(sample, pid), *_list_process_files(pid)))
    return [
        _describe_process(sample, owners.by_pid[pid], owners),
        f"{_name_process(owners.by_pid[pid])} works in {os.readlink(f'/proc/{pid}/cwd')}",
        *(
            f"{_name_process(owners.by_pid[pid])} {detail}{f' ({count} times)' if count > 1 else ''}"
            for detail, count in details.most_common()
        ),
    ]


def _is_process_of(wanted: str, process: Process, owners: ProcessOwners) -> bool:
    if wanted.startswith("/"):
        with contextlib.suppress(PermissionError):  # The kernel hides the open files of a few processes from root.
            return not {wanted, f"{wanted} (deleted)"}.isdisjoint(list_open_paths(process.pid))
    return wanted in (owners.services[process.pid], process.program, find_process_user(process))


def _name_process(process: Process) -> str:
    """Return the phrase by which the server recognises that a model has cited a process."""
    return f"the process {process.pid} ({process.program}, user {find_process_user(process)})"


def _describe_process(sample: Sample, process: Process, owners: ProcessOwners) -> str:
    service = owners.get_owner(process)
    facts = (
        f"is {PROCESS_STATES.get(process.state, f'in the state {process.state}')}",
        f"part of {service}" if service else "outside any service",
        f"started {format_utc_time(sample.now - measure_process_age(process))}",
        f"parent {process.parent}",
        f"{process.cpu_seconds:.0f} s of CPU",
        f"{process.memory_bytes / 1e6:.0f} MB",
    )
    return f"{_name_process(process)} {', '.join(facts)}"


def _list_process_sockets(sample: Sample, pid: int) -> Iterator[str]:
    targets = set(list_open_paths(pid))
    sockets = list(list_sockets(sample, f"/proc/{pid}/net"))
    served_ports = {entry.port for entry in sockets if entry.state == "listening"}
    for entry in sockets:
        if f"socket:[{entry.inode}]" not in targets:
            continue
        if entry.peer_port and entry.port in served_ports:
            yield f"has a connection from {entry.peer_address} to its {entry.protocol} port {entry.port}"
        else:
            address, port = (entry.peer_address, entry.peer_port) if entry.peer_port else (entry.address, entry.port)
            yield f"{SOCKET_PHRASES.get(entry.state, 'has a connection to')} {address} {entry.protocol} port {port}"


def _list_process_files(pid: int) -> Iterator[str]:
    for descriptor in os.listdir(f"/proc/{pid}/fd")[:MAX_DESCRIPTORS_PER_PROCESS]:
        with contextlib.suppress(FileNotFoundError):  # The descriptor has been closed.
            if (target := os.readlink(f"/proc/{pid}/fd/{descriptor}")).startswith("/"):
                is_locked = "\nlock:" in read_kernel_text(f"/proc/{pid}/fdinfo/{descriptor}")
                yield f"holds a lock on {target}" if is_locked else f"has {target} open"
