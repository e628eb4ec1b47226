"""Finds the logs of the services.

The probe does not read timestamps. It knows the size of each file at each sample, and so when a line appeared.
"""

from __future__ import annotations

import contextlib
import glob
import os
import re
import time
import zlib
from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from ..history import Sample
from ..limits import DETAILED_HISTORY_SECONDS, HOUR, MAX_LOGS, Json
from ..managers.mounts import find_host_path, get_mounts, is_file_of_host
from ..policy import Policy
from ..protocol import is_name
from ..system import NEVER_READ, expand_patterns, has_systemd, is_inside, matches_pattern, open_safely
from .files import find_file_services
from .network import keep_only
from .units import get_unit_name

JOURNAL = "journal:"
"""The prefix that makes the name of a log from the name of a service."""
KERNEL_JOURNAL = "journal:/kernel"
"""No service has this name, because it has a slash."""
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
OTHER_LOG_PLACES = ("", ".*", "_log", "/*", "/*/*")
"""What can follow a service's name in the path of a log, whatever the name of that log ends in."""
ROTATION_ENDING = re.compile(r"[._-](?:\d[\d._-]*|old|bak)$")
HEAD_BYTES = 256
"""How much of a log's first line is used to recognize the file after it has been rotated."""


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
    # If several of these find a log, the last one knows its service best.
    for path, service in chain(
        _configured_logs(sample), _open_logs(sample), _named_logs(sample), _managed_logs(sample)
    ):
        if is_name(path) and not matches_pattern(path.lower(), NOT_LOG_NAMES + NEVER_READ):
            known.setdefault(path, {"last_seen": sample.now, "history": []}).update(service=service)
    for path, log in known.items():
        with contextlib.suppress(OSError):  # During a rotation, the file may be missing for a while.
            log["last_seen"] = min(os.lstat(path).st_mtime, sample.now)
    current = [path for path in known if os.path.lexists(path) or _may_come_back(sample, path, known[path])]
    current.sort(key=lambda path: (may_read_log(policy, path), known[path]["last_seen"]), reverse=True)
    in_use = sum(known[path]["last_seen"] > sample.now - HOUR for path in current)
    sample.warn_of_limit(in_use, MAX_LOGS, "log files in use")
    keep_only(known, current, MAX_LOGS)
    for path, log in known.items():
        mark = mark_log(path) if may_read_log(policy, path) else _mark_without_reading(path)
        log.update(size=mark.size, history=sample.extend_history(log["history"], *mark[1:]))


def _may_come_back(sample: Sample, path: str, log: Json) -> bool:
    """Return whether a missing log may be in a rotation. A container's log is removed together with its folder."""
    return bool(log["last_seen"] > sample.now - HOUR) and os.path.isdir(os.path.dirname(path))


def mark_log(path: str) -> Mark:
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
    services = sample.part("services")
    for path, (service, link) in sample.written_files.items():
        is_log = matches_pattern(path, LOG_NAMES) or is_inside(path, sample.policy.log_folders)
        if is_log and is_file_of_host(services.get(service, {}), path, link):
            yield path, service


def _configured_logs(sample: Sample) -> Iterator[tuple[str, str]]:
    """Yield the logs that a service's listed files name. A known log keeps its service: this one may only read it."""
    for file, version in sample.part("files").items():
        names = find_file_services(sample.policy, sample.state, file) if version.get("logs") else ()
        for name in (name for name in names if not matches_pattern(name, UNITS_THAT_LOG_COMMANDS)):
            service = sample.part("services").get(name, {})
            for path in (find_host_path(get_mounts(service), os.path.normpath(log)) for log in version["logs"]):
                is_free = path not in sample.part("logs") and may_read_log(sample.policy, path)
                if is_free and _is_owned_by_service(path, service) and _is_current_text(path, version["logs"]):
                    yield path, name


def _is_owned_by_service(path: str, service: Json) -> bool:
    """Return whether a file belongs to a service's own user. Root proves nothing, because it owns most logs."""
    user: int | None = service.get("account", {}).get("user")
    try:
        return user != 0 and os.lstat(path).st_uid == user
    except OSError:  # Nothing has been logged yet.
        return False


def _managed_logs(sample: Sample) -> Iterator[tuple[str, str]]:
    """Yield each log that a manager writes, with its service."""
    for name, service in sample.part("services").items():
        yield from ((path, name) for path in service.get("managed", {}).get("logs", ()))


def _named_logs(sample: Sample) -> Iterator[tuple[str, str]]:
    """Yield the logs that a service does not keep open, or that syslog writes for it, each with the service."""
    services = [name for name, each in sample.part("services").items() if each["kind"] in ("unit", "listed")]
    for path, name in _logs_named_after(services, sample.policy.log_folders).items():
        is_written_by_another = path in sample.written_files and "syslog" not in sample.written_files[path][0]
        if not is_written_by_another:
            yield path, name
    for name, service in sample.policy.services.items():
        yield from ((path, name) for path in expand_patterns(service.logs))


def _logs_named_after(services: Sequence[str], folders: Sequence[str]) -> dict[str, str]:
    """Return the service of each log that has its name, or is in a folder with its name. The folder takes priority."""
    by_file_name = {f"{name}.log": name for name in services}
    nested = expand_patterns(os.path.join(glob.escape(folder), "*", "*.log") for folder in folders)
    logs = {path: name for path in nested if (name := by_file_name.get(os.path.basename(path)))}
    for name in services:
        stems = [glob.escape(os.path.join(folder, name)) for folder in folders]
        patterns = [stem + ending for stem in stems for ending in (".log", "/*.log", "/*_log")]
        logs.update(dict.fromkeys(expand_patterns(patterns), name))
    for name in (name for name in services if not matches_pattern(name, UNITS_THAT_LOG_COMMANDS)):
        stems = [glob.escape(os.path.join(folder, name)) for folder in folders]
        others = set(expand_patterns(stem + ending for stem in stems for ending in OTHER_LOG_PLACES))
        logs.update({path: name for path in others - logs.keys() if _is_current_text(path, others)})
    return logs


def _is_current_text(path: str, neighbours: Collection[str]) -> bool:
    """Return whether a file is text that was written lately, and is no rotated copy of one of its neighbours."""
    rotated = ROTATION_ENDING.search(path)
    if matches_pattern(path.lower(), NOT_LOG_NAMES) or (rotated and path[: rotated.start()] in neighbours):
        return False
    with contextlib.suppress(OSError):  # It is no regular file, may hold secrets, or has just been removed.
        if os.lstat(path).st_mtime > time.time() - DETAILED_HISTORY_SECONDS:
            with open_safely(path) as file:
                return b"\0" not in file.read(HEAD_BYTES)
    return False


def list_logs(policy: Policy, state: Json) -> list[Json]:
    """Return the logs that a request may ask for, and those that the policy does not allow."""
    logs = [
        {"name": path, "service": log["service"], "is_allowed": may_read_log(policy, path), "size": log.get("size")}
        for path, log in sorted(state.get("logs", {}).items())
    ]
    if has_systemd():
        logs.insert(0, {"name": KERNEL_JOURNAL, "service": "", "is_allowed": policy.reads_journal})
    units = [name for name, service in state.get("services", {}).items() if list_journal_matches(name, service)]
    units = [name for name in units if not matches_pattern(name, UNITS_THAT_LOG_COMMANDS)]
    return logs + [{"name": JOURNAL + name, "service": name, "is_allowed": policy.reads_journal} for name in units]


def list_journal_matches(name: str, service: Json) -> list[str]:
    """Return the arguments of journalctl that select a service's entries. It has none if it does not log there."""
    if service["kind"] in ("unit", "job"):
        return [f"--unit={get_unit_name(name)}"]
    return list(service.get("managed", {}).get("journal", ()))


def may_read_log(policy: Policy, path: str) -> bool:
    return is_inside(path, policy.log_folders) or any(
        matches_pattern(path, each.logs) for each in policy.services.values()
    )
