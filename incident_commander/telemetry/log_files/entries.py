"""Joins the lines that belong together, such as a message and its stack trace, and samples the entries."""

import math
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.meaning.exception_lines import is_exception_line

from ..log_parsing.access_logs import find_request_in_text
from ..log_parsing.continuations import CONTINUATION, is_header_of
from ..log_parsing.levels import COMPLAINTS, Level
from ..log_parsing.long_lines import shorten_log_text
from ..log_parsing.records import parse_line_fields
from ..log_parsing.stack_traces import TRACEBACK, decode_syslog_escapes
from ..log_parsing.text_levels import find_level_marker
from .line_levels import find_line_level
from .lines import MAX_ENTRY_LENGTH, ParsedLine

MAX_ENTRY_SECONDS = 2
"""The lines of an entry are written at once, but a collector may stamp them this far apart."""

_GO_CALL = re.compile(r"created by |[\w./*()\[\]-]++(?:\{.*|, .*)?(?<=\))$")
"""A pattern for the functions in a Go stack trace, which are not indented."""


class LogEntry(NamedTuple):
    """One or more lines that belong together. `at` is in Unix seconds."""

    at: float
    level: Level
    text: str


@dataclass(slots=True)
class _OpenEntry:
    """An entry that may get further lines."""

    at: float
    level: Level
    program: str
    texts: list[str] = field(default_factory=list)
    is_in_traceback: bool = False
    is_in_goroutine: bool = False

    def add(self, text: str) -> None:
        self.texts.append(text)
        self.is_in_traceback = text.startswith(TRACEBACK) or (self.is_in_traceback and text[0].isspace())
        self.is_in_goroutine = self.is_in_goroutine or text.startswith("goroutine ")


def group_log_entries(lines: Iterable[ParsedLine], start: float, end: float) -> Iterator[LogEntry]:
    """Yield the entries from `start` until before `end`. Lines before the first timestamp are ignored."""
    for entry in _group_lines(lines):
        if start <= entry.at < end:
            text = shorten_log_text("\n".join(entry.texts), MAX_ENTRY_LENGTH)
            has_prefix = entry.program and not parse_line_fields(text)
            yield LogEntry(entry.at, entry.level, f"{entry.program}: {text}" if has_prefix else text)


def sample(entries: list[LogEntry], most: int) -> list[LogEntry]:
    """Return at most `most` entries, keeping the proportions over time and the first entry of each rare message."""
    if len(entries) <= most:
        return entries
    similar = group_by(sorted(entries), lambda entry: re.sub(r"\d\w*", "", entry.text[:200]))
    rare = {group[0] for group in sorted(similar.values(), key=len)[: most // 5]}
    even = [entry for group in similar.values() for entry in group][:: math.ceil(len(entries) / (most - len(rare)))]
    return [*even, *sorted(rare.difference(even))]


def sample_log_entries(
    entries: list[LogEntry], most: int, is_match: Callable[[LogEntry], bool] | None
) -> tuple[list[LogEntry], bool]:
    """Return a sample, and whether it lacks entries that are wanted. Without a search, all entries are wanted.

    The matches of a search have a limit of their own, so that the other entries cannot displace them.
    """
    if is_match is None or len(entries) <= most:
        return sample(entries, most), len(entries) > most
    matching: list[LogEntry] = []
    others: list[LogEntry] = []
    for entry in entries:
        (matching if is_match(entry) else others).append(entry)
    return [*sample(matching, most), *sample(others, most)], len(matching) > most


def _group_lines(lines: Iterable[ParsedLine]) -> Iterator[_OpenEntry]:
    entry = _OpenEntry(-math.inf, "INFO", "")
    for written in (each for each in lines if each.text):
        line = _unescape_line(written)
        if not line.text.strip():
            continue
        if len(entry.texts) == 1 and _may_continue(entry, line) and is_header_of(entry.texts[0], line.text):
            entry.texts[0] += f" {line.text.strip()}"
            entry.level = find_line_level(line._replace(text=entry.texts[0]))
            continue
        if not _continues(entry, line):
            yield entry
            entry = _OpenEntry(line.at or entry.at, find_line_level(line), line.program)
        entry.add(line.text)
    yield entry


def _unescape_line(line: ParsedLine) -> ParsedLine:
    """Restore the tabs and line breaks that syslog escaped. In JSON, they are restored when its fields are read."""
    if "#01" not in line.text or line.text.startswith("{"):
        return line
    return line._replace(text=decode_syslog_escapes(line.text))


def _may_continue(entry: _OpenEntry, line: ParsedLine) -> bool:
    """Return whether a line has no time of its own, or was written by the same program at the same moment."""
    return line.at is None or (line.program == entry.program and abs(line.at - entry.at) <= MAX_ENTRY_SECONDS)


def _continues(entry: _OpenEntry, line: ParsedLine) -> bool:
    if not _may_continue(entry, line):
        return False
    if line.at is not None and not _is_part_of_trace(entry, line.text):
        return False
    # A crash is written past the logger, so it may follow a routine line that it has nothing to do with.
    may_be_crash = line.text.startswith(TRACEBACK) or (line.at is None and not line.text[0].isspace())
    return entry.level in COMPLAINTS or not may_be_crash or find_line_level(line) not in COMPLAINTS


def _is_part_of_trace(entry: _OpenEntry, text: str) -> bool:
    """Return whether a line continues an entry although a container runtime or syslog gave it its own timestamp."""
    if entry.is_in_traceback or CONTINUATION.match(text) or (entry.is_in_goroutine and _GO_CALL.match(text)):
        return True
    if is_exception_line(text):
        follows_message = len(entry.texts) == 1 and not is_exception_line(entry.texts[0])
        return entry.level in COMPLAINTS and (follows_message or text[0].isspace())
    # Some loggers indent their level or their requests.
    return text[0].isspace() and find_level_marker(text) is None and find_request_in_text(text) is None
