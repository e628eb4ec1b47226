"""Records what managers and cgroups know about containers and supervised programs."""

from __future__ import annotations

import contextlib
import os
import re

from ..errors import CommandFailed
from ..history import Process, Sample
from ..limits import MAX_LOGS_PER_SERVICE, Json
from ..managers.base import ManagedService, require_time_for
from ..system import read_kernel_text, read_numbers
from ..users import get_user_name

CONTAINER_CGROUP = re.compile(r"^\d+:(memory|pids|freezer|cpu|cpu,cpuacct|):(/.*[0-9a-f]{64}.*)$", re.MULTILINE)
CGROUP_LIMITS = {
    "memory": {"memory_limit_bytes": "memory.limit_in_bytes"},
    "pids": {"task_limit": "pids.max"},
    "": {"memory_limit_bytes": "memory.max", "task_limit": "pids.max"},
}
"""The files with the limits of each controller. Version 2 of cgroups has one hierarchy, whose name is empty."""
CONTAINER_LIMITS = {"memory_limit_bytes": "memory", "cpu_limit_cores": "cpu", "task_limit": "tasks"}
"""The resource of each limit whose changes are recorded."""
MAX_ROOTS = 50


def read_managed_facts(service: ManagedService, processes: list[Process]) -> Json:
    """Return what a manager knows about a service. `managed` holds what only the probe itself needs."""
    roots = set(service.roots[:MAX_ROOTS])
    managed = {
        "key": service.key,
        "owner": service.owner,
        "roots": [[process.pid, process.start_ticks] for process in processes if process.pid in roots],
        "network_pid": service.roots[0] if service.roots and service.is_container else None,
        "restart": list(service.restart),
        "logs": [path for path in service.logs[:MAX_LOGS_PER_SERVICE] if _may_claim_log(service.owner, path)],
        "journal": list(service.journal),
        "published": list(service.published),
        "mounts": list(service.mounts),
    }
    facts = {"managed": managed, **({"exit_reason": ""} if service.roots else {}), **service.facts}
    if service.kind != "unit":
        user = get_user_name(service.owner) if service.owner else None
        facts.update(manager=service.manager, handle=service.handle, user=user)
    return facts


def _may_claim_log(owner: int, path: str) -> bool:
    try:
        return os.path.isfile(path) and owner in (0, os.lstat(path).st_uid)
    except (OSError, ValueError):  # It has just been rotated, or is no path.
        return False


def forget_managed_facts(sample: Sample, old: Json) -> Json:
    """Return the facts of a service that its manager no longer has, such as a container that was removed."""
    if "managed" not in old or is_manager_silent(sample, old):
        return {}
    return {"managed": {**old["managed"], "restart": []}}


def is_manager_silent(sample: Sample, service: Json) -> bool:
    return "managed" in service and service["managed"]["key"].rpartition(" ")[0] in sample.silent_managers


def read_container_cgroup(pid: int) -> Json:
    """Return the limits of a container, its kills for lack of memory, and whether it is paused."""
    facts: Json = {}
    with contextlib.suppress(OSError):  # The container has just stopped.
        for controller, group in CONTAINER_CGROUP.findall(read_kernel_text(f"/proc/{pid}/cgroup")):
            facts.update(_read_controller(controller, f"/sys/fs/cgroup/{controller}{group}"))
    return facts


def _read_controller(controller: str, folder: str) -> Json:
    facts: Json = {}
    for key, name in CGROUP_LIMITS.get(controller, {}).items():
        with contextlib.suppress(FileNotFoundError):  # The controller is off.
            text = read_kernel_text(f"{folder}/{name}").strip()
            facts[key] = int(text) if text.isdigit() and int(text) < 2**62 else None
    if "memory_limit_bytes" in facts:
        events = read_numbers(f"{folder}/{'memory.oom_control' if controller else 'memory.events'}")
        facts["oom_kills"] = events.get("oom_kill", 0)
    if controller in ("cpu", "cpu,cpuacct", ""):
        with contextlib.suppress(FileNotFoundError):
            facts["cpu_limit_cores"] = _read_cpu_limit(controller, folder)
    if controller in ("freezer", ""):
        with contextlib.suppress(FileNotFoundError):
            text = read_kernel_text(f"{folder}/{'freezer.state' if controller else 'cgroup.events'}")
            if "FROZEN" in text or "frozen 1" in text:
                facts["state"] = "paused"
    return facts


def _read_cpu_limit(controller: str, folder: str) -> float | None:
    names = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if controller else ("cpu.max",)
    quota, period = " ".join(read_kernel_text(f"{folder}/{name}") for name in names).split()
    return round(int(quota) / int(period), 3) if quota.isdigit() else None


def read_managed_exit_reason(sample: Sample, name: str, service: ManagedService | None) -> str:
    """Return why a service has exited since the previous sample, if its manager knows."""
    if service is None or service.read_exit_reason is None or sample.previous_at is None:
        return ""
    try:
        require_time_for(sample, service.owner)
        return service.read_exit_reason(sample.previous_at)
    except (OSError, ValueError, CommandFailed) as error:
        sample.add_warning(f"The probe could not find out why {name} exited: {error}")
        return ""


def is_unreported_memory_kill(sample: Sample, service: ManagedService | None, reason: str) -> bool:
    """Return whether SIGKILL ended a service while the kernel killed for memory. Only Docker reliably knows that."""
    is_unexplained = service is not None and service.manager != "docker" and reason == "signal SIGKILL"
    return is_unexplained and sample.has_killed_for_memory


def note_new_limits(sample: Sample, name: str, service: Json, cgroup: Json) -> None:
    """Record the limits of a container that have changed, while it ran or when it was created again."""
    known = service.setdefault("container_limits", {})
    for key, resource in CONTAINER_LIMITS.items():
        if key in cgroup and known.get(key, cgroup[key]) != cgroup[key]:
            is_recreated = known["container_id"] != service["container_id"]
            sample.add_event(
                "limit", name, resource=resource, before=known[key], now=cgroup[key], is_recreated=is_recreated
            )
    known.update({key: cgroup[key] for key in CONTAINER_LIMITS if key in cgroup}, container_id=service["container_id"])


def note_new_image(sample: Sample, name: str, old: Json, new: Json) -> None:
    """Record a release if a service's container has another image. Its ID is given too, because a tag can move."""
    if old.get("image_id") and new.get("image_id") and old["image_id"] != new["image_id"]:
        before, now = (f"{service['image']} ({service['image_id']})" for service in (old, new))
        has_started_once = new["processes"] and not new.get("restarts")
        sample.add_release(name, "image", new["image"], before, now, new["started_at"] if has_started_once else None)
