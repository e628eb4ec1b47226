"""Infers the level of a plain text line from a crash report, the logger's marker, a request's status, or its words."""

import re
from typing import NamedTuple

from incident_commander.diagnosis.meaning.exception_lines import shorten_long_urls

from .access_logs import find_request_in_text
from .level_table import Level, load_level_table
from .levels import COMPLAINTS, convert_syslog_severity, normalise_level, pick_higher_level

MAX_HEADER_CHARACTERS = 160
"""A level is looked for in this much of a line. That is enough for a time, a thread, a logger and a trace ID."""
MAX_SEARCHED_CHARACTERS = 2000
"""Other words are looked for in this much of a line, because it takes time and later words are mostly data."""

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
_WORD = re.compile(r"(?<![\w/?&%])([^\W\d_]{2,16}+)\d?(?![\w/=]|\.\w)")
"""A pattern for a word that is not part of a path or a name. PostgreSQL and Apache number their debug levels."""
_BRACKET_BEFORE = re.compile(r"(?:[\[<(|] {0,8}|\[\w{0,30}:|\b(?:level|lvl|severity)[=:] ?\"?)\Z")
_CLOSING_BRACKET = re.compile(r" {0,8}[\]>)|]")
_PRIORITY = re.compile(r"<(\d{1,3})>")
_LEVEL_WORD = re.compile(r"\b(fatal|critical|panic|error|err|severe|warn|warning|info|notice|debug)\b")
_FAILED = re.compile(
    r"exception|traceback|panic:|panicked at|task timed out|errortype|segfault|out of memory|bytes failed|"
    r"(?:^|\\n)caused by:|^[\w.:]+error\b|[a-z]error\b|^killed$|\n(?:fatal )?error: "
)
_ROUTINE = re.compile(r"(?<!: )\binfo\b|\bnotice\b")  # Dovecot and BIND also log failures after `: info`


class LevelMarker(NamedTuple):
    """The level that a logger wrote in a line.

    Attributes:
        is_conclusive: False if the program logs failures with this marker too.
    """

    level: Level
    is_conclusive: bool = True


def infer_text_level(line: str, *, warns_of_trouble: bool = False) -> Level:
    """Infer the level of a plain text line.

    Args:
        warns_of_trouble: Whether words such as `refused` make a line without a level a warning. A log store is
            searched for these words, but the lines of a file are selected by their level.
    """
    if crash := _CRASH.match(line):
        return "FATAL" if crash["fatal"] else "ERROR"
    if request := find_request_in_text(line):
        # The words in a URL or a user agent say nothing about the outcome.
        marker = find_level_marker(line[: request.start])
        return pick_higher_level(marker.level, request.level) if marker else request.level
    marker = find_level_marker(line)
    if marker and marker.is_conclusive:
        return marker.level
    words = _reported_words(line)
    if marker is None and (level := _level_in_words(words)):
        return level
    is_trouble = warns_of_trouble and not _ROUTINE.search(words, 0, MAX_HEADER_CHARACTERS)
    return "WARN" if is_trouble and load_level_table().any_trouble.search(words) else "INFO"


def find_level_marker(line: str) -> LevelMarker | None:
    """Return the first level near the beginning of a line that is written as loggers write one, or None."""
    table = load_level_table()
    header = line[:MAX_HEADER_CHARACTERS].partition("\n")[0]
    if formatted := table.any_format.match(header):
        return LevelMarker(normalise_level(formatted[formatted.lastindex or 0]))
    for word in _WORD.finditer(header):
        name = word[1].upper()
        if name in table.by_name and _is_marker(word) and not _is_ignored(word):
            is_dovecots = name == "INFO" and header.endswith(": ", 0, word.start())
            return LevelMarker(table.by_name[name], is_conclusive=name not in table.inconclusive and not is_dovecots)
    if priority := _PRIORITY.match(header):
        level = convert_syslog_severity(int(priority[1]) % 8)
        return LevelMarker(level) if level in COMPLAINTS else None  # Syslog gives a routine priority to any output.
    return None


def is_crash(line: str) -> bool:
    """Return whether a line looks like the start of a runtime's crash report."""
    crash = _CRASH.match(line)
    return crash is not None and not crash["exception"]


def _is_marker(word: re.Match[str]) -> bool:
    """Return whether the name of a level stands out, as in `ERROR`, `[error]` and `error:`."""
    before, after = word.string[: word.start()], word.string[word.end() :]
    if word[1].isupper():
        return True
    if opening := _BRACKET_BEFORE.search(before):
        is_field = opening[0][0].isalpha()
        return is_field or _CLOSING_BRACKET.match(after) is not None
    if word[1].upper() in load_level_table().ambiguous or before.endswith((".", "-")):
        return False
    return after.startswith((":", "\t"))


def _is_ignored(word: re.Match[str]) -> bool:
    """Return whether a word is part of the data in a line, such as a query."""
    if word.start() == 0 and not word.string.startswith(":", word.end()):
        return False
    parts = load_level_table().any_ignored.finditer(word.string.lower())
    return any(part.start() <= word.start() < part.end() for part in parts)


def _reported_words(line: str) -> str:
    """Return a line in lower case, without its URLs, queries and empty counters."""
    searched = shorten_long_urls(line)[:MAX_SEARCHED_CHARACTERS].lower()  # This is faster than ignoring case.
    return load_level_table().any_ignored.sub("_", searched)


def _level_in_words(words: str) -> Level | None:
    if found := _LEVEL_WORD.search(words, 0, MAX_HEADER_CHARACTERS):
        level = normalise_level(found[1])
        return None if level == "INFO" else level
    return "ERROR" if _FAILED.search(words) or load_level_table().any_failure.search(words) else None
