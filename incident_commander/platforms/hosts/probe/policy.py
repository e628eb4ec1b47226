"""Reads the host's policy file, which decides what the probe may read and do."""

from __future__ import annotations

import configparser
import glob
import os
import re
import shlex
from collections.abc import Mapping
from typing import NamedTuple

from .commands import describe_shell_syntax, split_command
from .errors import Refused
from .limits import STATE_FOLDER, Json
from .policy_values import read_policy_flag, remove_trailing_comments
from .protocol import ALLOWABLE_ACTIONS
from .runbooks.sections import PARAMETER_KEY, SHIPPED_RUNBOOK_NAMES, Runbook, read_runbook_sections
from .system import matches_pattern, require_trusted


class ServicePolicy(NamedTuple):
    """A `[service NAME]` section. Commands are lists of words, and never pass through a shell.

    Attributes:
        allow: The allowed actions, without those that are off.
        reload_is_enough: Whether the admin says that `reload` applies every change of the files.
        runbooks: The enabled runbooks among those that come with the probe.
        client: The command that reaches the service's database, if the probe cannot find it.
        root_commands: Whether a written command may run as root, or with rights that amount to that.
        turned_off: For each action that the section allows in vain, the warning that says why.
    """

    files: list[str]
    logs: list[str]
    pidfile: str
    allow: list[str]
    check: list[str]
    reload: list[str]
    reload_is_enough: bool
    restart: list[str]
    runbooks: list[str]
    client: list[str]
    root_commands: bool
    turned_off: dict[str, str]
    warnings: list[str]


class HostPolicy(NamedTuple):
    """The `[host]` section, for the actions on what belongs to no service.

    Attributes:
        users: Whose processes may be stopped.
        folders: Where files may be moved from or truncated.
        move_to: The folder that receives moved files.
    """

    allow: list[str]
    users: list[str]
    folders: list[str]
    move_to: str


class Policy(NamedTuple):
    """What the host's admin allows."""

    path: str
    state_folder: str
    log_folders: list[str]
    watched_folders: list[str]
    ignored: list[str]
    reads_journal: bool
    reads_firewall: bool
    host: HostPolicy
    has_host_section: bool
    allows_inspection: bool
    has_inspect_section: bool
    stops_any_process: bool
    services: dict[str, ServicePolicy]
    runbooks: dict[str, Runbook]

    def services_naming(self, path: str) -> list[str]:
        """Return the services that list a path as one of their configuration files."""
        return [name for name, service in self.services.items() if matches_pattern(path, service.files)]


POLICY_KEYS = {
    "probe": {"state", "written_fixes"},
    "inspect": {"allow"},
    "host": {"allow", "users", "any_process", "folders", "move_to"},
    "read": {"logs", "watch", "ignore", "journal", "firewall"},
    "service": {
        "files",
        "logs",
        "pidfile",
        "allow",
        "check",
        "reload",
        "reload_is_enough",
        "restart",
        "runbooks",
        "client",
        "root_commands",
    },
    "runbook": {"service", "command", "purpose", "harm", "undo", "fixes", "propose"},
}
_SECTION_TITLES = "[probe], [read], [inspect], [host], [service NAME] and [runbook NAME]"
HOST_SECTION_ACTIONS = ("stop_process", "move_file", "truncate_file")
"""The actions that the `allow` key of `[host]` can list."""
_STARTING_ACTIONS = ("restart", "restore_file", "restore_release", "raise_limit", "apply_patch")
ACTIONS_OF_COMMAND = {
    "check": _STARTING_ACTIONS,
    "reload": ("restore_file", "raise_limit", "apply_patch"),
    "restart": _STARTING_ACTIONS,
}
"""The actions that may run each command. A restore restarts a service that is stopped."""
WRITTEN_ACTIONS = ("apply_patch", "run_command")
WRITTEN_FIX_CONSENT = (
    "Whoever controls the Incident Commander server gains these rights. "
    "A patch can be as powerful as running code as root, because the check and the reload run as root."
)
"""The value of `written_fixes` in `[probe]`, without which the written actions are off. Root must have met it."""

INDENTED_SECTION = re.compile(r"\n(\[(?:probe|read|host|inspect|(?:service|runbook) \S+)\])\s*(?:$|[#;])", re.MULTILINE)
"""Matches a section's title in a value. An indented line continues the value before it."""


def load_policy(path: str) -> Policy:
    """Read the policy file, or raise Refused. Without a valid file, nothing is read or done."""
    parser = configparser.ConfigParser(interpolation=None, default_section="")
    try:
        require_trusted(os.path.dirname(os.path.abspath(path)))  # The file may be a link, which must be safe too.
        require_trusted(path)
        with open(path, encoding="utf-8-sig") as file:
            parser.read_file(file)
        return _policy_of(parser, os.path.realpath(path))
    except configparser.ParsingError as error:  # Its message quotes the line, which may hold a secret.
        number = getattr(error, "lineno", None) or error.errors[0][0]
        raise Refused(f"Line {number} of {path} is neither a [section] nor `key = value` in a section.") from None
    except (OSError, ValueError, configparser.Error) as error:
        raise Refused(f"The policy file {path} cannot be used: {error}") from None


def _check_keys(section: configparser.SectionProxy, kind: str) -> None:
    keys = {key for key in section if kind != "runbook" or not PARAMETER_KEY.fullmatch(key)}
    if unknown := sorted(keys - POLICY_KEYS[kind]):
        raise ValueError(f"[{section.name}] has no key {unknown[0]}; use {', '.join(sorted(POLICY_KEYS[kind]))}")
    if indented := INDENTED_SECTION.search("\n".join(section.values())):
        raise ValueError(f"the section {indented[1]} is indented; remove the spaces at the start of its lines")


def _policy_of(parser: configparser.ConfigParser, path: str) -> Policy:
    named: dict[str, Json] = {"service": {}, "runbook": {}}
    for title in parser.sections():
        kind, _, name = title.partition(" ")
        if kind not in POLICY_KEYS or bool(name.strip()) != (kind in named):
            raise ValueError(f"[{title}] is not one of {_SECTION_TITLES}")
        _check_keys(parser[title], kind)
        if kind == "service" and not re.fullmatch(r"\w[\w:.@\\-]{0,200}(?<!@)", name.strip(), re.ASCII):
            raise ValueError(f"[{title}] needs a name that a systemd unit could have")
        remove_trailing_comments(parser[title])
        if kind in named:
            named[kind][name.strip().removesuffix(".service")] = parser[title]
    has_consent = parser.get("probe", "written_fixes", fallback="").split() == WRITTEN_FIX_CONSENT.split()
    return Policy(
        path=path,
        state_folder=os.path.realpath(_path(parser.get("probe", "state", fallback="")) or STATE_FOLDER),
        log_folders=[os.path.realpath(each) for each in _paths(parser.get("read", "logs", fallback="/var/log"))],
        watched_folders=[os.path.realpath(each) for each in _paths(parser.get("read", "watch", fallback="/etc"))],
        ignored=_paths(parser.get("read", "ignore", fallback="")),
        reads_journal=read_policy_flag(parser, "read", "journal", default=True),
        reads_firewall=read_policy_flag(parser, "read", "firewall", default=True),
        host=_host_policy(parser["host"] if parser.has_section("host") else {}),
        has_host_section=parser.has_section("host"),
        allows_inspection=read_policy_flag(parser, "inspect", "allow", default=False),
        has_inspect_section=parser.has_section("inspect"),
        stops_any_process=read_policy_flag(parser, "host", "any_process", default=False),
        services={
            name: _service_policy(section, has_consent=has_consent) for name, section in named["service"].items()
        },
        runbooks=read_runbook_sections(named["runbook"]),
    )


def _host_policy(section: Mapping[str, str]) -> HostPolicy:
    allowed = section.get("allow", "").replace(",", " ").lower().split()
    if unknown := [name for name in allowed if name not in HOST_SECTION_ACTIONS]:
        raise ValueError(f"[host] allows {unknown[0]}; use {' or '.join(HOST_SECTION_ACTIONS)}")
    if re.search("[#;]", section.get("users", "")):  # The words after it must not become users.
        raise ValueError("[host] has # or ; inside a name in `users`; put a space before a comment")
    move_to = _path(section.get("move_to", ""))
    return HostPolicy(
        allow=allowed,
        users=section.get("users", "").replace(",", " ").split(),
        folders=_paths(section.get("folders", "")),
        move_to=move_to and os.path.realpath(move_to),
    )


def _service_policy(section: configparser.SectionProxy, *, has_consent: bool) -> ServicePolicy:
    allowed = section.get("allow", "").replace(",", " ").lower().split()
    if unknown := [name for name in allowed if name not in ALLOWABLE_ACTIONS]:
        raise ValueError(f"[{section.name}] allows {unknown[0]}; use {' or '.join(ALLOWABLE_ACTIONS)}")
    turned_off: dict[str, str] = {}
    warnings = []
    for key, users in ACTIONS_OF_COMMAND.items():
        actions = [action for action in users if action in allowed]
        if warning := describe_shell_syntax(section, key, actions):
            warnings.append(warning)
            turned_off.update(dict.fromkeys(actions, warning))
    if section.get("runbooks"):
        needing_shell = (describe_shell_syntax(section, key, ["`runbooks`"]) for key in (*ACTIONS_OF_COMMAND, "client"))
        warnings += filter(None, needing_shell)
    enabled_runbooks = [] if warnings else _enabled_runbooks(section)
    for action in (action for action in WRITTEN_ACTIONS if action in allowed and not has_consent):
        turned_off[action] = (
            f"[{section.name}] allows {action}, which is off until you accept its risk. "
            f"To do so, add this line under [probe]: written_fixes = {WRITTEN_FIX_CONSENT}"
        )
        warnings.append(turned_off[action])
    return ServicePolicy(
        files=_with_contents(_paths(section.get("files", ""))),
        logs=_paths(section.get("logs", "")),
        pidfile=_path(section.get("pidfile", "")),
        allow=[action for action in allowed if action not in turned_off],
        check=split_command(section.get("check", "")),
        reload=split_command(section.get("reload", "")),
        reload_is_enough=read_policy_flag(section.parser, section.name, "reload_is_enough", default=False),
        restart=split_command(section.get("restart", "")),
        runbooks=enabled_runbooks,
        client=split_command(section.get("client", "")),
        root_commands=read_policy_flag(section.parser, section.name, "root_commands", default=False),
        turned_off=turned_off,
        warnings=warnings,
    )


def _enabled_runbooks(section: configparser.SectionProxy) -> list[str]:
    names = section.get("runbooks", "").replace(",", " ").lower().split()
    if unknown := [name for name in names if name not in SHIPPED_RUNBOOK_NAMES]:
        raise ValueError(f"[{section.name}] has {unknown[0]} in `runbooks`; use {', '.join(SHIPPED_RUNBOOK_NAMES)}")
    return names


def _path(text: str) -> str:
    if text and not text.startswith("/"):
        raise ValueError(f"{text} is not an absolute path")
    return text and os.path.normpath(text)


def _paths(text: str) -> list[str]:
    return [_path(path) for word in shlex.split(text) if (path := word.rstrip(","))]


def _with_contents(patterns: list[str]) -> list[str]:
    """Let the name of a folder stand for everything in it."""
    return patterns + [f"{path}/*" for path in patterns if not glob.has_magic(path) and not os.path.isfile(path)]
