"""Finds the timestamp of a log line, in its text or in its fields, and tells it apart from times that are only data."""

import re
from collections.abc import Iterator
from datetime import UTC
from functools import cache, lru_cache
from typing import NamedTuple

from ..fields import Fields, coerce_text, parse_unix_seconds
from ..log_parsing.field_names import LOG_TIMES
from .dates import TimeStyle, compute_unix_time, get_written_zone
from .time_formats import compile_time_format, load_time_formats

MAX_SEARCHED_CHARACTERS = 1000  # at the beginning of a line; logfmt may have its time after a long message
MAX_HEADER_CHARACTERS = 160  # before a timestamp; enough for a level, a thread and a logger
MAX_CANDIDATES = 8  # the places in a line at which the formats are tried, so that a hostile line costs little
MIN_EPOCH_SECONDS = 1e9  # the year 2001; a smaller number in a time field is a duration

_LEVEL = r"(?i:trace|debug|info|notice|warn(?:ing)?|error|severe|crit(?:ical)?|fatal)"
_HEADER_PARTS = (
    r"[^\w\s\[(<'\"]",  # punctuation
    r" {1,12}",
    r"\[[^\]]{0,80}\]|\([^)]{0,80}\)|<[^>]{0,80}>",  # a program, a thread or a priority, as in [GIN] or <11>
    r"\d{1,10}\b",  # a process
    rf"{_LEVEL}\b(?::[\w.]{{1,80}}:| REPORT)?",  # as in ERROR:shop.cart: of Python, and =ERROR REPORT==== of Erlang
    r"[A-Z]\b|[IWEF]$",  # the level of Ruby and klog, or the role of Redis
    r"^[\w.-]{1,80} {1,40}\|",  # a container of Docker Compose
    r"^[a-z]{1,20}$",  # the prefix of a Go logger, as in etcd's raft2024/03/07
    r"Time:",  # MinIO, and the slow query log of MySQL
)
_HEADER = re.compile(rf"(?:{'|'.join(_HEADER_PARTS)})*+[<(\"]?")
_KEY = re.compile(r'([\w.@-]{1,40})(?:="?|": ?"?|=audit\()$')
_STACK_TRACE = re.compile(r"\t| {3}| {1,2}(?![A-Z]{4}|\d+[: ])|Caused by|[\w.$]{0,200}(?:Error|Exception)\b")
_HINT = re.compile(r"\d[:.-]\d\d[:.-]\d\d|\d:\d\d|\d{6}|0x")
"""A pattern for something that every built-in format has. It rules out most lines without a timestamp quickly."""
_WORD_START = r"(?:(?<![^\W_])|(?<=^[IWEF])|(?<=[a-z])(?=\d{4}/))"  # klog and Go put no space before a date

_TIME_FIELDS = (*LOG_TIMES, "t.$date")
_TIME_WORDS = frozenset(("t", "ts", "time", "timestamp", "date", "datetime", "dt", "when", "utc", "created", "logged"))
_QUALIFIERS = frozenset((
    "at", "edge", "epoch", "event", "gmt", "iso", "line", "local", "log", "micros", "millis", "ms", "nano", "nanos",
    "ns", "received", "record", "request", "sec", "seconds", "stamp", "start", "unix", "us", "written",
))  # fmt: skip
"""The words that may accompany a time word in the name of a line's own time, as in `StartUTC` or `event_time`."""


class Timestamp(NamedTuple):
    """The timestamp of a line.

    Attributes:
        at: The time in Unix seconds.
        zone: The zone as it is written, or an empty string.
        has_numeric_date: Whether the order of the date had to be decided, as for 03/07/24.
        start: The position in the line at which the timestamp begins. For a field, it is 0, as is `end`.
    """

    at: float
    zone: str = ""
    has_numeric_date: bool = False
    start: int = 0
    end: int = 0


def find_text_timestamp(line: str, near: float, style: TimeStyle) -> Timestamp | None:
    """Return the timestamp in a line's text. `near` is the end of the window in Unix seconds."""
    if stated := _in_stated_format(line, near, style):
        return stated
    if usual := _convert_match(_expressions()[0].match(line), near, style):  # most lines begin with ISO 8601
        return usual
    if _STACK_TRACE.match(line) or not _HINT.search(line, 0, MAX_SEARCHED_CHARACTERS):
        return None
    for candidate in _candidates(line):
        is_own_time = style.is_anywhere or _may_precede(line[: candidate.start()])
        if is_own_time and (found := _timestamp_at(candidate, near, style)):
            return found
    return None


def find_field_timestamp(line: str, fields: Fields, near: float, style: TimeStyle) -> Timestamp | None:
    """Return the timestamp of a JSON line. `fields` are its fields, flattened to dotted names."""
    if stated := _in_stated_format(line, near, style):
        return stated
    for name, value in _time_values(fields):
        zone = UTC if {"utc", "gmt"} & set(_words(name)) else style.zone
        if found := _of_value(value, near, style._replace(zone=zone)):
            return found
    return find_text_timestamp(line, near, style) if style.is_anywhere else None


def _time_values(fields: Fields) -> Iterator[tuple[str, str]]:
    """Yield the names and values of the fields that may have a line's time, with the most likely first."""
    if "date" in fields and "time" in fields:
        yield "time", f"{coerce_text(fields['date'])} {coerce_text(fields['time'])}"
    yield from ((name, coerce_text(fields[name])) for name in _TIME_FIELDS if name in fields)
    yield from ((name, coerce_text(value)) for name, value in fields.items() if _is_time_key(name))


def _of_value(value: str, near: float, style: TimeStyle) -> Timestamp | None:
    if (candidate := _any_format().match(value)) and (found := _timestamp_at(candidate, near, style)):
        return found._replace(end=0)
    is_number = value.replace(".", "", 1).replace("e+", "", 1).isdigit()
    at = parse_unix_seconds(value) if is_number else None
    return Timestamp(at, "UTC") if at and at >= MIN_EPOCH_SECONDS else None


def _in_stated_format(line: str, near: float, style: TimeStyle) -> Timestamp | None:
    if not style.format or _STACK_TRACE.match(line):
        return None
    return _convert_match(compile_time_format(style.format).search(line, 0, MAX_SEARCHED_CHARACTERS), near, style)


def _candidates(line: str) -> Iterator[re.Match[str]]:
    """Yield the first places in a line at which any built-in format matches."""
    start = 0
    for _ in range(MAX_CANDIDATES):
        found = _any_format().search(line, start, MAX_SEARCHED_CHARACTERS)
        if found is None:
            return
        yield found
        start = found.start() + 1


@cache
def _any_format() -> re.Pattern[str]:
    """Return a pattern for all built-in formats. Each ends in an empty group, which shows that it matched."""
    unnamed = (re.sub(r"\?P<\w+>", "?:", expression.pattern) + "()" for expression in _expressions())
    # Looking ahead for a digit saves trying every format at each word of a sentence.
    return re.compile(rf"{_WORD_START}(?=\w\D{{0,28}}\d)(?:{'|'.join(unnamed)})")


@cache
def _expressions() -> tuple[re.Pattern[str], ...]:
    return tuple(compile_time_format(known.format) for known in load_time_formats())


def _timestamp_at(candidate: re.Match[str], near: float, style: TimeStyle) -> Timestamp | None:
    """Return the first valid time that a format finds at a match of `_any_format`."""
    first_format = (candidate.lastindex or 1) - 1
    for expression in _expressions()[first_format:]:
        if found := _convert_match(expression.match(candidate.string, candidate.start()), near, style):
            return found
    return None


def _convert_match(match: re.Match[str] | None, near: float, style: TimeStyle) -> Timestamp | None:
    if match is None or (at := compute_unix_time(match, near, style)) is None:
        return None
    return Timestamp(at, get_written_zone(match), "numeric_date" in match.re.groupindex, *match.span())


def _may_precede(lead: str) -> bool:
    """Return whether a time after this text is the line's own. Any other is data, such as a value in a query."""
    if lead.endswith("["):  # as in an access log
        return True
    if key := _KEY.search(lead, max(0, len(lead) - MAX_HEADER_CHARACTERS // 3)):
        return _is_time_key(key[1]) or key[0].endswith("audit(")
    return len(lead) <= MAX_HEADER_CHARACTERS and _HEADER.fullmatch(lead) is not None


def _is_time_key(name: str) -> bool:
    words = set(_words(name))
    return bool(words & _TIME_WORDS) and words <= _TIME_WORDS | _QUALIFIERS


@lru_cache(maxsize=1024)
def _words(name: str) -> tuple[str, ...]:
    return tuple(word.lower() for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name[:MAX_HEADER_CHARACTERS]))
