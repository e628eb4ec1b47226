"""Reads a window's error and warning lines from OpenSearch or Elasticsearch."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from incident_commander.core.telemetry import Gap, LogRecord

from ..json_api import ApiError
from ..log_pages import A_PAGE, LogLinePage, LogPages
from ..log_parsing.helpers import API_HELPER
from .documents import convert_log_document
from .queries import TIME
from .search import Hit, OpenSearchClient, SearchResponse, TimeField

_PATTERN = "set IC_OPENSEARCH_INDEX to the indexes with your logs"
_CHECKED_LINES = 20


@dataclass(frozen=True, slots=True)
class Before:
    """A pagination cursor for the documents that use one time field.

    Attributes:
        end: The exclusive upper bound of the next page, in Unix milliseconds.
        seen: The documents that were already read from the last millisecond before `end`.
    """

    clock: TimeField
    end: int
    seen: frozenset[tuple[str, str]] = frozenset()


class OpenSearchLogs(LogPages[tuple[Before, ...]]):
    """Reads error and warning lines from OpenSearch or Elasticsearch. Implements `LogsPort`."""

    def __init__(self, search: OpenSearchClient, now: Callable[[], float] = time.time) -> None:
        super().__init__(search, "view the rest in OpenSearch, or list fewer indexes in IC_OPENSEARCH_INDEX", now)
        self._search = search

    async def probe(self, seconds: int) -> tuple[int, bool, tuple[Gap, ...]]:
        """Test the connection by running an investigation's log search and reading a few lines of any level.

        Args:
            seconds: The length of the recent period to search.

        Returns:
            The number of lines, whether the true number is higher, and gaps for anything that an investigation would be
                unable to read.

        Raises:
            ApiError: A request failed.
        """
        end = int(self._now() * 1000)
        start = end - seconds * 1000
        gaps: list[Gap] = []
        counts = []
        for clock in await self._clocks(start, end, gaps):
            complaints = await self._complaints(Before(clock, end), start, _CHECKED_LINES, gaps)
            lines = await self._search.lines(clock, start, end, _CHECKED_LINES)
            gaps += self._partial(lines.trouble)
            await self._parse(complaints.hits.hits or lines.hits.hits, gaps)
            counts.append(lines.count)
        return sum(count for count, _ in counts), any(more for _, more in counts), tuple(gaps)

    async def _page(self, start: int, end: int, cursor: tuple[Before, ...] | None) -> LogLinePage[tuple[Before, ...]]:
        gaps: list[Gap] = []
        hits: list[Hit] = []
        following: list[Before] = []
        places = cursor or [Before(clock, end) for clock in await self._clocks(start, end, gaps)]
        for before in places:
            found = await self._complaints(before, start, A_PAGE, gaps)
            hits += [hit for hit in found.hits.hits if (hit.index, hit.id) not in before.seen]
            following += _next(before.clock, found)
        if cursor is None and len(places) == 1 and not hits and not gaps:
            gaps += await self._silence(start, end)
        if any(not each.seen for each in following):
            reason = f"{self.name} has over {A_PAGE:,} lines in one millisecond, and only those were read"
            gaps.append(self._gap(reason, "let the collector write times with milliseconds"))
        records = await self._parse(hits, gaps)
        return LogLinePage(records, tuple(following) or None, tuple(gaps))

    async def _clocks(self, start: int, end: int, gaps: list[Gap]) -> tuple[TimeField, ...]:
        others, trouble = await self._search.other_clocks(start, end)
        gaps += self._partial(trouble)
        return self._search.usual, *others

    async def _complaints(self, before: Before, start: int, size: int, gaps: list[Gap]) -> SearchResponse:
        """Fetch a page of errors and warnings.

        If the server cannot search for substrings, search for whole words instead.
        """
        try:
            found = await self._search.complaints(before.clock, start, before.end, size)
            trouble = found.trouble
        except ApiError as error:
            if error.status not in (400, 500):
                raise
            found, trouble = None, error.reason.removeprefix(f"{self.name} ")
        if found is None or trouble:
            cheap = await self._search.complaints(before.clock, start, before.end, size, cheap=True)
            if found is None or not cheap.trouble:
                reason = (
                    f"{self.name} was searched only for whole words, so lines without a level may be missing; "
                    f"the full search failed ({trouble})"
                )
                gaps.append(self._gap(reason, "allow search.allow_expensive_queries, or check the cluster's load"))
                found = cheap
        if not found.shards.total and not found.trouble:
            raise ApiError(f"{self.name} has no index {self._search.index}", _PATTERN)
        gaps += self._partial(found.trouble)
        return found

    def _partial(self, trouble: str) -> list[Gap]:
        return [self._gap(f"{self.name}: {trouble}", "check the health of its indexes")] if trouble else []

    async def _silence(self, start: int, end: int) -> list[Gap]:
        """Return a gap if the period has no log lines at all.

        In that case, finding no error lines does not prove that there were no errors.
        """
        if (await self._search.lines(self._search.usual, start, end)).count[0]:
            return []
        return [
            self._gap(f"{self.name} has no log lines with {TIME} for this period in {self._search.index}", _PATTERN)
        ]

    async def _parse(self, hits: Sequence[Hit], gaps: list[Gap]) -> tuple[LogRecord, ...]:
        read = await API_HELPER.run(partial(_convert_hits, hits, self.name), lines=len(hits))
        records = tuple(record for record in read if record is not None)
        if nameless := read.count(None):
            reason = f"{self.name}: {nameless} lines have no time or name no service"
            gaps.append(self._gap(reason, "add the field service.name where the lines are collected"))
        if empty := sum(not record.message for record in records):
            reason = f"{self.name}: {empty} lines have no message"
            gaps.append(self._gap(reason, "store the text of each line in the field message"))
        return records


def _convert_hits(hits: Sequence[Hit], source: str) -> list[LogRecord | None]:
    return [convert_log_document(hit.document, hit.sort[0] if hit.sort else None, source) for hit in hits]


def _next(clock: TimeField, found: SearchResponse) -> list[Before]:
    """Return the cursor for the next page, if there is one.

    The next page includes the last millisecond of this page again, because more documents might share that timestamp.
    """
    hits = found.hits.hits
    first, last = (_milliseconds(hits[place]) if hits else None for place in (0, -1))
    if len(hits) < A_PAGE or first is None or last is None:
        return []
    if first == last:  # a whole page within one millisecond: the others in it are skipped
        return [Before(clock, last)]
    return [Before(clock, last + 1, frozenset((hit.index, hit.id) for hit in hits if _milliseconds(hit) == last))]


def _milliseconds(hit: Hit) -> int | None:
    at = hit.sort[0] if hit.sort else None
    return int(at) if isinstance(at, int | float) else None
