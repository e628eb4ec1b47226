"""Finds the log lines that explain why a container fails."""

import re
from datetime import timedelta

from ...domain.telemetry import LAST_WORDS, LogRecord
from ..facts.errors import fault_in
from ..words import quoted
from .troubles import SETTLED, Trouble
from .view import Cluster

_LINES = 200
"""The number of a workload's most recent log lines to search."""
_CLOCK_SLACK = timedelta(seconds=5)
_MOST_QUOTED = 220
_ERROR = re.compile(r"error|exception|fatal|panic|denied|refused|failed|cannot|can't|unable|not found", re.IGNORECASE)
_FRAME = re.compile(r"\s*(at \S+ ?\(|File \"|Traceback |\.\.\. \d+)")
_ROOT = re.compile(r"^\s*Caused by: ", re.MULTILINE)


def recent_output(trouble: Trouble, cluster: Cluster) -> list[LogRecord]:
    """Return the workload's logs starting shortly before these pods began to fail, newest first."""
    since = max(trouble.pod.created, trouble.since - SETTLED) - _CLOCK_SLACK
    return cluster.output(trouble.app, since)[:_LINES]


def line_with(pattern: re.Pattern[str], output: list[LogRecord]) -> str:
    """Return the latest log line that matches the pattern, or an empty string."""
    lines = (line for record in output if pattern.search(record.message) for line in record.message.splitlines())
    return next((line for line in lines if pattern.search(line)), "")


def last_words(output: list[LogRecord]) -> str:
    """Return the log line that best explains why a process exited.

    Prefer a line that names a fault, then the last error, then the last line.
    """
    marked = [record for record in output if any(name == LAST_WORDS for name, _ in record.attributes)]
    errors = [record for record in output if is_error(record) and not _FRAME.match(record.message)]
    lines = [_ROOT.split(record.message)[-1].strip() for record in (*marked, *errors, *output[:1])]
    return next((line for line in lines if fault_in(line)), lines[0] if lines else "")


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
