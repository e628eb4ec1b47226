"""Finds the log lines that explain why a container fails."""

import re
from datetime import timedelta
from itertools import filterfalse, islice

from incident_commander.core.kubernetes.failing_pods import SETTLED, FailingPods
from incident_commander.core.telemetry import LAST_WORDS, LogRecord
from incident_commander.diagnosis.meaning.errors import find_stated_fault, parse_error
from incident_commander.diagnosis.words import quote_log_message

from .view import InspectedCluster

_MAX_SEARCHED_LINES = 200
"""The number of a workload's most recent log lines to search."""
_CLOCK_SLACK = timedelta(seconds=5)
"""Times that differ by no more than this count as the same moment, because clocks and log delivery are not exact."""
_LAST_RUN = timedelta(minutes=2)
"""How long before a process's last line its errors are searched. A longer period would reach into earlier runs."""
_MAX_QUOTE_CHARS = 220
"""The maximum length of an ordinary quotation, which keeps a description to a few lines."""
_MAX_CAUSE_QUOTE_CHARS = 600
"""The maximum length of a quotation that states a cause. It is longer, because the decisive part may come late."""
_ERROR = re.compile(r"error|exception|fatal|panic|denied|refused|failed|cannot|can't|unable|not found", re.IGNORECASE)
_STACK_FRAME = re.compile(r"\s*(at \S+ ?\(|File \"|Traceback |\.\.\. \d+)")
_CAUSED_BY = re.compile(r"^\s*Caused by: ", re.MULTILINE | re.IGNORECASE)


def list_recent_output(failing: FailingPods, cluster: InspectedCluster, container: str = "") -> list[LogRecord]:
    """Return the workload's logs starting shortly before these pods began to fail, newest first.

    If a container is named, the lines that are known to come from other containers are left out.
    """
    since = max(failing.pod.created, failing.since - SETTLED) - _CLOCK_SLACK
    others = [each.name for each in failing.pod.spec.every if container and each.name != container]
    prefixes = tuple(f"container {name} of " for name in others)

    def is_from_other_container(record: LogRecord) -> bool:
        return any(value.startswith(prefixes) for _, value in record.attributes)

    return list(islice(filterfalse(is_from_other_container, cluster.output(failing.app, since)), _MAX_SEARCHED_LINES))


def find_matching_line(pattern: re.Pattern[str], output: list[LogRecord]) -> str:
    """Return the latest log line that matches the pattern, or an empty string."""
    lines = (line for record in output if pattern.search(record.message) for line in record.message.splitlines())
    return next((line for line in lines if pattern.search(line)), "")


def find_exit_line(output: list[LogRecord]) -> str:
    """Return the log line that best explains why a process exited.

    Prefer a line that names a fault, then the last "Caused by", the last error and the last line. A line that
    ends with a colon is completed with the line after it.
    """
    if not output:
        return ""
    candidates = _exit_candidates(output)
    record = next((each for each in candidates if find_stated_fault(_innermost(each.message))), candidates[0])
    line = _innermost(record.message)
    return f"{line} {_line_after(record, output)}".strip() if line.endswith(":") else line


def _exit_candidates(output: list[LogRecord]) -> list[LogRecord]:
    """Return the records that may explain an exit, the most promising first."""
    marked = [record for record in output if any(name == LAST_WORDS for name, _ in record.attributes)]
    errors = [record for record in output if is_error(record) and not _STACK_FRAME.match(record.message)]
    exited_at = (marked or errors or output)[0].at
    at_exit = (record for record in output if abs(record.at - exited_at) <= _CLOCK_SLACK)
    root_causes = [record for record in at_exit if _CAUSED_BY.search(record.message)]
    return [*root_causes[:1], *marked, *errors, output[0]]


def _line_after(record: LogRecord, output: list[LogRecord]) -> str:
    for later in reversed(output[: output.index(record)]):
        if line := later.message.strip():
            return line
    return ""


def list_errors_before_exit(line: str, output: list[LogRecord]) -> list[str]:
    """Return the other errors that a process logged shortly before it exited, newest first."""
    recent = (each.message for each in output if is_error(each) and output[0].at - each.at <= _LAST_RUN)
    lines = (
        each.strip() for message in recent for each in reversed(message.splitlines()) if not _STACK_FRAME.match(each)
    )
    return [each for each in dict.fromkeys(lines) if each and each not in line and line not in each]


def is_error(record: LogRecord) -> bool:
    """Return whether a log line reports an error, judging by its level or its text."""
    return record.level in ("ERROR", "FATAL") or _ERROR.search(record.message) is not None


def classify_error_message(message: str) -> str:
    """Return the kind of error that a message states or suggests, or an empty string."""
    error = parse_error(message)
    return error.kind if error else ""


def quote_message(text: str, source: str = "") -> str:
    """Quote a message from Kubernetes, or from a container of the service `source`.

    Only the end of a long message is kept, because it usually contains the reason.
    """
    return quote_log_message(
        text if len(text) <= _MAX_QUOTE_CHARS else f"…{text[-_MAX_QUOTE_CHARS:].partition(' ')[2]}", source=source
    )


def quote_line(line: str, source: str = "") -> str:
    """Quote a line, shortening it if necessary. For a log line, `source` is the service that logged it."""
    return quote_log_message(line, _MAX_QUOTE_CHARS, source=source)


def quote_full_message(text: str, source: str = "") -> str:
    """Quote the message that states a cause, like `quote_line`. It is shortened only if longer than a paragraph."""
    return quote_log_message(text, _MAX_CAUSE_QUOTE_CHARS, source=source)


def _innermost(message: str) -> str:
    *outer, last = _CAUSED_BY.split(message)
    return (last.partition("\n")[0] if outer else last).strip()
