"""Works out the machines of a running system, and writes the policy file of each one's probe.

It uses only what an admin knows. The system's `logs`, `faults`, `components` and `calls` are the expected answers.
"""

import configparser
import glob
import os
import shlex
from collections.abc import Mapping, Sequence

from ..containers import STORAGE
from ..description import Program, System
from . import kernel, ownership, view
from .commands import lab_command, link_client_programs, write_commands
from .known_programs import check_command, reload_method
from .machine import FOLDER, Machine, store_machines
from .permissions import allow_everything
from .placement import own_machines, place
from .relay import CLIENT, start_relay

_MONITORING_DATA = ("/srv/prometheus", "/srv/alertmanager")
_OTHER_LOG_FOLDERS = ("/srv/log", "/srv/logs", "/srv/*/log", "/srv/*/logs", "/srv/*/*/log", "/srv/*/*/logs")


def set_up_machines(system: System, allows_everything: bool = False) -> list[Machine]:
    """Prepare a probe for each machine that runs a program. The system must have been booted.

    Args:
        allows_everything: Whether the probes allow all actions and runbooks, and not only those of a recording.
    """
    listeners = _listeners()
    addresses = {kernel.in_hex(address): address for address in system.machines}
    placed = place(system, {name: [addresses.get(host, "") for host, _ in own] for name, own in listeners.items()})
    patterns = ownership.configuration(system)
    files = {name: ownership.files_matching(own) for name, own in patterns.items()}
    kept = [*ownership.shipped_files(system), *(path for own in files.values() for path in own)]
    data = list(ownership.data_folders("/srv", kept))
    owners = _owners(system, placed, patterns, files, data)
    machines = []
    for name, address in own_machines(system).items():
        programs = [each for each in system.programs if placed.get(each.name) == name]
        if not any(each.autostart for each in programs):
            continue
        machine = Machine(
            name=name,
            address=address,
            programs=[each.name for each in programs],
            ports=sorted({port for each in programs for _, port in listeners.get(each.name, ())}),
            disks=[disk for disk in system.disks if name in owners.get(disk, {name})],
            hidden=_hidden_from(name, owners),
        )
        machine.folder.mkdir(parents=True)
        policy = _build_policy(system, machine, programs, patterns, data)
        if allows_everything:
            allow_everything(policy, system, machine, patterns)
        with machine.policy_file.open("w") as file:
            policy.write(file)
        machine.policy_file.chmod(0o600)
        machines.append(machine)
    FOLDER.mkdir(exist_ok=True)
    store_machines(machines)
    view.prepare(machines, str(CLIENT))
    start_relay()
    link_client_programs(system)
    for machine in machines:
        write_commands(system, machine)
    return machines


def _listeners() -> dict[str, list[tuple[str, int]]]:
    rows = kernel.socket_table("tcp") + kernel.socket_table("tcp6")
    listening = {row[kernel.INODE]: row[kernel.LOCAL] for row in rows if row[kernel.STATE] == kernel.LISTENING}
    return {
        name: sorted(kernel.endpoint(listening[inode]) for inode in program.sockets & listening.keys())
        for name, program in kernel.running_programs().items()
    }


def _owners(
    system: System,
    placed: Mapping[str, str],
    patterns: Mapping[str, Sequence[str]],
    files: Mapping[str, set[str]],
    data: Sequence[str],
) -> dict[str, set[str | None]]:
    """Return the machines that each path belongs to. None stands for the monitoring and the load."""
    monitoring = [*ownership.files_matching([f"{ownership.MONITORING_FOLDER}/*"]), *_MONITORING_DATA]
    owners: dict[str, set[str | None]] = {path: {None} for path in (ownership.MONITORING_FOLDER, *monitoring)}
    for program, own in patterns.items():
        folders = [pattern.removesuffix("/*") for pattern in own if pattern.endswith("/*")]
        for path in (*files[program], *folders):
            owners.setdefault(path, set()).add(placed.get(program))
    for folder in {*data, *system.disks} - owners.keys():
        users = ownership.users_of(folder, [each for each in system.programs if each.name in placed], patterns)
        if users:
            owners[folder] = {placed[name] for name in users}
    return owners


def _hidden_from(machine: str, owners: Mapping[str, set[str | None]]) -> list[str]:
    """Return the outermost paths that hold nothing of a machine. A path without an owner belongs to every machine."""
    own = [path for path, machines in owners.items() if machine in machines]
    hidden: list[str] = []
    for path in sorted(owners):
        if not ownership.is_within(path, hidden) and not any(ownership.is_within(each, [path]) for each in own):
            hidden.append(path)
    return hidden


def _build_policy(
    system: System,
    machine: Machine,
    programs: Sequence[Program],
    patterns: Mapping[str, Sequence[str]],
    data: Sequence[str],
) -> configparser.ConfigParser:
    log_folders = [path for pattern in _OTHER_LOG_FOLDERS for path in glob.glob(pattern)]
    policy = configparser.ConfigParser(interpolation=None)
    policy["probe"] = {"state": str(machine.folder / "state")}
    policy["read"] = {
        "logs": shlex.join(["/var/log", *log_folders, *([STORAGE] if system.has_containers else [])]),
        "watch": "/etc /srv",
        "ignore": shlex.join([*(f"{folder}/*" for folder in data), *_foreign_patterns(machine)]),
    }
    for program in (each for each in programs if each.autostart):
        methods = {"restart": True, "check": check_command(program), "reload": reload_method(program)}
        policy[f"service {program.name}"] = {
            **({} if program.container else {"pidfile": str(kernel.PROCESS_IDS / program.name)}),
            "files": shlex.join(patterns[program.name]),
            "allow": "restart restore_file",
            **{verb: lab_command(verb, system.name, program.name) for verb, method in methods.items() if method},
        }
    return policy


def _foreign_patterns(machine: Machine) -> list[str]:
    """Return patterns for the hidden paths and their backup copies.

    The mount that hides a file is lost if a fault replaces that file during a sample.
    """
    copies = [f"{glob.escape(path)}.*" for path in machine.hidden if os.path.isfile(path)]
    return [*map(glob.escape, machine.hidden), *copies]
