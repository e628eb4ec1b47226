"""Lists the names, owners, modes, sizes and times in a service's folders. It opens no file."""

from __future__ import annotations

import contextlib
import os
import stat
import time
from itertools import islice

from ..collectors.files import describe_ownership
from ..collectors.services import LASTING_KINDS
from ..errors import Refused
from ..history import Sample
from ..limits import MAX_FILES_PER_FOLDER, Json
from ..system import is_inside, pin_path
from ..versions import get_ownership
from .service_paths import is_closed_folder, list_service_folders, list_service_paths


def inspect_folder(sample: Sample, request: Json) -> list[str]:
    """Return a line for a folder and for each of its entries or, without a `path`, for each folder of the service."""
    policy, name, path = sample.policy, request["service"], request.get("path")
    service = sample.part("services").get(name, {})
    if not (name in policy.services or service.get("kind") in (*LASTING_KINDS, "job") or service.get("has_listened")):
        raise Refused(f"The probe knows no service with the name {name}.")
    folders = list_service_folders(policy, sample.state, name)
    if path is None:
        known = list_service_paths(policy, sample.state, name)
        loose_files = [file for file in known if os.path.isfile(file) and not is_inside(file, folders)]
        return [describe_path(own, own) for own in (*folders, *loose_files)]
    if not is_inside(f"{path}/", folders) or os.path.realpath(path) != path:  # No answer tells what exists elsewhere.
        raise Refused(
            f"{path} is not in a folder of {name}, or is reached through a symbolic link. "
            "Leave out the path to list its folders."
        )
    if is_closed_folder(policy, path):
        raise Refused(f"{path} is never listed, because it may hold keys or passwords.")
    with pin_path(path) as pinned:
        return [describe_path(path, f"{pinned}/."), *_describe_entries(path, pinned)]


def _describe_entries(path: str, pinned: str) -> list[str]:
    """Describe the folders first, and then the other entries. Those that have changed last come first."""
    ranked = []
    with os.scandir(pinned) as entries:
        for entry in islice(entries, MAX_FILES_PER_FOLDER):
            with contextlib.suppress(FileNotFoundError):  # It has just been removed.
                rank = (not entry.is_dir(follow_symlinks=False), -entry.stat(follow_symlinks=False).st_ctime)
                ranked.append((rank, describe_path(f"{path}/{entry.name}", entry.path)))
    extent = "at least " if len(ranked) == MAX_FILES_PER_FOLDER else ""
    return [f"the number of entries in {path} is {extent}{len(ranked)}", *(line for _, line in sorted(ranked))]


def describe_path(path: str, name: str) -> str:
    """Describe the file that is opened as `name`, without following it if it is a link."""
    status = os.lstat(name)
    target = f" -> {os.readlink(name)}" if stat.S_ISLNK(status.st_mode) else ""
    ownership = describe_ownership(get_ownership(status))
    access = f"{stat.filemode(status.st_mode)} {ownership['user']}:{ownership['group']}"
    times = f"modified {format_utc_time(status.st_mtime)}"
    if status.st_ctime > status.st_mtime + 1:
        times += f", status changed {format_utc_time(status.st_ctime)}"
    return f"{path}{target} {access} {status.st_size} bytes, {times}"


def format_utc_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(seconds))
