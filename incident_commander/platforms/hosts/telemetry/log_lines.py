"""Parses the lines that a probe sends for one log. A line's own time counts only if it fits when it was written."""

import json
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta, timezone
from itertools import groupby

from incident_commander.core.hosts import JOURNAL, HostReport, LogChunk, LogLines
from incident_commander.telemetry.log_files.dates import TimeStyle
from incident_commander.telemetry.log_files.entries import LogEntry, group_log_entries
from incident_commander.telemetry.log_files.journal import parse_journal_entry
from incident_commander.telemetry.log_files.lines import ParsedLine, carry_timestamps_forward, parse_log_line
from incident_commander.telemetry.log_files.seeking import DISORDER_SECONDS, Log
from incident_commander.telemetry.log_files.time_style import MAX_ZONE_DIFFERENCE_SECONDS, learn_time_style

MAX_LINES = 20_000
"""The newest lines of a log that are parsed from one answer. An honest probe sends no more."""
MAX_AHEAD_SECONDS = 5.0
"""How far a line's time may be after the sample that found it, because a sample takes a moment."""
ZONE_STEP_SECONDS = 900
"""Time zones differ by multiples of a quarter of an hour."""


@dataclass(frozen=True, slots=True)
class ParsedChunk:
    """The entries that were added to a log between two times. All times are Unix seconds on the host's clock.

    Attributes:
        entries: Each entry with its syslog tag, if the log has several programs' lines.
    """

    after: float
    until: float
    entries: tuple[tuple[str, LogEntry], ...]
    is_sampled: bool


def parse_log_chunks(log: LogLines, report: HostReport, offset_seconds: float, *, is_shared: bool) -> list[ParsedChunk]:
    """Parse a log's chunks.

    Args:
        offset_seconds: How far the host's clock is ahead of the times in `report`.
        is_shared: Whether syslog writes the lines of several programs to this log.
    """
    chunks = _newest(log.chunks)
    if log.name.startswith(JOURNAL):
        unit = log.name.removeprefix(JOURNAL).removeprefix("/")
        lines = [[_of_journal(text, unit) for text in chunk.lines] for chunk in chunks]
    else:
        lines = _of_file(chunks, report.utc_offset_seconds)
    history_began = report.first_sampled_at.timestamp() + offset_seconds
    parsed = []
    for chunk, own in zip(chunks, lines, strict=True):
        # The lines that a file had when the probe was installed may be of any age.
        is_of_any_age = chunk.after is None and chunk.until.timestamp() <= history_began + DISORDER_SECONDS
        dated = own if is_of_any_age else _with_chunk_times(own, chunk)
        is_sampled = not chunk.is_complete or chunk.line_count > len(chunk.lines) or len(chunks) < len(log.chunks)
        parsed.append(ParsedChunk(_after(chunk), chunk.until.timestamp(), _entries(dated, is_shared), is_sampled))
    return parsed


def _newest(chunks: Sequence[LogChunk]) -> Sequence[LogChunk]:
    total = 0
    for index in reversed(range(len(chunks))):
        total += len(chunks[index].lines)
        if total > MAX_LINES:
            return chunks[index + 1 :]
    return chunks


def _of_journal(text: str, unit: str) -> ParsedLine:
    try:
        fields = json.loads(text)
        return parse_journal_entry({**fields, "SYSLOG_IDENTIFIER": unit})
    except ValueError, TypeError, RecursionError:  # It was cut off, so it is kept as text.
        return ParsedLine(None, text)


def _of_file(chunks: Sequence[LogChunk], utc_offset_seconds: int) -> list[list[ParsedLine]]:
    """Parse the lines of each chunk, in the host's zone unless the chunks show that the program uses another."""
    if not chunks:
        return []
    near = chunks[-1].until.timestamp()
    content = "".join(f"{line}\n" for chunk in chunks for line in chunk.lines).encode()
    in_host_zone = TimeStyle(timezone(timedelta(seconds=utc_offset_seconds)))
    log = Log(lambda length, offset: content[offset : offset + length], len(content), near, in_host_zone)
    style = learn_time_style(log, near).style
    lines = [
        list(carry_timestamps_forward(parse_log_line(text, near, style) for text in chunk.lines)) for chunk in chunks
    ]
    shifts = Counter(_zone_shift(own, chunk) for chunk, own in zip(chunks, lines, strict=True))
    del shifts[None]
    shift = max(shifts, key=lambda each: (shifts[each], each == 0), default=0) or 0
    return [[line if line.at is None else line._replace(at=line.at + shift) for line in own] for own in lines]


def _zone_shift(lines: Sequence[ParsedLine], chunk: LogChunk) -> int | None:
    """Return the seconds by which a chunk's last time must be moved to fit the chunk, or None if that is unknown."""
    at = next((line.at for line in reversed(lines) if line.at is not None), None)
    if at is None or chunk.after is None:
        return None
    if _fits(at, chunk):
        return 0
    shift = round((chunk.until.timestamp() - at) / ZONE_STEP_SECONDS) * ZONE_STEP_SECONDS
    return shift if abs(shift) <= MAX_ZONE_DIFFERENCE_SECONDS and _fits(at + shift, chunk) else None


def _with_chunk_times(lines: Sequence[ParsedLine], chunk: LogChunk) -> list[ParsedLine]:
    """Give the lines without a usable time that of a line nearby, or else the end of their chunk.

    A line without any time keeps none if it follows one that has its own, because it may belong to that entry.
    """
    usable = (line.at for line in lines if line.at is not None and _fits(line.at, chunk))
    latest = next(usable, chunk.until.timestamp())
    first_stamped = next((index for index, line in enumerate(lines) if line.at is not None), len(lines))
    dated = []
    for index, line in enumerate(lines):
        if line.at is not None and _fits(line.at, chunk):
            latest = line.at
        may_continue_entry = line.at is None and index > first_stamped
        dated.append(line if may_continue_entry else line._replace(at=latest))
    return dated


def _entries(lines: Sequence[ParsedLine], is_shared: bool) -> tuple[tuple[str, LogEntry], ...]:
    if not is_shared:
        return tuple(("", entry) for entry in group_log_entries(lines, 0, math.inf))
    by_tag = groupby(sorted(lines, key=lambda line: line.program), key=lambda line: line.program)
    return tuple((tag, entry) for tag, own in by_tag for entry in group_log_entries(own, 0, math.inf))


def _fits(at: float, chunk: LogChunk) -> bool:
    return _after(chunk) - DISORDER_SECONDS <= at <= chunk.until.timestamp() + MAX_AHEAD_SECONDS


def _after(chunk: LogChunk) -> float:
    return chunk.after.timestamp() if chunk.after else -math.inf
