"""Gives each machine's view the commands that must run in the whole private host, or that need a fresh view."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from incident_commander.platforms.hosts.probe.limits import COMMAND_ENVIRONMENT

from ..containers import PODMAN
from ..description import System
from ..installation import COMMANDS, search_path
from ..isolation import PROJECT
from .machine import Machine
from .relay import CLIENT

_CHANGING_PROGRAMS = ("certbot", "logrotate", "iptables", "ip6tables", "iptables-nft", "ip6tables-nft")
"""The programs that an action may run, and that change the firewall or run a system's scripts."""
_LISTING_PROGRAMS = ("ps", "pgrep", "pkill", "pidof", "killall", "pstree", "top", "lsof", "fuser", "ss", "netstat")
"""The programs that must also see what a script has just started or stopped."""
_SOCKET_TABLES = "PROC_NET_TCP=/proc/net/tcp PROC_NET_UDP=/proc/net/udp"
"""Makes `ss` read the machine's own tables. Otherwise it asks the kernel."""


def own_command(*arguments: str) -> str:
    """Return the command that runs `tests.lab.machines` from the whole private host."""
    return shlex.join(["env", f"--chdir={PROJECT}", sys.executable, "-m", "tests.lab.machines", *arguments])


def lab_command(*arguments: str) -> str:
    """Return the command that runs `tests.lab.machines` in the whole private host, even from a machine's view."""
    return f"env {CLIENT} {own_command(*arguments)}"


def host_command(system: System, command: str) -> str:
    """Return a command that runs another one in the whole private host, with the `PATH` of the system's programs."""
    return f"{shlex.join(['env', str(CLIENT), 'env', '--chdir=/srv', f'PATH={search_path(system)}'])} {command}"


def write_commands(system: System, machine: Machine) -> None:
    """Write the commands that come first in the `PATH` of a machine's probe."""
    for name in _CHANGING_PROGRAMS:
        if program := shutil.which(name, path=search_path(system)):
            _write_script(machine, name, _refreshing(host_command(system, f'{program} "$@"')))
    for name in _LISTING_PROGRAMS:
        if program := shutil.which(name, path=search_path(system)):
            _write_script(machine, name, f'{CLIENT} 2>/dev/null\n{_SOCKET_TABLES} exec {program} "$@"')
    if machine.disks:  # A view cannot mount, but a disk that has become read-only is a usual fault.
        remounts = [f"-o {options} {disk}" for disk in machine.disks for options in ("remount,rw", "rw,remount")]
        in_host, in_view = (host_command(system, f'{prefix}/bin/mount "$@"') for prefix in ("", "nsenter -m -t $$ "))
        cases = "|".join(map(shlex.quote, remounts))
        _write_script(
            machine, "mount", f'case "$*" in {cases}) {in_host} && exec {in_view} ;; esac\nexec /bin/mount "$@"'
        )
    _write_script(machine, "lab-service", f'exec {host_command(system, "lab-service")} "$@"')
    known = f'case "$1" in {"|".join(machine.programs)}) ;; *) echo "$1: unrecognized service" >&2; exit 1 ;; esac'
    _write_script(machine, "service", f'{known}\nexec lab-service "$2" "$1"')
    _write_script(machine, "lab-run", _refreshing(host_command(system, '"$@"')))
    names = [program.name for program in system.programs if program.container and program.name in machine.programs]
    own = shlex.quote(f"--filter=name=^({'|'.join(names)})$")
    podman = host_command(system, f'{PODMAN} "$@"')
    _write_script(machine, "podman", f'[ "$1" != ps ] || set -- "$@" {own}\nexec {podman}')


def link_client_programs(system: System) -> None:
    """Put the programs that a system has installed elsewhere into the usual `PATH`, where a script looks for them."""
    usual = COMMAND_ENVIRONMENT["PATH"].split(":")
    own = [Path(folder) for folder in search_path(system).split(":") if folder not in (*usual, str(COMMANDS))]
    for program in (program for folder in own for program in folder.glob("*")):
        if not any(os.path.lexists(f"{folder}/{program.name}") for folder in usual):
            Path("/usr/local/bin", program.name).symlink_to(program)


def _refreshing(command: str) -> str:
    return f"{command}\nstatus=$?\n{CLIENT}\nexit $status"


def _write_script(machine: Machine, name: str, text: str) -> None:
    file = machine.folder / "bin" / name
    file.write_text(f"#!/bin/sh\n{text}\n")
    file.chmod(0o755)
