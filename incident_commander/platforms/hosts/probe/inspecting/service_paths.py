"""Finds the folders of a service: those of its configuration, its data, its logs, its pid file and its work."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator

from ..limits import Json
from ..managers.mounts import get_mounts
from ..policy import Policy
from ..system import NEVER_READ, is_inside, matches_pattern

USUAL_PARENT_FOLDERS = (
    "/etc", "/var/lib", "/var/log", "/var/cache", "/var/spool", "/var/www", "/run", "/srv", "/opt", "/usr/local/etc",
)  # fmt: skip
"""The folders in which a service usually has a folder with its own name."""
SHARED_FOLDERS = (
    *USUAL_PARENT_FOLDERS, "/", "/var", "/tmp", "/var/tmp", "/home", "/root", "/mnt", "/media", "/boot", "/bin",
    "/sbin", "/lib", "/usr", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/share", "/usr/local", "/usr/local/bin",
    "/usr/local/sbin", "/etc/default", "/etc/sysconfig", "/etc/systemd", "/etc/systemd/system", "/etc/cron.d",
    "/run/lock",
)  # fmt: skip
"""The folders that belong to no single service, even if one works or writes in them."""


def list_service_folders(policy: Policy, state: Json, name: str) -> list[str]:
    """Return the outermost folders of a service. None is shared by the whole host, or reached through a link.

    A service has a say in this list, because it chooses its working folder and the files that it writes.
    """
    paths = list_service_paths(policy, state, name)
    folders = {path if os.path.isdir(path) else os.path.dirname(path) for path in paths}
    own = [folder for folder in folders if os.path.isdir(folder) and _may_belong_to_service(policy, folder)]
    return sorted(folder for folder in own if not is_inside(folder, own))


def list_service_paths(policy: Policy, state: Json, name: str) -> list[str]:
    """Return the existing files and folders that a service, or a service that it stands for, is known to use."""
    names = (name, *state.get("services", {}).get(name, {}).get("members", ()))
    paths = (path for member in names for path in _list_possible_paths(policy, state, member))
    # /var/run is a link to /run. No other link is followed, because a service could point it anywhere.
    direct = {re.sub("^/var/run/", "/run/", path) for path in paths}
    return sorted(path for path in direct if os.path.exists(path) and os.path.realpath(path) == path)


def is_closed_folder(policy: Policy, folder: str) -> bool:
    """Return whether a folder holds keys, the kernel's files or the probe's own, so that it is never listed."""
    return matches_pattern(f"{folder.lower()}/", NEVER_READ) or is_inside(f"{folder}/", [policy.state_folder])


def _may_belong_to_service(policy: Policy, folder: str) -> bool:
    return folder not in SHARED_FOLDERS and not is_closed_folder(policy, folder)


def _list_possible_paths(policy: Policy, state: Json, name: str) -> Iterator[str]:
    service = state.get("services", {}).get(name, {})
    if listed := policy.services.get(name):
        yield from (re.sub(r"/[^/]*[*?[].*", "", pattern) for pattern in (*listed.files, *listed.logs))
        yield from (listed.pidfile, os.path.dirname(listed.pidfile))
    for part in ("logs", "data_files"):
        yield from (path for path, known in state.get(part, {}).items() if known["service"] == name)
    if "container_id" not in service:
        yield from (f"{parent}/{name.partition('@')[0]}" for parent in USUAL_PARENT_FOLDERS)
        yield from _find_working_folder(service)
    elif not service.get("user"):  # A user's runtime can claim any mount.
        yield from (source for source, _ in get_mounts(service))


def _find_working_folder(service: Json) -> Iterator[str]:
    if service.get("processes") and service.get("identity"):
        with contextlib.suppress(OSError):  # The process has ended.
            yield os.readlink(f"/proc/{service['identity'][0]}/cwd")
