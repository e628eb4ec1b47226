"""Stops a process that the probe has reported, together with its descendants."""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Callable, Iterable, Iterator

from ..collectors.services import collect_services
from ..errors import CommandFailed, Refused, require_permit
from ..history import Process, Sample, load_state
from ..limits import Json
from ..policy import Policy
from ..protocol import is_name
from ..runaways.owners import ProcessOwners
from ..runaways.usage import identify_process
from .registry import register_action
from .starting import run_detached

TERM_SECONDS = 10
"""How long the processes have to end after SIGTERM, and again after SIGKILL."""


@register_action("stop_process", process=is_name)
def plan_stop(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of stopping a `process`, which is identified by its ID and its start time."""
    known = (*state.get("runaways", {}).values(), *state.get("stoppable_processes", ()))
    record = next((entry for entry in known if entry["id"] == request["process"]), None)
    if record is None:
        raise Refused("The probe has not measured this process as a runaway, or the process has ended.")
    require_permit(record["stop"])
    if record["service"] not in ("", request["service"]):
        raise Refused(f"The process {record['pid']} belongs to {record['service']}, which the request does not name.")
    try:
        os.close(_open_process(record["id"]))
    except OSError as error:
        raise Refused(f"The process cannot be signalled safely, which needs Linux 5.1: {error.strerror}.") from None
    subject = f"The process {record['pid']} ({record['program']})"

    def work() -> tuple[str, str]:
        handles: dict[str, int] = {}
        try:
            _resume_at_exit(_open_process(record["id"]))
            _add_family(policy, record["id"], handles)
        except (OSError, CommandFailed, Refused) as error:
            _signal_all(handles.values(), signal.SIGCONT)
            return "reverted", f"{subject} was not stopped. {error}"
        if _end_all(handles.values(), signal.SIGTERM):
            return "done", f"{subject} ended after SIGTERM."
        with contextlib.suppress(OSError, CommandFailed, Refused):  # Then only the known ones end.
            _add_family(policy, record["id"], handles)
        if _end_all(handles.values(), signal.SIGKILL):
            return "done", f"{subject} was killed, because it had not ended {TERM_SECONDS} seconds after SIGTERM."
        return "failed", f"{subject} has not ended after SIGKILL. It may be waiting for a disk."

    return work


def _resume_at_exit(handle: int) -> None:
    """Start a process that resumes another one when this one ends, even if this one is killed.

    It also resumes that one's ancestors, because su, runuser and sudo suspend themselves when their child is suspended.
    """
    ancestors = list(_open_running_ancestors(handle))
    reader, _ = os.pipe()  # The kernel closes the other end when this process ends.

    def resume() -> None:
        for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - {handle, reader, *ancestors}:
            os.closerange(descriptor, descriptor + 1)  # They include that end, and the lock of the action.
        os.read(reader, 1)
        _signal_all([handle, *filter(_is_suspended, ancestors)], signal.SIGCONT)

    run_detached(resume)


def _open_running_ancestors(handle: int) -> Iterator[int]:
    """Yield a handle for each ancestor of a process that is not suspended, beginning with its parent."""
    with contextlib.suppress(FileNotFoundError):  # An ancestor has just ended.
        while (fields := _read_process_fields(handle)) and int(fields[1]) > 1:
            handle = os.open(f"/proc/{fields[1]}", os.O_RDONLY | os.O_DIRECTORY)
            if not _is_suspended(handle):
                yield handle


def _is_suspended(handle: int) -> bool:
    return _read_process_fields(handle)[:1] == ["T"]


def _add_family(policy: Policy, identity: str, handles: dict[str, int]) -> None:
    """Add a handle for a process and for each descendant. It is suspended first, so that it starts no further one."""
    handles[identity] = _open_process(identity)
    signal.pidfd_send_signal(handles[identity], signal.SIGSTOP)
    for member in _list_allowed_family(policy, identity)[1:]:
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):  # It has just ended.
            handles[identify_process(member)] = _open_process(identify_process(member))


def _list_allowed_family(policy: Policy, identity: str) -> list[Process]:
    """Look at the processes again, without recording that one of them is suspended."""
    sample = Sample(policy, load_state(policy))
    collect_services(sample)
    owners = ProcessOwners(sample)
    for process in owners.by_pid.values():
        if identify_process(process) == identity:
            owners.require_allowed(process)
            return owners.list_family(process)
    raise Refused("It has just ended by itself.")


def _open_process(identity: str) -> int:
    """Return a handle that keeps meaning a process, even if its ID is then given to another one."""
    pid, _, start_ticks = identity.partition(":")
    handle = os.open(f"/proc/{pid}", os.O_RDONLY | os.O_DIRECTORY)
    if _read_process_fields(handle)[19:20] != [start_ticks]:
        os.close(handle)
        raise ProcessLookupError(0, "It has ended")
    signal.pidfd_send_signal(handle, 0)
    return handle


def _read_process_fields(handle: int) -> list[str]:
    """Return the fields of proc_pid_stat(5) from the third one on, or none if the process is gone."""
    try:
        with open(os.open("stat", os.O_RDONLY, dir_fd=handle), "rb") as file:
            return file.read().rpartition(b") ")[2].decode().split()
    except (FileNotFoundError, ProcessLookupError):
        return []


def _signal_all(handles: Iterable[int], number: int) -> None:
    for handle in handles:
        with contextlib.suppress(ProcessLookupError):  # It has already ended.
            signal.pidfd_send_signal(handle, number)


def _end_all(handles: Iterable[int], number: int) -> bool:
    """Send a signal to some processes, and return whether they have all ended in time."""
    running = list(handles)
    _signal_all(running, number)
    _signal_all(running, signal.SIGCONT)
    deadline = time.monotonic() + TERM_SECONDS
    while running and time.monotonic() < deadline:
        time.sleep(0.1)
        running = list(filter(_is_alive, running))
    return not running


def _is_alive(handle: int) -> bool:
    fields = _read_process_fields(handle)
    return bool(fields) and (fields[0] not in "ZX" or int(fields[17]) > 1)
