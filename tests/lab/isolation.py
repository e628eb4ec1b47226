"""Gives a system a private host: its own network, processes, host name and files.

The network has only a loopback interface, so no program can reach another host, and any number of copies can use the
same addresses and paths at once. Every process ends when the first one does. The files are a throw-away copy.
"""

import compileall
import os
import pwd
import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from .confinement import MACHINE_WIDE, drop_capabilities
from .containers import prepare_podman
from .description import System
from .installation import COMMANDS
from .private_root import enter_private_root

PROJECT = Path(__file__).parents[2]
BOOT_MARK = Path("/run/lab-furnished")
"""A file that is written just before the first program starts."""
_NAMESPACES = ("--net", "--mount", "--pid", "--uts", "--ipc")
_FIRST_ROUTING_TABLE = 1000
_OFTEN_IMPORTED = ("tests/lab/machines", "incident_commander/platforms/hosts/probe")
_MONITORING = Path(__file__).with_name("root")


def in_new_host(*arguments: object) -> list[str]:
    """Return the command that runs `scripts/lab ARGUMENTS` as the first process of a new private host."""
    unshare = ["unshare", *_NAMESPACES, "--fork", "--kill-child", "--mount-proc"]
    return [*unshare, sys.executable, "-m", "tests.lab", *map(str, arguments)]


def in_host_of(unshare_pid: int, *command: object) -> list[str]:
    """Return the command that runs `command` in the private host that a process of `in_new_host` created."""
    first = Path(f"/proc/{unshare_pid}/task/{unshare_pid}/children").read_text().split()[0]
    confined = ["setpriv", f"--bounding-set=-{',-'.join(MACHINE_WIDE)}", *map(str, command)]
    return ["nsenter", "--target", first, *_NAMESPACES, f"--wdns={PROJECT}", *confined]


def furnish(system: System, folder: Path, shared: Sequence[Path] = ()) -> None:
    """Set up the addresses and files of a new private host. Whatever its programs write is stored in `folder`.

    Args:
        shared: Further folders of the real machine that the lab's own processes read.
    """
    if socket.if_nameindex()[0][1] != "lo" or Path("/proc/self").resolve().name != "1":
        raise SystemExit("This step replaces the root file system, so it runs only in a private host.")
    os.setsid()  # A signal to a process group would also reach its members outside of the namespace.
    for name in _OFTEN_IMPORTED:  # Python cannot store their byte code later.
        compileall.compile_dir(PROJECT / name, quiet=2)
    environment = [] if sys.prefix == sys.base_prefix else [Path(sys.prefix), Path(sys.prefix).resolve()]
    enter_private_root(folder, system.disks, dict.fromkeys([PROJECT, *environment, *shared], False) | {folder: True})
    os.chdir(PROJECT)
    drop_capabilities(MACHINE_WIDE.values())
    _run("ip", "link", "set", "lo", "up")
    for address in system.machines:
        _run("ip", "address", "add", f"{address}/32", "dev", "lo")
    socket.sethostname(system.name)
    hosts = {"127.0.0.1": ("localhost", system.name), **system.machines}
    _replace("/etc/hosts", "".join(f"{address} {' '.join(names)}\n" for address, names in hosts.items()))
    _replace("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    for root in (_MONITORING, system.folder / "root"):
        for file in filter(Path.is_file, root.rglob("*")):
            target = "/" / file.relative_to(root)
            if target.parts[1] not in ("etc", "var", "srv"):
                raise SystemExit(f"{file} is outside of root/etc, root/var and root/srv.")
            target.parent.mkdir(parents=True, exist_ok=True)
            target.unlink(missing_ok=True)
            shutil.copy(file, target)
    Path("/var/log/lab").mkdir()
    Path("/run/lab").mkdir()
    _route_sources(system)
    _write_service_command(system)
    if system.has_containers:
        prepare_podman(folder)
    BOOT_MARK.touch()


def continue_below_init() -> None:
    """Return in a child process. The first process stays behind to collect the orphans that end, as an init does."""
    if not (child := os.fork()):
        return
    while True:
        pid, status = os.wait()
        if pid == child:
            os._exit(1 if status else 0)


def _route_sources(system: System) -> None:
    """Give each user of `sources` a routing table, which comes before the kernel's table of local addresses."""
    if not system.sources:
        return
    _run("ip", "rule", "add", "preference", 2, "lookup", "local")
    _run("ip", "rule", "delete", "preference", 0)
    addresses = {name: address for address, names in system.machines.items() for name in names}
    for table, (user, machine) in enumerate(system.sources.items(), start=_FIRST_ROUTING_TABLE):
        if user not in {account.pw_name for account in pwd.getpwall()}:
            _run("useradd", "--system", "--no-log-init", user)
        user_id = pwd.getpwnam(user).pw_uid
        _run("ip", "rule", "add", "preference", 1, "uidrange", f"{user_id}-{user_id}", "lookup", table)
        for address in system.machines:
            _run("ip", "route", "add", "local", address, "dev", "lo", "src", addresses[machine], "table", table)


def _write_service_command(system: System) -> None:
    COMMANDS.mkdir()
    python = shlex.join(["env", "-C", str(PROJECT), sys.executable, "-m", "tests.lab.machines"])
    (COMMANDS / "lab-service").write_text(f'#!/bin/sh\nexec {python} "$1" {system.name} "$2"\n')
    (COMMANDS / "lab-service").chmod(0o755)


def _replace(path: str, text: str) -> None:
    """Write a new file, because the old one may be a link to a file outside of the private host."""
    Path(path).unlink(missing_ok=True)
    Path(path).write_text(text)


def _run(*command: object) -> None:
    subprocess.run([str(word) for word in command], check=True)
