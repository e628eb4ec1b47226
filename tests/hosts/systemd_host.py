"""A private host whose first process is a real systemd, with journald and nothing else."""

import contextlib
import os
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from .private_host import PrivateHost, private_host, require_programs, wait_until

_CGROUPS = Path("/sys/fs/cgroup")
_VERSION_1_MOUNTS = {"name=systemd": "systemd", "memory": "memory", "pids": "pids"}

# All units that could change the kernel's settings, such as sysctl, binfmt and modules, are hidden along with the rest.
_PREPARE = """
units=/usr/lib/systemd/system
mkdir -p /tmp/units /etc/systemd
cp $units/systemd-journald.service $units/systemd-journald.socket /tmp/units
mount -t tmpfs -o mode=755 tmpfs $units
mount -t tmpfs -o mode=755 tmpfs /usr/lib/systemd/system-generators
sed '/^Sockets=/d; /^Wants=/d' /tmp/units/systemd-journald.service >$units/systemd-journald.service
cp /tmp/units/systemd-journald.socket $units
for name in sysinit basic timers; do printf '[Unit]\\nDescription=%s\\n' $name >$units/$name.target; done
printf '[Unit]\\nWants=systemd-journald.service\\n' >$units/default.target
printf '[Journal]\\nStorage=volatile\\nReadKMsg=no\\nAudit=\\n' >/etc/systemd/journald.conf
"""
_START = """
exec env container=test /usr/lib/systemd/systemd >/dev/null 2>&1
"""


@contextlib.contextmanager
def systemd_host(
    shared: Sequence[Path] = (), *, needs_cgroup_v2: bool = False, controllers: Sequence[str] = ()
) -> Iterator[PrivateHost]:
    """Start the host. Its cgroups are below those of the test, and it sees no others.

    Args:
        shared: Folders of this machine that the host can read, at the same paths.
        needs_cgroup_v2: Whether to use version 2 on a machine that has both versions. It then has no controllers.
        controllers: The further controllers of version 1 that the host needs.
    """
    require_programs("/usr/lib/systemd/systemd", "setpriv")
    name = f"private-host-{uuid.uuid4().hex}"
    groups = {controller: parent / name for controller, parent in _own_cgroups(needs_cgroup_v2, controllers).items()}
    if not groups or not all(os.access(group.parent, os.W_OK) for group in groups.values()):
        pytest.skip("A private host with systemd needs the right to create cgroups.")
    with contextlib.ExitStack() as stack:
        for group in groups.values():
            group.mkdir()
            stack.callback(wait_until, lambda group=group: _remove(group))
        enter = "".join(f"echo $$ >{group}/cgroup.procs\n" for group in groups.values())
        first_process = ("sh", "-ec", _mount_script(groups) + _PREPARE + _START)
        host = stack.enter_context(private_host(shared, first_process, ("sh", "-ec", f'{enter}exec "$@"', "sh")))
        wait_until(lambda: host.run("systemctl is-active systemd-journald", check=False) == "active\n")
        yield host


def _own_cgroups(needs_version_2: bool, controllers: Sequence[str]) -> dict[str, Path]:
    """Return this process's cgroup for each controller that systemd gets. In version 2, the only name is empty."""
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    mounts = {"": "unified"} if needs_version_2 else _VERSION_1_MOUNTS | {name: name for name in controllers}
    if (_CGROUPS / "cgroup.controllers").exists():
        mounts = {"": ""}
    return {name: _CGROUPS / mount / paths[name].lstrip("/") for name, mount in mounts.items() if name in paths}


def _mount_script(groups: dict[str, Path]) -> str:
    if "" in groups:
        return f"mount -t cgroup2 cgroup2 {_CGROUPS}\n"
    lines = [f"mount -t tmpfs -o mode=755 tmpfs {_CGROUPS}"]
    for controller in groups:
        point = _CGROUPS / _VERSION_1_MOUNTS.get(controller, controller)
        lines.append(f"mkdir {point}; mount -t cgroup -o {controller} cgroup {point}")
    # Once the folder is read-only, systemd cannot mount the other controllers, in which it has no group of its own.
    return "\n".join([*lines, f"mount -o remount,ro {_CGROUPS}", ""])


def _remove(group: Path) -> bool:
    """Remove a cgroup with those below it, and return whether it is gone."""
    for folder, _, _ in os.walk(group, topdown=False):
        with contextlib.suppress(OSError):  # Its processes are still ending.
            os.rmdir(folder)
    return not group.exists()
