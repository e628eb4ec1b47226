"""Reads a window's error and warning lines from OpenSearch or Elasticsearch."""

import asyncio
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ...domain.telemetry import Gap, LogRecord
from ..json_api import ApiError
from ..log_pages import A_PAGE, LogPages, Page
from .documents import TIME, record_of
from .search import Found, Hit, Search

_PATTERN = "set IC_OPENSEARCH_INDEX to the indexes with your logs"


@dataclass(frozen=True, slots=True)
class Before:
    """Where the next page begins.

    Attributes:
        end: In Unix milliseconds; not included.
        seen: Documents in that millisecond that were already read.
    """

    end: int
    seen: frozenset[tuple[str, str]] = frozenset()


class OpenSearchLogs(LogPages[Before]):
    """See LogsPort."""

    def __init__(self, search: Search, now: Callable[[], float] = time.time) -> None:
        super().__init__(search.name, "view the rest in OpenSearch, or list fewer indexes in IC_OPENSEARCH_INDEX", now)
        self._search = search

    async def _page(self, start: int, end: int, cursor: Before | None) -> Page[Before]:
        before = cursor or Before(end)
        found = await self._search.complaints(start, before.end, A_PAGE)
        if not found.shards.total:
            raise ApiError(f"{self.name} has no index {self._search.index}", _PATTERN)
        gaps = []
        if found.trouble:
            gaps.append(self._gap(f"{self.name}: {found.trouble}", "check the health of its indexes"))
        if cursor is None and not found.hits.hits and not found.trouble:
            gaps += await self._silence(start, end)
        hits = [hit for hit in found.hits.hits if (hit.index, hit.id) not in before.seen]
        records, unreadable = await asyncio.to_thread(self._records, hits)
        if unreadable:
            reason = f"{self.name}: {unreadable} lines have no time or name no service"
            gaps.append(self._gap(reason, "add the field service.name where the lines are collected"))
        following = _next(found)
        if following is not None and not following.seen:
            reason = f"{self.name} has over {A_PAGE:,} lines in one millisecond, and only those were read"
            gaps.append(self._gap(reason, "let the collector write times with milliseconds"))
        return Page(records, following, tuple(gaps))

    async def _silence(self, start: int, end: int) -> list[Gap]:
        """A gap if there are no lines at all, which does not mean that there were no errors."""
        if (await self._search.lines(start, end)).count[0]:
            return []
        return [
            self._gap(f"{self.name} has no log lines with {TIME} for this period in {self._search.index}", _PATTERN)
        ]

    def _records(self, hits: Sequence[Hit]) -> tuple[tuple[LogRecord, ...], int]:
        read = [record_of(hit.document, hit.sort[0] if hit.sort else None, self.name) for hit in hits]
        records = tuple(record for record in read if record is not None)
        return records, len(read) - len(records)


def _next(found: Found) -> Before | None:
    """Where the next page begins: in the millisecond of the last document, which may have more of them."""
    hits = found.hits.hits
    first, last = (_milliseconds(hits[place]) if hits else None for place in (0, -1))
    if len(hits) < A_PAGE or first is None or last is None:
        return None
    if first == last:  # a whole page within one millisecond: the others in it are skipped
        return Before(last)
    return Before(last + 1, frozenset((hit.index, hit.id) for hit in hits if _milliseconds(hit) == last))


def _milliseconds(hit: Hit) -> int | None:
    at = hit.sort[0] if hit.sort else None
    return int(at) if isinstance(at, int | float) else None
