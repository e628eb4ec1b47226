"""Reads the level of a log line from a word, a number, or the text of the line."""

import re
from bisect import bisect_right
from functools import lru_cache
from typing import Literal

from pydantic import JsonValue

from .fields import Fields, name_of, number

Level = Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]

LEVELS = (
    "severity_text", "severityText", "SeverityText", "severity", "severity.text", "levelname", "level_name", "level",
    "log.level", "loglevel", "log_level", "LogLevel", "Level", "@l", "@level", "lvl",
    "severity_number", "severityNumber", "SeverityNumber", "levelno", "PRIORITY",
)  # fmt: skip
"""The fields that may hold the level. Only the first one present counts, since `level` may mean something else."""

_WORDS: tuple[tuple[Level, tuple[str, ...]], ...] = (
    ("FATAL", ("FATAL", "FTL", "CRIT", "EMERG", "ALERT", "PANIC", "DPANIC")),
    ("ERROR", ("ERR", "SEVERE", "FAIL", "EXCEPTION")),
    ("WARN", ("WARN", "WRN")),
    ("DEBUG", ("DEBUG", "DBG", "TRACE", "FINE", "VERBOSE")),
    ("INFO", ("INF", "NOTICE")),
)
_RISING: tuple[Level, ...] = ("DEBUG", "INFO", "WARN", "ERROR", "FATAL")
# The numbers at which INFO, WARN, ERROR and FATAL begin. Syslog counts downwards, so its numbers are negated.
_PINO, _PYTHON, _OPENTELEMETRY = (30, 40, 50, 60), (20, 30, 40, 50), (9, 13, 17, 21)
_MONOLOG, _SYSLOG = (200, 300, 400, 500), (-6, -4, -3, -2)
_LOWEST_OF_PINO, _LOWEST_OF_MONOLOG = 10, 100

_BEGINNING = 160
_WORD = re.compile(
    r"\b(FATAL|CRITICAL|PANIC|ERROR|ERR|SEVERE|WARN|WARNING|INFO|NOTICE|DEBUG|TRACE|(?-i:FTL|WRN|INF|DBG))\b",
    re.IGNORECASE,
)
_KLOG = re.compile(r"([IWEF])\d{4} \d\d:\d\d:\d\d")
_FAILED = re.compile(
    r"exception|traceback|panic:|panicked at|task timed out|errortype|segfault|out of memory|bytes failed|"
    r"^caused by:|^[\w.:]+error\b",
    re.IGNORECASE,
)


def stated_level(fields: Fields) -> Level | None:
    """The level that a line's fields state; None if they have none, or a number on an unknown scale."""
    name = name_of(fields, LEVELS)
    given = fields.get(name) if name else None
    if isinstance(given, str) and not given.isdigit():
        return level_of(given) if given else None
    value = number(given)
    if value is None:
        return None
    if name.lower().endswith("number"):
        return _RISING[bisect_right(_OPENTELEMETRY, value)] if value else None
    if name == "levelno":
        return _RISING[bisect_right(_PYTHON, value)]
    if name == "PRIORITY" or "short_message" in fields:  # journald and GELF
        return _RISING[bisect_right(_SYSLOG, -value)]
    if value >= _LOWEST_OF_MONOLOG:
        return _RISING[bisect_right(_MONOLOG, value)]
    return _RISING[bisect_right(_PINO, value)] if value >= _LOWEST_OF_PINO else None


def level_in(line: str) -> Level:
    """The level that a line of text shows: by a word near its beginning, or as the report of a crash."""
    if lettered := _KLOG.match(line):
        return next(level for level in _RISING if level.startswith(lettered[1]))
    if found := _WORD.search(line[:_BEGINNING]):
        return level_of(found[1])
    return "ERROR" if _FAILED.search(line) else "INFO"


def level_of(given: JsonValue) -> Level:
    """The log level in any spelling; INFO if none is recognised."""
    return _level_named(given) if isinstance(given, str) else "INFO"


@lru_cache(maxsize=256)
def _level_named(word: str) -> Level:
    upper = word.strip().upper()
    return next((level for level, starts in _WORDS if upper.startswith(starts)), "INFO")
