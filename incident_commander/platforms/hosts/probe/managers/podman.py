"""Finds the containers of Podman, for root and for other users. Each container is watched by a conmon."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from functools import partial

from ..history import Process
from ..limits import MAX_CONTAINERS, Json
from ..system import has_program
from ..users import ask_as_user
from .base import ManagedService, ProcessTree, describe_exit_status, require_time_for
from .containers import COMPOSE_PROJECT, COMPOSE_SERVICE, CONTAINER_ID, describe_container, read_container_fields

PODMAN_FIELDS = {
    **{key: f".{key}" for key in ("ID", "Name", "Image", "ImageName", "RestartCount", "IsInfra")},
    **{key: f".State.{key}" for key in ("Status", "Pid", "ExitCode", "OOMKilled", "FinishedAt")},
    **{label: f'(index .Config.Labels "{label}")' for label in (COMPOSE_PROJECT, COMPOSE_SERVICE)},
    "Ports": ".NetworkSettings.Ports",
    "Mounts": ".Mounts",
    "RestartPolicy": ".HostConfig.RestartPolicy",
    "AutoRemove": ".HostConfig.AutoRemove",
    "LogDriver": ".HostConfig.LogConfig.Type",
    "LogPath": ".HostConfig.LogConfig.Path",
}
"""All that the probe asks Podman about a container."""
PODMAN_TEMPLATE = "[" + ",".join("{{json " + field + "}}" for field in PODMAN_FIELDS.values()) + "]"


def find_podman_services(tree: ProcessTree) -> Iterator[ManagedService]:
    if not has_program("podman"):
        return
    monitors = tree.find_managers("conmon")
    owners = tree.recall("podman")
    for owner in {*monitors, *map(int, owners)}:
        with tree.asking("podman", owner):
            known = owners.setdefault(str(owner), {"monitors": None, "containers": {}})
            _update_podman_containers(tree, owner, monitors.get(owner, []), known)
            for container in known["containers"].values():
                if not container["is_infra"]:
                    yield _describe_podman_container(tree, owner, monitors.get(owner, []), container)
        if owner not in monitors and (f"podman {owner}" in tree.sample.silent_managers or not known["containers"]):
            del owners[str(owner)]


def _update_podman_containers(tree: ProcessTree, owner: int, monitors: Sequence[Process], known: Json) -> None:
    """Ask Podman only after a container has started or stopped, and not about those that have kept running."""
    monitors = [process for process in monitors if not _watches_exec(tree, process, known["containers"])]
    present = [[process.pid, process.start_ticks] for process in monitors]
    if present == known["monitors"]:
        return
    require_time_for(tree.sample, owner)
    lasting = [process for process in monitors if [process.pid, process.start_ticks] in (known["monitors"] or ())]
    ids = CONTAINER_ID.findall(ask_as_user(owner, ["podman", "ps", "--all", "--quiet", "--no-trunc"]))
    tree.sample.warn_of_limit(len(ids), MAX_CONTAINERS, "containers")
    old = known["containers"]
    containers = {key: old[key] for key in ids if key in old and tree.select_children(old[key]["pid"], lasting)}
    if changed := [key for key in ids[-MAX_CONTAINERS:] if key not in containers]:
        output = ask_as_user(owner, ["podman", "container", "inspect", f"--format={PODMAN_TEMPLATE}", *changed])
        for line in output.splitlines()[:MAX_CONTAINERS]:
            fields = dict(zip(PODMAN_FIELDS, json.loads(line)))
            containers[fields["ID"]] = {**read_container_fields(fields), "is_infra": bool(fields["IsInfra"])}
    known.update(monitors=present, containers=containers)


def _watches_exec(tree: ProcessTree, monitor: Process, containers: Json) -> bool:
    """Return whether a conmon watches a further command in a running container, such as a health check."""
    for child in tree.children[monitor.pid]:
        for container_id in CONTAINER_ID.findall(tree.by_pid[child].cgroup):
            main_pid = containers.get(container_id, {}).get("pid")
            if main_pid != child and main_pid in tree.by_pid:
                return True
    return False


def _describe_podman_container(
    tree: ProcessTree, owner: int, monitors: Sequence[Process], container: Json
) -> ManagedService:
    roots = tree.select_children(container["pid"], monitors)
    restart = ["podman", "restart", container["id"]]
    read_reason = partial(_read_podman_exit_reason, owner, container["id"])
    # Pausing changes no conmon, so the stored status may be outdated. The container's cgroup has the present one.
    return describe_container("podman", owner, {**container, "status": ""}, roots, restart, read_reason)


def _read_podman_exit_reason(owner: int, container_id: str, since: float) -> str:
    selection = (f"--since={since:.3f}", f"--filter=container={container_id}", "--filter=event=died")
    output = ask_as_user(owner, ["podman", "events", "--stream=false", *selection, "--format={{.ContainerExitCode}}"])
    statuses = re.findall(r"^\d+$", output, re.MULTILINE)
    return describe_exit_status(int(statuses[-1])) if statuses else ""
