"""Reads the level that a log line states in a field, as a word or as a number."""

import re
from bisect import bisect_right
from functools import lru_cache

from pydantic import JsonValue

from ..fields import Fields, coerce_number
from .field_names import LEVELS, OPENTELEMETRY_NUMBERS, SYSLOG_NUMBERS
from .level_table import Level, load_level_table

__all__ = [
    "COMPLAINTS",
    "Level",
    "convert_syslog_severity",
    "normalise_level",
    "pick_higher_level",
    "read_stated_level",
]

COMPLAINTS = frozenset(("WARN", "ERROR", "FATAL"))
"""The levels of the lines that report a problem."""

_RISING: tuple[Level, ...] = ("DEBUG", "INFO", "WARN", "ERROR", "FATAL")
# The numbers at which INFO, WARN, ERROR and FATAL begin. Syslog counts downwards, so its numbers are negated.
_PINO = (30, 40, 50, 60)
_PYTHON = (20, 30, 40, 50)
_OPENTELEMETRY = (9, 13, 17, 21)
_MONOLOG = (200, 300, 400, 500)
_GOOGLE = (200, 400, 500, 600)
_LOG4J = (20_000, 30_000, 40_000, 50_000)
_SYSLOG = (-6, -4, -3, -2)
_SCALES_BY_LOWEST_NUMBER = ((5000, _LOG4J), (100, _MONOLOG), (10, _PINO))

_UNSET = ("", "default", "unknown", "unspecified", "severity_number_unspecified")
"""The values that Google Cloud, Loki and OpenTelemetry use when no level was set."""
_SYSLOG_SCALE_FIELDS = ("short_message", "facility", "EnvVersion")
"""The fields of GELF and MozLog, whose levels are syslog's numbers."""
_DECORATION = re.compile(r"\x1b\[[\d;]*m|SEVERITY_NUMBER_|^\W+")
_LETTERS = re.compile(r"[^\W\d_]*")
_MIN_PREFIX_CHARACTERS = 3
"""A name of this length also stands for longer words, as `ERR` does for `ERRORS`. A single letter does not."""


def read_stated_level(fields: Fields) -> Level | None:
    """Return the level in a line's fields. Return None if the level is missing or uses an unknown numeric scale.

    Only the first level field that is set is used. For example, if a line has a `severity` field, its `level` field may
    mean something else.
    """
    name = next((each for each in LEVELS if each in fields and not _is_unset(fields[each])), None)
    if name is None:
        is_mongodb = "s" in fields and "ctx" in fields
        return normalise_level(fields["s"]) if is_mongodb else None
    given = fields[name]
    if isinstance(given, str) and not given.isdigit():
        return normalise_level(given)
    value = coerce_number(given)
    return None if value is None else _numeric_level(name, value, fields)


def normalise_level(given: JsonValue) -> Level:
    """Normalize a log level in any spelling. Return INFO if it is not recognized."""
    return _level_named(given) if isinstance(given, str) else "INFO"


def convert_syslog_severity(severity: float) -> Level:
    """Return the level for one of syslog's severities, from 0 to 7."""
    return _RISING[bisect_right(_SYSLOG, -severity)]


def pick_higher_level(first: Level, second: Level) -> Level:
    """Return the higher of two levels."""
    return max(first, second, key=_RISING.index)


def _numeric_level(name: str, value: float, fields: Fields) -> Level | None:
    if name in OPENTELEMETRY_NUMBERS:
        return _RISING[bisect_right(_OPENTELEMETRY, value)] if value else None
    if name == "levelno":
        return _RISING[bisect_right(_PYTHON, value)]
    if name in SYSLOG_NUMBERS or any(each in fields for each in _SYSLOG_SCALE_FIELDS):
        return convert_syslog_severity(value)
    scale = next((scale for lowest, scale in _SCALES_BY_LOWEST_NUMBER if value >= lowest), None)
    if scale == _MONOLOG and name == "severity":
        scale = _GOOGLE
    return _RISING[bisect_right(scale, value)] if scale else None


def _is_unset(given: JsonValue) -> bool:
    return given is None or (isinstance(given, str) and given.lower() in _UNSET)


@lru_cache(maxsize=256)
def _level_named(written: str) -> Level:
    levels = load_level_table().by_field_value
    letters = _LETTERS.match(_DECORATION.sub("", written).strip().upper())
    word = letters[0] if letters else ""
    if word in levels:
        return levels[word]
    prefixes = (name for name in levels if len(name) >= _MIN_PREFIX_CHARACTERS and word.startswith(name))
    return levels[next(prefixes, "INFO")]
