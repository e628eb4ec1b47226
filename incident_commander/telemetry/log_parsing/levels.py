"""Reads the level of a log line from a word, a number, or the text of the line."""

import re
from bisect import bisect_right
from functools import lru_cache
from typing import Literal

from pydantic import JsonValue

from ..fields import Fields, name_of, number
from .field_names import LEVELS, OPENTELEMETRY_NUMBERS, SYSLOG_NUMBERS

Level = Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]

_WORDS: tuple[tuple[Level, tuple[str, ...]], ...] = (
    ("FATAL", ("FATAL", "FTL", "CRIT", "EMERG", "ALERT", "PANIC", "DPANIC")),
    ("ERROR", ("ERR", "SEVERE", "FAIL", "EXCEPTION")),
    ("WARN", ("WARN", "WRN")),
    ("DEBUG", ("DEBUG", "DBG", "TRACE", "FINE", "VERBOSE", "SILLY")),
    ("INFO", ("INF", "NOTICE")),
)
_RISING: tuple[Level, ...] = ("DEBUG", "INFO", "WARN", "ERROR", "FATAL")
# The numbers at which INFO, WARN, ERROR and FATAL begin. Syslog counts downwards, so its numbers are negated.
_PINO, _PYTHON, _OPENTELEMETRY = (30, 40, 50, 60), (20, 30, 40, 50), (9, 13, 17, 21)
_MONOLOG, _GOOGLE, _SYSLOG = (200, 300, 400, 500), (200, 400, 500, 600), (-6, -4, -3, -2)
_LOWEST_OF_PINO, _LOWEST_OF_MONOLOG = 10, 100

_UNSET = ("", "default", "unknown", "unspecified", "severity_number_unspecified")
"""The values that Google Cloud, Loki and OpenTelemetry use when no level was set."""
_LETTERS: dict[str, Level] = {level[0]: level for level in _RISING}
_DECORATION = re.compile(r"\x1b\[[\d;]*m|SEVERITY_NUMBER_|^\W+")

_BEGINNING = 160
_WORD = re.compile(
    r"\b(FATAL|CRITICAL|PANIC|ERROR|ERR|SEVERE|WARN|WARNING|INFO|NOTICE|DEBUG|(?-i:TRACE|FTL|WRN|INF|DBG)"
    r"|(?<=\[)(?:trace|crit|alert|emerg)(?=\])|^(?:fail|crit)(?=: ))\b",
    re.IGNORECASE,
)
_KLOG = re.compile(r"([IWEF])\d{4} \d\d:\d\d:\d\d")
_PRIORITY = re.compile(r"<(\d{1,3})>")
_CRASH = re.compile(
    r"\s*+(?:(?P<fatal>(?:PHP )?(?i:fatal error): |panic: )"
    r"|Traceback \(most|Exception in thread |Unhandled exception|Out of memory\.|Stack overflow\."
    r"|thread '.{0,80} panicked at|memory allocation of \d|terminate called |Segmentation fault|SIG(?:SEGV|ABRT|BUS): "
    r"|\S{1,200}:\d+:in .{0,400}\([A-Z][\w:]*\)$"
    r"|(?P<exception>Caused by: |[\w.:$]{1,200}(?:Error|Exception)(?:: | \[| \(|$)))",
    re.MULTILINE,
)
"""A pattern for the first line of an exception or a crash report.

It covers Go, Node.js, PHP, Python, the JVM, .NET, Rust, C++ and Ruby.
"""
_FAILED = re.compile(
    r"exception|traceback|panic:|panicked at|task timed out|errortype|segfault|out of memory|bytes failed|"
    r"^caused by:|^[\w.:]+error\b|(?-i:[a-z]Error\b)|^killed$|\n(?:fatal )?error: ",
    re.IGNORECASE,
)
_JVM_OPTION = re.compile(r"-XX:\S+")
"""A pattern for JVM options such as -XX:+ExitOnOutOfMemoryError, which are printed at startup and are not errors."""


def stated_level(fields: Fields) -> Level | None:
    """Return the level in a line's fields. Return None if the level is missing or uses an unknown numeric scale.

    Only the first level field that is set is used. For example, if a line has a `severity` field, its `level` field may
    mean something else.
    """
    name = name_of(fields, LEVELS)
    if name and _is_unset(fields[name]):
        name = next((each for each in LEVELS if not _is_unset(fields.get(each))), "")
    given = fields.get(name) if name else None
    if isinstance(given, str) and not given.isdigit():
        return level_of(given)
    value = number(given)
    if value is None:
        return None
    if name in OPENTELEMETRY_NUMBERS:
        return _RISING[bisect_right(_OPENTELEMETRY, value)] if value else None
    if name == "levelno":
        return _RISING[bisect_right(_PYTHON, value)]
    if name in SYSLOG_NUMBERS or "short_message" in fields or "facility" in fields:  # the last two are GELF's
        return _RISING[bisect_right(_SYSLOG, -value)]
    if value >= _LOWEST_OF_MONOLOG:
        return _RISING[bisect_right(_GOOGLE if name == "severity" else _MONOLOG, value)]
    return _RISING[bisect_right(_PINO, value)] if value >= _LOWEST_OF_PINO else None


def level_in(line: str) -> Level:
    """Infer the level of a plain text line from a crash report or from a word near its beginning."""
    if crash := _CRASH.match(line):
        return "FATAL" if crash["fatal"] else "ERROR"
    if lettered := _KLOG.match(line):
        return _LETTERS[lettered[1]]
    if found := _WORD.search(line[:_BEGINNING]):
        return level_of(found[1])
    if (priority := _PRIORITY.match(line)) and int(priority[1]) % 8 <= -_SYSLOG[1]:
        return _RISING[bisect_right(_SYSLOG, -(int(priority[1]) % 8))]
    return "ERROR" if _FAILED.search(_JVM_OPTION.sub("", line)) else "INFO"


def is_crash(line: str) -> bool:
    """Return whether a line looks like the start of a runtime's crash report."""
    crash = _CRASH.match(line)
    return crash is not None and not crash["exception"]


def level_of(given: JsonValue) -> Level:
    """Normalize a log level in any spelling. Return INFO if it is not recognized."""
    return _level_named(given) if isinstance(given, str) else "INFO"


def _is_unset(given: JsonValue) -> bool:
    return given is None or (isinstance(given, str) and given.lower() in _UNSET)


@lru_cache(maxsize=256)
def _level_named(word: str) -> Level:
    upper = _DECORATION.sub("", word).strip().upper()
    if upper in _LETTERS:
        return _LETTERS[upper]
    return next((level for level, starts in _WORDS if upper.startswith(starts)), "INFO")
