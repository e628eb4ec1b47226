"""Recognises the rights that amount to root on the host."""

from __future__ import annotations

import contextlib
import grp
import os
import re
import stat
from collections.abc import Iterator
from pathlib import Path

from ..actions.restore import is_protected
from ..limits import MAX_MOUNTS, Json
from ..managers.mounts import get_mounts
from ..policy import Policy
from ..system import expand_patterns, is_inside, read_kernel_text
from ..users import get_user_name
from .accounts import Account, select_writable

ROOT_GROUPS = (
    "root", "sudo", "wheel", "admin", "docker", "podman", "lxd", "incus-admin", "libvirt", "disk", "kmem", "shadow",
)  # fmt: skip
RUNTIME_SOCKETS = (
    "/run/docker.sock", "/run/podman/podman.sock", "/run/containerd/containerd.sock", "/run/crio/crio.sock",
    "/run/k3s/containerd/containerd.sock", "/var/lib/lxd/unix.socket", "/var/snap/lxd/common/lxd/unix.socket",
)  # fmt: skip
SYSTEM_PATHS = (
    *RUNTIME_SOCKETS, "/etc/passwd", "/root", "/boot", "/dev", "/proc", "/sys", "/usr/bin", "/usr/local/bin", "/home",
    "/run/systemd/private", "/run/dbus/system_bus_socket", "/var/spool/cron", "/var/lib/docker/containers",
    "/var/lib/containers/storage", "/usr/sbin", "/usr/local/sbin", "/usr/lib", "/usr/lib/modules",
)  # fmt: skip
"""A container that mounts one of these, or a folder around it, can take over the host."""
HOST_CAPABILITIES = {"DAC_READ_SEARCH": 2, "SYS_MODULE": 16, "SYS_RAWIO": 17, "SYS_ADMIN": 21, "BPF": 39}
"""The numbers of the capabilities that reach beyond a container. No runtime grants them by default."""
SUDO_RULE_FOR_ALL = re.compile(r"^\s*(%?[\w.-]+)\s+\S+\s*=.*\bALL\s*$", re.MULTILINE)


def list_user_root_reasons(account: Account) -> Iterator[str]:
    """Yield a sentence for each way in which a user of the host is as powerful as root."""
    name, groups = get_user_name(account.user), {account.group, *account.groups}
    if account.user == 0:
        yield "The service runs as root."
    group_names = [group.gr_name for group in grp.getgrall() if group.gr_gid in groups or name in group.gr_mem]
    yield from (f"The user {name} is in the group {group}." for group in group_names if group in ROOT_GROUPS)
    for path in select_writable(account, (*RUNTIME_SOCKETS, "/etc/passwd")):
        yield f"The user {name} may write to {path}."
    for path in filter(os.path.isfile, expand_patterns(("/etc/sudoers", "/etc/sudoers.d/*"))):
        admins = SUDO_RULE_FOR_ALL.findall(Path(path).read_text(errors="replace"))
        if not {"ALL", name, *(f"%{group}" for group in group_names)}.isdisjoint(admins):
            yield f"The user {name} may run any command with sudo."


def list_container_root_reasons(policy: Policy, service: Json, account: Account) -> Iterator[str]:
    """Yield a sentence for each way in which a running container is as powerful as root on the host."""
    pid, mounts = service["managed"]["network_pid"], get_mounts(service)
    sources = [os.path.realpath(source) for source, _ in mounts]
    if service["managed"]["owner"]:  # Without root, a container has at most the rights of its user.
        for path in select_writable(account, RUNTIME_SOCKETS):
            yield from (f"The container mounts {source}." for source in sources if is_inside(f"{path}/", [source]))
        return
    capabilities = int(read_kernel_text(f"/proc/{pid}/status").partition("\nCapBnd:")[2].split()[0], 16)
    for name, number in HOST_CAPABILITIES.items():
        if capabilities >> number & 1:
            yield f"The container is privileged, because it has the capability {name}."
    for kind in ("pid", "mnt", "ipc"):
        if os.path.samefile(f"/proc/{pid}/ns/{kind}", f"/proc/self/ns/{kind}"):
            yield f"The container shares the {kind} namespace of the host."
    yield from (f"The container mounts {source}." for source in sources if _is_system_path(policy, source))
    yield from (f"The container has the device /dev/{name}." for name in _list_disks(f"/proc/{pid}/root/dev"))
    if service.get("manager") == "containerd" or len(mounts) == MAX_MOUNTS:
        yield "The probe cannot see all mounts of the container."
    if account.user == 0:  # It can change what root runs from a mounted folder, and has no seccomp filter.
        yield "The container runs as root."


def _is_system_path(policy: Policy, source: str) -> bool:
    paths = (*SYSTEM_PATHS, policy.path, policy.state_folder)
    is_disk = os.path.exists(source) and stat.S_ISBLK(os.stat(source).st_mode)
    is_guarded = is_protected(policy, source, []) or is_protected(policy, f"{source}/", [])
    return is_disk or is_guarded or any(is_inside(f"{path}/", [source]) for path in paths)


def _list_disks(folder: str) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError):
        yield from (name for name in os.listdir(folder) if stat.S_ISBLK(os.lstat(f"{folder}/{name}").st_mode))
