"""Finds the containers of Docker and Compose in the engine's own files, which is cheap and works while it hangs."""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from ..history import Process
from ..limits import MAX_CONTAINERS, MAX_FILE_BYTES, Json
from ..system import require_trusted
from ..users import ask_as_user, get_home_folder, read_owned_file
from .base import ManagedService, ProcessTree, describe_exit_status, require_time_for
from .containers import COMPOSE_PROJECT, COMPOSE_SERVICE, CONTAINER_ID, describe_container, read_container_fields

DOCKER_FOLDERS = ("/var/lib/docker", "/var/snap/docker/common/var-lib-docker")
DOCKER_CGROUP = re.compile(r"/(?:docker/|(?!user\.slice)(?:[^/]+\.slice/)+docker-)([0-9a-f]{64})")
"""It begins at the root, because users and containers can give any name to the groups below their own."""
DOCKER_KEYS = frozenset((
    "ID", "Name", "Image", "LogPath", "RestartCount", "HasBeenManuallyStopped", "State", "Paused", "Restarting", "Pid",
    "OOMKilled", "ExitCode", "FinishedAt", "Config", "Labels", COMPOSE_PROJECT, COMPOSE_SERVICE, "NetworkSettings",
    "Ports", "HostIp", "HostPort", "AutoRemove", "LogConfig", "Type", "data-root", "MountPoints", "Source",
    "Destination", "RestartPolicy",
))  # fmt: skip
"""The parser drops all other keys of Docker's files, including those of the command and the environment."""
DOCKER_PORT_OR_MOUNT = re.compile(r".*/(?:tcp|udp)|/.*")


def find_docker_services(tree: ProcessTree) -> Iterator[ManagedService]:
    shims = tree.find_managers("containerd-shim")
    in_cgroup: dict[str, list[int]] = {}
    for process in tree.by_pid.values():
        if group := DOCKER_CGROUP.match(process.cgroup):
            in_cgroup.setdefault(group[1], []).append(process.pid)
    for owner in {0, *tree.find_managers("dockerd")}:
        with tree.asking("docker", owner):
            yield from _list_docker_services(tree, owner, shims.get(owner, []), {} if owner else in_cgroup)


def _list_docker_services(
    tree: ProcessTree, owner: int, shims: Sequence[Process], in_cgroup: dict[str, list[int]]
) -> Iterator[ManagedService]:
    client = ["docker", "--host", f"unix:///run/user/{owner}/docker.sock" if owner else "unix:///run/docker.sock"]
    for container in _read_docker_containers(tree, owner):
        roots = in_cgroup.get(container["id"]) or tree.select_children(container["pid"], shims)
        read_reason = partial(_read_docker_exit_reason, client, owner, container["id"])
        if not container["name"].startswith("k8s_"):  # Kubernetes is read through its API.
            restart = [*client, "restart", container["id"]]
            yield describe_container("docker", owner, container, roots, restart, read_reason)


def _read_docker_containers(tree: ProcessTree, owner: int) -> list[Json]:
    """Return the containers that changed last. A container's files are read again only after they have changed."""
    times = {}
    for folder in _list_container_folders(owner):
        with contextlib.suppress(FileNotFoundError):  # The container is being created or removed.
            times[folder] = os.lstat(f"{folder}/config.v2.json").st_mtime_ns
    tree.sample.warn_of_limit(len(times), MAX_CONTAINERS, "containers")
    containers = []
    for folder in sorted(times, key=times.__getitem__)[-MAX_CONTAINERS:]:
        known = tree.recall(folder)
        with contextlib.suppress(FileNotFoundError):
            if known.get("written_at") != times[folder]:
                require_time_for(tree.sample, owner)
                known.update(_read_docker_container(folder, owner), written_at=times[folder])
            containers.append(known)
    return containers


def _list_container_folders(owner: int) -> Iterator[str]:
    home = get_home_folder(owner)
    settings = f"{home}/.config/docker/daemon.json" if owner else "/etc/docker/daemon.json"
    usual = [f"{home}/.local/share/docker"] if owner else DOCKER_FOLDERS
    chosen = _read_docker_file(os.path.realpath(settings), owner).get("data-root")
    for folder in {os.path.realpath(f"{root}/containers") for root in ([chosen] if chosen else usual)}:
        if os.path.isdir(folder):
            if not owner:
                require_trusted(folder)
            yield from (f"{folder}/{name}" for name in os.listdir(folder) if CONTAINER_ID.fullmatch(name))


def _read_docker_container(folder: str, owner: int) -> Json:
    stored = _read_docker_file(f"{folder}/config.v2.json", owner)
    if not stored:
        raise FileNotFoundError(folder)
    settings = _read_docker_file(f"{folder}/hostconfig.json", owner)
    state, image = stored.get("State") or {}, stored.get("Config") or {}
    fields = {
        **stored,
        **state,
        **{label: (image.get("Labels") or {}).get(label) for label in (COMPOSE_PROJECT, COMPOSE_SERVICE)},
        "ImageName": image.get("Image"),
        "Status": next((key.lower() for key in ("Restarting", "Paused") if state.get(key)), ""),
        "Ports": (stored.get("NetworkSettings") or {}).get("Ports"),
        "AutoRemove": settings.get("AutoRemove"),
        "RestartPolicy": settings.get("RestartPolicy"),
        "Mounts": [_locate_docker_mount(folder, mount) for mount in (stored.get("MountPoints") or {}).values()],
        "LogDriver": (settings.get("LogConfig") or {}).get("Type"),
        "LogPath": f"{folder}/{os.path.basename(folder)}-json.log",
    }
    return read_container_fields(fields)


def _locate_docker_mount(folder: str, mount: Json) -> Json:
    """Return a mount with its source. For some volumes, Docker stores only the name."""
    if mount.get("Source") or not mount.get("Name"):
        return mount
    return {**mount, "Source": os.path.normpath(f"{folder}/../../volumes/{mount['Name']}/_data")}


def _read_docker_file(path: str, owner: int) -> Json:
    def keep_known(pairs: list[tuple[str, Any]]) -> Json:
        return {key: value for key, value in pairs if key in DOCKER_KEYS or DOCKER_PORT_OR_MOUNT.fullmatch(key)}

    try:
        content = read_owned_file(path, owner, 4 * MAX_FILE_BYTES)
    except FileNotFoundError:
        return {}
    return dict(json.loads(content.strip() or "{}", object_pairs_hook=keep_known))


def _read_docker_exit_reason(client: Sequence[str], owner: int, container_id: str, since: float) -> str:
    """Ask for the latest exit. Docker's files forget it once the container runs again, or has been removed."""
    window = (f"--since={since:.3f}", "--until=0s", f"--filter=container={container_id}")
    fields = '--format={{.Action}} {{index .Actor.Attributes "exitCode"}}'
    output = ask_as_user(owner, [*client, "events", *window, "--filter=event=die", "--filter=event=oom", fields])
    exits = re.findall(r"^(oom *\n)?die (\d+)$", output, re.MULTILINE)
    if not exits:
        return ""
    return "oom-kill" if exits[-1][0] else describe_exit_status(int(exits[-1][1]))
