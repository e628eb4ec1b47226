"""Stores the state of each action under its token."""

from __future__ import annotations

import contextlib
import fcntl
import glob
import os
import time

from .confinement.leftovers import kill_command_processes
from .editing.writing import FileSwap, put_files_back
from .history import get_spare_path, get_state_path, hold_state_lock, load_record, save_record
from .limits import HISTORY_SECONDS, Json
from .policy import Policy
from .protocol import is_token
from .system import expand_patterns


def read_action_status(policy: Policy, token: str) -> Json:
    """Return the state of an action: `unknown`, `running`, `done`, `failed`, `reverted` or `interrupted`."""
    with hold_state_lock(policy):
        close_interrupted_actions(policy)
        record = load_action(policy, token)
        return get_status(record) if record else {"state": "unknown", "detail": ""}


def get_status(record: Json) -> Json:
    status: Json = {key: record[key] for key in ("state", "detail", "output") if key in record}
    return {**status, "awaits_confirmation": True} if record.get("unconfirmed", {}).get("is_applied") else status


def close_interrupted_actions(policy: Policy) -> None:
    """End the actions whose process has gone, and put back their files. A timer ends an unconfirmed one."""
    unfinished = (record for record in list_recent_actions(policy) if record["state"] == "running")
    running = [record for record in unfinished if "unconfirmed" not in record]
    if not running or (free := take_action_lock(policy)) is None:
        return
    os.close(free)
    for record in running:
        if record["request"]["operation"] == "run_command":  # Nothing enforces its time limit any more.
            kill_command_processes(record["request"]["token"])
        detail = "The probe was killed, or the host restarted, during the action."
        if swaps := [FileSwap(*swap) for swap in record.get("swaps", ())]:
            outcome = put_files_back(policy, swaps) or "All files were put back."
            detail += f" {outcome} Restart {record['request']['service']}, which may have loaded the changed files."
        end_action(policy, record, "interrupted", detail)


def identify_action(request: Json) -> Json:
    return {key: value for key, value in request.items() if key not in ("expires_at", "dry_run")}


def take_action_lock(policy: Policy) -> int | None:
    descriptor = os.open(get_state_path(policy, "actions"), os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        return None
    return descriptor


def load_action(policy: Policy, token: str) -> Json | None:
    return load_record(policy, f"actions/{token}")


def _action_files(policy: Policy) -> list[str]:
    folders = (get_state_path(policy, "actions"), get_spare_path(policy, "actions"))
    return expand_patterns(os.path.join(glob.escape(folder), "*") for folder in folders)


def list_recent_actions(policy: Policy) -> list[Json]:
    tokens = filter(is_token, set(map(os.path.basename, _action_files(policy))))
    return [record for token in tokens if (record := load_action(policy, token))]


def save_action(policy: Policy, record: Json) -> None:
    for path in _action_files(policy):
        if os.path.getmtime(path) < time.time() - HISTORY_SECONDS:
            with contextlib.suppress(OSError):  # The disk is read-only, so a later action deletes it.
                os.unlink(path)
    save_record(policy, f"actions/{record['request']['token']}", record)


def end_action(policy: Policy, record: Json, state: str, detail: str) -> None:
    save_action(policy, {**record, "state": state, "detail": detail, "ended_at": round(time.time(), 3)})
