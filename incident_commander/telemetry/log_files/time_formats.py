"""Compiles the formats of timestamps, both the built-in ones and those of the topology file, to regular expressions."""

import re
from functools import cache
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator, Field

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

from .time_zones import ZONE_PATTERN


class _CalendarNames(Value):
    months: Annotated[tuple[tuple[str, ...], ...], Field(min_length=12, max_length=12)]
    weekdays: frozenset[str]
    am: frozenset[str]
    pm: frozenset[str]


def _comparable(name: str) -> str:
    """Return a name in the same form however it is capitalised and spaced. Turkish has a capital I with a dot."""
    return "".join(name.replace("İ", "i").casefold().split())


_NAMES = load_toml(Path(__file__).with_name("calendar_names.toml"), _CalendarNames)
_MONTHS = {_comparable(name): number for number, names in enumerate(_NAMES.months, 1) for name in names}
_WEEKDAYS = frozenset(map(_comparable, _NAMES.weekdays))
_AFTERNOON = frozenset(map(_comparable, _NAMES.pm))


def _periods_pattern() -> str:
    """Return a pattern for AM, PM and their translations. Those that are also ordinary words must be in capitals."""
    names = _NAMES.am | _NAMES.pm
    words = {name for name in names if name.isascii() and name.isalpha()} - {"am", "pm"}
    spellings = sorted((names - words) | {name.upper() for name in names}, key=lambda name: (-len(name), name))
    return "|".join(r"\s".join(map(re.escape, name.split())) for name in spellings)


_PERIODS = _periods_pattern()
_EARLY_PERIOD = r"(?:(?P<early_period>[上下]午|午[前後]|오[전후])\s?)?"  # East Asian languages put it before the time
_PERIOD = rf"(?:\s?(?P<period>{_PERIODS})(?!\w))?"
# Go repeats the offset as a name, and Java and JavaScript add the name in brackets.
_REPEATED_ZONE = r"(?:(?<=\d{4}) " + ZONE_PATTERN + r"|\[\w{2,12}/[\w/+-]{2,40}\]| \([\w ]{2,40} Time\))?"
_ZONE = rf"(?:\s?(?P<zone>{ZONE_PATTERN}){_REPEATED_ZONE})?"
_SECOND = r"(?P<second>[0-6]\d)(?:(?:[.,]|:(?=\d{3}\b))(?P<fraction>\d{1,9}))?"
_HOUR = r"(?P<hour>[01]?\d|2[0-3])"
_MINUTE = r"(?P<minute>[0-5]\d)"
_YEAR = r"(?P<year>(?:19|20|21)\d\d)"
_MONTH_NAME = r"(?P<month_name>[^\W\d_]{2,12}|\d\d?[月월])\.?"
_WEEKDAY = r"(?P<weekday>[^\W\d_]{2,12})\.?"
_SPACE = r"[.,]?\s{1,4}"
_SEPARATOR = r"""(?:[T_@-]|::?|"?[,;|]"?|[.,]?\s{1,4}(?:(?:[-|@]|at|um|à|klo|kl\.|\u0433\.,?)\s)?|\] ?\[)"""

_DIRECTIVES = {
    "Y": _YEAR,
    "y": r"(?P<year>\d\d)",
    "m": r"(?P<month>1[0-2]|0?[1-9])",
    "d": r"(?P<day>[12]\d|3[01]|0?[1-9])",
    "e": r" ?(?P<day>[12]\d|3[01]|0?[1-9])",
    "j": r"(?P<day_of_year>[0-3]\d\d)",
    "b": _MONTH_NAME,
    "B": _MONTH_NAME,
    "a": _WEEKDAY,
    "A": _WEEKDAY,
    "H": _HOUR,
    "I": _HOUR,
    "M": _MINUTE,
    "S": _SECOND,
    "f": r"(?P<late_fraction>\d{1,9})",
    "p": rf"(?P<period>{_PERIODS})",
    "z": rf"(?P<zone>{ZONE_PATTERN})",
    "Z": rf"(?P<zone>{ZONE_PATTERN})",
    "F": _YEAR + r"[-/.](?P<month>\d\d?)[-/.](?P<day>\d\d?)",
    "T": f"{_HOUR}:{_MINUTE}:{_SECOND}",
    # The following accept more than they do in strftime.
    "R": rf"{_HOUR}:{_MINUTE}(?![:.]?\d){_PERIOD}",
    "X": f"{_EARLY_PERIOD}{_HOUR}:{_MINUTE}:{_SECOND}{_PERIOD}{_ZONE}",  # any time of day
    "x": r"(?P<numeric_date>\d\d?(?:[-/]|\. ?)\d\d?(?:[-/]|\. ?)(?:20)?\d\d|\d\d[-/.]\d\d)",  # in any order
    "t": _SEPARATOR,  # anything that may come between a date and a time
    "s": r"(?P<epoch>[12]\d{9}(?:\.\d{1,9}|(?:\d{3}){0,3}))\b",  # in seconds or a smaller unit
    "Q": r"(?P<hexadecimal_epoch>[5-7][\da-f]{7})\.[\da-f]{5,8} 0x[\da-f]{1,16}",  # followed by a thread
    "%": "%",
}
_FIXED_WIDTH = {"m": r"(?P<month>\d\d)", "d": r"(?P<day>\d\d)", "H": r"(?P<hour>\d\d)"}
"""The patterns of numbers that touch another number, and so need their leading zero."""
_PARTS = re.compile(r"%.?| +|.", re.DOTALL)


@cache
def compile_time_format(time_format: str) -> re.Pattern[str]:
    """Return the regular expression for a format in the notation of strftime. Raises ValueError if it is invalid."""
    parts = _PARTS.findall(time_format)
    neighbours = zip(["", *parts], parts, [*parts[1:], ""], strict=False)
    pattern = "".join(_pattern_of(*each) for each in neighbours)
    late_zone = _ZONE.replace("<zone>", "<late_zone>")
    try:
        expression = re.compile(rf"(?<!\d)(?<!\d[-/.]){pattern}(?!\d){late_zone}")
    except re.error:
        raise ValueError(f"{time_format!r} has the same part of a time twice; remove one of them") from None
    parts_found = expression.groupindex.keys()
    if not ({"hour", "minute"} <= parts_found or {"epoch", "hexadecimal_epoch"} & parts_found):
        raise ValueError(f"{time_format!r} has no time of day; write a format such as '%d.%m.%Y %H:%M:%S'")
    if ("day" in parts_found) != bool({"month", "month_name"} & parts_found):
        raise ValueError(f"{time_format!r} has only a part of a date; give both the month and the day")
    return expression


def _pattern_of(before: str, part: str, after: str) -> str:
    if part.isspace():
        return _SPACE
    if not part.startswith("%"):
        return re.escape(part)
    letter = part[1:]
    if letter not in _DIRECTIVES:
        raise ValueError(f"{part!r} is not a known directive; use those of strftime, such as %Y, %m, %d, %H, %M and %S")
    touches_number = not {before, after}.isdisjoint(("%Y", "%y", "%m", "%d", "%M"))
    return _FIXED_WIDTH[letter] if touches_number and letter in _FIXED_WIDTH else _DIRECTIVES[letter]


def _valid(time_format: str) -> str:
    compile_time_format(time_format)
    return time_format


TimeFormat = Annotated[str, Field(max_length=200), AfterValidator(_valid)]


class KnownFormat(Value):
    """A format of timestamps, with the programs that write it and an example."""

    format: TimeFormat
    programs: str
    example: str


class _Table(Value):
    formats: tuple[KnownFormat, ...]


@cache
def load_time_formats() -> tuple[KnownFormat, ...]:
    """Return the built-in formats, in order of preference. They are compiled on first use, which takes a moment."""
    return load_toml(Path(__file__).with_name("time_formats.toml"), _Table).formats


def parse_month_name(name: str) -> int | None:
    """Return the number of a month from its name in any known language."""
    return _MONTHS.get(_comparable(name))


def is_weekday(name: str) -> bool:
    """Return whether a word is the name of a weekday in any known language."""
    return _comparable(name) in _WEEKDAYS


def is_afternoon(period: str) -> bool:
    """Return whether a word means PM rather than AM."""
    return _comparable(period) in _AFTERNOON
