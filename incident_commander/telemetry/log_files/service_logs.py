"""Reads or checks the files and journal units of one service, and records what could not be read as gaps."""

import math
import os
import time
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from itertools import chain, pairwise
from typing import BinaryIO

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Gap, LogRecord, LogSearch

from ..log_parsing.levels import COMPLAINTS
from ..log_parsing.lines import read_line
from ..source import SourceState, State
from ..topology_file import LogPattern
from .dates import TimeStyle
from .entries import LogEntry, group_log_entries, sample_log_entries
from .files import find_log_files, is_compressed, is_old_archive, open_log_file, read_log_content
from .journal import read_journal
from .seeking import MAX_WINDOW_BYTES, PARTS, Log
from .survey import LogFile, LogSurvey, describe_newest_entry, survey_log_file
from .time_doubts import LineTally
from .time_style import select_last_day
from .time_zones import find_named_zone

MAX_ENTRIES_IN_MEMORY = 300_000  # once so many entries of a service are in memory, its remaining files are not read
MAX_WARNINGS_AND_ERRORS, MAX_OTHER_ENTRIES = (
    5000,
    1000,
)  # the warnings and errors, and the other entries, kept for a service
_NARROW = "list fewer or smaller logs in the topology file, or connect a log server"
_PERMIT = "correct the topology file, or give the server's user read access"
_JOURNAL = (
    "check the unit's name, that journalctl and the journal are on this machine, and that the server's user is in "
    "systemd-journal"
)


class LogScan:
    """One pass over the logs of a service, until a deadline on `time.monotonic`.

    `read` and `check` block, but yield after each step so that the services can take turns.

    Attributes:
        newest: The state of each current file and of each unit that was checked, which describes its newest entry.
    """

    def __init__(
        self,
        service: ServiceName,
        patterns: Sequence[LogPattern],
        units: Sequence[str],
        deadline: float,
        search: LogSearch | None = None,
    ) -> None:
        self._search = search
        self._matches: set[LogEntry] = set()
        self._service, self._units, self._deadline = service, units, deadline
        # A file that matches several patterns is read once, so those that state a zone or a format come first.
        self._patterns = sorted(patterns, key=lambda pattern: not (pattern.time_zone or pattern.time_format))
        self._styles: dict[str, TimeStyle] = {}  # what each current file showed, for its rotated copies
        self.newest: list[SourceState] = []
        self._opened: set[tuple[int, int]] = set()
        self.records: list[LogRecord] = []
        self.gaps: list[Gap] = []
        self.readable: set[str] = set()
        self._has_skipped = False

    def extend_deadline(self, seconds: float) -> None:
        self._deadline += seconds

    def read(self, start: float, end: float) -> Iterator[None]:
        """Fill `records` with the warnings and errors between two Unix times, and a sample of the other entries."""
        self._keep("log files", (yield from self._files(start, end)))
        self._keep("the journal", (yield from self._journal(start, end)))

    def check(self) -> Iterator[None]:
        """Examine the times of each file, and look for an entry of each unit."""
        now = datetime.now(UTC).timestamp()
        for pattern, path, name in self._list_files():
            with self._guarded(path, _PERMIT), open_log_file(path) as file:
                surveyed = self._survey(file, name, pattern, None, now)
                if surveyed and path == name:
                    self._note_newest(path, surveyed.newest_entry(), "degraded" if surveyed.gaps else "ok")
            yield
        self._check_units()

    def _list_files(self) -> Iterator[tuple[LogPattern, str, str]]:
        """Yield each file with its pattern and its name before rotation. A current file precedes its copies."""
        for pattern in self._patterns:
            if not (paths := find_log_files(pattern.path)):
                self._gap(f"the pattern {pattern.path} of {self._service} matches no regular file", _PERMIT)
            yield from ((pattern, path, name) for path, name in paths)

    def _files(self, start: float, end: float) -> Generator[None, None, list[LogEntry]]:
        logs = defaultdict[str, Counter[LogEntry]](Counter)
        # The second listing finds the files that a rotation created or renamed during the first pass.
        for pattern, path, name in chain(self._list_files(), self._list_files()):
            if sum(map(len, logs.values())) >= MAX_ENTRIES_IN_MEMORY:
                self._gap(f"{self._service} logged too many lines to read all of its files", _NARROW)
                break
            found = Counter[LogEntry]()
            for entry in self._file(path, name, pattern, start, end):
                found[entry] += 1
                self._note_match(entry)
                yield
            logs[name] |= found  # a file that is being copied or compressed exists twice, but counts once
        return [entry for entries in logs.values() for entry in entries.elements()]

    def _file(self, path: str, name: str, pattern: LogPattern, start: float, end: float) -> Iterator[LogEntry]:
        with self._guarded(path, _PERMIT):
            if is_old_archive(path, start):
                return
            with open_log_file(path) as file:
                surveyed = self._survey(file, name, pattern, start, end)
                if surveyed and surveyed.has_times:
                    yield from self._entries(path, surveyed.log, start, end)

    def _survey(
        self, file: BinaryIO, name: str, pattern: LogPattern, start: float | None, end: float
    ) -> LogSurvey | None:
        """Find out how to read a file's times, and record the doubts. Return None if the file was read already."""
        path, status = file.name, os.fstat(file.fileno())
        if (status.st_dev, status.st_ino) in self._opened:
            return None
        self._opened.add((status.st_dev, status.st_ino))
        stated = TimeStyle(find_named_zone(pattern.time_zone or ""), pattern.time_format or "")
        seconds = self._seconds_left() / 2  # the other half is for the other logs
        log, lost = read_log_content(file, start or end, end, seconds, self._styles.get(name, stated))
        if lost:
            self._gap(f"{path} was read only in part, because {lost}", "look at the file itself for the rest")
        is_comparable = name not in self._styles and not is_compressed(path)
        surveyed = survey_log_file(log, LogFile(path, status.st_mtime, path != name, is_comparable), start)
        self.gaps += surveyed.gaps
        if surveyed.has_times:
            self._styles.setdefault(name, surveyed.log.style._replace(last_written=None))
        if surveyed.has_times or not surveyed.gaps:
            self.readable.add(path)
        return surveyed

    def _entries(self, path: str, log: Log, start: float, end: float) -> Iterator[LogEntry]:
        if log.style.last_written is not None:
            log = select_last_day(log, start)
        spans, is_sampled = log.spans(start, end)
        if is_sampled:
            self._has_skipped = True
            self._gap(
                f"{path} has more than {MAX_WINDOW_BYTES >> 20} MiB in the time range, so it was sampled", _NARROW
            )
        tally = LineTally()
        while spans:  # new and old ranges alternate, so that both are represented if the time runs out
            spans.reverse()
            self._seconds_left()
            yield from group_log_entries(tally.count_lines(log.lines(*spans.pop())), start, end)
        self.gaps += tally.gaps(path)

    def _journal(self, start: float, end: float) -> Generator[None, None, list[LogEntry]]:
        found: list[LogEntry] = []
        name, units = f"the journal of {', '.join(self._units)}", [f"--unit={unit}" for unit in self._units]
        with self._guarded(name, _JOURNAL):
            for last, first in pairwise(end - (end - start) * part / PARTS for part in range(PARTS + 1) if units):
                options = [*units, f"--since=@{math.floor(first)}", f"--until=@{math.ceil(last)}"]
                lines, has_more = read_journal(options, MAX_WINDOW_BYTES // PARTS, self._seconds_left() / 2)
                if lines:
                    self.readable.update(self._units)
                if has_more:
                    self._has_skipped = True
                    self._gap(f"{name} has too many entries in the time range, so it was sampled", _NARROW)
                for entry in group_log_entries(lines, first, last):
                    found.append(entry)
                    self._note_match(entry)
                    yield
            # journalctl succeeds and prints nothing if there is no journal, or if the user may not read it.
            self._check_units()
        return found

    def _check_units(self) -> None:
        for unit in self._units:
            name = f"the journal of {unit}"
            with self._guarded(name, _JOURNAL):
                lines, _ = read_journal([f"--unit={unit}", "--lines=1"], MAX_WINDOW_BYTES, self._seconds_left() / 2)
                if not lines:
                    raise OSError("it has no entries")
                self.readable.add(unit)
                for entry in group_log_entries(lines, 0, math.inf):
                    self._note_newest(name, describe_newest_entry(entry, "set by the journal"), "ok")

    def _note_newest(self, name: str, description: str, state: State) -> None:
        self.newest.append(SourceState("log", state, f"{name} ({self._service}): {description}"))

    def _note_match(self, entry: LogEntry) -> None:
        """Search an entry as soon as it is read, so that the deadline also limits the search."""
        if self._search and self._search(self._record(entry)):
            self._matches.add(entry)

    def _keep(self, source: str, found: list[LogEntry]) -> None:
        complaints = [each for each in found if each.level in COMPLAINTS]
        others = [each for each in found if each.level not in COMPLAINTS]
        is_match = self._matches.__contains__ if self._search else None
        for entries, most in ((complaints, MAX_WARNINGS_AND_ERRORS), (others, MAX_OTHER_ENTRIES)):
            kept, is_cut = sample_log_entries(entries, most, is_match)
            if is_cut and entries is complaints:
                reason = f"{self._service} logged {len(complaints):,} warnings and errors, so they were sampled"
                self._gap(reason, "look at the log itself for exact counts")
            self.records += (self._record(each, source, is_sampled=self._has_skipped or is_cut) for each in kept)

    def _record(self, entry: LogEntry, source: str = "", *, is_sampled: bool = False) -> LogRecord:
        read = read_line(entry.text, datetime.fromtimestamp(entry.at, UTC), self._service)
        return replace(read, level=entry.level, source=source, is_sampled=is_sampled)

    def _seconds_left(self) -> float:
        if (left := self._deadline - time.monotonic()) <= 0:
            raise TimeoutError
        return left

    @contextmanager
    def _guarded(self, name: str, remedy: str) -> Iterator[None]:
        """Record a failure as a gap, so that the other logs are still read."""
        try:
            yield
        except TimeoutError:
            self._has_skipped = True
            self._gap(f"there was not enough time to read all logs of {self._service}", _NARROW)
        except (OSError, ValueError) as error:
            if not (isinstance(error, FileNotFoundError) and error.filename == name):  # it was rotated away
                self._gap(f"{name} cannot be read: {getattr(error, 'strerror', None) or error}", remedy)

    def _gap(self, reason: str, remedy: str) -> None:
        self.gaps.append(Gap(signal="logs", reason=reason, remedy=remedy))
