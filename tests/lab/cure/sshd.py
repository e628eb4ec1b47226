"""Gives each machine a real sshd that runs only its probe, and writes the hosts file that leads to them."""

import json
import shlex
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path

from incident_commander.core.fixes.action_names import HOST_ACTIONS

from ..description import System
from ..host import Host
from ..machines.commands import own_command
from ..machines.machine import FOLDER, Machine
from ..machines.recorded import aliases_of

USER = "incident-commander"
PORTS = (22, 22_022)
"""A system's firewall may allow only the usual port, or the system may have an sshd of its own there."""
MAX_CONNECT_SECONDS = 2
_MODES = ("read", "act")


def serve_probes(host: Host, machines: Sequence[Machine]) -> Path:
    """Start an sshd on each machine's address, and return the path of the hosts file."""
    # A second name for root saves sudo, and keeps the login scripts of the real machine's root out of it.
    host.run(f"useradd --non-unique --uid 0 --gid 0 --no-log-init -M -d / -s /bin/sh -p '*' {USER}; mkdir -p /run/sshd")
    keys = {mode: _new_key(FOLDER / f"{mode}_key") for mode in _MODES}
    port = next((port for port in PORTS if all(_is_usable(machine.address, port) for machine in machines)), None)
    if port is None:
        raise RuntimeError(f"The probes need one of the ports {PORTS} on each machine. Allow it in the firewall.")
    for machine in machines:
        _start_sshd(machine, port, keys)
    file = FOLDER / "hosts.toml"
    logins = "".join(f'{mode}_key = "{FOLDER}/{mode}_key"\n' for mode in _MODES)
    tables = "".join(_host_table(host.system, machine) for machine in machines)
    file.write_text(f'live = {json.dumps(HOST_ACTIONS)}\n[ssh]\nuser = "{USER}"\nport = {port}\n{logins}{tables}')
    return file


def _is_usable(address: str, port: int) -> bool:
    try:
        with socket.create_server((address, port)), socket.create_connection((address, port), MAX_CONNECT_SECONDS):
            return True
    except OSError:
        return False


def _start_sshd(machine: Machine, port: int, keys: dict[str, str]) -> None:
    _new_key(machine.folder / "host_key")
    lines = (f'restrict,command="{own_command("probe", machine.name, mode)}" {key}\n' for mode, key in keys.items())
    (machine.folder / "authorized_keys").write_text("".join(lines))
    settings = {
        "ListenAddress": f"{machine.address}:{port}",
        "HostKey": machine.folder / "host_key",
        "AuthorizedKeysFile": machine.folder / "authorized_keys",
        "PidFile": "none",
        "PermitRootLogin": "forced-commands-only",
        "AuthenticationMethods": "publickey",
        "KexAlgorithms": "curve25519-sha256",  # The default costs a tenth of a second of CPU time for each request.
        "StrictModes": "no",  # Every user may write to the private host's /run.
    }
    file = machine.folder / "sshd_config"
    file.write_text("".join(f"{name} {shlex.quote(str(value))}\n" for name, value in settings.items()))
    subprocess.run(["/usr/sbin/sshd", "-f", file, "-E", machine.folder / "sshd.log"], check=True)


def _host_table(system: System, machine: Machine) -> str:
    address, *aliases = aliases_of(system)[machine.name]
    host_key = (machine.folder / "host_key.pub").read_text().strip()
    values = {"address": address, "host_key": host_key, "aliases": aliases}
    lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in values.items())
    return f"[hosts.{json.dumps(machine.name)}]\n{lines}"


def _new_key(file: Path) -> str:
    """Create a pair of keys, and return the public one."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", file.name, "-f", file], check=True)
    return file.with_suffix(".pub").read_text().strip()
