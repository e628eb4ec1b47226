"""Reads a window's errors and warnings from Loki, and then samples the other lines of the affected services.

The window is split into equal parts, each with the same line limit. With a single limit for the whole window, the
earlier lines could be cut off, and an old log message would then appear to be new.
"""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Awaitable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, LogRecord, Suspect, Window, mark_logs_as_sample
from incident_commander.core.texts.messages import format_shortened_list

from ..fields import Fields, parse_time_field
from ..json_api import ApiError
from ..log_parsing.helpers import API_HELPER
from ..log_parsing.levels import read_stated_level
from ..log_parsing.lines import read_line
from ..log_parsing.search_words import PATTERN
from ..ttl_cache import TtlCache
from .client import LokiClient, LokiStream
from .services import LokiServices, StreamGroup

PARTS = 6
"""The number of equal parts that a window is split into for reading."""
MAX_LINES_PER_RESPONSE = 1000
"""The maximum number of errors and warnings in one response."""
MAX_QUERY_ROUNDS = 3
"""The maximum number of queries for each part of the window.

If a response reaches the line limit, the query is repeated without the services that logged most of those lines.
"""
SAMPLES = 12
"""The number of short intervals in which lines other than errors and warnings are sampled."""
SAMPLE_SECONDS = 10
MAX_LINES_PER_SAMPLE = 200
"""The maximum number of lines that are read from each sampled interval."""
MAX_SAMPLED_SERVICES = 20
"""The maximum number of services that are sampled. Those with the most errors and warnings are chosen."""
CHECKED_SECONDS = 300
"""The time span that a connection check queries."""
READ_SECONDS = 25.0
"""The time limit for reading a window. Anything that is not read by then is reported as a gap."""
AGAIN_SECONDS = 12.0
"""Queries are not repeated once less than this much of the `READ_SECONDS` time limit remains."""

_LOUD = 0.2
_NAMED = 3
_SECONDS = 60
DETECTED = "detected_level"
"""The label in which Loki 3 stores a line's detected log level if the sender does not provide a level."""
_LEVELS = ("level", "severity", "severity_text", DETECTED)
_BAD = "(?i)(warn|err|crit|fatal|panic|severe|alert|emerg).*"
_BY_LEVEL = "| " + " or ".join(f"{name}=~`{_BAD}`" for name in _LEVELS)
_NOT_BY_LEVEL = "| " + " and ".join(f"{name}!~`{_BAD}`" for name in _LEVELS)
COMPLAINTS = (_BY_LEVEL, f"|~ `{PATTERN}` {_NOT_BY_LEVEL}")
"""The two LogQL filters for errors and warnings.

The first matches the level label. The second searches the remaining lines for words such as `error`.
"""
OTHERS = f"!~ `{PATTERN}` {_NOT_BY_LEVEL}"
"""The filter for lines that are neither errors nor warnings."""


@dataclass(frozen=True, slots=True)
class _Read:
    """The streams that were read for one stream group.

    Attributes:
        cut: The services whose lines were truncated, identified by the value of the group's label.
        warnings: Loki's warnings about partial responses.
        is_sample: Whether the streams of all services have other lines too.
    """

    group: StreamGroup
    streams: tuple[LokiStream, ...]
    cut: tuple[str, ...] = ()
    warnings: Collection[str] = ()
    is_sample: bool = False


class _ServiceStream(NamedTuple):
    stream: LokiStream
    service: ServiceName
    is_sample: bool


class LokiLogs:
    """Reads log lines from Loki. Implements `LogsPort`."""

    def __init__(self, client: LokiClient, services: LokiServices) -> None:
        self._client = client
        self._services = services
        self._cache = client.attach_cache(TtlCache[tuple[int, int], tuple[LogRecord, ...]](_SECONDS, max_entries=2))

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log lines in a window. If some are not read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        start, end = math.ceil(window.start.timestamp()), int(min(window.end.timestamp(), time.time()))
        return await self._cache.get((start, end // _SECONDS), lambda: self._read(start, end))

    async def routine_logs(self, suspect: Suspect, window: Window) -> tuple[LogRecord, ...]:
        """Return a service's lines other than errors and warnings.

        Each part of the window gives at most `MAX_LINES_PER_RESPONSE` lines.

        Raises:
            SourceUnavailable: No label identifies a service.
        """
        start, end = math.ceil(window.start.timestamp()), int(min(window.end.timestamp(), time.time()))
        names = {each.lower() for each in (suspect.service, *suspect.aliases)}
        reads = []
        for group in await self._groups(start, end):
            own = [
                each for each in group.values if (self._services.name_of({group.label: each}) or "").lower() in names
            ]
            parts = _parts(start, end, PARTS) if own else []
            reads += [
                self._first_lines(f"{group.only(own)} {OTHERS}", group, *part, MAX_LINES_PER_RESPONSE) for part in parts
            ]
        gaps: list[Gap] = []
        found = await self._all(reads, time.monotonic() + READ_SECONDS, gaps) if reads else []
        records = await self._parse(found, suspect.service)
        return Incomplete(records, gaps) if gaps else tuple(records)

    async def probe(self) -> tuple[dict[str, int], list[Gap]]:
        """Test the connection by sending each error query that an investigation would use.

        Returns:
            The service count for each identifying label, and a gap for each failure. Only services that wrote logs in
                the last hour are counted.

        Raises:
            SourceUnavailable: No query succeeded, or no label identifies a service.
        """
        now, deadline = int(time.time()), time.monotonic() + READ_SECONDS
        groups = await self._groups(now - 3600, now)
        gaps: list[Gap] = []
        queries = ((f"{group.only(())} {kind}", group) for group in groups for kind in COMPLAINTS)
        if not await self._all(
            [self._sample(*each, now - CHECKED_SECONDS, now, 1) for each in queries], deadline, gaps
        ):
            raise SourceUnavailable(*gaps)
        return {group.label: len(group.values) for group in groups}, gaps

    async def _groups(self, start: int, end: int) -> tuple[StreamGroup, ...]:
        try:
            groups = await self._services.groups(start, end)
        except ApiError as error:
            raise SourceUnavailable(_gap(error.reason, error.remedy)) from error
        if not groups:
            reason = f"{self._client.name} has no logs with a label that names a service"
            remedy = "add the label `service` where logs are collected, or correct IC_LOKI_MATCH and IC_LOKI_TENANT"
            raise SourceUnavailable(_gap(reason, remedy))
        return groups

    async def _read(self, start: int, end: int) -> tuple[LogRecord, ...]:
        if end <= start:
            return ()
        deadline = time.monotonic() + READ_SECONDS
        groups = await self._groups(start, end)
        gaps: list[Gap] = []
        # The newest part comes first, because it belongs to the incident.
        asked = [(group, kind, part) for part in _parts(start, end, PARTS) for group in groups for kind in COMPLAINTS]
        until = deadline - AGAIN_SECONDS
        complaints = await self._all([self._complaints(*each, until) for each in asked], deadline, gaps)
        if not complaints:
            raise SourceUnavailable(*gaps)
        gaps += self._left_out(complaints)
        sampled = await self._all([*self._samples(groups, complaints, start, end)], deadline, gaps)
        records = await self._parse([*complaints, *sampled])
        return Incomplete(records, dict.fromkeys(gaps)) if gaps else tuple(records)

    async def _complaints(self, group: StreamGroup, kind: str, part: tuple[int, int], until: float) -> _Read:
        """Read the errors and warnings in one part of the window.

        If there are too many lines and time allows, the query is repeated without the services that logged the most.
        """
        found: list[LokiStream] = []
        others: list[LokiStream] = []
        loud: list[str] = []
        warnings: set[str] = set()
        rounds = MAX_QUERY_ROUNDS
        while True:
            rounds -= 1
            try:
                streams = await self._client.lines(
                    f"{group.without(loud)} {kind}", *part, MAX_LINES_PER_RESPONSE, warnings
                )
            except ApiError:
                if not loud:
                    raise
                return _Read(group, (*found, *others), (*loud, *_sizes(group, others)), warnings)
            sizes = _sizes(group, streams)
            if sizes.total() < MAX_LINES_PER_RESPONSE:
                return _Read(group, (*found, *streams), tuple(loud), warnings)
            most = [name for name, size in sizes.items() if size >= _LOUD * MAX_LINES_PER_RESPONSE]
            if not rounds or not most or time.monotonic() > until:
                return _Read(group, (*found, *streams), (*loud, *sizes), warnings)
            found += [each for each in streams if each.labels.get(group.label) in most]
            others = [each for each in streams if each.labels.get(group.label) not in most]
            loud += most

    def _samples(
        self, groups: Sequence[StreamGroup], complaints: Sequence[_Read], start: int, end: int
    ) -> Iterator[Awaitable[_Read]]:
        """Yield reads that sample lines other than errors and warnings at regular intervals.

        The services that logged errors or warnings are sampled. If there are none, all services are sampled.
        """
        sizes: Counter[tuple[str, str]] = Counter()
        for read in complaints:
            sizes.update({(read.group.label, name): size for name, size in _sizes(read.group, read.streams).items()})
        affected = [key for key, _ in sizes.most_common(MAX_SAMPLED_SERVICES)]
        for group in groups:
            names = [name for label, name in affected if label == group.label]
            if affected and not names:
                continue
            for first, last in _parts(start, end, SAMPLES):
                yield self._sample(f"{group.only(names)} {OTHERS}", group, max(first, last - SAMPLE_SECONDS), last)

    async def _sample(
        self, query: str, group: StreamGroup, start: int, end: int, most: int = MAX_LINES_PER_SAMPLE
    ) -> _Read:
        return replace(await self._first_lines(query, group, start, end, most), is_sample=True)

    async def _first_lines(self, query: str, group: StreamGroup, start: int, end: int, most: int) -> _Read:
        warnings: set[str] = set()
        streams = tuple(await self._client.lines(query, start, end, most, warnings))
        return _Read(group, streams, warnings=warnings, is_sample=_sizes(group, streams).total() >= most)

    async def _all(self, reads: Sequence[Awaitable[_Read]], deadline: float, gaps: list[Gap]) -> list[_Read]:
        """Return the results that arrive before the deadline, and add gaps for the reads that failed."""
        tasks = [asyncio.ensure_future(read) for read in reads]
        try:
            await asyncio.wait(tasks, timeout=max(0.0, deadline - time.monotonic()))
        finally:
            late = [task for task in tasks if task.cancel()]
        failed: dict[str, str] = {}
        found = []
        for task in tasks:
            if task in late:
                continue
            error = task.exception()
            if error is None:
                found.append(task.result())
            elif isinstance(error, ApiError):
                failed.setdefault(error.remedy, error.reason)
            else:
                raise error
        if late:
            reason = f"{self._client.name}: {len(late)} of {len(tasks)} queries had no answer after {READ_SECONDS:g} s"
            failed.setdefault("restrict what is read with IC_LOKI_MATCH", reason)
        for warning in sorted({warning for read in found for warning in read.warnings})[:1]:
            failed["check its limits and its own log"] = f"{self._client.name} answered in part: {warning[:300]}"
        gaps += [_gap(reason, remedy) for remedy, reason in failed.items()]
        return found

    async def _parse(self, reads: Sequence[_Read], owner: ServiceName | None = None) -> list[LogRecord]:
        """Return the records in time order. They all belong to `owner`, if it is given."""
        streams = await asyncio.to_thread(self._name_streams, reads, owner)
        lines = sum(len(named.stream.values) for named in streams)
        return await API_HELPER.run(partial(_parse_streams, streams, self._client.name), lines=lines)

    def _name_streams(self, reads: Sequence[_Read], owner: ServiceName | None) -> list[_ServiceStream]:
        streams = []
        for read in reads:
            for stream in read.streams:
                if (service := self._services.name_of(stream.labels)) is not None:
                    is_sample = read.is_sample or stream.labels.get(read.group.label) in read.cut
                    streams.append(_ServiceStream(stream, owner or service, is_sample))
        return streams

    def _left_out(self, complaints: Sequence[_Read]) -> Iterator[Gap]:
        names = sorted({name for read in complaints for name in read.cut})
        if names:
            reason = (
                f"{self._client.name} has too many errors and warnings from "
                f"{format_shortened_list(names, _NAMED)} to read them all"
            )
            yield _gap(reason, "look at the others in Grafana")


def _parts(start: int, end: int, count: int) -> list[tuple[int, int]]:
    """Split a time span into equal parts, newest first.

    Use fewer parts if they would be shorter than a second.
    """
    return list(pairwise(sorted({start + (end - start) * part // count for part in range(count + 1)})))[::-1]


def _sizes(group: StreamGroup, streams: Sequence[LokiStream]) -> Counter[str]:
    """Count the lines for each value of the group's label."""
    sizes: Counter[str] = Counter()
    for stream in streams:
        sizes[stream.labels.get(group.label, "")] += len(stream.values)
    return sizes


def _gap(reason: str, remedy: str) -> Gap:
    return Gap(signal="logs", reason=reason, remedy=remedy)


def _parse_streams(streams: Sequence[_ServiceStream], source: str) -> list[LogRecord]:
    records: list[LogRecord] = []
    for stream, service, is_sample in streams:
        lines = read_stream(stream, service, source)
        records += mark_logs_as_sample(lines) if is_sample else lines
    return sorted(records, key=lambda record: record.at)


def read_stream(stream: LokiStream, service: ServiceName, source: str) -> Iterator[LogRecord]:
    """Yield the log records of a stream, skipping lines without a valid time."""
    labels: Fields = dict(stream.labels)
    detected = labels.pop(DETECTED, None)
    if detected and read_stated_level(labels) is None:
        labels["severity_text"] = detected
    for written, line in stream.values:
        if (at := parse_time_field(written)) is not None:
            yield read_line(line, at, service, source, labels)
