"""Splits a log line into its time, its program and its text."""

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ..fields import Fields, flatten_fields
from ..log_parsing.levels import Level, normalise_level, read_stated_level
from ..log_parsing.long_lines import shorten_log_text
from ..log_parsing.records import parse_line_fields
from .dates import USUAL_STYLE, TimeStyle
from .timestamps import Timestamp, find_field_timestamp, find_text_timestamp

MAX_ENTRY_LENGTH = 65_536  # characters in a line, and in an entry of several lines
_NOISE = re.compile(r"\x1b\[[\d;]{0,20}m|[\x00\ufeff]+")
_STREAM = re.compile(r" std(?:out|err) [FP](?: |$)")
_PRIORITY = re.compile(r"<(\d{1,3})>(1 )?")
_SYSLOG = re.compile(r" [a-z\d][\w.-]* ([\w./@()-]+)(?:\[\d+\])?: ?")
_SYSLOG_5424 = re.compile(r" \S+ (\S+) \S+ \S+ (?:-|(?:\[[^\]]*\])+) ?")
_KLOG_LEVELS = frozenset("IWEF")
_OMITTED_LEAD = re.compile(r"[IWEF]|<.*|\d+:[MSCX] ")  # of klog, syslog and Redis


class ParsedLine(NamedTuple):
    """A line without its header. `at` (in Unix seconds) and `stated` are None if it has no time or no level there."""

    at: float | None
    text: str
    program: str = ""
    stated: Level | None = None
    stamp: Timestamp | None = None

    def apply_timestamp(self, stamp: Timestamp | None) -> ParsedLine:
        """Return this line with the time of a timestamp."""
        return self._replace(at=stamp.at if stamp else None, stamp=stamp)


def parse_log_line(line: str, near: float, style: TimeStyle = USUAL_STYLE) -> ParsedLine:
    """Parse a line in any format. `near` is the end of the window in Unix seconds."""
    line = shorten_log_text(line if line.isprintable() else _NOISE.sub("", line), MAX_ENTRY_LENGTH).rstrip()
    line = line.removeprefix(style.indent)
    if line.startswith("{") and (fields := parse_line_fields(line)):
        return _of_json(line, fields, near, style)
    stamp = find_text_timestamp(line, near, style)
    if stamp is None:
        return ParsedLine(None, line)
    lead, rest = line[: stamp.start], line[stamp.end :]
    if lead.endswith(("=", '"', '":')):  # logfmt is parsed later
        return ParsedLine(stamp.at, line, stamp=stamp)
    if (stream := _STREAM.match(rest)) and not _STREAM.search(rest, stream.end()):  # the CRI format
        return parse_log_line(rest[stream.end() :], near, style).apply_timestamp(stamp)
    may_be_syslog = line[stamp.start].isalpha() or ":" in stamp.zone
    return _without_header(lead, rest, stamp, may_be_syslog=may_be_syslog)


def carry_timestamps_forward(lines: Iterable[ParsedLine]) -> Iterator[ParsedLine]:
    """Give a timestamp that is on a line of its own, as in Oracle's alert log, to the text that follows it."""
    waiting = None
    for line in lines:
        if line.text:
            yield line.apply_timestamp(waiting) if waiting and line.at is None else line
            waiting = None
        else:
            waiting = line.stamp or waiting
            yield line


def _of_json(line: str, fields: Fields, near: float, style: TimeStyle) -> ParsedLine:
    stamp = find_field_timestamp(line, dict(flatten_fields(fields)), near, style)
    output = fields.get("log") if "stream" in fields else None  # in Docker's format
    return (parse_log_line(output, near, style) if isinstance(output, str) else ParsedLine(None, line)).apply_timestamp(
        stamp
    )


def _without_header(lead: str, rest: str, stamp: Timestamp, *, may_be_syslog: bool) -> ParsedLine:
    """Return a line from the text before its timestamp and the text after it."""
    stated = normalise_level(lead) if lead in _KLOG_LEVELS else None
    if priority := _PRIORITY.fullmatch(lead):
        stated = read_stated_level({"PRIORITY": int(priority[1]) % 8})
    syslog_header = _SYSLOG_5424 if priority and priority[2] else _SYSLOG
    if (priority or may_be_syslog) and (header := syslog_header.match(rest)):
        return ParsedLine(stamp.at, rest[header.end() :], header[1], stated, stamp)
    kept = "" if _OMITTED_LEAD.fullmatch(lead) else lead.removesuffix("[")
    return ParsedLine(stamp.at, kept + rest.lstrip("]:|, \t").removeprefix("- "), "", stated, stamp)
