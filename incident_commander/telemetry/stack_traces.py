"""Finds the root cause in a stack trace, which most runtimes print after all the frames."""

import re

_MARK = "Caused by: "
_NEAR = 400
"""The analysis reads at least this many characters of a message."""
_MOST_OF_A_CAUSE = 300
_CHAINED = re.compile(r"(?:^Caused by: ?|^ *\[cause\]: |^ *caused by: | ---> )(\S(?:(?! ---> ).)*)", re.MULTILINE)
"""The JVM (whose suppressed exceptions are indented), Node.js, Pino and .NET. The last one is the innermost."""
_TRACEBACK = "Traceback (most recent call last):"
_RAISED = re.compile(r"^\S.*", re.MULTILINE)


def cause_first(message: str) -> str:
    """The message with the root cause of its stack trace as its first line, unless that is near the beginning."""
    if len(message) <= _NEAR or message.startswith(_MARK):
        return message
    causes = root_causes(message)
    if all(cause in message[:_NEAR] for cause in causes):
        return message
    return f"{_MARK}{'; '.join(causes)}\n{message}"


def root_causes(trace: str) -> tuple[str, ...]:
    """The innermost exception of a stack trace; empty if the text has none after its first line.

    Of chained Python tracebacks, both the last and the first exception are returned, since either may be the one that
    explains the failure.
    """
    tracebacks = trace.split(_TRACEBACK)[1:]
    if tracebacks:
        raised = (_RAISED.search(each) for each in (tracebacks[-1], tracebacks[0]))
        return tuple(dict.fromkeys(shortened(found[0]) for found in raised if found))
    return tuple(shortened(cause) for cause in _CHAINED.findall(trace)[-1:])


def shortened(line: str) -> str:
    """The beginning of a line, cut between words, because half of a secret would not be recognised and redacted."""
    line = line.strip()
    return line if len(line) <= _MOST_OF_A_CAUSE else line[:_MOST_OF_A_CAUSE].rpartition(" ")[0]
