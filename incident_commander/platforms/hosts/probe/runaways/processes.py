"""Records the runaway processes. If a script keeps starting the process that does the harm, it records the script."""

from __future__ import annotations

import contextlib
import os
from collections import defaultdict
from collections.abc import Collection
from functools import partial

from ..collectors.writers import MAX_HELPER_SECONDS, measure_process_age
from ..commands import SHELLS, WRAPPERS
from ..errors import build_permit
from ..history import Process, Sample
from ..limits import HOUR, Json, limit_fairly
from ..system import matches_pattern
from .owners import ProcessOwners, find_process_user
from .usage import Usage, identify_process, measure_usage

MAX_RUNAWAYS = 30
RUNAWAY_MEMORY_SECONDS = HOUR
"""For this long after its last measurement, a process may still be stopped, for example after its file was emptied."""
MAX_NAMED_CHILDREN = 5
MAX_STOPPABLE_PROCESSES = 100
"""How many processes that need not be runaways a report lists, if the policy file allows stopping any process."""


def collect_runaway_processes(sample: Sample) -> None:
    known = sample.state.pop("runaways", {})  # If this fails, no permit from an earlier policy file may remain.
    sample.state["stoppable_processes"] = []
    owners = ProcessOwners(sample)
    if sample.policy.stops_any_process and not sample.is_routine:
        sample.state["stoppable_processes"] = _list_stoppable_processes(sample, owners)
    for (script, resource, subject, port), amount in _total_usage(measure_usage(sample, owners), owners).items():
        key = f"{identify_process(script)} {resource} {subject} {port}"
        fresh = {"id": identify_process(script), "pid": script.pid, "first_seen": sample.now}
        measured = {"resource": resource, "subject": subject, "port": port, "amount": round(amount, 2)}
        known[key] = {**known.get(key, fresh), **measured, "last_seen": sample.now}
    living = []
    booted_at = sample.part("host").get("booted_at", 0)
    for key, record in sorted(known.items(), key=lambda item: (-item[1]["last_seen"], -item[1]["amount"])):
        process = owners.by_pid.get(record["pid"])
        is_recent = record["last_seen"] > max(booted_at, sample.now - RUNAWAY_MEMORY_SECONDS)
        if process and identify_process(process) == record["id"] and is_recent:
            living.append((key, record, process))
    kept = limit_fairly(living, lambda entry: entry[1]["resource"], MAX_RUNAWAYS)
    sample.state["runaways"] = {
        key: {**record, **_describe_runaway(sample, process, owners)} for key, record, process in kept
    }


def _list_stoppable_processes(sample: Sample, owners: ProcessOwners) -> list[Json]:
    """Return the listed users' processes that pass every guard. Those outside any service come first, oldest first."""
    unmeasured = {"resource": "", "amount": 0, "first_seen": sample.now, "last_seen": sample.now}
    records = []
    for process in sorted(owners.by_pid.values(), key=lambda process: process.start_ticks):
        record = {"id": identify_process(process), "pid": process.pid, **_describe_runaway(sample, process, owners)}
        users = set(filter(None, map(find_process_user, owners.list_family(process))))
        if users and not record["stop"] and all(matches_pattern(user, sample.policy.host.users) for user in users):
            records.append({**record, **unmeasured})
    records.sort(key=lambda record: bool(record["service"]))
    return limit_fairly(records, lambda record: record["group"], MAX_STOPPABLE_PROCESSES)


def _total_usage(usages: list[Usage], owners: ProcessOwners) -> dict[tuple[Process, str, str, int], float]:
    """Return what each script takes of each resource, if that is enough for a runaway."""
    measured = {usage.process.pid for usage in usages}
    totals: dict[tuple[Process, str, str, int], float] = defaultdict(float)
    thresholds = {usage.resource: usage.threshold for usage in usages}
    for usage in usages:
        totals[_find_script(usage.process, measured, owners), usage.resource, usage.subject, usage.port] += usage.amount
    return {key: amount for key, amount in totals.items() if amount >= thresholds[key[1]] and key[0].pid != 1}


def _find_script(process: Process, measured: Collection[int], owners: ProcessOwners) -> Process:
    """Return the outermost script that does nothing but run a process, or else the process itself."""
    for parent in list(owners.list_lineage(process.pid))[1:]:
        is_script = SHELLS.fullmatch(parent.program) or parent.program in (*WRAPPERS, process.program)
        is_script = is_script or _runs_shell(parent)
        is_alike = parent.session == process.session and owners.get_owner(parent) == owners.get_owner(process)
        others = (child for child in owners.children[parent.pid] if child is not process and child.pid not in measured)
        has_other_work = any(measure_process_age(child) > MAX_HELPER_SECONDS for child in others)
        is_needed = parent.pid == 1 or owners.is_main(parent) or _is_login_shell(parent)
        if not (is_script and is_alike) or has_other_work or is_needed:
            break
        process = parent
    return process


def _runs_shell(process: Process) -> bool:
    """Return whether a process is a shell. A script gives its own name to the shell that runs it."""
    with contextlib.suppress(OSError):  # The process has ended.
        return SHELLS.fullmatch(os.path.basename(os.readlink(f"/proc/{process.pid}/exe"))) is not None
    return False


def _is_login_shell(process: Process) -> bool:
    with contextlib.suppress(OSError):  # The process has ended, or has no input.
        has_terminal = os.readlink(f"/proc/{process.pid}/fd/0").startswith(("/dev/pts/", "/dev/tty"))
        return has_terminal and process.pid == process.session
    return False


def _describe_runaway(sample: Sample, process: Process, owners: ProcessOwners) -> Json:
    children = dict.fromkeys(member.program for member in owners.list_family(process)[1:])
    return {
        "program": process.program,
        "user": find_process_user(process),
        "started_at": round(sample.now - measure_process_age(process), 2),
        "service": owners.get_owner(process),
        "group": owners.services[process.pid],
        "is_main": owners.is_main(process),
        "children": list(children)[:MAX_NAMED_CHILDREN],
        "stop": build_permit(partial(owners.require_allowed, process)),
    }
