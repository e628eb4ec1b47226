"""Finds the root cause in a stack trace. Most runtimes print the root cause after the outer stack frames."""

import re
from collections.abc import Sequence

_MARK = "Caused by: "
_NEAR = 400
"""The number of characters at the start of a message that the analysis is guaranteed to read."""
_MOST_OF_A_CAUSE = 300
_NEW_LINE = re.compile(r"\r\n?|#012|\u2028|\\n(?=\\t| {2}|Caused by|[\w.]+(?:Error|Exception)\b)")
"""A pattern for line breaks, including the escaped forms that Lambda, rsyslog and single-line loggers write."""
_CHAINED = re.compile(
    r"(?:^Caused by(?:: ?| )|^ *\[cause\]: |^ *caused by: | ---> |^\[previous exception\] |; nested exception is )"
    r"(\S(?:(?! ---> |; nested exception is ).)*)"
    r"|^Caused by:\n(?: +\d+: .*\n(?= +\d+: ))*+ *(?:\d+: )?(\S.*)"
    r"|(?<=\n)\S{1,200}:\d+:in [`'][^'\n]*': (.*\([A-Z][\w:]*\))$",
    re.MULTILINE,
)
"""A pattern for chained causes. The last match is the innermost cause.

It covers the JVM, Node.js, Pino, .NET, Monolog, Spring, Rust and Ruby. The JVM's suppressed exceptions are not causes,
and are distinguished by their indentation.
"""
_REPORTED = re.compile(r"(?<=\n)(?:(?i:fatal error)|panic|[\w.$]{0,200}(?:Error|Exception)(?: \[\w+\])?): .*")
"""A pattern for a crash or exception that follows other output, such as the garbage collection log of Node.js."""
_WRAPPED = re.compile(r": ([a-zA-Z][^{}\"]{8,})$")
"""A pattern for the innermost error at the end of a line, as in Go, where each caller adds a prefix to an error."""
_TRACEBACK = "Traceback (most recent call last):"
_RAISED = re.compile(r"^(?: +\| )?([^\s|].*)", re.MULTILINE)
_FRAME = re.compile(r"^(?:\s+(?:at|from|File) |#\d+ |\t)", re.MULTILINE)


def cause_first(message: str) -> str:
    """Prepend the root cause from a message's stack trace, unless the cause already appears near the beginning."""
    if len(message) <= _NEAR or message.startswith(_MARK):
        return message
    return led_by(root_causes(message), message)


def led_by(causes: Sequence[str], message: str) -> str:
    """Prepend a line with the given causes to a message, unless they all appear near its beginning."""
    if all(cause in message[:_NEAR] for cause in causes):
        return message
    return f"{_MARK}{'; '.join(causes)}\n{message}"


def root_causes(trace: str) -> tuple[str, ...]:
    """Return the innermost exception of a stack trace.

    Return an empty tuple if no exception appears after the beginning of the text.

    For chained Python tracebacks, both the last and the first exception are returned, because either might explain the
    failure.
    """
    trace = _NEW_LINE.sub("\n", trace)
    tracebacks = trace.split(_TRACEBACK)[1:]
    if tracebacks:
        raised = (_RAISED.search(each) for each in (tracebacks[-1], tracebacks[0]))
        return tuple(dict.fromkeys(_shortened(found[1]) for found in raised if found))
    if chained := _CHAINED.findall(trace):
        return (_shortened("".join(chained[-1])),)
    if reported := _REPORTED.search(trace):
        return (_shortened(reported[0]),)
    first = trace.partition("\n")[0]
    wrapped = _WRAPPED.search(first[-_MOST_OF_A_CAUSE // 2 :]) if len(first) > _MOST_OF_A_CAUSE else None
    return (wrapped[1].strip(),) if wrapped else ()


def summary(error: str) -> str:
    """Return an error's first line, joined with the last line before its stack frames.

    Return an empty string for a Python traceback.
    """
    error = _NEW_LINE.sub("\n", error).strip()
    if _TRACEBACK in error.partition("\n")[0]:
        return ""
    frame = _FRAME.search(error)
    lines = error[: frame.start() if frame else None].strip().split("\n")
    return " ".join(dict.fromkeys(map(_shortened, (lines[0], lines[-1]))))


def _shortened(line: str) -> str:
    """Shorten a line at a word boundary. Cutting a secret in half would prevent it from being redacted."""
    line = line.strip()
    return line if len(line) <= _MOST_OF_A_CAUSE else line[:_MOST_OF_A_CAUSE].rpartition(" ")[0]
