"""Finds the root cause in a stack trace. Most runtimes print the root cause after the outer stack frames."""

import re
from collections.abc import Sequence

from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.meaning.exception_lines import shorten_long_urls

TRACEBACK = "Traceback (most recent call last):"
_MARK = "Caused by: "
_NEAR = 400
"""The number of characters at the start of a message that the analysis is guaranteed to read."""
_MAX_CAUSE_LENGTH = 300
_NEW_LINE = re.compile(r"\r\n?|#012|\u2028|\\n(?=\\t| {2}|Caused by|[\w.]+(?:Error|Exception)\b)")
"""A pattern for line breaks, including the escaped forms that Lambda, rsyslog and single-line loggers write."""
_CHAINED = re.compile(
    r"(?:^[ \t]*+(?:Caused by(?:: ?| )|\[cause\]: |caused by: )| ---> |^\[previous exception\] |; nested exception is )"
    r"(\S(?:(?! ---> |; nested exception is ).)*)"
    r"|^Caused by:\n(?: +\d+: .*\n(?= +\d+: ))*+ *(?:\d+: )?(\S.*)"
    r"|(?<=\n)\S{1,200}:\d+:in [`'][^'\n]*': (.*\([A-Z][\w:]*\))$",
    re.MULTILINE,
)
"""A pattern for chained causes. The last match is the innermost cause.

It covers the JVM, Node.js, Pino, .NET, Monolog, Spring, Rust and Ruby.
"""
_SUPPRESSED = re.compile(r"^([ \t]++)Suppressed: .*(?:\n\1.*)*", re.MULTILINE)
"""A pattern for a suppressed exception of the JVM with its own causes, which are not the cause of the failure."""
_REPORTED = re.compile(
    r"(?<=\n)[ \t]*+(?:(?i:fatal error)|panic|[\w.$:\\]{0,200}(?:Error|Exception)(?: \[\w+\]| \(\w+\))?): .*"
)
"""A pattern for a crash or exception that follows other output, such as the garbage collection log of Node.js."""
_WRAPPED = re.compile(r": ([a-zA-Z][^{}\"]{8,})$")
"""A pattern for the innermost error at the end of a line, as in Go, where each caller adds a prefix to an error."""
_RAISED = re.compile(r"^(?: +\| |[ \t]*+)((?=[\w.]*[A-Z.])[\w.]++(?:: .*)?)$", re.MULTILINE)
"""A pattern for the line with the exception that ends a Python traceback, however it is indented."""
_PYTHON_FRAME = re.compile(r'^([ \t|]*+)File ".*(?:\n\1 .*)*', re.MULTILINE)
"""A pattern for a Python frame with the code below it."""
_UNINDENTED = re.compile(r"^(?: +\| )?([^\s|].*)", re.MULTILINE)
_SYSLOG_ESCAPE = re.compile(r"#011(?!\d)|#012(?: +\S|Caused by|Traceback|#\d|[\w.]+(?:Error|Exception)\b)")
_FRAME = re.compile(r"^(?:\s+(?:at|from|File) |#\d+ |\t)", re.MULTILINE)


def prepend_root_cause(message: str) -> str:
    """Prepend the root cause from a message's stack trace, unless the cause already appears near the beginning."""
    if len(message) <= _NEAR or message.startswith(_MARK):
        return message
    return prepend_causes(find_innermost_exceptions(message), message)


def prepend_causes(causes: Sequence[str], message: str) -> str:
    """Prepend a line with the given causes to a message, unless they all appear near its beginning."""
    if all(cause in message[:_NEAR] for cause in causes):
        return message
    return f"{_MARK}{'; '.join(causes)}\n{message}"


def find_innermost_exceptions(trace: str) -> tuple[str, ...]:
    """Return the innermost exception of a stack trace.

    Return an empty tuple if no exception appears after the beginning of the text.

    For chained Python tracebacks, both the last and the first exception are returned, because either might explain the
    failure.
    """
    trace = shorten_long_urls(unescape_line_breaks(trace))
    if tracebacks := trace.split(TRACEBACK)[1:]:
        return tuple(dict.fromkeys(filter(None, map(_raised_in, (tracebacks[-1], tracebacks[0])))))
    if chained := _CHAINED.findall(_SUPPRESSED.sub("", trace)):
        return (_shorten_line("".join(chained[-1])),)
    if reported := _REPORTED.search(trace):
        return (_shorten_line(reported[0]),)
    first = trace.partition("\n")[0]
    wrapped = _WRAPPED.search(first[-_MAX_CAUSE_LENGTH // 2 :]) if len(first) > _MAX_CAUSE_LENGTH else None
    return (wrapped[1].strip(),) if wrapped else ()


def summarise_stack_trace(error: str) -> str:
    """Return an error's first line, joined with the last line before its stack frames.

    Return an empty string for a Python traceback.
    """
    error = shorten_long_urls(unescape_line_breaks(error)).strip()
    if TRACEBACK in error.partition("\n")[0]:
        return ""
    frame = _FRAME.search(error)
    lines = error[: frame.start() if frame else None].strip().split("\n")
    return " ".join(dict.fromkeys(map(_shorten_line, (lines[0], lines[-1]))))


def unescape_line_breaks(text: str) -> str:
    """Return a text in which the escaped line breaks and tabs of a stack trace are real ones."""
    return _NEW_LINE.sub("\n", decode_syslog_escapes(text)).replace("\n\\t", "\n\t")


def decode_syslog_escapes(text: str) -> str:
    """Restore the tabs and line breaks that rsyslog writes as `#011` and `#012`. A number such as `#0123` is kept."""
    if "#01" not in text or not _SYSLOG_ESCAPE.search(text):
        return text
    return text.replace("#011", "\t").replace("#012", "\n").replace("#015", "")


def _raised_in(traceback: str) -> str:
    without_frames = _PYTHON_FRAME.sub("", traceback)
    raised = _RAISED.search(without_frames) or _UNINDENTED.search(without_frames)
    return _shorten_line(raised[1]) if raised else ""


def _shorten_line(line: str) -> str:
    """Shorten a line at a word boundary. Cutting a secret in half would prevent it from being redacted."""
    return shorten_text(line.strip(), _MAX_CAUSE_LENGTH, "", at_word=True)
