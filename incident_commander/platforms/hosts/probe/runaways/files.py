"""Decides which of the files that fill a disk may be moved or truncated."""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Iterator
from functools import partial

from ..errors import NotAllowed, Refused, build_permit
from ..history import Sample
from ..limits import Json
from ..policy import Policy
from ..system import is_inside, pin_path, require_plain, require_trusted
from .guards import ProcessGuard, require_disposable

DELETED_ENDING = " (deleted)"
MIN_RUNAWAY_DISK_SHARE = 0.02
MIN_RUNAWAY_BYTES = 1_000_000_000
"""A file or a folder on a nearly full disk is a runaway if it has this size, or that share of the disk."""
MAX_DESTINATION_SHARE = 0.9
"""How full a moved file may make the disk that receives it."""


def collect_runaway_files(sample: Sample) -> None:
    """Record the large, recent files of the nearly full disks. Only a request needs them."""
    files = sample.state["runaway_files"] = []
    if sample.is_routine:
        return
    guard = ProcessGuard(sample)
    for mount, disk in sample.part("disks").items():
        for growth in disk["grown"]:
            if growth["files"] == 1 and is_runaway_growth(disk, growth):
                with contextlib.suppress(OSError, Refused):  # It is gone, or it is a link.
                    files.append(_examine_file(sample, guard, mount, growth["path"]))


def is_runaway_growth(disk: Json, growth: Json) -> bool:
    is_large = growth["bytes"] >= min(MIN_RUNAWAY_DISK_SHARE * disk["size_bytes"], MIN_RUNAWAY_BYTES)
    return bool(is_large or growth["files"] >= MIN_RUNAWAY_DISK_SHARE * disk["inodes"] > 1)


def _examine_file(sample: Sample, guard: ProcessGuard, mount: str, path: str) -> Json:
    is_deleted = path.endswith(DELETED_ENDING) and not os.path.lexists(path) and path in sample.written_files
    file: Json = {"path": path, "mount": mount, "link": sample.written_files[path][1] if is_deleted else ""}
    with pin_runaway_file(file) as name:
        status = os.stat(name)
        file.update(inode=str(status.st_ino), device=status.st_dev, bytes=status.st_blocks * 512, is_deleted=is_deleted)
        # The search can be minutes old, and a path that a container writes to can be another file on the host.
        if not is_runaway_growth(sample.part("disks")[mount], {**file, "files": 1}):
            raise Refused(f"{path} does not fill the disk.")
        real_path = path.removesuffix(DELETED_ENDING) if is_deleted else path
        guarded = build_permit(partial(require_disposable, sample.policy, guard, real_path, name))
    file["move"] = guarded or build_permit(partial(_require_movable, sample.policy, file))
    file["truncate"] = guarded or build_permit(partial(require_allowed_file, sample.policy, "truncate_file", path))
    return {**file, "move_to": sample.policy.host.move_to}


@contextlib.contextmanager
def pin_runaway_file(file: Json) -> Iterator[str]:
    """Yield a name that keeps meaning a recorded file. A deleted one is reached through the process that holds it."""
    with _pin_deleted_file(file["link"]) if file["link"] else pin_path(file["path"]) as name:
        status = os.stat(name) if file["link"] else require_plain(name, file["path"])
        if "inode" in file and (str(status.st_ino), status.st_dev) != (file["inode"], file["device"]):
            raise Refused(f"{file['path']} has been replaced by another file, so it was left as it is.")
        yield name


@contextlib.contextmanager
def _pin_deleted_file(link: str) -> Iterator[str]:
    descriptor = os.open(link, os.O_PATH)
    try:
        name = f"/proc/self/fd/{descriptor}"
        if not os.path.isfile(name) or os.stat(name).st_nlink:
            raise Refused("The process no longer holds the deleted file.")
        yield name
    finally:
        os.close(descriptor)


def require_allowed_file(policy: Policy, action: str, path: str) -> None:
    changes = [] if action in policy.host.allow else [f"{action} to `allow`"]
    if not is_inside(path, policy.host.folders):
        changes.append(f"{shlex.quote(os.path.dirname(path))} to `folders`")
    if action == "move_file" and not policy.host.move_to:
        changes.append("a folder on another file system as `move_to`")
    if changes:
        raise NotAllowed(f"To allow this, add {' and '.join(changes)} in the section [host] of {policy.path}.")


def _require_movable(policy: Policy, file: Json) -> None:
    if file["is_deleted"]:
        raise Refused("A file that has been deleted cannot be moved.")
    require_allowed_file(policy, "move_file", file["path"])
    folder = policy.host.move_to
    try:
        require_trusted(folder)
    except (OSError, ValueError) as error:
        raise NotAllowed(f"The folder `move_to` in {policy.path} cannot be used: {error}.") from None
    if os.stat(folder).st_dev == file["device"]:
        raise NotAllowed(f"To allow this, set `move_to` in {policy.path} to a folder outside of {file['mount']}.")
    if not has_room(folder, file["bytes"], MAX_DESTINATION_SHARE):
        raise Refused(f"{folder} does not have enough room for {file['path']}.")


def has_room(folder: str, size: int, max_share: float) -> bool:
    """Return whether a disk is at most some share full after a number of bytes is added to it."""
    disk = os.statvfs(folder)
    used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize
    return used + size <= max_share * (used + disk.f_bavail * disk.f_frsize)
