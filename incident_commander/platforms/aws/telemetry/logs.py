"""Reads error and warning lines from CloudWatch Logs, using Logs Insights or, if that is denied, FilterLogEvents.

Both methods have limits, and anything that is not read is reported as a gap. The newest lines are read first, because
they are the most relevant to the incident.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from pydantic import AliasPath, BaseModel, Field

from incident_commander.core.aws.sdk import AwsError, Camel, Denied, Rejected
from incident_commander.core.aws.sdk.answers import AwsResponse
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, LogRecord, Window, mark_logs_as_sample
from incident_commander.telemetry.log_parsing import search_words
from incident_commander.telemetry.log_parsing.helpers import API_HELPER
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.ttl_cache import TtlCache

from .console import build_log_group_link
from .inventory import KNOWN_SECONDS, InventoryCache
from .log_groups import CloudWatchLogGroup, choose_log_groups
from .minutes import WindowReader, convert_unix_seconds
from .place import AccountRegion

MAX_LOG_GROUPS = 150
"""The maximum number of log groups that are read. One Logs Insights query accepts up to 50."""
MAX_LINES_PER_QUERY = 3000
"""The maximum number of lines that one query returns."""
QUERY_SECONDS = 20.0
MAX_FILTERED_GROUPS = 20
"""The maximum number of log groups that are read individually when Logs Insights is denied."""
MAX_FILTERED_LINES = 1000
"""The maximum number of lines that one FilterLogEvents search of a log group returns."""
LATEST_SECONDS = 20 * 60
"""The number of seconds at the end of the window that are read first in each log group."""
MAX_SAMPLED_GROUPS = 3
"""The number of log groups that `doctor --aws` searches. AWS charges for the data in them."""

_MAX_GROUPS_PER_QUERY = 50
_FIRST_LOOK, _LOOK_LONGER = 0.3, 1.6
_LOCK_WAIT = r"still waiting for \w+Lock"
"""PostgreSQL logs this below the level of a warning, and RDS exports it."""
QUERY = f"""fields @timestamp, @log, @logStream, @message
| filter @message like /{search_words.PATTERN}|{_LOCK_WAIT}/
| sort @timestamp desc
| limit {MAX_LINES_PER_QUERY}"""
_IN_ANY_CASE = ("error", "exception", "fatal", "fail", "warn", "severe", "timeout", "traceback")
PATTERN = " ".join(
    f'?"{term}"' if not term.isalpha() else f"?{term}"
    for term in (
        *search_words.INSIDE,
        *(word for word in search_words.BEGINNINGS if word != "oom"),
        *search_words.PHRASES,
        *(spelled for word in _IN_ANY_CASE for spelled in (word.upper(), word.capitalize())),
        "memory",
    )
)
"""The FilterLogEvents equivalent of `QUERY`. Its terms are case-sensitive and limited to 1,024 characters in total."""


class CloudWatchLogs(WindowReader[tuple[LogRecord, ...]]):
    """Reads the CloudWatch logs of one account and region. Implements `LogsPort`."""

    def __init__(
        self, place: AccountRegion, inventory_cache: InventoryCache, now: Callable[[], float] = time.time
    ) -> None:
        super().__init__(place, inventory_cache, now)
        self._groups = place.attach_cache(TtlCache[None, "_Groups"](KNOWN_SECONDS))

    async def refresh(self) -> None:
        """List the log groups again. Raises AwsError."""
        await self._groups.refresh(None, self._list_groups)

    async def _list_groups(self) -> _Groups:
        return await self._place.read_all(
            _Groups, "logs", "DescribeLogGroups", {"PaginationConfig": {"MaxItems": 3000}}
        )

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log lines in a window. If some are not read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        return await self._read_window(window)

    async def sample(self, window: Window) -> None:
        """Search a few log groups with both methods, to test them. Raises AwsError."""
        source, listed = await self._place.source("logs"), await self._groups.get(None, self._list_groups)
        groups = (await self._readable(listed))[:MAX_SAMPLED_GROUPS]
        start, end = int(window.start.timestamp()), int(window.end.timestamp())
        if groups:
            await self._page(groups[0], start, end, source, [])
            await self._query(groups, start, end, source, [])

    async def _readable(self, listed: _Groups) -> tuple[CloudWatchLogGroup, ...]:
        # Logs Insights cannot query the class DELIVERY, and one such group would fail its whole batch.
        names = (each.log_group_name for each in listed.log_groups if each.log_group_class != "DELIVERY")
        return choose_log_groups(names, await self._inventory.inventory())

    async def _read(self, start: int, end: int) -> tuple[LogRecord, ...]:
        try:
            source = await self._place.source("logs")
            listed = await self._groups.get(None, self._list_groups)
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("logs", error)) from error
        groups = await self._readable(listed)
        gaps: list[Gap] = []
        if len(groups) > MAX_LOG_GROUPS:
            reason = f"{self._place.name} has {len(groups):,} log groups, and {MAX_LOG_GROUPS} are read"
            gaps.append(
                Gap(signal="logs", reason=reason, remedy=("tag the log groups of your services with service=NAME"))
            )
        groups = groups[:MAX_LOG_GROUPS]
        if not groups or end <= start:
            return Incomplete((), gaps) if gaps else ()
        found: list[LogRecord] = []
        answered = 0
        failed: AwsError | None = None
        some = [groups[first : first + _MAX_GROUPS_PER_QUERY] for first in range(0, len(groups), _MAX_GROUPS_PER_QUERY)]
        answers = await asyncio.gather(
            *(self._query(each, start, end, source, gaps) for each in some), return_exceptions=True
        )
        for answer in answers:
            if isinstance(answer, AwsError):
                failed = answer
            elif isinstance(answer, BaseException):
                raise answer
            else:
                records, complete = answer
                found += records
                answered += complete
        if failed is not None:
            gaps.append(self._place.gap("logs", failed))
            if not answered and isinstance(failed, Denied | Rejected):
                found += await self._filtered(groups, start, end, source, gaps)
        records = sorted(found, key=lambda record: record.at)
        if not records and not answered:
            raise SourceUnavailable(*gaps)
        return Incomplete(records, gaps) if gaps else tuple(records)

    async def _query(
        self, groups: Sequence[CloudWatchLogGroup], start: int, end: int, source: str, gaps: list[Gap]
    ) -> tuple[list[LogRecord], bool]:
        """Return the lines that Logs Insights found within the time limit, and whether the query completed."""
        asked = {"logGroupNames": [each.name for each in groups], "startTime": start, "endTime": end}
        query = (await self._place.read(_Started, "logs", "StartQuery", {**asked, "queryString": QUERY})).query_id
        deadline, pause = time.monotonic() + QUERY_SECONDS, _FIRST_LOOK
        while True:
            answer = await self._place.read(_Results, "logs", "GetQueryResults", {"queryId": query})
            if answer.status not in ("Scheduled", "Running", "Unknown") or time.monotonic() >= deadline:
                break
            await asyncio.sleep(pause)
            pause = min(pause * _LOOK_LONGER, 2.0)
        if answer.status != "Complete":
            reason = (
                f"{self._place.name}: the query of {len(groups)} log groups ended with the status {answer.status!r}"
            )
            gaps.append(Gap(signal="logs", reason=reason, remedy="check Logs Insights, or tag the groups of services"))
            if answer.status in ("Scheduled", "Running", "Unknown"):
                await self._stop(query)
        matched = int(answer.records_matched)
        if matched > len(answer.results):
            read = len(answer.results)
            reason = f"{self._place.name}: {matched:,} lines have errors or warnings, and the newest {read:,} were read"
            gaps.append(Gap(signal="logs", reason=reason, remedy="look at the earlier ones in Logs Insights"))
        by_name = {each.name: each for each in groups}
        records = await API_HELPER.run(partial(_records, answer.results, by_name, source), lines=len(answer.results))
        is_complete = answer.status == "Complete"
        return records if is_complete and matched <= len(answer.results) else mark_logs_as_sample(records), is_complete

    async def _stop(self, query: str) -> None:
        """Stop a query so that AWS scans no more data. Errors are ignored."""
        with suppress(AwsError):
            await self._place.read(AwsResponse, "logs", "StopQuery", {"queryId": query})

    async def _filtered(
        self, groups: Sequence[CloudWatchLogGroup], start: int, end: int, source: str, gaps: list[Gap]
    ) -> list[LogRecord]:
        """Read each log group separately, starting with the most recent part of the window."""
        latest = max(start, end - LATEST_SECONDS)
        if len(groups) > MAX_FILTERED_GROUPS:
            reason = (
                f"{self._place.name}: without Logs Insights {MAX_FILTERED_GROUPS} of {len(groups)} log groups are read"
            )
            gaps.append(Gap(signal="logs", reason=reason, remedy="allow logs:StartQuery and logs:GetQueryResults"))

        async def of(group: CloudWatchLogGroup) -> list[LogRecord]:
            found: list[LogRecord] = []
            for first, last in ((latest, end), (start, latest)):
                if last > first:
                    found += await self._page(group, first, last, source, gaps)
            return found

        read = await asyncio.gather(*(of(group) for group in groups[:MAX_FILTERED_GROUPS]))
        return [record for each in read for record in each]

    async def _page(
        self, group: CloudWatchLogGroup, first: int, last: int, source: str, gaps: list[Gap]
    ) -> list[LogRecord]:
        asked = {
            "logGroupName": group.name,
            "startTime": first * 1000,
            "endTime": last * 1000,
            "filterPattern": PATTERN,
            "PaginationConfig": {"MaxItems": MAX_FILTERED_LINES},
        }
        try:
            answer = await self._place.read_all(_Events, "logs", "FilterLogEvents", asked)
        except AwsError as error:
            gaps.append(self._place.gap("logs", error, group.name))
            return []
        if answer.next_token:
            reason = (
                f"{self._place.name}: {group.name} has more than {MAX_FILTERED_LINES:,} errors and warnings; "
                "the rest is not read"
            )
            gaps.append(Gap(signal="logs", reason=reason, remedy="allow logs:StartQuery and logs:GetQueryResults"))
        records = await API_HELPER.run(partial(_convert_events, answer.events, group, source), lines=len(answer.events))
        return mark_logs_as_sample(records) if answer.next_token else records


def _convert_events(events: Sequence[_Event], group: CloudWatchLogGroup, source: str) -> list[LogRecord]:
    return [
        _line(event.message, at, group, event.log_stream_name, source)
        for event in events
        if (at := convert_unix_seconds(event.timestamp / 1000)) is not None
    ]


def _records(
    rows: Sequence[Sequence[_Field]], groups: Mapping[str, CloudWatchLogGroup], source: str
) -> list[LogRecord]:
    return [record for row in rows if (record := _record(row, groups, source)) is not None]


def _record(row: Sequence[_Field], groups: Mapping[str, CloudWatchLogGroup], source: str) -> LogRecord | None:
    """Convert a result row to a log record. Return None if a required field is missing."""
    fields = {each.field: each.value for each in row}
    group = groups.get(fields.get("@log", "").partition(":")[2])
    try:
        at = datetime.fromisoformat(fields["@timestamp"]).replace(tzinfo=UTC)
    except KeyError, ValueError:
        return None
    if group is None or not fields.get("@message"):
        return None
    return _line(fields["@message"], at, group, fields.get("@logStream", ""), source)


def _line(message: str, at: datetime, group: CloudWatchLogGroup, stream: str, source: str) -> LogRecord:
    return replace(read_line(message, at, group.writer(stream), source), link=build_log_group_link(source, group.name))


class _Group(Camel):
    log_group_name: str
    log_group_class: str = "STANDARD"


class _Groups(Camel):
    log_groups: tuple[_Group, ...] = ()


class _Started(Camel):
    query_id: str


class _Field(Camel):
    field: str = ""
    value: str = ""


class _Results(Camel):
    status: str
    results: tuple[tuple[_Field, ...], ...] = ()
    records_matched: float = Field(default=0.0, validation_alias=AliasPath("statistics", "recordsMatched"))


class _Event(Camel):
    timestamp: int
    message: str = ""
    log_stream_name: str = ""


class _Events(BaseModel):
    events: tuple[_Event, ...] = ()
    next_token: str = Field(default="", alias="NextToken")
