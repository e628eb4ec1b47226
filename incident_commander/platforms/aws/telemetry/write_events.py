"""Pages through the write events in CloudTrail, and skips the routine ones, such as the heartbeats of SSM agents.

LookupEvents takes one attribute and cannot exclude anything. A lookup by source also returns all reads, and one by name
misses the calls that nobody thought of. Only paging through all writes is complete, and at two pages a second that is
slow. What was read is therefore kept for later diagnoses and for a model's lookups.
"""

import asyncio
import json
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property, partial

from pydantic import Field, JsonValue

from incident_commander.core.aws.api_calls import is_change_record
from incident_commander.core.aws.late_records import MAX_DELAY
from incident_commander.core.aws.sdk import AwsError, Pascal
from incident_commander.core.aws.sdk.backoff import retry_while_throttled
from incident_commander.core.base import JsonObject, get_utc_now

EVENTS_PER_PAGE = 50
TRAIL_RETENTION = timedelta(days=90)
MAX_PAGES = 80
"""The pages of one reading. They take 45 seconds, and hold an hour of the heartbeats of about 300 SSM agents."""
MAX_QUICK_PAGES = 10
"""A reading with more pages is slow enough to be kept, and long enough to tell whether it can be completed."""
MAX_ROUTINE_REPEATS = 10
"""A routine call that is more frequent than this is skipped. A rare one, such as RunInstances, may interest a model."""
MAX_THROTTLED_SECONDS = 5.0
"""How long one page is requested again. Other clients in the account share the two requests a second."""
MAX_KEPT_PERIOD = timedelta(hours=8)
"""This is more than the longest period that a diagnosis reads."""


class TrailEvent(Pascal):
    """An event as LookupEvents returns it."""

    event_id: str = ""
    event_name: str = ""
    event_time: datetime
    event_source: str = ""
    username: str = ""
    resources: list[JsonObject] = Field(default_factory=list)
    cloud_trail_event: str = ""

    @property
    def source(self) -> str:
        """The API that was called, such as `lambda`."""
        return self.event_source.removesuffix(".amazonaws.com")

    @property
    def record(self) -> JsonObject:
        """The CloudTrail record. If it is not valid JSON, it has only the fields that the event repeats."""
        try:
            read: JsonValue = json.loads(self.cloud_trail_event or "{}")
        except ValueError, RecursionError:
            read = {}
        known: JsonObject = {"eventID": self.event_id, "eventName": self.event_name, "eventSource": self.event_source}
        return (read if isinstance(read, dict) else {}) | known

    @cached_property
    def is_routine(self) -> bool:
        return not is_change_record(self.record)


class TrailPage(Pascal):
    """A response of LookupEvents, newest first."""

    events: tuple[TrailEvent, ...] = ()
    next_token: str = ""


ReadPage = Callable[[Mapping[str, object]], Awaitable[TrailPage]]
"""Calls LookupEvents with some parameters."""


@dataclass(frozen=True, slots=True)
class ReadingLimits:
    """When a reading stops early.

    Attributes:
        max_changes: The number of successful calls that are not routine.
        gives_up_early: Whether to stop as soon as it is clear that the period has far more than MAX_PAGES pages.
    """

    max_changes: int
    max_seconds: float
    gives_up_early: bool = False


@dataclass(slots=True)
class WriteEvents:
    """The write events from `start` until `end`, without the frequent routine ones.

    Attributes:
        skipped: The names of the routine calls that were left out.
        pages: The number of pages that were requested for them.
    """

    start: datetime
    end: datetime
    by_id: dict[str, TrailEvent] = field(default_factory=dict)
    skipped: set[str] = field(default_factory=set)
    pages: int = 0

    def add(self, events: Iterable[TrailEvent]) -> None:
        """Add events. Once a routine call turns out to be frequent, its earlier events are removed too."""
        self.by_id.update((event.event_id or repr(event), event) for event in events)
        repeats = Counter(event.event_name for event in self.by_id.values() if event.is_routine)
        self.skipped.update(name for name, count in repeats.items() if count > MAX_ROUTINE_REPEATS)
        self.by_id = {
            key: event
            for key, event in self.by_id.items()
            if not (event.is_routine and event.event_name in self.skipped)
        }

    def include(self, other: WriteEvents, start: datetime, end: datetime) -> None:
        """Add the events of another reading that lie between two times."""
        self.skipped |= other.skipped
        self.add(event for event in other.by_id.values() if start <= event.event_time <= end)


class WriteEventReader:
    """Reads the write events of one account and region, and keeps the result of the latest slow reading."""

    def __init__(self) -> None:
        self._kept: WriteEvents | None = None
        self._turn = asyncio.Lock()

    async def read(self, read_page: ReadPage, start: datetime, end: datetime, limits: ReadingLimits) -> WriteEvents:
        """Return the events of a period. If its beginning was not reached, the result has a later `start`.

        Raises:
            AwsError: Not even the first page can be read.
        """
        async with self._turn:  # Two readings at once would each get half of the rate, and read the same pages.
            scan = _Scan(read_page, limits, WriteEvents(start=end, end=end))
            kept = self._kept if self._kept and self._kept.start <= end and start <= self._kept.end else None
            try:
                with suppress(TimeoutError):
                    async with asyncio.timeout(limits.max_seconds):
                        await scan.go_back_to(start, kept)
            except AwsError:
                if scan.result.start == end:
                    raise
            if kept or scan.result.pages > MAX_QUICK_PAGES:
                self._keep(scan.result, kept)
            return scan.result

    def _keep(self, latest: WriteEvents, earlier: WriteEvents | None) -> None:
        """Keep the part of a reading to which CloudTrail will add no more events, joined with an overlapping one."""
        start, end, readings = latest.start, min(latest.end, get_utc_now()) - MAX_DELAY, [latest]
        if earlier and latest.start <= earlier.end:
            start, end, readings = min(start, earlier.start), max(end, earlier.end), [earlier, latest]
        if start < end:
            self._kept = WriteEvents(max(start, end - MAX_KEPT_PERIOD), end)
            for reading in readings:
                self._kept.include(reading, self._kept.start, end)


@dataclass(slots=True)
class _Scan:
    """One reading, which moves the `start` of its result back in time."""

    read_page: ReadPage
    limits: ReadingLimits
    result: WriteEvents
    changes: int = 0

    async def go_back_to(self, start: datetime, kept: WriteEvents | None) -> None:
        if kept:
            await self._page_back_to(kept.end)
            if self.result.start > kept.end:
                return
            self.result.start = max(start, kept.start)
            self.result.include(kept, self.result.start, self.result.end)
        await self._page_back_to(start)

    async def _page_back_to(self, start: datetime) -> None:
        end, earlier_pages = self.result.start, self.result.pages
        request: dict[str, object] = {
            "LookupAttributes": [{"AttributeKey": "ReadOnly", "AttributeValue": "false"}],
            "StartTime": start,
            "EndTime": end,
            "MaxResults": EVENTS_PER_PAGE,
        }
        while start < end and self.result.pages < MAX_PAGES and self.changes < self.limits.max_changes:
            self.result.pages += 1
            page = await retry_while_throttled(partial(self.read_page, request), MAX_THROTTLED_SECONDS)
            self.result.add(page.events)
            self.changes += sum(not (event.is_routine or "errorCode" in event.record) for event in page.events)
            if not page.next_token:
                self.result.start = start
                return
            self.result.start = min((self.result.start, *(event.event_time for event in page.events)))
            share_read = (end - self.result.start) / (end - start)
            if self.limits.gives_up_early and _is_hopeless(self.result.pages - earlier_pages, share_read):
                return
            request = {**request, "NextToken": page.next_token}


def _is_hopeless(pages: int, share_read: float) -> bool:
    """Return whether a period would need too many pages, even if the rest of it is only half as busy."""
    return pages >= MAX_QUICK_PAGES and pages > 2 * MAX_PAGES * share_read
