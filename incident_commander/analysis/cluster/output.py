"""Finds the log lines that explain why a container fails."""

import re
from datetime import timedelta
from itertools import islice

from ...domain.telemetry import LAST_WORDS, LogRecord
from ..meaning.errors import fault_in
from ..words import quoted
from .troubles import SETTLED, Trouble
from .view import Cluster

_LINES = 200
"""The number of a workload's most recent log lines to search."""
_CLOCK_SLACK = timedelta(seconds=5)
_LAST_RUN = timedelta(minutes=2)
_MOST_QUOTED, _MOST_OF_CAUSE = 220, 600
_ERROR = re.compile(r"error|exception|fatal|panic|denied|refused|failed|cannot|can't|unable|not found", re.IGNORECASE)
_FRAME = re.compile(r"\s*(at \S+ ?\(|File \"|Traceback |\.\.\. \d+)")
_ROOT = re.compile(r"^\s*Caused by: ", re.MULTILINE | re.IGNORECASE)


def recent_output(trouble: Trouble, cluster: Cluster, container: str = "") -> list[LogRecord]:
    """Return the workload's logs starting shortly before these pods began to fail, newest first.

    If a container is named, the lines that are known to come from other containers are left out.
    """
    since = max(trouble.pod.created, trouble.since - SETTLED) - _CLOCK_SLACK
    others = tuple(f"container {e.name} of " for e in trouble.pod.spec.every if container not in ("", e.name))
    output = cluster.output(trouble.app, since)
    own = (each for each in output if not any(value.startswith(others) for _, value in each.attributes))
    return [*islice(own, _LINES)]


def line_with(pattern: re.Pattern[str], output: list[LogRecord]) -> str:
    """Return the latest log line that matches the pattern, or an empty string."""
    lines = (line for record in output if pattern.search(record.message) for line in record.message.splitlines())
    return next((line for line in lines if pattern.search(line)), "")


def last_words(output: list[LogRecord]) -> str:
    """Return the log line that best explains why a process exited.

    Prefer a line that names a fault, then the last "Caused by", the last error and the last line. A line that
    ends with a colon is completed with the line after it.
    """
    marked = [record for record in output if any(name == LAST_WORDS for name, _ in record.attributes)]
    errors = [record for record in output if is_error(record) and not _FRAME.match(record.message)]
    recent = (record for record in output if abs(record.at - (marked or errors or output)[0].at) <= _CLOCK_SLACK)
    roots = [record for record in recent if _ROOT.search(record.message)][:1]
    lines = [(_innermost(record.message), record) for record in (*roots, *marked, *errors, *output[:1])]
    if not lines:
        return ""
    line, record = next((each for each in lines if fault_in(each[0])), lines[0])
    later = (each.message.strip() for each in reversed(output[: output.index(record)]))
    return f"{line} {next(filter(None, later), '')}".strip() if line.endswith(":") else line


def errors_before(line: str, output: list[LogRecord]) -> list[str]:
    """Return the other errors that a process logged shortly before it exited, newest first."""
    recent = (each.message for each in output if is_error(each) and output[0].at - each.at <= _LAST_RUN)
    lines = (each.strip() for message in recent for each in reversed(message.splitlines()) if not _FRAME.match(each))
    return [each for each in dict.fromkeys(lines) if each and each not in line and line not in each]


def is_error(record: LogRecord) -> bool:
    """Return whether a log line reports an error, judging by its level or its text."""
    return record.level in ("ERROR", "FATAL") or _ERROR.search(record.message) is not None


def quote(text: str) -> str:
    """Quote a message from Kubernetes or a container.

    Only the end of a long message is kept, because it usually contains the reason.
    """
    return quoted(text if len(text) <= _MOST_QUOTED else f"…{text[-_MOST_QUOTED:].partition(' ')[2]}")


def quote_line(line: str) -> str:
    """Quote a log line, shortening it if necessary."""
    return quoted(line, _MOST_QUOTED)


def quote_fully(text: str) -> str:
    """Quote the message that states a cause. It is shortened only if it is longer than a paragraph."""
    return quoted(text, _MOST_OF_CAUSE)


def _innermost(message: str) -> str:
    *outer, last = _ROOT.split(message)
    return (last.partition("\n")[0] if outer else last).strip()
