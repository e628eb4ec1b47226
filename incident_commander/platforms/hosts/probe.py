#!/usr/bin/python3 -I
"""The host probe of Incident Commander. It needs Python 3.9 or newer, and only the standard library.

    incident-commander-probe sample    Add the host's present state to its history. A timer runs this every minute.
    incident-commander-probe show      Print the report that the server would get.
    incident-commander-probe show FILE Print in full what a restore of each earlier version of a file would change.
    incident-commander-probe read      Answer a request for the report or for log lines.
    incident-commander-probe act       Answer a request to restart a service, restore a file or run a runbook.

A request is one line of JSON in base64, on standard input or as the last argument. An answer is one line of gzipped
JSON in base64. The host's policy file decides what may be read and done. A request only selects from what that file
and the probe have listed, and nothing in it is ever run or opened.

The sections of this file are: limits, requests, the policy file, commands, safe file access, the history, services,
the network, logs, configuration files, diffs, redaction, packages and the firewall, disks, the report, and actions.
Times are Unix seconds.
"""

from __future__ import annotations

import argparse
import base64
import bisect
import calendar
import configparser
import contextlib
import difflib
import fcntl
import fnmatch
import gc
import glob
import grp
import gzip
import hashlib
import ipaddress
import json
import math
import os
import pwd
import re
import shlex
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
import threading
import time
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, islice
from typing import Any, BinaryIO, NamedTuple, TypeVar

Json = dict[str, Any]
Item = TypeVar("Item")

PROTOCOL = 1
POLICY_FILE = "/etc/incident-commander/probe.ini"
STATE_FOLDER = "/var/lib/incident-commander-probe"
SPARE_FOLDER = "/run/incident-commander-probe"
"""A folder in memory, for the history and the records of actions while the disk is full or read-only."""
COMMAND_ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}

# Limits. They bound the probe's time, its memory and its history, whatever the services on the host do.

HOUR = 3600
DETAILED_HISTORY_SECONDS = 3 * HOUR
"""How long every sample is kept. An investigation reads the hour before an incident, and the incident itself."""
HISTORY_SECONDS = 7 * 24 * HOUR
"""How long events, connections and hourly samples of the disks are kept."""
MAX_CPU_SECONDS_PER_MINUTE = 0.42
"""0.7% of a core. With the time that Python and systemd need to start the probe each minute, it stays under 1%."""
MIN_SAMPLE_SECONDS = 10
"""Samples that follow each other more closely replace each other, so that requests cannot enlarge the history."""
MAX_TIME = 2**33 - 1
"""The latest time in a request or an answer, in the year 2242."""
MAX_RUN_SECONDS = 120
"""A sample or a request is ended after this time, so that a disk that hangs cannot make them pile up."""
MAX_REQUEST_CHARACTERS = 16_384
MAX_NAME_CHARACTERS = 1_024
MIN_ANSWER_CHARACTERS = 4_000
MAX_ANSWER_CHARACTERS = 4_000_000
MAX_UNPACKED_BYTES = 8_000_000
"""The size of an answer before compression. It limits the memory that one host can take on the server."""
MAX_PROBLEMS = 20
MAX_SERVICES = 150
MAX_DESCRIPTORS_PER_PROCESS = 2_000
MAX_DESCRIPTORS = 20_000
"""How many open files are identified in one sample. All of them are counted."""
MAX_SOCKETS = 50_000
MAX_LISTENERS = 200
MAX_CONNECTIONS = 500
MAX_ADDRESSES = 32
MAX_LOGS = 100
MAX_LOG_BYTES = 16_000_000
"""How much is read for one request, divided among the logs that it asks for."""
MAX_LOG_LINES = 20_000
MAX_LINE_CHARACTERS = 8_000
MAX_LOG_CHUNKS = 1_000
MAX_WATCHED_FILES = 20_000
MAX_FILES_PER_FOLDER = 5_000
MAX_DATA_FILES = 300
MAX_COMPARING_SECONDS = 5
"""The CPU time that one sample spends on changed files. The remaining ones wait for the next sample."""
MAX_FILE_BYTES = 256_000
"""The size up to which a configuration file is read. Larger files are compared by their size and time."""
MAX_VERSIONS = 10
MAX_STORED_BYTES = 64_000_000
MAX_CERTIFICATES = 50
MAX_COMPARED_LINES = 1_000
"""A longer changed part is aligned only by its unique lines, because the time to align lines grows faster than they."""
MAX_DIFF_LINES = 80
MAX_RESTORE_DIFF_LINES = 1_000
MAX_DIFF_CHARACTERS = 30_000
MAX_DIFF_LINE_CHARACTERS = 300
"""Of a longer line, a diff shows the start and each part that has changed."""
MAX_EVENTS_PER_KIND = 200
MAX_EVENTS_PER_SUBJECT = 30
MAX_FIREWALL_RULES = 5_000
MAX_DISK_ENTRIES = 20_000
"""How many files are examined to find out what fills a disk."""
MAX_ACTIONS_PER_HOUR = 20
MAX_QUERY_SECONDS = 10
MAX_COMMAND_SECONDS = 300
MAX_COMMAND_OUTPUT_BYTES = 16_000_000
MAX_QUOTED_CHARACTERS = 600
ITEMS_PER_TURN = 10
"""When a list is too long, its groups take turns to add this many items."""


class Refused(Exception):
    """The request is not carried out, and nothing was changed. The message says why."""


class CommandFailed(Exception):
    """A command could not be started, took too long or reported an error."""


def main(arguments: Sequence[str]) -> int:
    """Run the probe, and return its exit status. A refusal is an answer, so it is no failure."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--policy", default=POLICY_FILE, help=f"the policy file; default: {POLICY_FILE}")
    parser.add_argument("mode", choices=("sample", "show", "read", "act"))
    parser.add_argument("request", nargs="?")
    options = parser.parse_args(arguments)
    os.umask(0o077)
    signal.alarm(MAX_RUN_SECONDS)
    if options.mode in ("read", "act"):
        line = options.request or sys.stdin.buffer.readline(MAX_REQUEST_CHARACTERS + 2).decode("ascii", "replace")
        print(answer(options.mode, line, options.policy))
        return 0
    try:
        policy = load_policy(options.policy)
        if options.mode == "show" and options.request:
            sys.stdout.writelines(f"{line}\n" for line in whole_restore_diffs(policy, options.request))
        elif options.mode == "show":
            print(json.dumps(report(policy, take_sample(policy), since=time.time() - HOUR), indent=2))
        elif not is_pausing(policy):
            sys.stderr.writelines(f"{problem}\n" for problem in take_sample(policy)["problems"])
            pause_if_costly(policy)
    except (Refused, OSError, ValueError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


def fairly_limited(items: Sequence[Item], group_of: Callable[[Item], object], limit: int) -> list[Item]:
    """Return the first items up to a limit, but without letting one group, such as a service, crowd out the others."""
    counts: Counter[object] = Counter()
    turns = []
    for index, group in enumerate(map(group_of, items)):
        turns.append((counts[group] // ITEMS_PER_TURN, index))
        counts[group] += 1
    return [items[index] for index in sorted(index for _, index in sorted(turns)[:limit])]


def fair_share(demands: Sequence[int], total: int) -> int:
    """Return how much each demand may take at most, so that together they stay within a total."""
    for index, demand in enumerate(sorted(demands)):
        share = total // (len(demands) - index)
        if demand > share:
            return share
        total -= demand
    return max(demands, default=0)


# Requests


def _is_time(value: object) -> bool:
    return type(value) in (int, float) and 0 <= value <= MAX_TIME  # type: ignore[operator]


def _is_size(value: object) -> bool:
    return type(value) is int and MIN_ANSWER_CHARACTERS <= value <= MAX_ANSWER_CHARACTERS


def _is_flag(value: object) -> bool:
    return type(value) is bool


def _is_name(value: object) -> bool:
    return isinstance(value, str) and 0 < len(value) <= MAX_NAME_CHARACTERS and value.isprintable()


def _are_names(value: object) -> bool:
    return isinstance(value, list) and len(value) <= MAX_LOGS and all(map(_is_name, value))


def _is_token(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch(r"[0-9a-f-]{16,64}", value) is not None


_ACTION_FIELDS: Json = {"token": _is_token, "service": _is_name, "expires_at": _is_time, "dry_run": _is_flag}
OPERATIONS: dict[str, dict[str, dict[str, Callable[[object], bool]]]] = {
    "read": {
        "report": {"since": _is_time, "max_characters": _is_size},
        "logs": {"logs": _are_names, "start": _is_time, "end": _is_time, "max_characters": _is_size},
    },
    "act": {"status": {"token": _is_token}},  # `probe_action` adds the actions.
}
"""The operations of each mode, with the test of each field. A request has `operation` and exactly these fields."""
Planner = Callable[["Policy", Json, Json], Callable[[], tuple[str, str]]]
PLANNERS: dict[str, Planner] = {}
"""For each action, the function that raises Refused or returns the work. The work returns a state and a sentence."""
ALLOWABLE_ACTIONS: list[str] = []
"""The actions that a service's `allow` key can list."""


def probe_action(
    name: str, needs_allow: bool = True, **fields: Callable[[object], bool]
) -> Callable[[Planner], Planner]:
    """Register the planner of an action, with the test of each field that the action adds to a request.

    The planner must refuse what the policy file does not allow, for example by calling `_allowed_service`.
    """

    def register(planner: Planner) -> Planner:
        OPERATIONS["act"][name] = {**_ACTION_FIELDS, **fields}
        PLANNERS[name] = planner
        if needs_allow:
            ALLOWABLE_ACTIONS.append(name)
        return planner

    return register


def parse_request(mode: str, line: str) -> Json:
    """Return the request in a line, or raise Refused."""
    line = line.rstrip("\r\n")
    if len(line) > MAX_REQUEST_CHARACTERS:
        raise Refused(f"The request is longer than {MAX_REQUEST_CHARACTERS} characters.")
    try:
        request = json.loads(base64.b64decode(line, validate=True).decode())
    except (ValueError, RecursionError):
        raise Refused("The request is not JSON in base64.") from None
    operation = request.get("operation") if isinstance(request, dict) else None
    if not isinstance(operation, str) or operation not in OPERATIONS[mode]:
        raise Refused(describe_mode_refusal(mode))
    fields = OPERATIONS[mode][operation]
    if request.keys() != {"operation", *fields}:
        raise Refused(f"The operation {operation} takes exactly these fields: {', '.join(fields)}.")
    for name, is_valid in fields.items():
        if not is_valid(request[name]):
            raise Refused(f"The field {name} of the request has an invalid value.")
    return dict(request)


def describe_mode_refusal(mode: str) -> str:
    """Return the refusal of an operation that a mode does not have."""
    return f"This key or document allows only these operations: {', '.join(OPERATIONS[mode])}."


def answer(mode: str, line: str, policy_file: str) -> str:
    """Return the encoded answer to a request."""
    try:
        request = parse_request(mode, line)
        policy = load_policy(policy_file)
        if request["operation"] == "report":
            state = take_sample(policy)
            return fitted(lambda share: report(policy, state, request["since"], share), request["max_characters"])
        if request["operation"] == "logs":
            return fitted_logs(read_logs(policy, request), request["max_characters"])
        if request["operation"] == "status":
            return encode(action_status(policy, request["token"]))
        return encode(start_action(policy, request))
    except Refused as refusal:
        return encode({"refused": str(refusal)})


def encode(content: Json) -> str:
    """Encode an answer. Gzip's checksum lets the server notice an answer that was cut off."""
    return _packed(_serialized(content))


def _serialized(content: Json) -> bytes:
    return json.dumps({"protocol": PROTOCOL, "now": round(time.time(), 3), **content}, separators=(",", ":")).encode()


def _packed(text: bytes) -> str:
    return base64.b64encode(gzip.compress(text, compresslevel=6, mtime=0)).decode()


def fitted(build: Callable[[float], Json], max_characters: int) -> str:
    """Return the most complete answer that fits. `build` takes the share of the details to include."""

    def attempt(halvings: float) -> str:
        text = _serialized({**build(0.5**halvings), "is_shortened": halvings > 0})
        encoded = _packed(text) if len(text) <= MAX_UNPACKED_BYTES else ""
        return encoded if len(encoded) <= max_characters else ""

    if complete := attempt(0):
        return complete
    best, too_few, enough = "", 0.0, 16.0  # After 16 halvings, no details are left.
    while enough - too_few > 0.25:
        middle = (too_few + enough) / 2
        if encoded := attempt(middle):
            best, enough = encoded, middle
        else:
            too_few = middle
    if not best:
        raise Refused(f"Even the shortest answer is longer than {max_characters} characters.")
    return best


# The policy file


class ServicePolicy(NamedTuple):
    """A `[service NAME]` section. Commands are lists of words, and never pass through a shell.

    Attributes:
        allow: The allowed actions, without those that are off.
        turned_off: For each action that the section allows in vain, the warning that says why.
    """

    files: list[str]
    logs: list[str]
    pidfile: str
    allow: list[str]
    check: list[str]
    reload: list[str]
    restart: list[str]
    turned_off: dict[str, str]
    warnings: list[str]


class Runbook(NamedTuple):
    """A `[runbook NAME]` section. If it has a `warning`, it is off."""

    service: str
    command: list[str]
    warning: str


class Policy(NamedTuple):
    """What the host's admin allows."""

    path: str
    state_folder: str
    log_folders: list[str]
    watched_folders: list[str]
    ignored: list[str]
    reads_journal: bool
    reads_firewall: bool
    services: dict[str, ServicePolicy]
    runbooks: dict[str, Runbook]

    def services_naming(self, path: str) -> list[str]:
        """Return the services that list a path as one of their configuration files."""
        return [name for name, service in self.services.items() if matches(path, service.files)]


POLICY_KEYS = {
    "probe": {"state"},
    "read": {"logs", "watch", "ignore", "journal", "firewall"},
    "service": {"files", "logs", "pidfile", "allow", "check", "reload", "restart"},
    "runbook": {"service", "command"},
}
_STARTING_ACTIONS = ("restart", "restore_file")
ACTIONS_OF_COMMAND = {"check": _STARTING_ACTIONS, "reload": ("restore_file",), "restart": _STARTING_ACTIONS}
"""The actions that may run each command. A restore restarts a service that is stopped."""


def load_policy(path: str) -> Policy:
    """Read the policy file, or raise Refused. Without a valid file, nothing is read or done."""
    parser = configparser.ConfigParser(interpolation=None, default_section="")
    try:
        _require_trusted(os.path.dirname(os.path.abspath(path)))  # The file may be a link, which must be safe too.
        _require_trusted(path)
        with open(path, encoding="utf-8-sig") as file:
            parser.read_file(file)
        return _policy_of(parser, os.path.realpath(path))
    except configparser.ParsingError as error:  # Its message quotes the line, which may hold a secret.
        number = getattr(error, "lineno", None) or error.errors[0][0]
        raise Refused(f"Line {number} of {path} is neither a [section] nor `key = value` in a section.") from None
    except (OSError, ValueError, configparser.Error) as error:
        raise Refused(f"The policy file {path} cannot be used: {error}") from None


def _require_trusted(path: str) -> None:
    """Raise ValueError if anyone but root, or the user who runs the probe, could change or replace a file."""
    path = os.path.realpath(path)
    while path != "/":
        status = os.stat(path)
        is_shared_folder = stat.S_ISDIR(status.st_mode) and status.st_mode & stat.S_ISVTX
        if status.st_uid not in (0, os.geteuid()) or (status.st_mode & 0o022 and not is_shared_folder):
            raise ValueError(f"{path} must be owned by root, and writable only by root")
        path = os.path.dirname(path)


def _policy_of(parser: configparser.ConfigParser, path: str) -> Policy:
    named: dict[str, Json] = {"service": {}, "runbook": {}}
    for title in parser.sections():
        kind, _, name = title.partition(" ")
        if kind not in POLICY_KEYS or bool(name.strip()) != (kind in named):
            raise ValueError(f"[{title}] is not one of [probe], [read], [service NAME] and [runbook NAME]")
        if unknown := sorted(set(parser[title]) - POLICY_KEYS[kind]):
            raise ValueError(f"[{title}] has no key {unknown[0]}; use {', '.join(sorted(POLICY_KEYS[kind]))}")
        if kind == "service" and not re.fullmatch(r"\w[\w:.@\\-]{0,200}(?<!@)", name.strip(), re.ASCII):
            raise ValueError(f"[{title}] needs a name that a systemd unit could have")
        if kind in named:
            named[kind][name.strip().removesuffix(".service")] = parser[title]
    return Policy(
        path=path,
        state_folder=os.path.realpath(_path(parser.get("probe", "state", fallback="")) or STATE_FOLDER),
        log_folders=[os.path.realpath(each) for each in _paths(parser.get("read", "logs", fallback="/var/log"))],
        watched_folders=[os.path.realpath(each) for each in _paths(parser.get("read", "watch", fallback="/etc"))],
        ignored=_paths(parser.get("read", "ignore", fallback="")),
        reads_journal=parser.getboolean("read", "journal", fallback=True),
        reads_firewall=parser.getboolean("read", "firewall", fallback=True),
        services={name: _service_policy(section) for name, section in named["service"].items()},
        runbooks={name: _runbook(section) for name, section in named["runbook"].items()},
    )


def _service_policy(section: configparser.SectionProxy) -> ServicePolicy:
    allowed = section.get("allow", "").replace(",", " ").lower().split()
    if unknown := [name for name in allowed if name not in ALLOWABLE_ACTIONS]:
        raise ValueError(f"[{section.name}] allows {unknown[0]}; use {' or '.join(ALLOWABLE_ACTIONS)}")
    turned_off: dict[str, str] = {}
    warnings = []
    for key, users in ACTIONS_OF_COMMAND.items():
        actions = [action for action in users if action in allowed]
        if warning := _shell_warning(section, key, actions):
            warnings.append(warning)
            turned_off.update(dict.fromkeys(actions, warning))
    return ServicePolicy(
        files=_with_contents(_paths(section.get("files", ""))),
        logs=_paths(section.get("logs", "")),
        pidfile=_path(section.get("pidfile", "")),
        allow=[action for action in allowed if action not in turned_off],
        check=split_command(section.get("check", "")),
        reload=split_command(section.get("reload", "")),
        restart=split_command(section.get("restart", "")),
        turned_off=turned_off,
        warnings=warnings,
    )


def _runbook(section: configparser.SectionProxy) -> Runbook:
    if not section.get("service") or not section.get("command"):
        raise ValueError(f"[{section.name}] needs the keys service and command")
    warning = _shell_warning(section, "command", ["the runbook"])
    return Runbook(section["service"].removesuffix(".service"), split_command(section["command"]), warning)


def _shell_warning(section: configparser.SectionProxy, key: str, actions: Sequence[str]) -> str:
    """Return the warning about a command that needs a shell. It quotes nothing, because a command may hold a secret."""
    syntax = find_shell_syntax(section.get(key, ""))
    if not syntax:
        return ""
    effect = f", so {' and '.join(actions)} {'is' if len(actions) == 1 else 'are'} off" if actions else ""
    remedy = SHELL_REMEDIES.get(syntax, f"Write it as {IN_SHELL}, or quote what the program itself must receive.")
    return f"[{section.name}] has {syntax} in `{key}`, but commands run without a shell{effect}. {remedy}"


def _path(text: str) -> str:
    if text and not text.startswith("/"):
        raise ValueError(f"{text} is not an absolute path")
    return text and os.path.normpath(text)


def _paths(text: str) -> list[str]:
    return [_path(path) for word in shlex.split(text) if (path := word.rstrip(","))]


def _with_contents(patterns: list[str]) -> list[str]:
    """Let the name of a folder stand for everything in it."""
    return patterns + [f"{path}/*" for path in patterns if not glob.has_magic(path) and not os.path.isfile(path)]


def matches(path: str, patterns: Sequence[str]) -> bool:
    """Return whether a path matches one of the patterns, in which `*` also matches a slash."""
    return _compiled(tuple(patterns)).match(path) is not None


@lru_cache(maxsize=512)
def _compiled(patterns: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile("|".join(map(fnmatch.translate, patterns)) or "(?!)")  # Without patterns, nothing matches.


def is_inside(path: str, folders: Iterable[str]) -> bool:
    return any(path.startswith(folder.rstrip("/") + "/") for folder in folders)


# Commands. Programs interpret some of a shell's characters themselves, so each is judged by where it stands.

QUOTED_PART = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.""", re.DOTALL)
COMMAND_WORD = re.compile(rf"""(?:{QUOTED_PART.pattern}|[^ \t\r\n])+""", re.DOTALL)
OPERATOR = re.compile(r"&&|\|\||^[;&|]|[;|]$|^(?!.*://).*&$")
REDIRECTION = re.compile(r"^\d?>|>[/&>]|^[^<]*>$|^<[^>]*$|^[^>]*</[^>]*$")
EXPANSION = re.compile(r"`|\$[({]|\$[A-Z_][A-Z0-9_]+\b|(?:^|[/=])\$[a-z_]\w|^\$[$!?@\d]$|^~\w*/")
QUOTED_EXPANSION = re.compile(r'"(?:\$[({A-Z]|`)')
SHELL_WORD = re.compile(r"\w+=.*|[({!].*|\[\[|\.|cd|source|export|exec|eval|set|ulimit|umask|if|for|while|until|case")
"""A first word that only a shell knows."""
SHELLS = re.compile(r"(?:ba|da|a|k|z)?sh")
INTERPRETERS = re.compile(rf"{SHELLS.pattern}|(?:python|perl|ruby|php|node|lua)[\d.]*|\.|source|run-parts")
WRAPPERS = frozenset((
    "sudo", "runuser", "su", "env", "timeout", "nice", "ionice", "nohup", "setsid", "flock", "chroot", "nsenter",
    "setpriv", "systemd-run", "start-stop-daemon", "docker", "podman", "find",
))  # fmt: skip
"""Programs whose arguments can be another command."""
PATTERN_PROGRAMS = frozenset(("grep", "egrep", "pgrep", "pkill", "sed", "awk", "jq"))
FILE_PROGRAMS = frozenset(("rm", "cp", "mv", "ln", "chmod", "chown", "chgrp", "touch", "truncate", "cat", "ls", "gzip"))
PATTERN_OPTION = re.compile(r"-i?(?:path|wholename|regex|lname)|--(?:exclude|include|pattern|glob|match|wildcards).*")
IN_SHELL = "`sh -c '...'`"
SHELL_REMEDIES = {
    "a comment": f"Move the comment to a line of its own, or write the command as {IN_SHELL}.",
    "a list in braces": "Write out each item, or write the command as `bash -c '...'`. sh may not expand braces.",
    "an unclosed quote": f"Close the quote. If the command needs a shell, write it as {IN_SHELL}.",
}


def split_command(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:  # A quote is not closed. Such a command never runs, but the files that it names are protected.
        return text.split()


def find_shell_syntax(command: str) -> str:
    """Return what only a shell would understand in a command, such as `a redirection`, or an empty string."""
    words = list(COMMAND_WORD.finditer(command))
    if words and SHELL_WORD.fullmatch(words[0][0]):
        return "a shell's own command or an assignment"
    earlier: list[str] = []
    for word in words:
        is_on_new_line = bool(earlier) and command[: word.start()].rstrip(" \t").endswith("\n")
        if is_on_new_line and _is_second_command(command[word.start() :].partition("\n")[0].split(), earlier):
            return "a second command"
        if syntax := _syntax_of_word(word[0], earlier):
            return syntax
        earlier.append(word[0])
    return ""


def _is_second_command(line: Sequence[str], earlier: Sequence[str]) -> bool:
    """Return whether a further line is a command, and not more arguments of the first one."""
    if os.path.basename(earlier[0]) in WRAPPERS:
        return line[0] == earlier[0]
    return has_program(line[0]) and (len(line) > 1 or "/" in line[0])


def _syntax_of_word(word: str, earlier: Sequence[str]) -> str:
    bare = QUOTED_PART.sub("\0", word)
    previous, programs = earlier[-1] if earlier else "", set(map(os.path.basename, earlier))
    if word == "#" or (word.startswith("#") and not previous.startswith("--")):
        return "a comment"
    if "'" in bare or '"' in bare:
        return "an unclosed quote"
    if bare.endswith("\\") or "\\\n" in re.sub(r"""'[^']*'|"[^"]*\"""", "", word):
        return "a backslash at the end of a line"
    is_script = re.fullmatch(r"-\w*c", previous) and any(SHELLS.fullmatch(name) or name == "su" for name in programs)
    marks = [mark for mark in earlier if mark in ("-exec", "-execdir", ";", "\\;", "';'", '";"', "+")]
    ends_exec = word == ";" and bool(marks) and marks[-1].startswith("-")  # find takes this semicolon as it is.
    if is_script or ends_exec or (earlier and os.path.basename(earlier[0]) == "ssh"):
        return ""
    return _operator_in(bare, programs) or _expansion_in(word, bare, previous, programs)


def _operator_in(bare: str, programs: set[str]) -> str:
    joins_commands = any(map(has_program, re.split(r"[;|]", bare)[1:])) and programs.isdisjoint(PATTERN_PROGRAMS)
    if REDIRECTION.search(bare):
        return "a redirection"
    return "an operator such as && or |" if OPERATOR.search(bare) or joins_commands else ""


def _expansion_in(word: str, bare: str, previous: str, programs: set[str]) -> str:
    is_topic = bare.startswith("$SYS/")  # MQTT reserves these topics for the broker's own state.
    if (EXPANSION.search(bare) and not is_topic) or QUOTED_EXPANSION.match(word):
        return "a variable or a substitution"
    top_folder = re.match(r"/[^/*?[{]+(?=/)", word.strip("'\""))
    is_path = (top_folder and os.path.isdir(top_folder[0])) or not programs.isdisjoint(FILE_PROGRAMS)
    if not is_path or PATTERN_OPTION.fullmatch(previous) or not programs.isdisjoint(("pgrep", "pkill")):
        return ""
    if re.search(r"\{.*(?:,|\.\.).*\}", bare):
        return "a list in braces"
    return "a wildcard" if re.search(r"[*?]|\[.+\]", bare) else ""


def find_programs(command: Sequence[str]) -> Iterator[str]:
    """Yield the words of a command that name a program or an interpreter's script, also inside of `sh -c '...'`."""
    is_program, is_script = True, False
    for previous, word in zip(("", *command), command):
        if re.search(r"\S[\s;&|]|[\s;&|]\S", word) and word not in ("&&", "||"):
            yield from find_programs(split_script(word))
        # After `python -m` and `php -l`, a file is only an input.
        is_script = is_script and word != "-m" and (os.path.basename(previous)[:3], word) != ("php", "-l")
        is_option = word.startswith("-") or previous in ("-W", "-X") or bool(re.search(r"[.]ini$|^[\w.]+=\S*$", word))
        if is_program or (is_script and re.search(r"[/.\s]", word) and not is_option):
            yield word
            is_script = False
        is_program = word in (";", "&&", "||", "|", "&", "then", "else", "do", "exec")
        is_interpreter = previous not in ("-u", "--user") and bool(INTERPRETERS.fullmatch(os.path.basename(word)))
        is_script = not is_program and (is_script or is_interpreter)


def split_script(text: str) -> list[str]:
    """Return the words and the operators of a shell script, roughly. The end of a line counts as a semicolon."""
    return re.findall(r"""&&|\|\||[;&|]|[^\s;&|<>()`'"]+""", text.replace("\n", ";"))


# Safe file access. Services control many of the files and folders that the probe reads as root.

NEVER_READ = (
    # Private keys
    "*[._-]key", "*.key.*", "*key.pem", "*/privkey*", "*keyfile", "*/id_[rd]sa*", "*/id_ecdsa*", "*/id_ed25519*",
    "/etc*/private/*", "*/ssl/private/*", "*.p12", "*.pfx", "*.jks", "*keystore", "*keytab", "*/.ssh/*", "*/.gnupg/*",
    # Password files
    "*/shadow", "*/shadow[.-]*", "*/gshadow*", "*passwd", "*passwd[.-]*", "*password", "*passwords", "*password*.txt",
    "*.pass", "*.pw", "*pgpass", "*/.my.cnf", "*/debian.cnf", "*/.netrc", "*/userlist.txt", "*credentials", "*secret",
    "*secrets", "*/secrets/*", "*[./_-]token", "*.cookie",
    # Logs that hold command lines and mistyped passwords
    "*/auth.log*", "*/log/secure*", "*/log/audit/*", "*/log/sudo*", "*/log/[bw]tmp*", "*/log/amazon/ssm/*",
    "*/log/cloud-init*",
    # The kernel's files, which include command lines and environments
    "/proc/*", "/sys/*", "/dev/*",
)  # fmt: skip
PRIVATE_KEY_MARK = b"PRIVATE KEY"


@contextlib.contextmanager
def pinned(path: str) -> Iterator[str]:
    """Yield a name for the file at a path that keeps meaning this file, even if the path is then replaced.

    O_PATH does not really open the file, so a device or a pipe has no effect. A symbolic link anywhere in the path
    is refused, because the kernel then reports another path.
    """
    descriptor = os.open(path, os.O_PATH | os.O_NOFOLLOW)
    try:
        name = f"/proc/self/fd/{descriptor}"
        if os.readlink(name) != path or stat.S_ISLNK(os.fstat(descriptor).st_mode):
            raise PermissionError(f"{path} is reached through a symbolic link")
        yield name
    finally:
        os.close(descriptor)


def require_plain(name: str, path: str) -> os.stat_result:
    """Return the status of a pinned file. A hard link is refused, because it may be another name of any file."""
    status = os.stat(name)
    if not stat.S_ISREG(status.st_mode) or status.st_nlink != 1:
        raise PermissionError(f"{path} is not a regular file with one link")
    return status


@contextlib.contextmanager
def open_safely(path: str, buffering: int = -1) -> Iterator[BinaryIO]:
    """Open a file that the policy allows, if it really is at that path and holds no keys or passwords."""
    if matches(path.lower(), NEVER_READ):
        raise PermissionError(f"{path} may hold keys or passwords")
    with pinned(path) as name:
        require_plain(name, path)
        with open(name, "rb", buffering=buffering) as file:
            yield file


def kernel_text(path: str) -> str:
    """Return the text of a file in /proc or /sys."""
    with open(path, "rb", buffering=0) as file:
        return file.read().decode(errors="replace")


def write_atomically(path: str, content: bytes, prepare: Callable[[int], None] | None = None) -> None:
    """Replace a file in one step, so that no crash leaves it half written. `prepare` gets the new file's descriptor."""
    folder, name = os.path.split(path)
    with pinned(folder) as pinned_folder:
        temporary = f"{pinned_folder}/.probe-new"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        try:
            with open(temporary, "xb") as file:
                file.write(content)
                file.flush()
                if prepare:
                    prepare(file.fileno())
                os.fsync(file.fileno())
            os.rename(temporary, f"{pinned_folder}/{name}")
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(temporary)
        with opened_folder(pinned_folder) as descriptor:
            os.fsync(descriptor)


@contextlib.contextmanager
def opened_folder(path: str) -> Iterator[int]:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def query(*command: str, max_bytes: int = MAX_COMMAND_OUTPUT_BYTES) -> str:
    """Return the output of one of the probe's own commands, which only read. Longer output is cut off."""
    streams: Json = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    try:
        process: subprocess.Popen[Any] = subprocess.Popen(command, env=COMMAND_ENVIRONMENT, **streams)
    except OSError as error:
        raise CommandFailed(f"{command[0]} could not be started: {error.strerror}") from None
    timer = threading.Timer(MAX_QUERY_SECONDS, process.kill)
    timer.start()
    output: bytes = process.stdout.read(max_bytes)  # type: ignore[union-attr]
    is_cut_off = len(output) == max_bytes
    if is_cut_off:
        process.kill()
    complaint = process.communicate()[1].decode(errors="replace").strip()[:MAX_QUOTED_CHARACTERS]
    timer.cancel()
    timer.join()
    if process.returncode and not is_cut_off:
        raise CommandFailed(f"{command[0]} failed: {complaint or 'it gave no answer in time'}")
    return output.decode(errors="replace")


def has_program(name: str) -> bool:
    return shutil.which(name, path=COMMAND_ENVIRONMENT["PATH"]) is not None


def has_systemd() -> bool:
    return os.path.isdir("/run/systemd/system")


# The history


class Sample:
    """One look at the host. Each collector reads what the previous sample left in `state`, and updates it."""

    def __init__(self, policy: Policy, state: Json) -> None:
        self.policy = policy
        self.state = state
        self.now = round(time.time(), 3)
        self.previous_at: float | None = state.get("sampled_at")
        self.processes: dict[str, list[Process]] = {}
        """The processes of each service."""
        self.socket_owners: dict[int, str] = {}
        """The service that has each socket open, by the socket's inode."""
        self.written_files: dict[str, tuple[str, str]] = {}
        """The open files that are written or deleted, each with its service and its descriptor's path in /proc."""
        self.stored_bytes: int | None = None
        """The size of the stored versions of files, once it has been measured."""
        state.update(problems=[], warnings=[])

    def part(self, name: str) -> Json:
        """Return the part of the state that belongs to one collector."""
        part: Json = self.state.setdefault(name, {})
        return part

    def add_problem(self, text: str) -> None:
        """Note a part that could not be read. A diagnosis counts it as missing data."""
        self._add_sentence("problems", text)

    def add_warning(self, text: str) -> None:
        """Note something that the probe leaves out or cannot see. It is for the admin, who reads it in `doctor`."""
        self._add_sentence("warnings", text)

    def warn_of_limit(self, count: int, limit: int, things: str) -> None:
        if count > limit:
            self.add_warning(f"The host has more than {limit:,} {things}, so the probe leaves some out.")

    def _add_sentence(self, kind: str, text: str) -> None:
        if text not in self.state[kind] and len(self.state[kind]) <= MAX_PROBLEMS:
            self.state[kind].append(text)

    def add_event(self, kind: str, subject: str, at: float | None = None, **details: object) -> None:
        """Record an event. If its exact time is unknown, it happened between `after` and `at`."""
        if self.previous_at is None and at is None:
            return
        times = {"at": self.now, "after": self.previous_at} if at is None else {"at": round(at, 3)}
        self.part("events").setdefault(kind, []).append({"subject": subject, **times, **details})

    def extended(self, history: list[list[Any]], *values: object, keep_hourly: bool = False) -> list[list[Any]]:
        """Return a history with a new row, and without the rows that are too old. A row begins with its time."""
        if len(history) > 1 and history[-1][0] - history[-2][0] < MIN_SAMPLE_SECONDS:
            history = history[:-1]
        history = [row for row in history if self.now - HISTORY_SECONDS < row[0] < self.now]
        recent = [row for row in history if row[0] >= self.now - DETAILED_HISTORY_SECONDS]
        older = history[: len(history) - len(recent)] if keep_hourly else []
        hourly = {row[0] // HOUR: row for row in older}
        return [*hourly.values(), *recent, [self.now, *values]]


def take_sample(policy: Policy) -> Json:
    """Look at the host, and return its history. A part that fails is listed in `problems`, and the others go on."""
    collectors = {
        "its records of actions": lambda sample: close_interrupted_actions(sample.policy),
        "the host's memory and load": collect_host,
        "services": collect_services,
        "sockets": collect_sockets,
        "logs": collect_logs,
        "configuration files": collect_files,
        "the earlier versions of files": collect_restore_diffs,
        "the permissions of data files": collect_data_permissions,
        "certificates": collect_certificates,
        "packages": collect_packages,
        "firewall rules": collect_firewall,
        "disks": collect_disks,
        "its own records": check_own_health,
    }
    with locked(policy):
        sample = Sample(policy, load_state(policy))
        for subject, collect in collectors.items():
            try:
                collect(sample)
            except Exception as error:  # noqa: BLE001  # Whatever one part meets, the report still has the others.
                sample.add_problem(f"The probe could not read {subject}: {error}")
        _forget_events(sample)
        sample.state["sampled_at"] = sample.now
        try:
            save_record(policy, "state.json", sample.state)
        except OSError as error:
            sample.add_problem(f"The probe could not save its history: {error}")
    return sample.state


def _forget_events(sample: Sample) -> None:
    """Apply the limits on events. Warn while an investigation could still ask for one that was dropped."""
    dropped_at = sample.part("events_dropped_at")
    for kind, events in sample.part("events").items():
        kept = latest_events(events, sample.now - HISTORY_SECONDS, MAX_EVENTS_PER_KIND)
        kept_ids = set(map(id, kept))
        times = (event["at"] for event in events if id(event) not in kept_ids)
        dropped_at[kind] = max((dropped_at.get(kind, 0), *times))
        events[:] = kept
        if dropped_at[kind] > sample.now - DETAILED_HISTORY_SECONDS:
            limits = f"{MAX_EVENTS_PER_KIND} of them, and {MAX_EVENTS_PER_SUBJECT} for one {kind}"
            sample.add_warning(f"Some recent {kind} events were dropped, because the probe keeps at most {limits}.")


def check_own_health(sample: Sample) -> None:
    """Warn if the probe lacks rights, has lost its history or skips samples."""
    if os.geteuid() != 0:
        sample.add_warning("The probe does not run as root, so it misses the ports, logs and files of other users.")
    is_new = sample.state["first_sampled_at"] > sample.now - DETAILED_HISTORY_SECONDS
    if is_new and sample.state.get("was_reset"):
        sample.add_warning("The probe could not use its stored history, so it knows no earlier changes or versions.")
    if not is_new and is_pausing(sample.policy):  # The first samples read every file, and are costly on any host.
        sample.add_warning("The probe skips samples to stay under 1% of a core, so it can miss brief events.")


def pause_if_costly(policy: Policy) -> None:
    """After a sample that took more than a minute's CPU time, let the timer leave out as many as make up for it."""
    minutes = math.ceil(sum(os.times()[:4]) / MAX_CPU_SECONDS_PER_MINUTE)
    if minutes > 1:
        with locked(policy):
            save_record(policy, "pause.json", {"at": time.time(), "minutes": minutes})


def is_pausing(policy: Policy) -> bool:
    pause = load_record(policy, "pause.json")
    return pause is not None and 0 <= (time.time() - pause["at"]) / 60 < pause["minutes"] - 0.5


def latest_events(events: Sequence[Json], since: float, limit: int) -> list[Json]:
    """Return the latest events, oldest first. The files below a folder such as /etc/nginx count as one group."""
    counts: Counter[str] = Counter()
    latest = []
    for event in sorted(events, key=lambda event: event["at"])[::-1]:
        counts[event["subject"]] += 1
        if event["at"] >= since and counts[event["subject"]] <= MAX_EVENTS_PER_SUBJECT:
            latest.append(event)
    return fairly_limited(latest, lambda event: tuple(event["subject"].split("/")[:3]), limit)[::-1]


def state_path(policy: Policy, *names: str) -> str:
    return os.path.join(policy.state_folder, *names)


def spare_path(policy: Policy, *names: str) -> str:
    return os.path.join(SPARE_FOLDER, policy.state_folder.lstrip("/"), *names)


@contextlib.contextmanager
def locked(policy: Policy) -> Iterator[None]:
    """Create the state folder, whose contents only root can read, and let one process at a time use it."""
    try:
        os.makedirs(state_path(policy), mode=0o700, exist_ok=True)
        if os.stat(state_path(policy)).st_mode & 0o022:
            raise ValueError(f"{policy.state_folder} must be writable only by root")
        for folder in (state_path(policy, "versions"), state_path(policy, "actions")):
            os.makedirs(folder, mode=0o700, exist_ok=True)
            _require_trusted(folder)
            if os.stat(folder).st_mode & 0o077:
                os.chmod(folder, 0o700)
    except (OSError, ValueError) as error:
        raise Refused(f"The probe cannot use its state folder: {error}") from None
    with opened_folder(state_path(policy, "versions")) as descriptor:  # No other user can open it to hold the lock.
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def save_record(policy: Policy, name: str, record: Json) -> None:
    """Store a record in the state folder, or else in memory. A full disk is when the probe is needed most."""
    content, spare = json.dumps(record, separators=(",", ":")).encode(), spare_path(policy, name)
    try:
        write_atomically(state_path(policy, name), content)
    except OSError:
        os.makedirs(os.path.dirname(spare), mode=0o700, exist_ok=True)
        _require_trusted(SPARE_FOLDER)
        write_atomically(spare, content)
        return
    if os.path.exists(spare):
        os.unlink(spare)


def load_record(policy: Policy, name: str) -> Json | None:
    for path in (spare_path(policy, name), state_path(policy, name)):
        if os.path.exists(path):
            _require_trusted(path)
            with open(path, "rb") as file:
                return dict(json.load(file))
    return None


def load_state(policy: Policy) -> Json:
    """Return the history. It starts again if there is none, or if it is damaged or of another version."""
    try:
        state = load_record(policy, "state.json")
    except (TypeError, ValueError):
        state = {}
    if state and state.get("protocol") == PROTOCOL:
        return state
    return {"protocol": PROTOCOL, "first_sampled_at": round(time.time(), 3), "was_reset": state is not None}


def collect_host(sample: Sample) -> None:
    host = sample.part("host")
    memory = _numbers_in("/proc/meminfo")
    kills = _numbers_in("/proc/vmstat").get("oom_kill", 0)
    booted_at = _numbers_in("/proc/stat")["btime"]
    if booted_at > (sample.previous_at or booted_at):
        sample.add_event("host", "", booted_at, what="booted")
    elif kills > host.get("oom_kills", kills):
        sample.add_event("host", "", what="out_of_memory")
    load = float(kernel_text("/proc/loadavg").split()[0])
    history = sample.extended(host.get("history", []), memory.get("MemAvailable", 0) * 1024, load)
    host.update(booted_at=booted_at, oom_kills=kills, memory_bytes=memory.get("MemTotal", 0) * 1024, history=history)


def _numbers_in(path: str) -> dict[str, int]:
    return {name: int(number) for name, number in re.findall(r"^(\w+):? +(\d+)", kernel_text(path), re.MULTILINE)}


# Services

CLOCK_TICKS = os.sysconf("SC_CLK_TCK")
PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")
KERNEL_THREAD_FLAG = 0x00200000
UNIT_PROPERTIES = (
    "Id,Names,LoadState,ActiveState,SubState,Type,Result,NRestarts,ExecMainCode,ExecMainStatus,MemoryMax,TasksMax,"
    "StateChangeTimestampMonotonic,ControlGroup,RemainAfterExit,ConsistsOf,Wants,Requires"
)
UNIT_STATES = {"failed": "failed", "inactive": "stopped", "activating": "starting", "deactivating": "stopped"}
UNIT_OF_CGROUP = re.compile(
    r"^\d+:(?:name=systemd)?:/(?!user\.slice)(?:[^/\n]+\.slice/)+([^/\n]+)\.service", re.MULTILINE
)
"""It begins at the root, because users and containers can give any name to the groups below their own."""
MAX_PROGRAMS_PER_SERVICE = 8
MAX_EXIT_ENTRIES = 20
MIN_JOB_CPU_SECONDS = 2.0
MIN_JOB_MEMORY_BYTES = 100_000_000
MIN_JOB_OPEN_FILES = 50
"""A process outside of any service is reported if it listens, or uses at least one of these amounts."""


class Process(NamedTuple):
    """A process. Its command line and its environment are never read."""

    pid: int
    parent: int
    session: int
    program: str
    state: str
    start_ticks: int
    cpu_seconds: float
    threads: int
    memory_bytes: int
    unit: str


def collect_services(sample: Sample) -> None:
    known = sample.part("services")
    units = _units(sample, [*sample.policy.services, *(name for name, old in known.items() if old["kind"] == "unit")])
    sample.processes = _by_service(sample.policy, list_processes(), units)
    open_files = _scan_descriptors(sample)
    booted_at = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)  # /proc/stat has only whole seconds.
    failed = [name for name, unit in units.items() if unit["ActiveState"] in ("failed", "activating")]
    for name in dict.fromkeys((*sample.policy.services, *sample.processes, *failed, *known)):
        old, processes = known.get(name, {}), sample.processes.get(name, [])
        service = {**old, "kind": _kind_of(sample.policy, name, units, old), **_usage(processes, booted_at)}
        service.update(open_files.get(name, {"open_files": 0}))
        service.update(_facts_from_systemd(sample, name, service, units))
        if service["state"] != "stopped" or not old:
            service["seen_at"] = sample.now
        _note_transition(sample, name, old, service)
        known[name] = service
    _forget_services(sample, known)


def list_processes() -> list[Process]:
    """Return the processes of the host, oldest first, without kernel threads and the probe itself."""
    processes, has_units = [], has_systemd()
    for name in os.listdir("/proc"):
        if name.isdigit() and int(name) != os.getpid():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The process has just ended.
                processes.append(_process(int(name), has_units))
    return sorted(filter(None, processes), key=lambda process: (process.start_ticks, process.pid))


def _process(pid: int, has_units: bool) -> Process | None:
    before, _, after = kernel_text(f"/proc/{pid}/stat").rpartition(") ")
    fields = after.split()  # See proc_pid_stat(5). These are the fields from the third one on.
    if not fields or int(fields[6]) & KERNEL_THREAD_FLAG:
        return None
    if fields[0] in "ZX" and int(fields[17]) <= 1:  # A process whose first thread has ended also looks like a zombie.
        return None
    unit = UNIT_OF_CGROUP.search(kernel_text(f"/proc/{pid}/cgroup")) if has_units else None
    return Process(
        pid=pid,
        parent=int(fields[1]),
        session=int(fields[3]),
        program=before.partition("(")[2],
        state=fields[0],
        start_ticks=int(fields[19]),
        cpu_seconds=sum(map(int, fields[11:15])) / CLOCK_TICKS,
        threads=int(fields[17]),
        memory_bytes=int(fields[21]) * PAGE_BYTES,
        unit=unit[1] if unit else "",
    )


def _by_service(policy: Policy, processes: Sequence[Process], units: Iterable[str]) -> dict[str, list[Process]]:
    """Group processes by their pid file, or else by their systemd unit, or else by the name of their program."""
    owners = {_pid_in(service.pidfile): name for name, service in policy.services.items() if service.pidfile}
    # A stray process must not make a stopped service of the same name look as if it were running.
    taken_names = {*units, *(name for name, service in policy.services.items() if service.pidfile)}
    listed_programs = policy.services.keys() - taken_names
    grouped = defaultdict(list)
    for process in processes:
        owner = owners.get(process.pid) or owners.get(process.parent) or owners.get(process.session)
        if not owner and process.program in listed_programs:
            owner = process.program
        if owner:
            owners[process.pid] = owner
        own_name = f"{process.program} (process)" if process.program in taken_names else process.program
        grouped[owner or process.unit or own_name or "?"].append(process)
    return dict(grouped)


def _pid_in(pidfile: str) -> int | None:
    folder, name = os.path.split(pidfile)
    try:
        with open_safely(os.path.join(os.path.realpath(folder), name)) as file:
            return int(file.readline(20)) or None
    except (OSError, ValueError):  # A stopped service has no pid file, or an empty one.
        return None


def _units(sample: Sample, names: Iterable[str]) -> dict[str, dict[str, str]]:
    """Return the properties of the loaded service units. Stopped units are listed only if they are asked for."""
    if not has_systemd():
        return {}
    try:
        output = query("systemctl", "show", f"--property={UNIT_PROPERTIES}", "--", "*.service", *map(unit_of, names))
    except CommandFailed as error:
        sample.add_problem(f"The probe could not read the state of the units: {error}")
        return {}
    blocks = (dict(re.findall(r"^(\w+)=(.*)$", block, re.MULTILINE)) for block in output.split("\n\n"))
    units = {
        each["Id"].removesuffix(".service"): each for each in blocks if each.get("LoadState") in ("loaded", "masked")
    }
    real_names = {alias: name for name, unit in units.items() for alias in unit.get("Names", "").split()}
    for listed in sample.policy.services.keys() - units.keys():
        if name := real_names.get(unit_of(listed)):
            sample.add_problem(f"{listed} is an alias. Rename its section in {sample.policy.path} to [service {name}].")
    return units


def unit_of(service: str) -> str:
    return f"{service}.service"


def _facts_from_systemd(sample: Sample, name: str, service: Json, units: dict[str, dict[str, str]]) -> Json:
    """Return what systemd knows of a service. A listed unit may have no process, because it only starts others.

    Such a unit has the state of its `members`, as postgresql has that of postgresql@15-main. Without members, as for
    a unit that starts containers, it `is_unobserved`, and runs for as long as systemd calls it active.
    """
    if name not in units:
        return {}
    unit, listed = units[name], sample.policy.services.get(name)
    facts = {**_unit_facts(unit, service["state"]), "members": [], "is_unobserved": False}
    is_starter = unit.get("Type") == "oneshot" or unit.get("RemainAfterExit") == "yes"
    has_had_daemon = service.get("has_listened") or (unit.get("Type") == "forking" and "programs" in service)
    if listed is None or listed.pidfile or not is_starter or has_had_daemon:
        return facts
    if members := _members_of(unit, units):
        found = [_unit_facts(units[member], "running") for member in members if member in units]
        best = max(found, key=lambda member: member["state"] == "running", default={"state": "stopped"})
        facts.update(best, members=members)
    elif not service["processes"]:
        facts.update(_unit_facts(unit, "running"), is_unobserved=True)
    if facts["state"] == "running" and not service["processes"]:
        facts.update(started_at=facts["changed_at"], identity=None)
    return facts


def _members_of(unit: dict[str, str], units: dict[str, dict[str, str]]) -> list[str]:
    """Return the services that stop and restart with a unit, except for jobs and those that are meant to be off."""
    wanted = f"{unit.get('Wants', '')} {unit.get('Requires', '')}".split()
    members = []
    for part in sorted(unit.get("ConsistsOf", "").split()):
        member = units.get(part.removesuffix(".service"), {})
        is_in_use = part in wanted or member.get("ActiveState", "inactive") != "inactive"
        if part.endswith(".service") and is_in_use and member.get("Type") != "oneshot":
            members.append(part.removesuffix(".service"))
    return members


def _kind_of(policy: Policy, name: str, units: dict[str, dict[str, str]], old: Json) -> str:
    if name in units:
        stands_for_service = name in policy.services and units[name].get("RemainAfterExit") == "yes"
        return "job" if units[name].get("Type") == "oneshot" and not stands_for_service else "unit"
    return "listed" if name in policy.services else str(old.get("kind", "process"))


def _usage(processes: Sequence[Process], booted_at: float) -> Json:
    """Return the state and the use of resources of a service. What identifies it is kept after it has stopped."""
    usage: Json = {
        "state": "stopped",
        "processes": len(processes),
        "threads": sum(process.threads for process in processes),
        "cpu_seconds": round(sum(process.cpu_seconds for process in processes), 2),
        "memory_bytes": sum(process.memory_bytes for process in processes),
        "blocked_processes": sum(process.state == "D" for process in processes),
        "paused_processes": sum(process.state == "T" for process in processes),
    }
    if not processes:
        return usage
    oldest, programs = processes[0], Counter(process.program for process in processes)
    return {
        **usage,
        "state": "paused" if 2 * usage["paused_processes"] >= len(processes) else "running",
        "identity": [oldest.pid, oldest.start_ticks],
        "started_at": round(booted_at + oldest.start_ticks / CLOCK_TICKS, 2),
        "programs": [name for name, _ in programs.most_common(MAX_PROGRAMS_PER_SERVICE)],
    }


def _unit_facts(unit: dict[str, str], state_of_processes: str) -> Json:
    def number(name: str) -> int | None:
        return int(unit[name]) if unit.get(name, "").isdigit() and int(unit[name]) < 2**62 else None

    changed = number("StateChangeTimestampMonotonic")
    if state_of_processes == "stopped" and unit.get("SubState") == "running":  # It has only just started.
        state_of_processes = "running"
    return {
        "state": UNIT_STATES.get(unit["ActiveState"], state_of_processes),
        "changed_at": round(time.time() - time.monotonic() + changed / 1e6, 3) if changed else None,
        "restarts": number("NRestarts"),
        "exit_reason": _exit_reason(unit.get("Result", "success"), number("ExecMainStatus") or 0),
        "memory_limit_bytes": number("MemoryMax"),
        "task_limit": number("TasksMax"),
        "oom_kills": _oom_kills(unit.get("ControlGroup", "")),
    }


def _exit_reason(result: str, status: int) -> str:
    """Return why a unit last failed, such as `exit-code 1`, `signal SIGKILL` or `oom-kill`. Empty if it did not."""
    if result == "success":
        return ""
    if result in ("signal", "core-dump") and status in set(signal.Signals):
        return f"{result} {signal.Signals(status).name}"
    return f"{result} {status}" if result == "exit-code" else result


def _oom_kills(group: str) -> int:
    for path in (f"/sys/fs/cgroup{group}/memory.events", f"/sys/fs/cgroup/memory{group}/memory.oom_control"):
        with contextlib.suppress(FileNotFoundError):  # Only one of the two versions of cgroups is in use.
            return _numbers_in(path).get("oom_kill", 0) if group else 0
    return 0


def _scan_descriptors(sample: Sample) -> dict[str, Json]:
    """Note the sockets and the written files of each service. Return the use of its process nearest to its limit."""
    fullest: dict[str, Json] = {}
    links: dict[str, list[str]] = defaultdict(list)
    for name, process in ((name, each) for name, processes in sample.processes.items() for each in processes):
        try:
            descriptors = os.listdir(f"/proc/{process.pid}/fd")
            limit = re.search(r"Max open files +(\d+)", kernel_text(f"/proc/{process.pid}/limits"))
        except OSError:  # The process has ended, or the probe does not run as root.
            continue
        use = {"open_files": len(descriptors), "open_files_limit": int(limit[1]) if limit else None}
        sample.warn_of_limit(len(descriptors), MAX_DESCRIPTORS_PER_PROCESS, f"open files in one process of {name}")
        fullest[name] = max(fullest.get(name, use), use, key=_share_of_limit)
        if len(links[name]) < MAX_DESCRIPTORS:
            links[name] += [f"/proc/{process.pid}/fd/{each}" for each in descriptors[:MAX_DESCRIPTORS_PER_PROCESS]]
    sample.warn_of_limit(sum(map(len, links.values())), MAX_DESCRIPTORS, "open files and sockets")
    share = fair_share([len(own) for own in links.values()], MAX_DESCRIPTORS)
    for name, own in links.items():
        for link in own[:share]:
            _note_descriptor(sample, name, link)
    return fullest


def _share_of_limit(use: Json) -> float:
    return float(use["open_files"] / (use["open_files_limit"] or sys.maxsize))


def _note_descriptor(sample: Sample, service: str, link: str) -> None:
    try:
        target = os.readlink(link)
        is_file = target.startswith("/") and not target.startswith(("/dev/", "/proc/", "/sys/", "/memfd:"))
        is_new_file = is_file and target not in sample.written_files and len(target) <= MAX_NAME_CHARACTERS
        if is_new_file and (target.endswith(" (deleted)") or os.lstat(link).st_mode & stat.S_IWUSR):
            sample.written_files[target] = (service, link)
    except OSError:  # The descriptor has just been closed.
        return
    if target.startswith("socket:["):
        # The later process wins, because systemd also holds the sockets of the services that it activates.
        sample.socket_owners[int(target[8:-1])] = service


def _note_transition(sample: Sample, name: str, old: Json, new: Json) -> None:
    """Record that a service has started, stopped, restarted or been paused since the previous sample."""
    if not old and new["state"] == "failed" and sample.previous_at:
        old = {"state": "stopped"}  # A job is not known until it runs during a sample, or fails.
    is_routine_job = new["kind"] == "job" and new["state"] != "failed"
    is_stray_process = new["kind"] == "process" and not old.get("has_listened")
    if not old or is_routine_job or is_stray_process:
        return
    what, reason = _transition(old, new), new.get("exit_reason", "")
    if what == "restarted" and new["kind"] == "unit" and not reason:
        reason = _logged_exit_reason(sample, name)
    has_exited_for_memory = what in ("stopped", "restarted") and reason == "oom-kill"
    if has_exited_for_memory or new.get("oom_kills", 0) > old.get("oom_kills", 0):
        sample.add_event("service", name, what="out_of_memory")
    if what:
        sample.add_event("service", name, _exact_time(what, new), what=what, reason=reason)


def _exact_time(transition: str, service: Json) -> float | None:
    if transition in ("started", "restarted") and service["processes"]:
        return float(service["started_at"])
    return service.get("changed_at") if transition in ("stopped", "restarted") else None


def _logged_exit_reason(sample: Sample, name: str) -> str:
    """Return why a unit failed since the previous sample. Once systemd has restarted it, only the journal knows."""
    if not sample.policy.reads_journal:
        return ""
    selection = ("_PID=1", f"UNIT={unit_of(name)}", f"--since=@{sample.previous_at}", f"--lines={MAX_EXIT_ENTRIES}")
    try:
        output = query(
            "journalctl", *selection, "--reverse", "--output=json", "--output-fields=UNIT_RESULT,EXIT_STATUS"
        )
    except CommandFailed as error:
        sample.add_problem(f"The probe could not read why {name} was restarted: {error}")
        return ""
    latest: Json = {}
    for line in output.split("\n")[:-1]:
        latest = {**json.loads(line), **latest}
    return _exit_reason(latest.get("UNIT_RESULT", "success"), int(latest.get("EXIT_STATUS", 0)))


def _transition(old: Json, new: Json) -> str:
    was_alive, is_alive = (each["state"] in ("running", "paused") for each in (old, new))
    has_failed = new["state"] == "failed" and old["state"] != "failed"
    if has_failed or (was_alive and not is_alive):
        return "stopped"
    if is_alive and not was_alive:
        return "started"
    is_in_crash_loop = (new.get("restarts") or 0) > (old.get("restarts") or 0)
    if is_in_crash_loop or (is_alive and new.get("identity") != old.get("identity")):
        return "restarted"
    return {("running", "paused"): "paused", ("paused", "running"): "resumed"}.get((old["state"], new["state"]), "")


def _forget_services(sample: Sample, known: Json) -> None:
    def lifetime(service: Json) -> int:
        is_lasting = service["kind"] in ("unit", "listed") or service.get("has_listened")
        return HISTORY_SECONDS if is_lasting else HOUR * is_notable(service)

    def importance(name: str) -> tuple[bool, bool, bool, float]:
        service = known[name]
        return name in sample.policy.services, service["kind"] == "unit", is_notable(service), service["seen_at"]

    current = [name for name, each in known.items() if sample.now - each["seen_at"] <= lifetime(each)]
    sample.warn_of_limit(sum(is_notable(known[name]) for name in current), MAX_SERVICES, "services")
    kept = sorted({*current, *sample.policy.services}, key=importance, reverse=True)[:MAX_SERVICES]
    for name in known.keys() - kept:
        del known[name]


def is_notable(service: Json) -> bool:
    """Return whether a service is worth reporting. Shells and other small processes are not."""
    is_heavy = (
        service["cpu_seconds"] >= MIN_JOB_CPU_SECONDS
        or service["memory_bytes"] >= MIN_JOB_MEMORY_BYTES
        or service["open_files"] >= MIN_JOB_OPEN_FILES
    )
    is_listed_unit = service.get("is_unobserved") or service.get("members")
    is_service = service["kind"] in ("unit", "listed") or service.get("has_listened") or is_listed_unit
    return bool(is_service or is_heavy or service["state"] == "failed" or service.get("has_connected"))


# The network

SOCKET_STATES = {"01": "open", "02": "connecting", "06": "closed", "07": "unconnected", "08": "open", "0A": "listening"}
MIN_EPHEMERAL_PORT = 32_768
"""Linux gives clients ports from here on. An unconnected UDP socket with such a port is not a server."""
MAX_CLIENTS = 3


class Socket(NamedTuple):
    protocol: str
    state: str
    address: str
    port: int
    peer_address: str
    peer_port: int
    queued: int
    service: str


def collect_sockets(sample: Sample) -> None:
    sockets = list(_sockets(sample))
    listening = [each for each in sockets if _is_listening(each)]
    ports = {(each.protocol, each.port) for each in listening}
    # The connections that a stopped service had accepted stay in the kernel's table for a minute.
    served_ports = ports | {(each["protocol"], each["port"]) for each in sample.part("listeners").values()}
    connected = [each for each in sockets if each.state in ("open", "connecting", "closed")]
    incoming = [each for each in connected if (each.protocol, each.port) in ports and each.state == "open"]
    outgoing = [each for each in connected if (each.protocol, each.port) not in served_ports]
    _note_listeners(sample, [each for each in listening if each.service], incoming)
    _note_connections(sample, outgoing)
    accepted = Counter(each.service for each in incoming)
    opened = Counter(each.service for each in outgoing)
    servers = {each.service for each in listening}
    for name, service in sample.part("services").items():
        service["has_listened"] = service.get("has_listened") or name in servers
        service["has_connected"] = service.get("has_connected") or name in opened
        if is_notable(service):
            usage = [service[key] for key in ("cpu_seconds", "memory_bytes", "open_files", "processes", "threads")]
            service["history"] = sample.extended(service.get("history", []), *usage, accepted[name], opened[name])
    addresses = _own_addresses()
    sample.warn_of_limit(len(addresses), MAX_ADDRESSES, "addresses of its own")
    sample.part("host")["addresses"] = addresses[:MAX_ADDRESSES]


def _sockets(sample: Sample) -> Iterator[Socket]:
    for table in filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6", "/proc/net/udp", "/proc/net/udp6")):
        with open(table, encoding="ascii") as file:
            rows = [line.split(maxsplit=10) for line in islice(file, 1, MAX_SOCKETS + 2)]
        sample.warn_of_limit(len(rows), MAX_SOCKETS, "sockets")
        protocol = os.path.basename(table)[:3]
        for row in rows:
            owner, queued = sample.socket_owners.get(int(row[9]), ""), int(row[4].partition(":")[2], 16)
            state = SOCKET_STATES.get(row[3], "closing")
            yield Socket(protocol, state, *_endpoint(row[1]), *_endpoint(row[2]), queued, owner)


def _endpoint(text: str) -> tuple[str, int]:
    address, _, port = text.partition(":")
    return _address(address), int(port, 16)


@lru_cache(maxsize=4096)
def _address(digits: str) -> str:
    """Read an address that the kernel prints as words of 32 bits in its own byte order."""
    words = (int(digits[index : index + 8], 16).to_bytes(4, sys.byteorder) for index in range(0, len(digits), 8))
    address = ipaddress.ip_address(b"".join(words))
    return str(getattr(address, "ipv4_mapped", None) or address)


def _is_listening(each: Socket) -> bool:
    is_udp_server = each.protocol == "udp" and each.state == "unconnected" and each.port < MIN_EPHEMERAL_PORT
    return each.state == "listening" or is_udp_server


def _note_listeners(sample: Sample, listening: Sequence[Socket], incoming: Sequence[Socket]) -> None:
    """Remember each port after it has closed, because a stopped service must still be known by its address."""
    known = sample.part("listeners")
    clients: dict[int, Counter[str]] = defaultdict(Counter)
    for each in incoming:
        clients[each.port][each.peer_address] += 1
    for each in listening:
        key = f"{each.protocol} {each.address} {each.port}"
        known[key] = {
            "service": each.service,
            "protocol": each.protocol,
            "address": each.address,
            "port": each.port,
            "first_seen": known.get(key, {}).get("first_seen", sample.now),
            "last_seen": sample.now,
            "waiting": each.queued if each.protocol == "tcp" else 0,
            "clients": clients[each.port].most_common(MAX_CLIENTS),
        }
    _keep_recent(sample, known, MAX_LISTENERS, "listening ports")


def _note_connections(sample: Sample, outgoing: Sequence[Socket]) -> None:
    """Accumulate the addresses that each service connects to. One sample misses most short connections.

    A connection that has already closed belongs to no process, so its service is empty.
    """
    known = sample.part("connections")
    for connection in known.values():
        connection.update(open=0, connecting=0)
    counts = Counter((each.service, each.protocol, each.peer_address, each.peer_port, each.state) for each in outgoing)
    for (service, protocol, address, port, state), count in counts.items():
        peer = {"service": service, "protocol": protocol, "address": address, "port": port}
        fresh = {**peer, "first_seen": sample.now, "last_seen": 0, "samples": 0, "open": 0, "connecting": 0}
        connection = known.setdefault(f"{service} {protocol} {address} {port}", fresh)
        connection["samples"] += connection["last_seen"] != sample.now
        connection["last_seen"] = sample.now
        if state != "closed":
            connection[state] += count
    _keep_recent(sample, known, MAX_CONNECTIONS, "addresses that it connects to")


def _keep_recent(sample: Sample, known: Json, limit: int, things: str) -> None:
    """Drop the entries that are too old. Beyond the limit, keep those that were seen lately and for longest."""

    def importance(key: str) -> tuple[bool, float, float]:
        first, last = known[key]["first_seen"], known[key]["last_seen"]
        return last > sample.now - HOUR, last - first, last

    recent = [key for key, each in known.items() if each["last_seen"] > sample.now - HISTORY_SECONDS]
    sample.warn_of_limit(sum(entry["last_seen"] == sample.now for entry in known.values()), limit, things)
    keep_only(known, sorted(recent, key=importance, reverse=True), limit)


def keep_only(known: Json, keys: Sequence[str], limit: int) -> None:
    """Delete all entries but those of the first keys. Each entry has a `service`, and the services share the limit."""
    for key in known.keys() - fairly_limited(keys, lambda key: known[key]["service"], limit):
        del known[key]


def _own_addresses() -> list[str]:
    addresses = re.findall(r"\|-- (\S+)\n +/32 host LOCAL", kernel_text("/proc/net/fib_trie"))
    if os.path.exists("/proc/net/if_inet6"):
        rows = kernel_text("/proc/net/if_inet6").splitlines()
        addresses += [str(ipaddress.IPv6Address(int(row.split()[0], 16))) for row in rows]
    parsed = map(ipaddress.ip_address, dict.fromkeys(addresses))
    return [str(each) for each in parsed if not (each.is_loopback or each.is_link_local)]


# Logs. The probe does not read timestamps. It knows the size of each file at each sample, and so when a line appeared.

JOURNAL = "journal:"
"""The prefix that makes the name of a log from the name of a service."""
LOG_NAMES = ("*.log", "*_log", "*.err", "*.out", "*/log/*", "*/logs/*")
NOT_LOG_NAMES = (
    "*.gz", "*.xz", "*.zst", "*.bz2", "*.[0-9]", "*.journal*", "*bin.[0-9]*", "*bin.index", "*.pid", "*.lock",
    "* (deleted)",
)  # fmt: skip
UNITS_THAT_LOG_COMMANDS = (
    "ssh",
    "sshd",
    "ssh*@*",
    "*cron",
    "crond",
    "atd",
    "*ssm-agent*",
    "auditd",
    "cloud-*",
    "run-*",
)
COMMAND_OR_KEY = re.compile(
    r"(\bCOMMAND=|\bCMD(?:END)? \(|^Commandline: |PRIVATE KEY(?: BLOCK)?-----).+|^[A-Za-z0-9+/]{64}$"
    r"|(?<!\S)(?<![iI][dD]: )(?=\S{0,70}[a-z])(?=\S{0,70}[A-Z])[A-Za-z0-9+/]{64}(?:[A-Za-z0-9+/]{6})?$",
    re.MULTILINE,
)
"""The command lines that sudo, cron and apt log, and the full lines of a private key, also after a syslog prefix."""
KEY_START = re.compile(r"-----BEGIN [A-Z0-9 ]{0,30}PRIVATE KEY")
KEY_END = re.compile(r"-----END [A-Z0-9 ]{0,30}PRIVATE KEY")
KEY_PART = re.compile(r"(?<![\w+/=.-])(?:[A-Za-z0-9+/]{16,}={0,2}|[A-Za-z0-9+/]+={1,2}|(?:[A-Za-z0-9+/]{4})+)(?=\W*$)")
"""The last word of a line that follows the start of a private key."""
MAX_KEY_LINES = 120
"""The length of the largest usual key. A key that was cut off hides no more lines than this."""
HEAD_BYTES = 256
"""How much of a log's first line is used to recognize the file after it has been rotated."""
TROUBLE = re.compile(
    r"err|fail|warn|fatal|crit|panic|emerg|alert|exception|traceback|caused by|denied|refus|cannot|unable|invalid"
    r"|timeout|timed out|too many|[\s=:\"][45]\d\d[\s,\"]|\"priority\":\"[0-4]",
    re.IGNORECASE,
)
VARIABLE_TEXT = re.compile(r"\b(?![1-5]\d\d\b)\w*\d\w*")
"""Words with digits, except for HTTP statuses. Lines that are the same without them have the same pattern."""
PATTERN_CHARACTERS = 300
TROUBLE_PREFERENCE = 10
"""When lines must be left out, this many lines of an error's pattern are kept for each one of a routine pattern."""


class Mark(NamedTuple):
    """A log file at the time of a sample. `head` is a checksum of its first line, or 0 if it has none."""

    at: float | None
    inode: int
    size: int
    head: int = 0

    def continues(self, earlier: Mark) -> bool:
        """Return whether the file has only grown since an earlier mark, and was neither replaced nor truncated."""
        return self.inode == earlier.inode and self.size >= earlier.size and earlier.head in (0, self.head)


def collect_logs(sample: Sample) -> None:
    policy, known = sample.policy, sample.part("logs")
    for path, service in {**dict(_open_logs(sample)), **dict(_named_logs(sample))}.items():
        if _is_name(path) and not matches(path.lower(), NOT_LOG_NAMES + NEVER_READ):
            known.setdefault(path, {"last_seen": sample.now, "history": []}).update(service=service)
    for path, log in known.items():
        with contextlib.suppress(OSError):  # During a rotation, the file may be missing for a while.
            log["last_seen"] = min(os.lstat(path).st_mtime, sample.now)
    current = [path for path in known if known[path]["last_seen"] > sample.now - HOUR or os.path.lexists(path)]
    current.sort(key=lambda path: (_may_read_log(policy, path), known[path]["last_seen"]), reverse=True)
    in_use = sum(known[path]["last_seen"] > sample.now - HOUR for path in current)
    sample.warn_of_limit(in_use, MAX_LOGS, "log files in use")
    keep_only(known, current, MAX_LOGS)
    for path, log in known.items():
        mark = _mark_of(path) if _may_read_log(policy, path) else _mark_without_reading(path)
        log.update(size=mark.size, history=sample.extended(log["history"], *mark[1:]))


def _mark_of(path: str) -> Mark:
    try:
        with open_safely(path) as file:
            status, line = os.fstat(file.fileno()), file.readline(HEAD_BYTES)
    except OSError:  # A request for the log's lines gets the reason.
        return _mark_without_reading(path)
    is_whole = line.endswith(b"\n") or len(line) == HEAD_BYTES
    return Mark(round(time.time(), 3), status.st_ino, status.st_size, zlib.crc32(line) if is_whole else 0)


def _mark_without_reading(path: str) -> Mark:
    try:
        status = os.lstat(path)
    except OSError:
        return Mark(round(time.time(), 3), inode=0, size=0)
    return Mark(round(time.time(), 3), status.st_ino, status.st_size)


def _open_logs(sample: Sample) -> Iterator[tuple[str, str]]:
    for path, (service, _) in sample.written_files.items():
        if matches(path, LOG_NAMES) or is_inside(path, sample.policy.log_folders):
            yield path, service


def _named_logs(sample: Sample) -> Iterator[tuple[str, str]]:
    """Yield the logs that a service does not keep open, or that syslog writes for it, each with the service."""
    services = [name for name, each in sample.part("services").items() if each["kind"] in ("unit", "listed")]
    for path, name in _logs_named_after(services, sample.policy.log_folders).items():
        is_written_by_another = path in sample.written_files and "syslog" not in sample.written_files[path][0]
        if not is_written_by_another:
            yield path, name
    for name, service in sample.policy.services.items():
        yield from ((path, name) for path in _found(service.logs))


def _logs_named_after(services: Sequence[str], folders: Sequence[str]) -> dict[str, str]:
    """Return the service of each log that has its name, or is in a folder with its name. The folder takes priority."""
    by_file_name = {f"{name}.log": name for name in services}
    nested = _found(os.path.join(glob.escape(folder), "*", "*.log") for folder in folders)
    logs = {path: name for path in nested if (name := by_file_name.get(os.path.basename(path)))}
    for name in services:
        stems = [glob.escape(os.path.join(folder, name)) for folder in folders]
        patterns = [stem + ending for stem in stems for ending in (".log", "/*.log", "/*_log")]
        logs.update(dict.fromkeys(_found(patterns), name))
    return logs


def _found(patterns: Iterable[str]) -> list[str]:
    return [path for pattern in patterns for path in islice(glob.iglob(pattern), MAX_FILES_PER_FOLDER)]


def listed_logs(policy: Policy, state: Json) -> list[Json]:
    """Return the logs that a request may ask for, and those that the policy does not allow."""
    logs = [
        {"name": path, "service": log["service"], "is_allowed": _may_read_log(policy, path), "size": log.get("size")}
        for path, log in sorted(state.get("logs", {}).items())
    ]
    units = [name for name, each in state.get("services", {}).items() if each["kind"] in ("unit", "job")]
    units = [name for name in units if not matches(name, UNITS_THAT_LOG_COMMANDS)]
    return logs + [{"name": JOURNAL + name, "service": name, "is_allowed": policy.reads_journal} for name in units]


def _may_read_log(policy: Policy, path: str) -> bool:
    return is_inside(path, policy.log_folders) or any(matches(path, each.logs) for each in policy.services.values())


def read_logs(policy: Policy, request: Json) -> list[Json]:
    """Return the requested logs, each as `chunks` of the lines that were written between two samples."""
    with locked(policy):
        state = load_state(policy)
    allowed = {log["name"] for log in listed_logs(policy, state) if log["is_allowed"]}
    names = list(dict.fromkeys(request["logs"]))
    start, end, logs = request["start"], request["end"], []
    for name in names:
        try:
            if name not in allowed:
                raise PermissionError("the probe has not listed this log")
            max_bytes = MAX_LOG_BYTES // len(names)
            if name.startswith(JOURNAL):
                chunks = _journal_chunks(name[len(JOURNAL) :], start, end, max_bytes)
            else:
                chunks = _file_chunks(name, state["logs"][name]["history"], start, end, max_bytes)
            logs.append({"name": name, "chunks": chunks[-MAX_LOG_CHUNKS:]})
        except (OSError, ValueError, CommandFailed) as error:
            logs.append({"name": name, "chunks": [], "problem": str(error)})
    return logs


class Piece(NamedTuple):
    """The bytes that were added to a file between two samples."""

    after: float | None
    until: float | None
    path: str
    begin: int
    end: int


def _file_chunks(path: str, history: list[list[Any]], start: float, end: float, max_bytes: int) -> list[Json]:
    marks = [*(Mark(*row) for row in history), _mark_of(path)]
    pieces = [
        piece
        for piece in _pieces_of(path, [marks[0]._replace(at=None, size=0), *marks])
        if (piece.until or 0) >= start and (piece.after or 0) <= end and piece.end > piece.begin
    ]
    share = fair_share([piece.end - piece.begin for piece in pieces], max_bytes)
    chunks = []
    for piece in reversed(pieces):
        lines, is_complete = _lines_between(piece.path, piece.begin, piece.end, share)
        chunks.append({"after": piece.after, "until": piece.until, "lines": lines, "is_complete": is_complete})
    return chunks


def _pieces_of(path: str, marks: Sequence[Mark]) -> Iterator[Piece]:
    """Yield the pieces of a log, newest first. At each rotation, go on in the file that has the earlier lines."""
    rotated = _rotated_files(path)
    file: str | None = path
    for old, new in reversed(list(zip(marks, marks[1:]))):
        is_same_file = new.continues(old)
        if file:
            yield Piece(old.at, new.at, file, old.size if is_same_file else 0, new.size)
        if not is_same_file:
            file = next((name for name, mark in rotated.items() if _is_copy(mark, old)), None)
            if file:
                yield Piece(old.at, new.at, file, old.size, rotated.pop(file).size)


def _rotated_files(path: str) -> dict[str, Mark]:
    """Return the files such as app.log.1 and app.log-20260131, newest first. Compressed ones are left out."""
    times = {}
    for name in _found([glob.escape(path) + "[.-]*[0-9]"]):
        with contextlib.suppress(OSError):  # It has just been compressed.
            times[name] = os.lstat(name).st_mtime_ns
    return {name: _mark_of(name) for name in sorted(times, key=times.__getitem__, reverse=True)[:MAX_VERSIONS]}


def _is_copy(rotated: Mark, original: Mark) -> bool:
    is_same = rotated.head == original.head if original.head else rotated.inode == original.inode
    return is_same and rotated.size >= original.size


def _lines_between(path: str, begin: int, end: int, max_bytes: int) -> tuple[list[str], bool]:
    """Return the last lines that begin in a range of bytes, and whether they are all such lines."""
    with open_safely(path) as file:
        end = min(end, os.fstat(file.fileno()).st_size)
        first = max(begin, end - max_bytes)
        if first > 0:
            file.seek(first - 1)
            file.readline(max_bytes)
        content = file.read(max(0, end - file.tell()))
        if content and not content.endswith(b"\n"):
            content += file.readline(MAX_LINE_CHARACTERS)
    lines = content.replace(b"\0", b"").decode(errors="replace").split("\n")
    return shown_log_lines([line.rstrip("\r") for line in lines if line.strip()]), first == begin


def shown_log_lines(lines: Sequence[str]) -> list[str]:
    """Hide the command lines and private keys in consecutive lines of a log. The server masks all other secrets."""
    shown, key_lines_left = [], 0
    for line in lines:
        line = line[:MAX_LINE_CHARACTERS]
        start, has_end = KEY_START.search(line), KEY_END.search(line)
        if start and "\n" in line[start.end() :]:  # An entry of the journal can have several lines.
            line = line[: start.start()] + HIDDEN
        elif key_lines_left and not has_end:
            line = KEY_PART.sub(HIDDEN, line)
        shown.append(COMMAND_OR_KEY.sub(lambda found: (found[1] or "") + HIDDEN, line))
        key_lines_left = MAX_KEY_LINES if start else max(0, key_lines_left - 1)
        if has_end:
            key_lines_left = 0
    return shown


def _journal_chunks(service: str, start: float, end: float, max_bytes: int) -> list[Json]:
    """Return the entries of a unit as lines of JSON with their time, priority and message, in chunks of a minute."""
    window = (f"--since=@{int(start)}", f"--until=@{int(end) + 1}", f"--lines={MAX_LOG_LINES}", "--reverse")
    fields = ("--output=json", "--output-fields=MESSAGE,PRIORITY", "--all", "--quiet")
    output = query("journalctl", f"--unit={unit_of(service)}", *window, *fields, max_bytes=max_bytes)
    lines = output.split("\n")[:-1]
    minutes = defaultdict(list)
    entries = [json.loads(line) for line in reversed(lines)]
    for entry, message in zip(entries, shown_log_lines([_message_of(entry) for entry in entries])):
        kept = {key: entry.get(key) for key in ("__REALTIME_TIMESTAMP", "PRIORITY")}
        line = json.dumps({**kept, "MESSAGE": message}, separators=(",", ":"), ensure_ascii=False)
        minutes[int(entry["__REALTIME_TIMESTAMP"]) // 60_000_000 * 60].append(line)
    is_complete = len(lines) < MAX_LOG_LINES and len(output.encode()) < max_bytes
    return [{"after": at, "until": at + 60, "lines": own, "is_complete": is_complete} for at, own in minutes.items()]


def _message_of(entry: Json) -> str:
    message = entry.get("MESSAGE") or ""
    if isinstance(message, str):
        return message
    # The journal prints text with control characters as a list of bytes.
    return bytes(code for code in message if isinstance(code, int)).decode(errors="replace")


def fitted_logs(logs: Sequence[Json], max_characters: int) -> str:
    """Return the answer with as many of the logs' lines as fit. Each chunk says how many it had."""
    rankings: dict[str, list[tuple[int, int]]] = {}

    def shortened(log: Json, room: int) -> Json:
        chunks = [{**chunk, "line_count": len(chunk["lines"])} for chunk in log["chunks"]]
        if sum(_room_for(line) for chunk in chunks for line in chunk["lines"]) <= room:
            return {**log, "chunks": chunks}
        if log["name"] not in rankings:
            rankings[log["name"]] = _ranked_lines(chunks)
        return {**log, "chunks": _with_first_lines(chunks, rankings[log["name"]], room)}

    room = MAX_LOG_LINES * _room_for("")
    return fitted(lambda share: {"logs": [shortened(log, int(room * share)) for log in logs]}, max_characters)


def _room_for(line: str) -> int:
    """Return what a line counts for. A log with very long lines gets fewer, so that the other logs keep theirs."""
    return max(len(line), PATTERN_CHARACTERS)


def _with_first_lines(chunks: Sequence[Json], ranking: Sequence[tuple[int, int]], room: int) -> list[Json]:
    kept = defaultdict(list)
    for number, index in ranking:
        if room < _room_for(""):
            break
        if (needed := _room_for(chunks[number]["lines"][index])) <= room:
            room -= needed
            kept[number].append(index)
    return [
        {**chunk, "lines": [chunk["lines"][index] for index in sorted(kept[number])]}
        for number, chunk in enumerate(chunks)
    ]


def _ranked_lines(chunks: Sequence[Json]) -> list[tuple[int, int]]:
    """Return the chunk and the index of each line, the most informative one first.

    The first line of each pattern leads. Errors and rare patterns follow, spread over all chunks.
    """
    ranked = []
    in_log: Counter[str] = Counter()
    is_trouble: dict[str, bool] = {}
    for number, chunk in enumerate(chunks):
        in_chunk: Counter[str] = Counter()
        for index, line in enumerate(chunk["lines"]):
            pattern = VARIABLE_TEXT.sub("", line[:PATTERN_CHARACTERS])
            if pattern not in is_trouble:
                is_trouble[pattern] = TROUBLE.search(line, 0, PATTERN_CHARACTERS) is not None
            repetition = in_chunk[pattern] + (in_log[pattern] > 0)
            rank = repetition if is_trouble[pattern] else (repetition + 1) * TROUBLE_PREFERENCE
            ranked.append((rank, -number, index))
            in_chunk[pattern] += 1
            in_log[pattern] += 1
    return [(-negated_number, index) for _, negated_number, index in sorted(ranked)]


# Configuration files

NEVER_WATCHED = (
    "*/.git", "*/__pycache__", "*/node_modules", "*.log", "*.pid", "*.lock", "*.sw?", "*~", "*.dpkg-*", "*.probe-new",
    "/etc/ld.so.cache", "/etc/mtab", "/etc/adjtime", "/etc/alternatives", "/etc/ssl/certs/*.0", "/etc/.*",
)  # fmt: skip
NEVER_RESTORED = (
    "*/sudo*", "*/doas.conf", "*/polkit-1/*", "/etc/ssh/*", "*/.ssh/*", "*/sshd_config*", "/etc/default/ssh*",
    "*/pam.*", "/etc/security/*", "*/cron*", "*/anacrontab", "/var/spool/at*", "*/systemd/*", "*.service", "*.timer",
    "*.socket", "/etc/init.d/*", "/etc/passwd*", "/etc/group*", "/etc/*shadow*", "/etc/ld.so*", "/etc/amazon/ssm/*",
    "*/authorized_keys*", "/etc/authselect/*", "/etc/nsswitch.conf", "/etc/at.*", "/etc/rc*.d/*", "/etc/rc.local",
    "/etc/profile*", "/etc/bash*", "/etc/environment", "*/incident-commander/*", "*/incident-commander-probe*",
    # The hooks of package managers, of logrotate, of the boot, of devices, of the network and of logins
    "/etc/apt/*", "/etc/dpkg/*", "/etc/yum*", "/etc/dnf/*", "/etc/rpm/*", "/etc/zypp/*", "/etc/needrestart/*",
    "*/logrotate*", "/etc/letsencrypt/renewal*", "/etc/letsencrypt/cli.ini", "/etc/fail2ban/action.d/*",
    "/etc/kernel/*", "/etc/grub.d/*", "/etc/default/grub*", "/etc/initramfs-tools/*", "/etc/dracut*", "/etc/cloud/*",
    "/etc/inittab", "/etc/init/*", "/etc/*inetd*", "*/tmpfiles.d/*", "*/udev/rules.d/*", "*/modprobe.d/*",
    "/etc/acpi/*", "/etc/network/if-*", "/etc/network/interfaces*", "*/dispatcher.d/*", "/etc/networkd-dispatcher/*",
    "/etc/dhcp/dhclient*", "/etc/ppp/ip*", "/etc/update-motd.d/*", "/etc/zsh/*", "/root/.*",
)  # fmt: skip
"""The files that decide who can log in and what runs as root, including the probe's own."""
CERTIFICATE_NAMES = ("*.crt", "*.pem", "*.cer", "*.cert")
TRUST_STORES = ("*/ca-certificates.crt", "*/ca-bundle*", "*-ca-bundle.pem")
PACKAGE_FILES = ("/usr/share/*", "/usr/lib*")
OTHER_PEM_NAMES = ("*key*", "*priv*", "dh*", "*dhparam*", "ffdhe*", "*crl*", "*pub*")
CERTIFICATE_PATH = re.compile(rb"(?<![\w./-])/[\w./@-]{1,200}\.(?:crt|pem|cer|cert)\b")
MANAGER_MARK = re.compile(rb"(?i)\b(ansible|puppet|chef|salt|cloud-init|cfengine|consul-template|confd|terraform)")
MANAGED_MARK = re.compile(rb"(?im)^\W*.{0,80}(?:managed|generated|do not (?:edit|modify)).{0,80}")
COMMENT_LINE = re.compile(rb"(?m)^[ \t]*(?:[#;]|//).*")
LINK = "-> "
"""The digest of a symbolic link is this, followed by its target."""
ABSENT = "absent"
"""The digest of a file that does not exist."""
UNREAD = "unread"
"""The digest of a file that was not read. It is compared by its stamp: its inode, its size and its time."""


def collect_files(sample: Sample) -> None:
    """Compare the watched files with the previous sample. A file is read only if its status has changed."""
    known, seen = sample.part("files"), set()
    named = _compiled(tuple(_named_patterns(sample.policy)))
    deadline = time.process_time() + MAX_COMPARING_SECONDS
    for path, status in _watched_files(sample):
        seen.add(path)
        old, is_named = known.get(path), named.match(path) is not None
        is_unchanged = old and old["id"] == _version_id(status) and old.get("is_named", False) == is_named
        if not is_unchanged and time.process_time() < deadline:
            _compare_file(sample, path, status, is_named)
        elif not is_unchanged:
            sample.add_warning(
                "The probe ran out of time to compare the watched files, and goes on at its next sample."
            )
    for path in known.keys() - seen:
        old = known.pop(path)
        if not os.path.lexists(path):
            _note_file_change(sample, path, old, {"id": f"after-{old['id']}", "digest": ABSENT}, None)
    _forget_versions(sample)


def _named_patterns(policy: Policy) -> list[str]:
    return [pattern for service in policy.services.values() for pattern in service.files]


def _watched_files(sample: Sample) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the files that the policy names, and then the others in the watched folders."""
    policy, patterns = sample.policy, _named_patterns(sample.policy)
    ignored = _compiled((*NEVER_WATCHED, *policy.ignored, glob.escape(policy.state_folder)))
    watched = _compiled((*(os.path.join(glob.escape(folder), "?*") for folder in policy.watched_folders), *patterns))
    roots = [os.path.dirname(re.split(r"[*?[]", each)[0]) if glob.has_magic(each) else each for each in patterns]
    visited: set[str] = set()
    for folders in (roots, policy.watched_folders):
        yield from (each for each in _walk(sample, folders, ignored, visited) if watched.match(each[0]))


def _walk(
    sample: Sample, roots: Sequence[str], ignored: re.Pattern[str], visited: set[str]
) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the roots and everything below them, level by level, without following links."""
    waiting, is_cut_off = deque(roots), False
    while waiting and len(visited) < MAX_WATCHED_FILES:
        path = waiting.popleft()
        if path in visited or len(path) > MAX_NAME_CHARACTERS or ignored.match(path):
            continue
        visited.add(path)
        try:
            status = os.lstat(path)
            entries = _paths_in(path) if stat.S_ISDIR(status.st_mode) else []
        except (FileNotFoundError, NotADirectoryError):  # It has just been removed.
            continue
        except OSError as error:
            sample.add_warning(f"The probe cannot watch {path}: {error.strerror}.")
            continue
        is_cut_off |= len(entries) == MAX_FILES_PER_FOLDER
        waiting.extend(entries[: MAX_WATCHED_FILES - len(waiting)])
        yield path, status
    if waiting or is_cut_off:
        sample.add_problem(f"There are too many files to watch them all. Add some to `ignore` in {sample.policy.path}.")


def _paths_in(folder: str) -> list[str]:
    with os.scandir(folder) as listing:
        return [entry.path for entry in islice(listing, MAX_FILES_PER_FOLDER)]


def _version_id(status: os.stat_result) -> str:
    """Return the name of a file's present version. Unlike a hash, it reveals nothing about the content."""
    return f"{status.st_ctime_ns:x}-{status.st_size:x}"


def _compare_file(sample: Sample, path: str, status: os.stat_result, is_named: bool) -> None:
    """Note how a file has changed. If the policy names the file, its present version is also stored."""
    old = sample.part("files").get(path)
    # A file that not every user may read can hold a secret, whatever its name is.
    new, content = version_of(path, status, may_read=is_named or bool(status.st_mode & stat.S_IROTH))
    if certificates := CERTIFICATE_PATH.findall(COMMENT_LINE.sub(b"", content or b"")):
        new["certificates"] = sorted({each.decode() for each in certificates})[:MAX_CERTIFICATES]
    if is_named:
        new["is_named"] = content is None or _store_content(sample, path, new, content)  # If not, it is tried again.
        _remember_version(sample, path, new)
    sample.part("files")[path] = new
    was_created = not old and sample.previous_at and status.st_ctime > sample.previous_at - 1
    if was_created or (old and not is_same_version(old, new)):
        _note_file_change(sample, path, old, new, status.st_ctime)


def _store_content(sample: Sample, path: str, version: Json, content: bytes) -> bool:
    if is_stored(sample.policy, version):
        return True
    if sample.stored_bytes is None:
        with os.scandir(state_path(sample.policy, "versions")) as copies:
            sample.stored_bytes = sum(copy.stat().st_size for copy in copies)
    try:
        if sample.stored_bytes + len(content) > MAX_STORED_BYTES:
            raise OSError(f"the versions already take up {MAX_STORED_BYTES // 1_000_000} MB")
        write_atomically(state_path(sample.policy, "versions", version["digest"]), content)
    except OSError as error:
        sample.add_problem(f"The probe could not store a version of {path}: {error}")
        return False
    sample.stored_bytes += len(content)
    return True


def version_of(path: str, status: os.stat_result, may_read: bool = True) -> tuple[Json, bytes | None]:
    """Return the identity, the owner and the mode of a file, and its content if it may be read."""
    content = None
    # A certificate's file may also hold its key.
    if may_read and stat.S_ISREG(status.st_mode) and not matches(path.lower(), CERTIFICATE_NAMES):
        with contextlib.suppress(OSError), open_safely(path) as file:  # It is then compared by its stamp.
            status = os.fstat(file.fileno())  # The owner must be that of the file that is really read.
            content = _content_without_key(file) if status.st_size <= MAX_FILE_BYTES else None
    version: Json = {"id": _version_id(status), "stamp": _stamp(status), "digest": _digest_of(path, status, content)}
    return {**version, **_ownership(status)}, content


def _stamp(status: os.stat_result) -> str:
    return f"{status.st_ino:x}-{status.st_size:x}-{status.st_mtime_ns:x}"


def _ownership(status: os.stat_result) -> Json:
    return {"owner": [status.st_uid, status.st_gid], "mode": stat.S_IMODE(status.st_mode)}


def _digest_of(path: str, status: os.stat_result, content: bytes | None) -> str:
    if content is not None:
        return hashlib.sha256(content).hexdigest()[:32]
    if stat.S_ISLNK(status.st_mode):
        with contextlib.suppress(OSError):  # The link has just been replaced.
            return LINK + os.readlink(path)
    return "folder" if stat.S_ISDIR(status.st_mode) else UNREAD


def _content_without_key(file: BinaryIO) -> bytes | None:
    """Return the content of a file. Stop at the line that announces a private key, and return nothing."""
    content = bytearray()
    while line := file.readline(MAX_FILE_BYTES):
        content += line
        if PRIVATE_KEY_MARK in line or len(content) > MAX_FILE_BYTES:
            return None
    return bytes(content)


def has_same_content(one: Json, other: Json) -> bool:
    if UNREAD in (one["digest"], other["digest"]):
        return one.get("stamp") == other.get("stamp")
    return bool(one["digest"] == other["digest"])


def is_same_version(one: Json, other: Json) -> bool:
    return has_same_content(one, other) and all(one.get(key) == other.get(key) for key in ("owner", "mode"))


def _remember_version(sample: Sample, path: str, version: Json) -> None:
    """Add a version to a file's list. If it only has a new time, the earlier name of the version stays valid."""
    versions = sample.part("versions").setdefault(path, [])
    if not versions or not is_same_version(versions[-1], version):
        versions.append(version)
    else:
        versions[-1] = {**version, "id": versions[-1]["id"]}
    del versions[: -MAX_VERSIONS - 1]


def _forget_versions(sample: Sample) -> None:
    versions = sample.part("versions")
    changed = {event["subject"] for event in sample.part("events").get("file", [])}
    for path in list(versions):
        if not sample.policy.services_naming(path) or not (path in changed or path in sample.part("files")):
            del versions[path]
    digests = {version["digest"] for own in versions.values() for version in own}
    for name in set(os.listdir(state_path(sample.policy, "versions"))) - digests:
        os.unlink(state_path(sample.policy, "versions", name))


def is_stored(policy: Policy, version: Json) -> bool:
    is_hash = re.fullmatch(r"[0-9a-f]{32}", version["digest"]) is not None
    return is_hash and os.path.exists(state_path(policy, "versions", version["digest"]))


def stored_content(policy: Policy, version: Json) -> bytes | None:
    """Return the content of a version, or None if it was not stored."""
    if not is_stored(policy, version):
        return None
    with open(state_path(policy, "versions", version["digest"]), "rb") as file:
        return file.read()


def _note_file_change(sample: Sample, path: str, old: Json | None, new: Json, at: float | None) -> None:
    if old is None:
        what = "created"
    elif new["digest"] == ABSENT:
        what = "deleted"
    else:
        what = "permissions" if has_same_content(old, new) else "content"
    is_folder = "folder" in (new["digest"], old and old["digest"])
    details: Json = {"what": what, "is_folder": is_folder, "before": _permissions(old), "now": _permissions(new)}
    if sample.policy.services_naming(path) and not is_folder:
        _remember_version(sample, path, new)
        *earlier, latest = sample.part("versions")[path]
        details["named"] = _named_change(sample.policy, earlier[-1] if old and earlier else None, latest)
    sample.add_event("file", path, at, **details)


def _named_change(policy: Policy, old: Json | None, new: Json) -> Json:
    """Return the details of a change that leave the host only for a file that the policy names."""
    before, after = _text_of(policy, old), _text_of(policy, new)
    has_content = old is not None and (before is not None or has_same_content(old, new))
    return {
        "previous_version": old["id"] if old and has_content else "",
        "version": new["id"],
        "diff": redacted_diff(before or b"", after or b"") if _is_text(before) and _is_text(after) else "",
        "manager": _manager_of(after or b"") or _manager_of(before or b""),
    }


def _text_of(policy: Policy, version: Json | None) -> bytes | None:
    """Return what a diff compares: the stored content of a file, or the target of a link."""
    if version is None or version["digest"] == ABSENT:
        return b""
    return os.fsencode(version["digest"]) if is_link(version) else stored_content(policy, version)


def _is_text(content: bytes | None) -> bool:
    return content is not None and b"\0" not in content


def is_link(version: Json) -> bool:
    return bool(version["digest"].startswith(LINK))


def _permissions(version: Json | None) -> Json | None:
    if version is None or version["digest"] == ABSENT:
        return None
    user, group = map(str, version["owner"])
    with contextlib.suppress(KeyError):  # An owner without a name is shown as a number.
        user = pwd.getpwuid(int(user)).pw_name
    with contextlib.suppress(KeyError):
        group = grp.getgrgid(int(group)).gr_name
    return {"user": user, "group": group, "mode": f"{version['mode']:04o}"}


def _manager_of(content: bytes) -> str:
    """Return the configuration manager that the top of a file names. `unknown` is one that gives no name."""
    notices = b"\n".join(MANAGED_MARK.findall(b"\n".join(content[:1000].split(b"\n")[:10])))
    if not notices:
        return ""
    named = MANAGER_MARK.search(notices)
    return named[1].decode().lower() if named else "unknown"


def services_of_file(policy: Policy, state: Json, path: str) -> list[str]:
    """Return the services that list a file in the policy, or else those after which it or its folder is named."""
    if named := policy.services_naming(path):
        members = (member for name in named for member in state.get("services", {}).get(name, {}).get("members", ()))
        return list(dict.fromkeys((*named, *members)))
    parts = {part.partition(".")[0] for part in path.split("/")[2:]}
    services = ((name, each) for name, each in state.get("services", {}).items() if each["kind"] != "process")
    return [name for name, each in services if parts & {name, name.partition("@")[0], *each.get("programs", ())[:1]}]


def collect_data_permissions(sample: Sample) -> None:
    """Notice a new owner or mode of the files that services write, and of their folders. None of them is opened."""
    known, services = sample.part("data_files"), sample.part("services")
    for path, (service, _) in sample.written_files.items():
        if services.get(service, {}).get("kind") in ("unit", "listed") and not path.endswith(" (deleted)"):
            known.setdefault(os.path.dirname(path), {"service": service})
            known.setdefault(path, {"service": service})
    keep_only(known, [path for path in known if path not in sample.part("files")], MAX_DATA_FILES)
    for path, old in list(known.items()):
        try:
            known[path] = _compare_permissions(sample, path, old, os.lstat(path))
        except OSError:  # The file is gone.
            del known[path]


def _compare_permissions(sample: Sample, path: str, old: Json, status: os.stat_result) -> Json:
    new = {**old, **_ownership(status), "digest": UNREAD}
    if "mode" in old and not is_same_version(old, new):
        change = {"is_folder": stat.S_ISDIR(status.st_mode), "before": _permissions(old), "now": _permissions(new)}
        # A write also sets the time of a file's status, which then no longer says when the permissions changed.
        at = status.st_ctime if status.st_ctime > status.st_mtime else None
        sample.add_event("file", path, at, what="permissions", services=[old["service"]], **change)
    return new


def collect_certificates(sample: Sample) -> None:
    """Find the expiry of each certificate that a service's configuration refers to."""
    users: dict[str, set[str]] = defaultdict(set)
    for path, version in sample.part("files").items():
        services = services_of_file(sample.policy, sample.state, path) if "certificates" in version else []
        for name in version["certificates"] if services else ():
            users[name].update(services)
    known = {each["path"]: each for each in sample.state.get("certificates", [])}
    sample.warn_of_limit(len(users), MAX_CERTIFICATES, "certificates")
    names = fairly_limited(list(users), lambda name: min(users[name]), MAX_CERTIFICATES)
    found = ({**_certificate(sample, name, known.get(name, {})), "services": sorted(users[name])} for name in names)
    sample.state["certificates"] = [each for each in found if "path" in each]


def _certificate(sample: Sample, name: str, old: Json) -> Json:
    """Return what is known about a certificate, or nothing if it is not among the watched files."""
    real = os.path.realpath(name)
    version = sample.part("files").get(real)
    if matches(real, TRUST_STORES) or not os.path.isfile(real) or (not version and matches(real, PACKAGE_FILES)):
        return {}
    found = old if version and old.get("version") == version["id"] else {}
    if version and not found:
        found = {"path": name, "version": version["id"], "expires_at": _expiry_of(real)}
    if not found.get("expires_at") and not matches(os.path.basename(name).lower(), OTHER_PEM_NAMES):
        reason = (
            "It is not a plain PEM file, or it looks like a private key." if version else "Add its folder to `watch`."
        )
        sample.add_warning(f"The probe cannot see when the certificate {name} expires. {reason}")
    return found


def _expiry_of(path: str) -> int | None:
    """Return when the first certificate in a file expires. The file is read byte by byte, and never into a key."""
    body: list[bytes] = []
    try:
        with open_safely(path, buffering=0) as file:
            for _ in range(200):
                line = file.readline(200).strip()
                if PRIVATE_KEY_MARK in line:
                    break
                if line == b"-----END CERTIFICATE-----":
                    return min(_not_after(base64.b64decode(b"".join(body))), MAX_TIME)
                body = [] if line.startswith(b"-----BEGIN") else [*body, line]
    except (OSError, ValueError, IndexError):  # The path may be in a comment, or be that of a key.
        return None
    return None


def _not_after(certificate: bytes) -> int:
    """Return the end of a certificate's validity, from its DER encoding (RFC 5280, section 4.1)."""
    signed = _der_values(_der_values(_der_values(certificate)[0][1])[0][1])
    fields = [value for tag, value in signed if tag != 0xA0]  # without the optional version
    text = _der_values(fields[3])[1][1].decode()
    if len(text) == len("YYMMDDHHMMSSZ"):
        text = ("20" if text < "50" else "19") + text
    return calendar.timegm(time.strptime(text, "%Y%m%d%H%M%SZ"))


def _der_values(data: bytes) -> list[tuple[int, bytes]]:
    values = []
    while data:
        tag, length, start = data[0], data[1], 2
        if length & 0x80:
            start += length & 0x7F
            length = int.from_bytes(data[2:start], "big")
        values.append((tag, data[start : start + length]))
        data = data[start + length :]
    return values


# Diffs. A line that begins with a backslash says what a diff does not show. The server reads it to warn approvers.

CUT_NOTE = "\\ More lines were left out."
BINARY_NOTE = "\\ The content is binary, so it is not shown."
UNCHANGED_PART = "[\u2026]"
NO_FINAL_NEWLINE = "<no newline at the end of the file>"
LINE_ENDINGS = {b"\r\n": "<CRLF>", b"\r": "<CR>"}
DIFF_CONTEXT_LINES = 2
DIFF_CONTEXT_CHARACTERS = 60
LINE_PART = re.compile(r"[^\s,;]+|[\s,;]")
"""The units in which long lines are compared, such as the addresses in a list."""


def collect_restore_diffs(sample: Sample) -> None:
    """Give each change that can be undone the diff from the file's present version to the one before the change."""
    deadline = time.process_time() + MAX_COMPARING_SECONDS
    for event in reversed(sample.part("events").get("file", [])):
        named, versions = event.get("named", {}), versions_of(sample.state, event["subject"])
        wanted, present = versions.get(named.get("previous_version", "")), next(reversed(versions.values()), None)
        if wanted is None or present is None:
            named.pop("restore", None)
        elif named.get("restore", {}).get("current") != present["id"] and time.process_time() < deadline:
            diff = join_diff_lines(_restore_lines(sample.policy, present, wanted), MAX_RESTORE_DIFF_LINES)
            named["restore"] = {"current": present["id"], "diff": diff}


def whole_restore_diffs(policy: Policy, path: str) -> Iterator[str]:
    """Yield the lines of the diff from a file's present version to each earlier one, without a limit on their size."""
    state = take_sample(policy)
    versions = versions_of(state, path)
    edits = [event for event in state["events"].get("file", []) if event["subject"] == path]
    earlier = [(edit["at"], versions.get(edit.get("named", {}).get("previous_version"))) for edit in reversed(edits)]
    if not any(wanted for _, wanted in earlier):
        raise Refused(f"The probe has no earlier version of {path}. It keeps none of a file that has a private key.")
    for edited_at, wanted in earlier:
        if wanted:
            yield f"--- {path} now"
            yield f"+++ {path} before {time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime(edited_at))} UTC"
            yield from _restore_lines(policy, state["versions"][path][-1], wanted)


def _restore_lines(policy: Policy, present: Json, wanted: Json) -> Iterable[str]:
    if has_same_content(present, wanted):
        return []
    now, restored = _text_of(policy, present), _text_of(policy, wanted)
    return diff_lines(now or b"", restored or b"") if _is_text(now) and _is_text(restored) else [BINARY_NOTE]


def redacted_diff(before: bytes, after: bytes) -> str:
    """Return a unified diff without secrets. A changed secret shows as two lines that look the same."""
    return join_diff_lines(diff_lines(before, after), MAX_DIFF_LINES)


def join_diff_lines(lines: Iterable[str], max_lines: int) -> str:
    """Return as much of a diff as the limits allow, followed by a note if that is not all of it."""
    kept = list(islice(lines, max_lines + 1))
    text = "\n".join(kept[:max_lines])
    if len(kept) <= max_lines and len(text) <= MAX_DIFF_CHARACTERS:
        return text
    return text[:MAX_DIFF_CHARACTERS].removesuffix(f"\n{CUT_NOTE}") + f"\n{CUT_NOTE}"


def diff_lines(before: bytes, after: bytes) -> Iterator[str]:
    """Yield the lines of a unified diff. The original lines are compared, and the redacted ones are shown."""
    (old, shown_old), (new, shown_new) = _compared_lines(before, after), _compared_lines(after, before)
    for group in _Matcher(None, old, new).get_grouped_opcodes(DIFF_CONTEXT_LINES):
        old_start, new_start = group[0][1], group[0][3]
        yield f"@@ -{old_start + 1},{group[-1][2] - old_start} +{new_start + 1},{group[-1][4] - new_start} @@"
        for operation, old_from, old_to, new_from, new_to in group:
            removed, added = shown_old[old_from:old_to], shown_new[new_from:new_to]
            if operation == "equal":
                yield from (f" {_shorten_line(line, [])}" for line in added)
                continue
            removed, added = _shorten_changed_lines(removed, added)
            yield from (f"-{line}" for line in removed)
            yield from (f"+{line}" for line in added)


def _compared_lines(content: bytes, other: bytes) -> tuple[list[str], list[str]]:
    """Return the lines of a file as they are compared and as they are shown. Their endings count where they differ."""
    lines = _lines_of(content)
    shown = [_escape_unprintable(line) for line in redacted(lines)]
    if len(set(re.findall(rb"\r\n?|\n", content + b" " + other))) > 1:
        endings = [LINE_ENDINGS.get(line[len(line.rstrip(b"\r\n")) :], "") for line in content.splitlines(True)]
        lines = [f"{line}\n{ending}" for line, ending in zip(lines, endings)]
        shown = [line + ending for line, ending in zip(shown, endings)]
    if content and other.endswith((b"\n", b"\r")) and not content.endswith((b"\n", b"\r")):
        return [*lines, "\n" + NO_FINAL_NEWLINE], [*shown, NO_FINAL_NEWLINE]
    return lines, shown


def _lines_of(content: bytes) -> list[str]:
    """Split before decoding, because a string is also split at characters that a secret may contain."""
    return [line.decode(errors="surrogateescape") for line in content.splitlines()]


def _escape_unprintable(line: str) -> str:
    """Write each invisible character but the tab as its code, and each byte that is not UTF-8 as its value."""

    def escape(character: str) -> str:
        if character.isprintable() or character == "\t":
            return character
        is_byte = "\udc80" <= character <= "\udcff"
        return f"<0x{ord(character) & 0xFF:02X}>" if is_byte else f"<U+{ord(character):04X}>"

    return line if line.isprintable() else "".join(map(escape, line))


def _shorten_changed_lines(removed: list[str], added: list[str]) -> tuple[list[str], list[str]]:
    """Leave out the parts of long lines that the removed and the added lines have in common."""
    if all(len(line) <= MAX_DIFF_LINE_CHARACTERS for line in (*removed, *added)):
        return removed, added
    old, new = LINE_PART.findall("\n".join(removed)), LINE_PART.findall("\n".join(added))
    old_offsets, new_offsets = [0, *accumulate(map(len, old))], [0, *accumulate(map(len, new))]
    changes = [change for change in _Matcher(None, old, new).get_opcodes() if change[0] != "equal"]
    return (
        _shorten_lines(removed, [(old_offsets[start], old_offsets[end]) for _, start, end, _, _ in changes]),
        _shorten_lines(added, [(new_offsets[start], new_offsets[end]) for _, _, _, start, end in changes]),
    )


def _shorten_lines(lines: Sequence[str], changes: Sequence[Span]) -> list[str]:
    """Shorten each long line to its changes, whose positions count from the start of the first line."""
    shortened, offset = [], 0
    starts, ends = [start for start, _ in changes], [end for _, end in changes]
    for line in lines:
        own = changes[bisect.bisect_left(ends, offset) : bisect.bisect_right(starts, offset + len(line))]
        shortened.append(_shorten_line(line, [(start - offset, end - offset) for start, end in own]))
        offset += len(line) + 1
    return shortened


def _shorten_line(line: str, changes: Sequence[Span]) -> str:
    """Return the start of a long line, its changed parts, and its hidden values, which may have changed too."""
    if len(line) <= MAX_DIFF_LINE_CHARACTERS:
        return line
    hidden = [found.span() for found in re.finditer(re.escape(HIDDEN), line)]
    parts, position = [], 0
    for start, end in sorted([(0, 0), *changes, *hidden]):
        if start - DIFF_CONTEXT_CHARACTERS > position:
            parts.append(UNCHANGED_PART)
            position = start - DIFF_CONTEXT_CHARACTERS
        parts.append(line[position : end + DIFF_CONTEXT_CHARACTERS])
        position = max(position, end + DIFF_CONTEXT_CHARACTERS)
    return "".join(parts) + (UNCHANGED_PART if position < len(line) else "")


class _Matcher(difflib.SequenceMatcher):  # type: ignore[type-arg]
    """Aligns the lines of two files, or the parts of long lines, in a time that grows about as they do."""

    a: list[str]
    b: list[str]

    def get_matching_blocks(self) -> list[difflib.Match]:
        head, tail = _equal_ends(self.a, self.b)
        old, new = self.a[head : len(self.a) - tail], self.b[head : len(self.b) - tail]
        middle: Iterable[tuple[int, int, int]] = _blocks_around_unique_items(old, new)
        if max(len(old), len(new)) <= MAX_COMPARED_LINES:
            middle = difflib.SequenceMatcher(None, old, new).get_matching_blocks()[:-1]
        blocks = [(0, 0, head)]
        for old_start, new_start, size in (*middle, (len(old), len(new), tail)):
            last_old, last_new, last_size = blocks[-1]
            if (last_old + last_size, last_new + last_size) == (head + old_start, head + new_start):
                blocks[-1] = (last_old, last_new, last_size + size)
            elif size:
                blocks.append((head + old_start, head + new_start, size))
        return [difflib.Match(*block) for block in (*blocks, (len(self.a), len(self.b), 0))]


def _blocks_around_unique_items(old: list[str], new: list[str]) -> Iterator[tuple[int, int, int]]:
    """Yield the equal blocks around the items that occur once in each list, as in a patience diff."""
    old_start = new_start = 0
    for old_end, new_end in (*_unique_pairs(old, new), (len(old), len(new))):
        head, tail = _equal_ends(old[old_start:old_end], new[new_start:new_end])
        yield old_start, new_start, head
        yield old_end - tail, new_end - tail, tail
        old_start, new_start = old_end, new_end


def _unique_pairs(old: list[str], new: list[str]) -> list[tuple[int, int]]:
    """Return the positions in both lists of the longest run of unique items that have kept their order."""
    old_counts, new_counts = Counter(old), Counter(new)
    positions = {item: index for index, item in enumerate(new) if old_counts[item] == new_counts[item] == 1}
    run_ends: list[int] = []
    ranked = []
    for index, item in enumerate(old):
        if item in positions:
            rank = bisect.bisect_left(run_ends, positions[item])
            run_ends[rank : rank + 1] = [positions[item]]
            ranked.append((rank, index, positions[item]))
    pairs: list[tuple[int, int]] = []
    for rank, old_index, new_index in reversed(ranked):
        if rank == len(run_ends) - 1 - len(pairs):
            pairs.append((old_index, new_index))
    return pairs[::-1]


def _equal_ends(old: list[str], new: list[str]) -> tuple[int, int]:
    """Return how many items are the same at the start of two lists, and how many of the others at their end."""
    head = _equal_start(old, new)
    return head, _equal_start(old[head:][::-1], new[head:][::-1])


def _equal_start(one: Sequence[str], other: Sequence[str]) -> int:
    differences = (index for index, (left, right) in enumerate(zip(one, other)) if left != right)
    return next(differences, min(len(one), len(other)))


# Redaction. A setting is judged by the words of its name, and any other text by how random it looks.

HIDDEN = "[hidden]"
SECRET_WORD = re.compile(
    r"(?:(?<!by)(?<!com)pass(?:w(?:or)?ds?|phrase|code)?|pwd?|secrets?|cred(?:ential)?s?|salt|authtok|^psk|^pin)$"
)
MAYBE_SECRET_WORD = re.compile(r"keys?$|tokens?$|auth$|^authorization$|^bearer$|community$|^cookie$|^jwt$")
"""Settings with these words often hold a number or a path, such as `max_tokens` and `ssl_certificate_key`."""
DESCRIBING_WORDS = frozenset((
    "file", "path", "dir", "directory", "size", "length", "bytes", "bits", "timeout", "ttl", "lifetime", "expiry",
    "interval", "seconds", "ms", "days", "age", "limit", "count", "retries", "type", "method", "methods", "mode",
    "mechanism", "mechanisms", "algorithm", "encryption", "plugin", "provider", "backend", "policy", "format",
    "enabled", "required", "host", "port", "url", "endpoint", "user", "username", "name", "prefix", "zone",
    "serializer", "deserializer",
))  # fmt: skip
"""A setting whose name ends in one of these words describes a secret, and is not one itself."""
NGINX_DIRECTIVE = re.compile(
    r"(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached)_(?:pass(?:_\w+)?|cache_key)\s+|auth_(?:basic|request)\s+"
)
"""Directives that only sound secret. With `=` or `:` after it, such a name belongs to another program."""
SETTING = re.compile(r"(?<![\w.-])([\w.-]+)(?:\[\d*\])?\\*['\"\]]{0,2}(\s*(?:=>|</\w+>|[+?:]?=|[:,>(])\s*|\s+|$)")
VALUE_LINE = re.compile(r"(?i)[\s{-]*[\"<]?(value|default|string)[\"\s]*[:=>]\s*")
"""The start of a line with the value of a setting that another line names."""
NAME_LINE = re.compile(r"(?i)(?:^[\s{-]*[\"<]?|\s)(?:name|key|variable)[\"\s]*[:=>\"]")
MAX_LINES_FROM_NAME = 4
"""How far below its name a value may be, with a type or a description in between."""
VALUE_BEFORE_NAME = re.compile(
    r"""(?i)\bvalue["']?\s?[:=]\s?("[^"]*"|'[^']*'|[^\s,]+)[^<>{}]{0,80}?\b(?:name|key)["']?\s?[:=]\s?["']?([\w.:-]+)"""
)
NAME_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
SWITCH = re.compile(r"(?i)['\"]?(?:|[01]|on|off|yes|no|true|false|none|null|\{)['\"]?[;,]?")
NUMBER = re.compile(r"['\"]?\d{1,7}[a-zA-Z]{0,2}['\"]?[;,]?")
PATH = re.compile(r"['\"]?(?:/[a-z][a-z0-9_.-]*){2,}['\"]?[;,]?")
JSON_NUMBERS_AFTER_STRING = re.compile(r'"(?:\\.|[^"\\])*"((?:, ?"\w+": ?(?:\d{1,7}|true|false))*[ },]*)')
PAIRS = re.compile(r"\s*[\w.-]+ = (?:\w+=[^\s'\"\\]+ +)+\w+=[^\s'\"\\]+")
"""A line such as PgBouncer's `app = host=db password=x pool_size=5`, in which a space certainly ends a value."""
NUMBERS_AFTER_WORD = re.compile(r"\S+(?: +\S+)*?((?: +\w+=\d{1,7})+)")
BLOCK_ENTRY = re.compile(r"\s*(['\"]?)(\w[\w.-]*)\1(?::\s|\s*=)\s*(\S.*)?")
BLOCK_OPENERS = ("", "[", "(", "{")
QUOTED_TEXT = re.compile(r"(\"{3}|'{3}|(?<!\w)[\"'])(?:\\.|(?!\1).)*(\1)?")
HERE_DOCUMENT = re.compile(r"<<[<~-]? ?['\"]?(\w+)['\"]?$")
CREDENTIALS = tuple(map(re.compile, (
    r"://([^\s/@:]{0,128}:\S{1,256}|[^\s/@]{1,256})@",  # in a URL
    r"://([^\s/@:]{0,128}:(?!\d+[/\s;'\"]).{1,256})@",  # the same with spaces, unless a port follows the colon
    r":(.{1,256})@(?:tcp|unix)\(",  # in Go's address of a database
    r"(\$\w{1,8}\$[^\s'\"]{8,})",  # a password hash
    r"\s>([^\s/&=|-]\S*)", r"^\W*user\s.*?\s['\"]?>(.+)",  # in Redis's ACL
    r"\s(?:-u|--user)[\s=]*(['\"]?[^\s:]*:.+)",  # curl's user
    r"\b(?:mysql|mariadb|sshpass)\S*\s(?:.*?\s)??-p(.+)", r"\bredis-cli\s(?:.*?\s)??-a\s(.+)",
    r"\b(?:login|mongo\w*)\s(?:.*?\s)??-p\s(.+)", r"\bldap[a-z]+\s(?:.*?\s)??-w(.+)",
    r"\b(?:sqlcmd|bcp|ipmitool|zip|unzip|mosquitto_[ps]ub)\s(?:.*?\s)??-P(.+)",
    r"\bsnmp[a-z]+\s(?:.*?\s)??-[cAX]\s(.+)",
    r"(?i)^\s*(?:createUser|com2sec6?|trap2?sink|informsink)\s+\S+\s+(.+)",  # in snmpd's configuration
    r"\bIDENTIFIED\s(?:WITH\s\S+\s)?(?:BY|AS)\s(.+)", r"\bidentified\s(?:with\s\S+\s)?by\s(['\"].+)",
    r"(?<![\w/.-])(?!mailto:|sips?:)[\w.-]{1,64}:([^\s/]\S{2,127})@(?!sha\d+:)[\w(/]",  # a login without a scheme
    r"(?<![\w/.@-])[\w$#]{1,64}/([^\s/]{3,128})@(?!sha\d+:|v?\d+\.\d+(?:\.\d+)?(?![.\d]))[\w(/]",  # Oracle's
    r"^[\w.*-]+:(?:\d{4,5}|\*):[\w*-]+:[\w*.-]+:(.+)",  # as in .pgpass
    r"^\[[\w.-]+\](?::\d+)?\s+[^\s:]+:(.+)",  # as in Postfix's table of logins
    r'^"[^"]+"\s+(".+")\s*$',  # as in PgBouncer's list of users
    r"[?&](?:sig|code)=([^\s&]+)", r"hooks\.slack\.com/\w+/(\S+)", r"\b((?:AKIA|ASIA)[A-Z0-9]{16})\b",
    r"\b(?:gh[pousr]_|github_pat_|gl[a-z]{2,5}[_-]|xox[a-z]-|[sr]k_(?:live|test)_|sk-|hv[sb]\.|npm_|hf_)"
    r"((?=[a-z_-]*[A-Z\d])[\w-]{20,})",
)))  # fmt: skip
"""Credentials that no setting names. The first group of each pattern is hidden."""
LONG_WORD = re.compile(r"[\w+/-]{20,}")
CHARACTER_CHANGE = re.compile(r"(?=[a-z][A-Z]|[a-zA-Z]\d|\d[a-zA-Z])")
MIN_RANDOM_CHANGES = 0.18
"""The share of a word's characters at which it changes between digits, small letters and capitals. Keys have 0.4."""
MAX_SEARCHED_CHARACTERS = 1_000
"""A longer line is searched for credentials in overlapping pieces, because some patterns are slow on long text."""
SEARCH_OVERLAP_CHARACTERS = 400

Span = tuple[int, int]


class SecretSetting(NamedTuple):
    """A setting with a secret name. Its value is the whole rest of the line, because each format ends it elsewhere."""

    name: str
    value: str
    start: int
    is_harmless: bool


class Block(NamedTuple):
    """The indented lines below a secret setting. They are settings if it has no value, and otherwise continue it."""

    indent: int
    setting: SecretSetting


def redacted(lines: Sequence[str]) -> list[str]:
    """Hide the values of secret settings, the lines that continue them, and whatever looks like a key."""
    shown = []
    block: Block | None = None
    last_line_pattern = ""
    for number, line in enumerate(lines):
        if last_line_pattern:
            shown.append(HIDDEN)
            last_line_pattern = "" if re.search(last_line_pattern, line) else last_line_pattern
            continue
        secret = _value_of_secret(lines, number) or _secret_setting(line)
        if block and _is_in_block(line, block):
            spans = [] if _is_ordinary_in_block(line, block, secret) else [(_indent_of(line), len(line))]
        else:
            spans, block = _value_spans(line, secret), _block_below(line, secret)
        hidden_from = next((start for start, end in spans if end == len(line)), len(line))
        credentials = _credential_spans_in_pieces(line[: hidden_from + MAX_SEARCHED_CHARACTERS])
        shown.append(_with_hidden(line, [*spans, *credentials]))
        last_line_pattern = _end_of_open_value(line, secret)
    return shown


def _value_of_secret(lines: Sequence[str], number: int) -> SecretSetting | None:
    """Return the value in a line, if a line nearby gives it a secret name."""
    line = lines[number]
    start = VALUE_LINE.match(line)
    if start is None:
        return None
    above = lines[max(0, number - MAX_LINES_FROM_NAME) : number][::-1]
    below = lines[number + 1 : number + 2]
    naming = [
        *above[:1],
        next((other for other in above if NAME_LINE.search(other) or VALUE_LINE.match(other)), ""),
        *(other for other in below if NAME_LINE.match(other) and not other.lstrip().startswith(("-", "<key"))),
    ]
    if any(_secrecy(found[1]) for other in naming for found in SETTING.finditer(NAME_LINE.sub(" ", other))):
        return SecretSetting(start[1], line[start.end() :].strip(), start.end(), is_harmless=False)
    return None


def _secret_setting(line: str) -> SecretSetting | None:
    """Return the first secret setting in a line."""
    for setting in SETTING.finditer(line):
        name, separator = setting.groups()
        if separator and _secrecy(name) and not NGINX_DIRECTIVE.fullmatch(setting[0]):
            value = line[setting.end() :].strip()
            return SecretSetting(name, value, setting.end(), _is_harmless(name, value))
    return None


def _is_harmless(name: str, value: str) -> bool:
    if SWITCH.fullmatch(value):
        return True
    if _secrecy(name) != "maybe":
        return False
    last_word = _words_of(name)[-1]
    is_amount = last_word.endswith("s") or not MAYBE_SECRET_WORD.search(last_word)  # `max_tokens`, but not `api_key`
    return bool(PATH.fullmatch(value) or (is_amount and NUMBER.fullmatch(value)))


def _value_spans(line: str, secret: SecretSetting | None) -> list[Span]:
    if secret is None or secret.is_harmless:
        return []
    return [(secret.start, len(line.rstrip()) - len(_harmless_ending(line, secret)))]


def _harmless_ending(line: str, secret: SecretSetting) -> str:
    """Return the numeric settings at the end of a line, if its format leaves no doubt that the secret has ended."""
    if len(line) > MAX_DIFF_LINE_CHARACTERS:
        return ""
    ending = None
    if line[: secret.start].rstrip().endswith('":'):
        ending = JSON_NUMBERS_AFTER_STRING.fullmatch(secret.value)
    elif PAIRS.fullmatch(line) and PAIRS.fullmatch(line[: secret.start + 1]):
        ending = NUMBERS_AFTER_WORD.fullmatch(secret.value)
    return ending[1] if ending and not _secret_setting(ending[1]) else ""


def _end_of_open_value(line: str, secret: SecretSetting | None) -> str:
    """Return a pattern for the last line of a secret that goes on below this line, or an empty string."""
    if KEY_START.search(line) and not KEY_END.search(line):
        return KEY_END.pattern
    if secret is None or _is_comment(line):
        return ""
    if quote := next((text[1] for text in QUOTED_TEXT.finditer(line) if not text[2]), ""):
        return rf"(?<![\\{quote[0]}]){quote}(?!{quote[0]})"
    if secret.value.endswith("\\"):
        return r"(?<!\\)$"
    if document := HERE_DOCUMENT.search(secret.value):
        return rf"^\s*{document[1]}\b"
    closing_tag = f"</{secret.name}>"
    is_open_element = f"<{secret.name}>" in line and closing_tag not in line
    return re.escape(closing_tag) if is_open_element else ""


def _is_comment(line: str) -> bool:
    return line.lstrip().startswith(("#", ";", "//"))


def _block_below(line: str, secret: SecretSetting | None) -> Block | None:
    if secret is None or _is_comment(line):
        return None
    is_section = secret.value == "{" and not re.search("[=:]", line)  # such as nginx's `location /auth {`
    if is_section or (secret.is_harmless and secret.value not in BLOCK_OPENERS):
        return None
    return Block(len(line) - len(re.sub(r"^\s*(?:- +)?", "", line)), secret)


def _indent_of(line: str) -> int:
    return len(line) - len(line.lstrip())


def _is_in_block(line: str, block: Block) -> bool:
    if _indent_of(line) > block.indent or not line.strip():
        return True
    is_item = line.lstrip().startswith(("- ", '"', "'")) and not BLOCK_ENTRY.fullmatch(line)
    return is_item and _indent_of(line) == block.indent and block.setting.value in BLOCK_OPENERS


def _is_ordinary_in_block(line: str, block: Block, secret: SecretSetting | None) -> bool:
    has_settings = block.setting.value in BLOCK_OPENERS
    if not line.strip() or (has_settings and not line.strip(" \t{}[](),;")):
        return True
    entry = BLOCK_ENTRY.fullmatch(line)
    if entry is None or not has_settings or (secret and not secret.is_harmless):
        return False
    value = (entry[3] or "").strip()
    if not value or _secrecy(block.setting.name) != "maybe":
        return bool(value and SWITCH.fullmatch(value))
    is_description = not DESCRIBING_WORDS.isdisjoint(_words_of(entry[2])[-1:]) and " " not in value
    return is_description or any(pattern.fullmatch(value) for pattern in (SWITCH, NUMBER, PATH))


def _credential_spans(line: str) -> Iterator[Span]:
    yield from (found.span(1) for pattern in CREDENTIALS for found in pattern.finditer(line))
    yield from (found.span(1) for found in VALUE_BEFORE_NAME.finditer(line) if _secrecy(found[2]))
    yield from (word.span() for word in LONG_WORD.finditer(line) if _looks_random(word[0]))


def _credential_spans_in_pieces(line: str) -> Iterator[Span]:
    """Yield the credentials in a line. One that reaches the end of its piece may go on, so the rest is hidden too."""
    for offset in range(0, len(line), MAX_SEARCHED_CHARACTERS - SEARCH_OVERLAP_CHARACTERS):
        for start, end in _credential_spans(line[offset : offset + MAX_SEARCHED_CHARACTERS]):
            yield offset + start, offset + end if end < MAX_SEARCHED_CHARACTERS else len(line)
        if offset + MAX_SEARCHED_CHARACTERS >= len(line):
            return


def _with_hidden(line: str, spans: Iterable[Span]) -> str:
    """Return a line without some parts. All were found in the original, so none can mask another."""
    shown, position = "", 0
    for start, end in sorted(spans):
        if position <= start < len(line):
            shown += line[position:start] + HIDDEN
        if start < len(line):
            position = max(position, end)
    return shown + line[position:]


@lru_cache(maxsize=4096)
def _secrecy(name: str) -> str:
    """Return `secret`, `maybe` or an empty string for the name of a setting."""
    words = _words_of(name)
    if not words or words[-1] in DESCRIBING_WORDS:
        return ""
    if any(map(SECRET_WORD.search, words)):
        return "secret"
    return "maybe" if any(map(MAYBE_SECRET_WORD.search, words)) else ""


def _words_of(name: str) -> list[str]:
    return [word.lower() for word in NAME_WORD.findall(name)]


def _looks_random(word: str) -> bool:
    return any(map(str.isdigit, word)) and len(CHARACTER_CHANGE.findall(word)) >= MIN_RANDOM_CHANGES * len(word)


# Packages and the firewall

PACKAGE_MANAGERS = {
    "dpkg": ("/var/lib/dpkg/status", ("dpkg-query", "-W", "-f", "${db:Status-Status} ${Package} ${Version}\n")),
    "rpm": ("/var/lib/rpm/*", ("rpm", "-qa", "--qf", "installed %{NAME} %{VERSION}-%{RELEASE}\n")),
}
"""For each package manager, the files of its database and the command that lists the packages."""


def collect_packages(sample: Sample) -> None:
    known = sample.part("packages")
    if not any(has_program(command[0]) for _, command in PACKAGE_MANAGERS.values()):
        sample.add_warning("The host has neither dpkg nor rpm, so the probe sees no changes of packages.")
    for manager, (database, command) in PACKAGE_MANAGERS.items():
        files = [path for path in glob.glob(database) if not matches(path, ("*-shm", "*-wal", "*/__db.*"))]
        changed_at = max(map(os.path.getmtime, files), default=None)
        old = known.get(manager, {})
        if changed_at == old.get("changed_at") or not has_program(command[0]):
            continue
        rows = sorted(line.split() for line in query(*command).splitlines())
        versions = {row[1]: row[2] for row in rows if len(row) == 3 and row[0] not in ("config-files", "not-installed")}
        before = old.get("versions", versions)
        for name in sorted({name for name, _ in before.items() ^ versions.items()}):
            change = {"manager": manager, "before": before.get(name, ""), "now": versions.get(name, "")}
            sample.add_event("package", name, changed_at, **change)
        known[manager] = {"changed_at": changed_at, "versions": versions}


def collect_firewall(sample: Sample) -> None:
    if not sample.policy.reads_firewall:
        sample.state.pop("firewall", None)
        return
    rules = list(_nft_rules()) if has_program("nft") else []
    if not has_program("nft") and has_program("iptables-save"):
        rules += _iptables_rules("iptables-save")
    if os.path.exists("/proc/net/ip_tables_names") and kernel_text("/proc/net/ip_tables_names"):
        rules += _iptables_rules("iptables-legacy-save" if has_program("iptables-legacy-save") else "iptables-save")
    has_ipv6_tables = os.path.exists("/proc/net/ip6_tables_names") and kernel_text("/proc/net/ip6_tables_names")
    if has_ipv6_tables and has_program("ip6tables-legacy-save") and any(_iptables_rules("ip6tables-legacy-save")):
        sample.add_warning("The probe does not read the rules of ip6tables-legacy, so it misses changes of them.")
    if len(rules) > MAX_FIREWALL_RULES:
        raise ValueError(f"there are more than {MAX_FIREWALL_RULES}")
    now = {"{tool} {table} {chain} {text}".format(**rule): rule for rule in rules}
    before = sample.state.get("firewall", now)
    for key in [key for key in before if key not in now]:
        sample.add_event("firewall", key, what="removed", **before[key])
    for key in [key for key in now if key not in before]:
        sample.add_event("firewall", key, what="added", **now[key])
    sample.state["firewall"] = now


def _nft_rules() -> Iterator[Json]:
    table = chain = ""
    for line in query("nft", "--handle", "--stateless", "--terse", "list", "ruleset").splitlines():
        text, _, handle = line.strip().partition(" # handle ")
        if text.startswith("table "):
            table = text[len("table ") : -len(" {")]
        elif text.endswith(" {") or text == "}":
            chain = text.split()[1] if text.startswith("chain ") else ""
        elif chain and (handle.isdigit() or "policy drop" in text):
            number = int(handle) if handle.isdigit() else None
            yield {
                "tool": "nft",
                "table": table,
                "chain": chain,
                "text": text[:MAX_QUOTED_CHARACTERS],
                "handle": number,
            }


def _iptables_rules(program: str) -> Iterator[Json]:
    table = ""
    for line in query(program).splitlines():
        table = line[1:] if line.startswith("*") else table
        if rule := re.match(r"-A (\S+) (.*)|:(\S+) (DROP) ", line):
            chain, text = rule[1] or rule[3], rule[2] or "policy DROP"
            yield {"tool": "iptables", "table": table, "chain": chain, "text": text[:MAX_QUOTED_CHARACTERS]}


# Disks

LOCAL_FILE_SYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "vfat", "tmpfs")
"""Network file systems are left out, because a request to one that hangs would hang the probe."""
INTERNAL_FOLDERS = ("/sys", "/proc", "/run", "/var/lib/kubelet", "/var/lib/docker")
MIN_FULL_SHARE = 0.8
"""From this share of its space or its inodes on, a disk is searched for what grew."""
DISK_SEARCH_SECONDS = 600
"""A disk is searched again after this time, or when its use has changed by a percentage point."""
MAX_DISKS = 30
MAX_GROWN = 5


def collect_disks(sample: Sample) -> None:
    known, disks = sample.part("disks"), {}
    file_systems = _file_systems()
    mounts = _local_mounts(file_systems)
    sample.warn_of_limit(len(mounts), MAX_DISKS, "disks")
    _warn_of_other_disks(sample, file_systems)
    for mount in mounts[:MAX_DISKS]:
        with contextlib.suppress(FileNotFoundError, PermissionError):  # It was unmounted, or belongs to a user.
            disks[mount] = _disk(sample, mount, known.get(mount, {}))
    sample.state["disks"] = disks
    snapshots = [row for row in sample.state.get("sizes", []) if 0 <= sample.now - row[0] < DETAILED_HISTORY_SECONDS]
    if not snapshots or sample.now - snapshots[-1][0] >= HOUR:
        sizes = {path: status.st_blocks * 512 for path, status in _open_files_on(sample, list(disks))}
        snapshots.append([sample.now, dict(Counter(sizes).most_common(MAX_DATA_FILES))])
    sample.state["sizes"] = snapshots


def _open_files_on(sample: Sample, mounts: Sequence[str]) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the files that services write on some disks, and the deleted files that still take up space there."""
    devices = {os.stat(mount).st_dev for mount in mounts}
    for path, (_, link) in sample.written_files.items():
        with contextlib.suppress(OSError):  # The file has just been closed.
            if is_inside(path, mounts) and (status := os.stat(link)).st_dev in devices:
                yield path, status


def _file_systems() -> dict[str, tuple[str, str]]:
    """Return the device and the type of the file system at each mount point."""
    found = {}
    for line in kernel_text("/proc/self/mountinfo").split("\n")[:-1]:
        fields, _, rest = line.partition(" - ")
        _, _, device, _, escaped, *_ = fields.split(" ")
        found[re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped)] = (device, rest.split()[0])
    return found


def _local_mounts(file_systems: dict[str, tuple[str, str]]) -> list[str]:
    """Return one mount point for each local file system."""
    mounts: dict[str, str] = {}
    for mount, (device, kind) in file_systems.items():
        if kind in LOCAL_FILE_SYSTEMS and not is_inside(mount, INTERNAL_FOLDERS) and os.path.isdir(mount):
            mounts.setdefault(device, mount)
    return list(mounts.values())


def _warn_of_other_disks(sample: Sample, file_systems: dict[str, tuple[str, str]]) -> None:
    """Warn of each file system that a service writes to, but whose space is not measured."""
    folders = {os.path.dirname(path) for path in sample.written_files if not path.endswith(" (deleted)")}
    for mount in sorted(folders):
        while mount not in file_systems and mount != "/":
            mount = os.path.dirname(mount)
        if mount in file_systems and not is_inside(f"{mount}/", INTERNAL_FOLDERS):
            kind = file_systems[mount][1]
            if kind not in LOCAL_FILE_SYSTEMS:
                sample.add_warning(f"The probe does not measure the space on {mount}, whose file system is {kind}.")


def _disk(sample: Sample, mount: str, old: Json) -> Json:
    status = os.statvfs(mount)
    used, inodes_used = (status.f_blocks - status.f_bfree) * status.f_frsize, status.f_files - status.f_ffree
    size = used + status.f_bavail * status.f_frsize
    disk = {**old, "size_bytes": size, "inodes": status.f_files, "is_read_only": bool(status.f_flag & os.ST_RDONLY)}
    disk["history"] = sample.extended(old.get("history", []), used, inodes_used, keep_hourly=True)
    if disk["is_read_only"] and old and not old["is_read_only"]:
        sample.add_event("host", mount, what="read_only")
    percent = round(100 * max(used / (size or 1), inodes_used / (status.f_files or 1)))
    is_due = percent != old.get("searched_percent") or sample.now - old["searched_at"] > DISK_SEARCH_SECONDS
    if percent < 100 * MIN_FULL_SHARE:
        disk.update(grown=[], searched_percent=None)
    elif is_due:
        entries = list(islice(_entries_on(mount), MAX_DISK_ENTRIES))
        disk.update(grown=_what_grew(sample, mount, entries), searched_percent=percent, searched_at=sample.now)
        disk["is_search_cut"] = len(entries) == MAX_DISK_ENTRIES
    if disk["searched_percent"] and disk.get("is_search_cut"):
        sample.add_warning(f"{mount} is {percent}% full, and has too many files for the probe to search them all.")
    return disk


def _what_grew(sample: Sample, mount: str, entries: Sequence[tuple[str, os.stat_result]]) -> list[Json]:
    """Return the files that grew most lately, and the folders with the most new files. None is opened.

    An earlier size is known only for files that a service keeps open. Other files count with their whole size.
    """
    device, since = os.stat(mount).st_dev, sample.now - DETAILED_HISTORY_SECONDS
    own = ((path, status) for path, status in entries if status.st_dev == device and stat.S_ISREG(status.st_mode))
    sizes = {path: status.st_blocks * 512 for path, status in own if status.st_mtime > since}
    sizes.update((path, status.st_blocks * 512) for path, status in _open_files_on(sample, [mount]))
    earlier = {path: size for _, snapshot in reversed(sample.state.get("sizes", [])) for path, size in snapshot.items()}
    added = {path: max(0, size - earlier.get(path, 0)) for path, size in sizes.items()}
    folders: dict[str, Json] = {}
    for path, size in sizes.items():
        folder = folders.setdefault(os.path.dirname(path), {"path": os.path.dirname(path), "bytes": 0, "files": 0})
        folder.update(bytes=folder["bytes"] + size, files=folder["files"] + 1)
    writers = {path: service for path, (service, _) in sample.written_files.items()}
    files = [
        {"path": path, "bytes": sizes[path], "added_bytes": added[path], "files": 1, "service": writers.get(path, "")}
        for path in sorted(sizes, key=lambda path: (added[path], sizes[path]), reverse=True)[:MAX_GROWN]
    ]
    crowded = sorted(folders.values(), key=lambda folder: folder["files"], reverse=True)[:MAX_GROWN]
    return files + [folder for folder in crowded if folder["files"] > 1]


def _entries_on(mount: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the entries of the folders on a disk. The folders that usually fill a disk come first."""
    likely = [path for path in ("/var/log", "/tmp", "/var/tmp", "/var/lib", "/srv") if is_inside(path, [mount])]
    waiting, visited, device = deque([*likely, mount]), set(), os.stat(mount).st_dev
    while waiting:
        folder = waiting.popleft()
        entries = [] if folder in visited else _entries_in(folder, MAX_DISK_ENTRIES)
        visited.add(folder)
        entries = [(path, status) for path, status in entries if len(path) <= MAX_NAME_CHARACTERS]
        waiting.extend(path for path, status in entries if status.st_dev == device and stat.S_ISDIR(status.st_mode))
        yield from entries


def _entries_in(folder: str, limit: int) -> list[tuple[str, os.stat_result]]:
    entries = []
    with contextlib.suppress(OSError), os.scandir(folder) as listing:  # The folder is gone, or is not ours to read.
        for entry in islice(listing, limit):
            with contextlib.suppress(FileNotFoundError):
                entries.append((entry.path, entry.stat(follow_symlinks=False)))
    return entries


# The report

SERVICE_FACTS = (
    "kind", "state", "programs", "started_at", "restarts", "exit_reason", "oom_kills", "open_files_limit",
    "memory_limit_bytes", "task_limit", "blocked_processes", "paused_processes",
)  # fmt: skip
DISK_FACTS = ("size_bytes", "inodes", "is_read_only", "grown")
MAX_REPORTED_SAMPLES = 400
LIST_PRECEDENCE = 64
"""Lists are cut only when the samples have been thinned out to one in this many."""
LISTS_WERE_CUT = "Some services, connections, logs or details of changes were left out to fit the size limit."


def report(policy: Policy, state: Json, since: float, share: float = 1.0) -> Json:
    """Return what the probe knows, with the samples and events since a time.

    Args:
        share: The share of the details to include. Samples are thinned out first, and lists are then cut.
    """

    def samples(holder: Json) -> list[list[Any]]:
        rows = [[int(row[0]), *row[1:]] for row in holder.get("history", []) if row[0] >= since]
        step = -(-len(rows) // max(2, int(MAX_REPORTED_SAMPLES * share))) or 1
        return rows[::-step][::-1]

    def limit(most: int) -> int:
        return max(1, int(most * min(1.0, share * LIST_PRECEDENCE)))

    def first(items: Iterable[Json], most: int) -> list[Json]:
        return fairly_limited(list(items), lambda item: item.get("service"), limit(most))

    def events(kind: str) -> list[Json]:
        return latest_events(state.get("events", {}).get(kind, []), since, limit(MAX_EVENTS_PER_KIND))

    host, actions = state.get("host", {}), recent_actions(policy)
    services = _services_by_importance(policy, state)[: limit(MAX_SERVICES)]
    listeners = sorted(state.get("listeners", {}).values(), key=lambda each: -each["last_seen"])
    connections = sorted(
        state.get("connections", {}).values(), key=lambda each: (not each["service"], -each["samples"])
    )
    logs = sorted(
        listed_logs(policy, state), key=lambda log: (not log["is_allowed"], log["service"] not in policy.services)
    )
    disks = sorted(state.get("disks", {}).items(), key=lambda each: not each[1]["grown"])[: limit(MAX_DISKS)]
    certificates = [each for each in state.get("certificates", []) if each["expires_at"]]
    certificates.sort(key=lambda each: each["expires_at"])
    max_lines = max(limit(MAX_DIFF_LINES), int(MAX_RESTORE_DIFF_LINES * share))
    changes = [_reported_file_change(policy, state, event, actions, max_lines) for event in events("file")]
    problems = [LISTS_WERE_CUT, *state["problems"]] if share * LIST_PRECEDENCE < 1 else state["problems"]
    return {
        "hostname": socket.gethostname(),
        "addresses": host.get("addresses", []),
        "booted_at": host.get("booted_at"),
        "sampled_at": state["sampled_at"],
        "first_sampled_at": state["first_sampled_at"],
        "utc_offset_seconds": time.localtime().tm_gmtoff,
        "cpus": os.cpu_count() or 1,
        "memory_bytes": host.get("memory_bytes", 0),
        "samples": samples(host),
        "services": [_reported_service(policy, name, service, samples(service)) for name, service in services],
        "listeners": first(listeners, MAX_LISTENERS),
        "connections": first(connections, MAX_CONNECTIONS),
        "logs": first(logs, MAX_LOGS + MAX_SERVICES),
        "disks": [
            {"mount": mount, **{key: disk[key] for key in DISK_FACTS}, "samples": samples(disk)}
            for mount, disk in disks
        ],
        "certificates": certificates[: limit(MAX_CERTIFICATES)],
        "host_events": events("host"),
        "service_events": [_with_author(each, [each["subject"]], actions) for each in events("service")],
        "file_changes": changes,
        "package_changes": events("package"),
        "firewall_changes": [_with_handle(state, each) for each in events("firewall") if policy.reads_firewall],
        "problems": _first_sentences(problems, limit(MAX_PROBLEMS)),
        "policy_warnings": _first_sentences(policy_warnings(policy, state), limit(MAX_PROBLEMS)),
        "warnings": _first_sentences(state.get("warnings", []), limit(MAX_PROBLEMS)),
    }


def _first_sentences(sentences: Iterable[str], limit: int) -> list[str]:
    first = list(islice(sentences, limit + 1))
    return first if len(first) <= limit else [*first[:limit], "There are more warnings than the probe can list."]


def policy_warnings(policy: Policy, state: Json) -> Iterator[str]:
    """Yield a sentence for each part of the policy file that is valid, but cannot work or hides something."""
    yield from (warning for service in policy.services.values() for warning in service.warnings)
    yield from (runbook.warning for runbook in policy.runbooks.values() if runbook.warning)
    for name, service in policy.services.items():
        warnings = (
            *_service_warnings(name, service, state),
            *_file_warnings(policy, service, state),
            *_log_warnings(service, state),
        )
        yield from (f"[service {name}] {warning}" for warning in warnings)
    for name, runbook in policy.runbooks.items():
        yield from (f"[runbook {name}] {warning}" for warning in _runbook_warnings(runbook, state))
    yield from (f"[read] {warning}" for warning in _reading_warnings(policy, state))


def _service_warnings(name: str, service: ServicePolicy, state: Json) -> Iterator[str]:
    seen = state.get("services", {}).get(name, {})
    if seen.get("kind") == "listed" and "started_at" not in seen:
        yield "matches no systemd unit, and no process that the probe has seen. Check its name and its `pidfile`."
    if members := seen.get("members"):
        sections = " and ".join(f"[service {member}]" for member in members)
        yield f"only starts other units, so it has no processes, ports or logs. Write {sections} instead."
    if seen.get("is_unobserved"):
        yield (
            "has no process of its own, so the probe sees only whether its unit has failed. "
            "If it starts a program, add that program's `pidfile`."
        )
    if service.pidfile and os.path.lexists(service.pidfile) and not _pid_in(service.pidfile):
        yield f"has the `pidfile` {service.pidfile}, from which the probe cannot read a process ID."
    if service.allow and not (service.restart or has_systemd()):
        yield "allows actions, but this host has no systemd. Add a `restart` command."
    if not service.warnings:
        yield from _command_warnings({"check": service.check, "reload": service.reload, "restart": service.restart})


def _file_warnings(policy: Policy, service: ServicePolicy, state: Json) -> Iterator[str]:
    files, folder_contents = state.get("files", {}), {f"{pattern}/*" for pattern in service.files}
    for pattern in service.files:
        if pattern not in folder_contents and not any(map(_compiled((pattern,)).match, files)):
            advice = "Separate paths with spaces." if "," in pattern else "Check the path."
            yield f"has {pattern} in `files`, which matches no watched file. {advice}"
        is_file = pattern in files and files[pattern]["digest"] != "folder"
        if "restore_file" in service.allow and is_file and _is_protected(policy, pattern, [files[pattern]]):
            yield f"has {pattern} in `files`, which is never restored, because it controls access or what root runs."
    for path in filter(_compiled(tuple(service.files)).match, files):
        if reason := _why_content_is_unseen(path, files):
            yield f"has {path} in `files`, but its changes get no diff and cannot be undone. {reason}"


def _why_content_is_unseen(path: str, files: Json) -> str:
    """Return why a named file is not read. Keys, certificates and links to a package's files are as they should be."""
    if matches(path.lower(), NEVER_READ + CERTIFICATE_NAMES):
        return ""
    if files[path]["digest"] == UNREAD and os.path.isfile(path):
        return f"It is over {MAX_FILE_BYTES // 1000} kB, holds a private key, or is reached through a link."
    target = os.path.realpath(path) if is_link(files[path]) else path
    is_expected = target in files or matches(target, (*PACKAGE_FILES, "/var/log/*", "/run/*", "/dev/*"))
    return "" if is_expected or not os.path.exists(target) else f"It is a link, so add {target} to `files`."


def _log_warnings(service: ServicePolicy, state: Json) -> Iterator[str]:
    for pattern in service.logs:
        if not any(map(_compiled((pattern,)).match, state.get("logs", {}))):
            yield f"has {pattern} in `logs`, which matches no log that the probe may read. Check the path."


def _runbook_warnings(runbook: Runbook, state: Json) -> Iterator[str]:
    service = state.get("services", {}).get(runbook.service)
    if service is None or not is_notable(service):
        yield f"is not offered, because the probe sees no service {runbook.service}. Add [service {runbook.service}]."
    if not runbook.warning:
        yield from _command_warnings({"command": runbook.command})


def _reading_warnings(policy: Policy, state: Json) -> Iterator[str]:
    for key, folders in (("logs", policy.log_folders), ("watch", policy.watched_folders)):
        yield from (f"has {path} in `{key}`, which does not exist." for path in folders if not os.path.exists(path))
    for path, log in sorted(state.get("logs", {}).items()):
        service = state.get("services", {}).get(log["service"], {})
        is_of_service = service.get("kind") in ("unit", "listed") or service.get("has_listened")
        if not is_of_service or not os.path.lexists(path) or matches(path, policy.ignored):
            continue
        if not _may_read_log(policy, path):
            if not _is_data_file(path):
                remedy = "Add the log's folder to `logs`, or add the log to `ignore`."
                yield f"does not allow the log {path} of {log['service']}. {remedy}"
        elif os.path.realpath(path) != path or not os.path.isfile(path) or os.lstat(path).st_nlink != 1:
            remedy = "Add the path of the actual file to `logs`."
            yield f"allows the log {path}, but the probe does not read links or pipes. {remedy}"


def _is_data_file(path: str) -> bool:
    """Return whether a file that is named like a log is more likely a database's journal, such as 000123.log."""
    return is_inside(path, ["/var/lib"]) or os.path.basename(path)[:1].isdigit()


def _command_warnings(commands: dict[str, list[str]]) -> Iterator[str]:
    for key, command in commands.items():
        program = command[0] if command else ""
        if program and not has_program(os.path.join("/", program) if "/" in program else program):  # It runs in /.
            yield f"has the program {program} in `{key}`, which is missing or not executable."


def _services_by_importance(policy: Policy, state: Json) -> list[tuple[str, Json]]:
    def rank(entry: tuple[str, Json]) -> tuple[bool, bool, bool, str]:
        name, service = entry
        is_server_or_failed = service.get("has_listened") or service["state"] == "failed"
        return name not in policy.services, not is_server_or_failed, service["kind"] != "unit", name

    return sorted((entry for entry in state.get("services", {}).items() if is_notable(entry[1])), key=rank)


def _with_handle(state: Json, change: Json) -> Json:
    """Give a change its rule's present handle. After the rules were loaded again, the old one deletes another rule."""
    return {**change, "handle": state.get("firewall", {}).get(change["subject"], {}).get("handle")}


def _reported_service(policy: Policy, name: str, service: Json, samples: list[list[Any]]) -> Json:
    listed = policy.services.get(name)
    return {
        "name": name,
        **{key: service[key] for key in SERVICE_FACTS if service.get(key) is not None},
        "is_listed": listed is not None,
        "allows": listed.allow if listed else [],
        "has_check": bool(listed and listed.check),
        "runbooks": [
            title for title, runbook in policy.runbooks.items() if runbook.service == name and not runbook.warning
        ],
        "samples": samples,
    }


def _reported_file_change(policy: Policy, state: Json, event: Json, actions: Sequence[Json], max_lines: int) -> Json:
    """Return a change of a file. Its diff leaves the host only while the policy names the file."""
    path, change = event["subject"], {key: value for key, value in event.items() if key != "named"}
    change["services"] = services_of_file(policy, state, path) or event.get("services", [])
    if policy.services_naming(path) and (named := event.get("named")):
        versions = versions_of(state, path)
        wanted, current = versions.get(named["previous_version"]), versions.get(named["version"])
        is_allowed = any("restore_file" in policy.services[name].allow for name in policy.services_naming(path))
        is_restorable = is_allowed and wanted and current and not obstacle_to_restoring(policy, path, wanted, current)
        change.update(named, diff=join_diff_lines(named["diff"].split("\n"), max_lines))
        change["is_restorable"] = bool(is_restorable)
        if (restore := change.pop("restore", None)) and is_restorable:
            change["restore"] = {**restore, "diff": join_diff_lines(restore["diff"].split("\n"), max_lines)}
    return _with_author(change, change["services"], actions)


def versions_of(state: Json, path: str) -> dict[str, Json]:
    return {version["id"]: version for version in state.get("versions", {}).get(path, [])}


def _with_author(event: Json, services: Sequence[str], actions: Sequence[Json]) -> Json:
    """Mark an event that happened while the probe acted on its service. The times of events may be slightly off."""

    def covers(action: Json) -> bool:
        is_during = action["started_at"] - 1 <= event["at"] <= action.get("ended_at", time.time()) + 1
        return is_during and any(
            name in services for name in (action["request"]["service"], *action.get("members", ()))
        )

    return {**event, "is_by_probe": any(map(covers, actions))}


# Actions. Each runs in a process of its own that outlives the connection, and at most once for each token.

SETTLE_SECONDS = 3
"""How long a service must keep running after a restart or a reload."""


def start_action(policy: Policy, request: Json) -> Json:
    """Check an action and start it, unless it is a dry run or its token has been used. Return its status."""
    state = take_sample(policy)
    with locked(policy):
        close_interrupted_actions(policy)
        if record := _action_record(policy, request["token"]):
            if _what_it_does(record["request"]) != _what_it_does(request):
                raise Refused("This token belongs to another action.")
            return _status_of(record)
        if time.time() > request["expires_at"]:
            raise Refused("The request has expired. It was delayed, or the clock of this host is ahead.")
        work = PLANNERS[request["operation"]](policy, state, request)
        if sum(each["started_at"] > time.time() - HOUR for each in recent_actions(policy)) >= MAX_ACTIONS_PER_HOUR:
            raise Refused(f"This host has run {MAX_ACTIONS_PER_HOUR} actions in the last hour, which is its limit.")
        if request["dry_run"]:
            return {"state": "ready", "detail": "The host allows this action."}
        running = _take_action_lock(policy)
        if running is None:
            raise Refused("Another action is running on this host.")
        record = {"request": request, "state": "running", "detail": "", "started_at": round(time.time(), 3)}
        record["members"] = state.get("services", {}).get(request["service"], {}).get("members", [])
        try:
            _save_action(policy, record)
        except OSError as error:
            raise Refused(f"The action was not started, because it cannot be recorded: {error}") from None
    _run_detached(lambda: _finish_action(policy, record, work))
    os.close(running)  # The detached process still holds the lock.
    return {"state": "running", "detail": ""}


def action_status(policy: Policy, token: str) -> Json:
    """Return the state of an action: `unknown`, `running`, `done`, `failed`, `reverted` or `interrupted`."""
    with locked(policy):
        close_interrupted_actions(policy)
        record = _action_record(policy, token)
        return _status_of(record) if record else {"state": "unknown", "detail": ""}


def _status_of(record: Json) -> Json:
    return {"state": record["state"], "detail": record["detail"]}


def close_interrupted_actions(policy: Policy) -> None:
    """Record the end of the actions whose process has gone without a result."""
    running = [record for record in recent_actions(policy) if record["state"] == "running"]
    if not running or (free := _take_action_lock(policy)) is None:
        return
    os.close(free)
    for record in running:
        _end_action(policy, record, "interrupted", "The probe was killed, or the host restarted, during the action.")


def _what_it_does(request: Json) -> Json:
    return {key: value for key, value in request.items() if key not in ("expires_at", "dry_run")}


def _take_action_lock(policy: Policy) -> int | None:
    descriptor = os.open(state_path(policy, "actions"), os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        return None
    return descriptor


def _action_record(policy: Policy, token: str) -> Json | None:
    return load_record(policy, f"actions/{token}")


def _action_files(policy: Policy) -> list[str]:
    folders = (state_path(policy, "actions"), spare_path(policy, "actions"))
    return _found(os.path.join(glob.escape(folder), "*") for folder in folders)


def recent_actions(policy: Policy) -> list[Json]:
    tokens = filter(_is_token, set(map(os.path.basename, _action_files(policy))))
    return [record for token in tokens if (record := _action_record(policy, token))]


def _save_action(policy: Policy, record: Json) -> None:
    for path in _action_files(policy):
        if os.path.getmtime(path) < time.time() - HISTORY_SECONDS:
            with contextlib.suppress(OSError):  # The disk is read-only, so a later action deletes it.
                os.unlink(path)
    save_record(policy, f"actions/{record['request']['token']}", record)


def _end_action(policy: Policy, record: Json, state: str, detail: str) -> None:
    _save_action(policy, {**record, "state": state, "detail": detail, "ended_at": round(time.time(), 3)})


def _run_detached(work: Callable[[], None]) -> None:
    """Run a function in a process that neither the end of the connection nor a signal to its session ends."""
    sys.stdout.flush()
    if child := os.fork():
        os.waitpid(child, 0)
        return
    try:
        os.setsid()
        if os.fork() == 0:
            nowhere = os.open(os.devnull, os.O_RDWR)
            for stream in (0, 1, 2):
                os.dup2(nowhere, stream)
            work()
    finally:
        os._exit(0)  # An action that ends without a result is reported as interrupted.


def _finish_action(policy: Policy, record: Json, work: Callable[[], tuple[str, str]]) -> None:
    try:
        state, detail = work()
    except (OSError, CommandFailed, Refused) as error:
        state, detail = "failed", str(error)
    with locked(policy):
        _end_action(policy, record, state, detail)


def _allowed_service(policy: Policy, request: Json) -> ServicePolicy:
    service = policy.services.get(request["service"])
    if service and request["operation"] in service.turned_off:
        raise Refused(service.turned_off[request["operation"]])
    if service is None or request["operation"] not in service.allow:
        raise Refused(f"{policy.path} does not allow {request['operation']} for this service.")
    if request["operation"] in ACTIONS_OF_COMMAND["restart"] and not (service.restart or has_systemd()):
        raise Refused(f"This host has no systemd, so the service needs a `restart` command in {policy.path}.")
    return service


@probe_action("restart")
def plan_restart(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of a restart. It begins with the syntax check, because a bad file would keep the service down."""
    name, service = request["service"], _allowed_service(policy, request)

    def work() -> tuple[str, str]:
        try:
            run_command(service.check)
        except CommandFailed as error:
            return "reverted", f"{name} was not restarted, because its configuration is invalid. {error}"
        _restart(name, service)
        _require_running(policy, name)
        return "done", f"{name} was restarted."

    return work


@probe_action("restore_file", path=_is_name, version=_is_name, current=_is_name)
def plan_restore(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of putting back `version` of a file, which must still be at the version `current`."""
    name, service, path = request["service"], _allowed_service(policy, request), request["path"]
    versions = versions_of(state, path)
    if not matches(path, service.files) or not {request["version"], request["current"]} <= versions.keys():
        raise Refused("The probe has not listed these versions of this file for this service.")
    wanted, current = versions[request["version"]], versions[request["current"]]
    _require_restorable(policy, request, wanted, current)
    _require_version(path, current)

    def work() -> tuple[str, str]:
        try:
            _put_version(policy, path, wanted, current)
        except (OSError, Refused) as error:
            _require_version(path, current)
            return "reverted", f"{path} could not be written, so it was left as it is. {error}"
        try:
            run_command(service.check)
        except CommandFailed as error:
            _put_version(policy, path, current, wanted)
            return "reverted", f"The earlier version of {path} failed the check, so it was taken out again. {error}"
        try:
            _reload(policy, name, service)
        except CommandFailed as error:
            _put_version(policy, path, current, wanted)
            outcome = _reload_after_revert(policy, name, service)
            return (
                "reverted",
                f"{name} did not load the earlier version of {path}, so it was taken out. {error}{outcome}",
            )
        return "done", f"{path} was restored, and {name} has loaded it."

    return work


@probe_action("runbook", needs_allow=False, runbook=_is_name)
def plan_runbook(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    runbook = policy.runbooks.get(request["runbook"])
    if runbook is None or runbook.service != request["service"]:
        raise Refused(f"{policy.path} has no such runbook for this service.")
    if runbook.warning:
        raise Refused(runbook.warning)

    def work() -> tuple[str, str]:
        run_command(runbook.command)
        return "done", f"The runbook {request['runbook']} has run."

    return work


def obstacle_to_restoring(policy: Policy, path: str, wanted: Json, current: Json) -> str:
    """Return why a file cannot be changed from one version to another, or an empty string if it can."""
    if _is_protected(policy, path, (wanted, current)):
        return f"{path} is never restored, because it controls access to the host or what runs as root."
    is_privileged = any(each.get("mode", 0) & (stat.S_ISUID | stat.S_ISGID) for each in (wanted, current))
    if is_privileged or "folder" in (wanted["digest"], current["digest"]):
        return f"{path} is a folder or a privileged program, which is never restored."
    if is_link(wanted) or is_link(current):
        # Only root can have made such a link, so a service cannot have chosen where it leads.
        existing = [each for each in (wanted, current) if each["digest"] != ABSENT]
        are_roots_links = all(is_link(each) and each["owner"] == [os.geteuid(), os.getegid()] for each in existing)
        return "" if are_roots_links else f"{path} is a link, which is restored only if it was always one of root's."
    has_copies = all(each["digest"] == ABSENT or is_stored(policy, each) for each in (wanted, current))
    if not has_copies and not has_same_content(wanted, current):
        return f"The probe has no copy of both versions of {path}, so it could not undo the change."
    return ""


def _is_protected(policy: Policy, path: str, versions: Iterable[Json]) -> bool:
    """Return whether a file is one of the system's, the probe's own, or a program that the policy file runs."""
    own = (policy.path, os.path.realpath(__file__))
    if matches(path, NEVER_RESTORED) or path in own or is_inside(path, [state_path(policy)]):
        return True
    commands = [command for each in policy.services.values() for command in (each.check, each.reload, each.restart)]
    commands += [runbook.command for runbook in policy.runbooks.values()]
    if any(_names_file(word, path) for command in commands for word in find_programs(command)):
        return True
    # A program such as sudo or timeout runs one of its arguments. A configuration file may be an argument too.
    words = (word for command in commands for word in re.split(r"[\s;&|<>()`'\"=]", " ".join(command)))
    return any(_names_file(word, path) for word in words) and any(_is_program(policy, each) for each in versions)


def _names_file(word: str, path: str) -> bool:
    """Return whether a word of a command names a file, a link to it, or, for `run-parts`, its folder."""
    found = os.path.join("/", shutil.which(word, path=COMMAND_ENVIRONMENT["PATH"]) or word)
    names = {os.path.normpath(found), os.path.realpath(found)}
    may_follow_cd = not word.startswith("/") and "." in word and path.endswith(f"/{os.path.normpath(word)}")
    return may_follow_cd or not names.isdisjoint((path, os.path.dirname(path)))


def _is_program(policy: Policy, version: Json) -> bool:
    content = stored_content(policy, version)
    if content is None:
        return bool(version.get("mode", 0) & 0o111) and not is_link(version)
    return content.startswith((b"#!", b"\x7fELF"))


def _require_restorable(policy: Policy, request: Json, wanted: Json, current: Json) -> None:
    path = request["path"]
    if obstacle := obstacle_to_restoring(policy, path, wanted, current):
        raise Refused(obstacle)
    undone = (each["request"] for each in recent_actions(policy) if each["state"] == "done")
    is_undo = any((each.get("path"), each.get("current")) == (path, wanted["id"]) for each in undone)
    if wanted["digest"] == ABSENT and not is_undo:
        raise Refused(f"{path} did not exist in that version, and the probe deletes only a file that it has put back.")


def _require_version(path: str, expected: Json) -> Json:
    """Return the present version of a file, or raise Refused unless it is the expected version."""
    present: Json = {"digest": ABSENT}
    try:
        with pinned(os.path.dirname(path)):
            if is_link(expected) and os.path.islink(path):
                present = version_of(path, os.lstat(path))[0]
            elif os.path.lexists(path):
                with pinned(path) as name:
                    present = version_of(path, require_plain(name, path))[0]
    except OSError as error:
        raise Refused(f"{path} was left as it is, because it cannot be replaced safely: {error}") from None
    if not is_same_version(present, expected):
        raise Refused(f"{path} has changed since this fix was proposed, so it was left as it is.")
    return present


def _put_version(policy: Policy, path: str, wanted: Json, current: Json) -> None:
    """Give a file the content, the owner and the mode of a version, unless someone has changed it meanwhile."""
    present = _require_version(path, current)
    if wanted["digest"] == ABSENT:
        with pinned(os.path.dirname(path)) as folder:
            os.unlink(os.path.join(folder, os.path.basename(path)))
    elif is_link(wanted):
        _put_link(path, wanted)
    elif has_same_content(wanted, current):
        with pinned(path) as name:
            if _stamp(require_plain(name, path)) != present["stamp"]:  # Another file must never get this owner.
                raise Refused(f"{path} has just been replaced, so it was left as it is.")
            _set_permissions(name, wanted)
    else:
        content = stored_content(policy, wanted)
        if content is None:
            raise Refused(f"The stored version of {path} is gone.")
        attributes = _extended_attributes(path) if current["digest"] != ABSENT else {}
        write_atomically(path, content, lambda descriptor: _set_permissions(descriptor, wanted, attributes))


def _put_link(path: str, version: Json) -> None:
    """Replace a symbolic link in one step. Its target is never opened."""
    with pinned(os.path.dirname(path)) as folder:
        temporary = f"{folder}/.probe-new"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        os.symlink(version["digest"][len(LINK) :], temporary)
        os.rename(temporary, os.path.join(folder, os.path.basename(path)))


def _extended_attributes(path: str) -> dict[str, bytes]:
    """Return the SELinux label and the access control list of a file, which its replacement must keep."""
    with pinned(path) as name:
        kept = set(os.listxattr(name)) & {"security.selinux", "system.posix_acl_access"}
        return {attribute: os.getxattr(name, attribute) for attribute in kept}


def _set_permissions(file: int | str, version: Json, attributes: dict[str, bytes] | None = None) -> None:
    for attribute, value in (attributes or {}).items():
        os.setxattr(file, attribute, value)
    os.chown(file, *version["owner"])
    os.chmod(file, version["mode"])


def _restart(name: str, service: ServicePolicy) -> None:
    if service.restart:
        run_command(service.restart)
        return
    with contextlib.suppress(CommandFailed):  # It lifts the limit on starts, and fails for a unit that is not loaded.
        run_command(["systemctl", "reset-failed", "--", unit_of(name)])
    run_command(["systemctl", "restart", "--", unit_of(name)])


def _reload(policy: Policy, name: str, service: ServicePolicy) -> None:
    """Make a service read its files. If it is stopped or has no command for that, it is restarted."""
    if service.reload and _service_now(policy, name).get("state") == "running":
        run_command(service.reload)
    else:
        _restart(name, service)
    _require_running(policy, name)


def _reload_after_revert(policy: Policy, name: str, service: ServicePolicy) -> str:
    try:
        _reload(policy, name, service)
    except CommandFailed as error:
        return f" {name} does not run with the newer version either. {error}"
    return ""


def _service_now(policy: Policy, name: str) -> Json:
    return dict(take_sample(policy).get("services", {}).get(name, {}))


def _require_running(policy: Policy, name: str) -> None:
    before = _service_now(policy, name)
    time.sleep(SETTLE_SECONDS)
    after = _service_now(policy, name)
    state = after.get("state", "stopped")
    has_finished = after.get("kind") == "job" and after.get("is_unobserved") and state == "stopped"
    if state != "running" and not has_finished:
        raise CommandFailed(f"{name} is not running {SETTLE_SECONDS} seconds later. Its state is: {state}.")
    if (after.get("restarts") or 0) > (before.get("restarts") or 0):
        raise CommandFailed(f"{name} exited within {SETTLE_SECONDS} seconds, and systemd had to start it again.")


def run_command(command: Sequence[str]) -> None:
    """Run a command of the policy file, if there is one. Its output goes to a file, which a daemon may keep open."""
    if not command:
        return
    program = os.path.basename(command[0])
    with _file_for_output() as output:
        streams: Json = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        try:
            process = subprocess.Popen(
                command, env=COMMAND_ENVIRONMENT, cwd="/", umask=0o022, start_new_session=True, **streams
            )
        except OSError as error:
            raise CommandFailed(f"{program} could not be started: {error.strerror}.") from None
        try:
            status = process.wait(MAX_COMMAND_SECONDS)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise CommandFailed(f"{program} was stopped after {MAX_COMMAND_SECONDS} seconds.") from None
        if status:
            output.seek(max(0, output.seek(0, os.SEEK_END) - MAX_FILE_BYTES))
            lines = [line[:MAX_DIFF_LINE_CHARACTERS] for line in redacted(_lines_of(output.read(MAX_FILE_BYTES)))]
            raise CommandFailed(f"{program} exited with status {status}: {' '.join(lines)[-MAX_QUOTED_CHARACTERS:]}")


def _file_for_output() -> BinaryIO:
    try:
        return tempfile.TemporaryFile()
    except OSError:  # No temporary folder has room.
        return open(os.memfd_create("output"), "r+b")


if __name__ == "__main__":
    gc.disable()  # The process is short-lived, and the collector would take a tenth of its time.
    sys.exit(main(sys.argv[1:]))
