"""Extends a probe's policy as an admin would who enables every action, also as root, and every runbook."""

import configparser
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence

from incident_commander.platforms.hosts.probe.policy import HOST_SECTION_ACTIONS, WRITTEN_FIX_CONSENT
from incident_commander.platforms.hosts.probe.protocol import ALLOWABLE_ACTIONS

from ..description import Program, Runbook, System
from . import kernel, ownership
from .commands import host_command
from .known_programs import reload_method
from .machine import Machine
from .placement import is_exporter

_DATABASE_CLIENTS = {
    "postgres": "podman exec {name} psql --dbname=postgres",
    "mariadbd": "podman exec --user=root {name} mariadb",
    "mysqld": "podman exec --user=root {name} mysql",
}
"""For the process of each database, the command that opens an admin's session in its container."""
_CERTIFICATE = re.compile(r"letsencrypt|\.pem\b|\.crt\b")
_UNDO_STATEMENTS = ("impossible", "unnecessary")


def allow_everything(
    policy: configparser.ConfigParser, system: System, machine: Machine, patterns: Mapping[str, Sequence[str]]
) -> None:
    """Add all actions and runbooks to a machine's policy. `patterns` has the configuration files of each program."""
    spare = machine.folder / "moved"
    spare.mkdir()
    policy.read_dict({"probe": {"written_fixes": WRITTEN_FIX_CONSENT}})
    policy["host"] = {
        "allow": " ".join(HOST_SECTION_ACTIONS),
        "users": "*",
        "any_process": "yes",
        "folders": shlex.join(machine.disks),
        "move_to": str(spare),
    }
    policy["inspect"] = {"allow": "yes"}
    running = kernel.running_programs()
    for program in system.programs:
        if policy.has_section(title := f"service {program.name}"):
            processes = running.get(program.name, kernel.Running()).processes.values()
            database = next((name for name in processes if name in _DATABASE_CLIENTS), None)
            shipped = _list_shipped_runbooks(program, patterns[program.name], is_database=database is not None)
            policy[title].update(allow=" ".join(ALLOWABLE_ACTIONS), runbooks=" ".join(shipped), root_commands="yes")
            if program.client:
                policy[title]["client"] = host_command(system, program.client)
            elif database and program.container:
                policy[title]["client"] = _DATABASE_CLIENTS[database].format(name=program.name)
    for name, runbook in system.runbooks.items():
        if runbook.program in machine.programs:
            policy.read_dict(_describe_runbook(system, name, runbook))


def _list_shipped_runbooks(program: Program, patterns: Sequence[str], is_database: bool) -> Iterator[str]:
    yield "rotate-logs"
    if reload_method(program):
        yield "reload"
    if is_database:
        yield "end-blocking-session"
    if os.path.isdir("/etc/letsencrypt/renewal") and not is_exporter(program):
        volumes = program.container.volumes if program.container else ()
        if any(map(_CERTIFICATE.search, (program.command, *volumes, *patterns, *ownership.read_texts(patterns)))):
            yield "renew-certificate"


def _describe_runbook(system: System, name: str, runbook: Runbook) -> dict[str, dict[str, str]]:
    """Return the section of a runbook, and that of its undo if it has a command for that."""

    def section(command: str) -> dict[str, str]:
        keys = {"service": runbook.program, "command": f"lab-run {command}"}
        for key, parameter in runbook.parameters.items():
            if command != runbook.command and f"{{{key}}}" not in command:
                continue
            if parameter.listed_by:
                keys[f"parameters.{key}.list"] = host_command(system, parameter.listed_by)
            elif parameter.bounds:
                keys[f"parameters.{key}.range"] = " ".join(map(str, parameter.bounds))
            else:
                keys[f"parameters.{key}.choices"] = " ".join(parameter.choices)
        return keys

    own = section(runbook.command) | {"purpose": runbook.purpose, "harm": runbook.harm, "propose": "yes"}
    if runbook.undo in _UNDO_STATEMENTS:
        return {f"runbook {name}": own | {"undo": runbook.undo}}
    return {f"runbook {name}": own | {"undo": f"undo-{name}"}, f"runbook undo-{name}": section(runbook.undo)}
