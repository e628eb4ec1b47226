"""Relates the paths in a container to those of the host. A user's runtime can claim any mount."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence

from ..limits import Json
from ..system import is_inside

Mounts = Sequence[Sequence[str]]
"""For each mounted file or folder, its path on the host and its path in the container."""


def get_mounts(service: Json) -> Mounts:
    mounts: Mounts = service.get("managed", {}).get("mounts", ())
    return mounts


def find_host_path(mounts: Mounts, path: str) -> str:
    """Return what the host calls a path of a container. A path that is not mounted stays as it is."""
    around = [(source, inner) for source, inner in mounts if is_inside(f"{path}/", [inner])]
    if not around:
        return path
    source, inner = max(around, key=lambda mount: len(mount[1]))
    return os.path.normpath(f"{source}/{os.path.relpath(path, inner)}")


def find_open_host_path(mounts: Mounts, target: str, link: str) -> str:
    """Return the host's path of a file that a container has open, if it really is that file. Raises OSError."""
    path = find_host_path(mounts, target)
    if path == target:
        return target
    path, status = os.path.realpath(path), os.stat(link)
    with contextlib.suppress(OSError):  # The host has no such path.
        if not status.st_nlink:
            return path if os.stat(os.path.dirname(path)).st_dev == status.st_dev else target
        return path if os.path.samestat(os.lstat(path), status) else target
    return target


def is_file_of_host(service: Json, path: str, link: str) -> bool:
    """Return whether the path of a file that a service has open means the same file on the host."""
    try:
        return "container_id" not in service or os.path.samestat(os.lstat(path), os.stat(link))
    except OSError:
        return False


def is_mounted_by_itself(state: Json, path: str) -> bool:
    """Return whether a container mounts a file without its folder. It would not see a new file at that path."""
    sources = {source for service in state.get("services", {}).values() for source, _ in get_mounts(service)}
    return path in map(os.path.realpath, sources)


def has_outdated_mount(container: Json, path: str) -> bool:
    """Return whether a running container still has a file, or a folder around it, that the host has replaced."""
    pid = container["managed"]["network_pid"]
    for source, inner in get_mounts(container) if pid else ():
        if is_inside(f"{path}/", [source, os.path.realpath(source)]):
            with contextlib.suppress(OSError):  # The container has just stopped, or the file has been deleted.
                if not os.path.samefile(source, f"/proc/{pid}/root{inner}"):
                    return True
    return False
