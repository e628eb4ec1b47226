"""Reads a window's error lines page by page, newest first. Lines beyond the limits are reported as a gap."""

import asyncio
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, LogRecord, Window, mark_logs_as_sample

from .json_api import ApiError, JsonApi
from .ttl_cache import TtlCache

A_PAGE = 1000
MAX_PAGES = 3
READ_SECONDS = 20.0
"""The time limit for reading a window."""

_MINUTE = 60_000


@dataclass(frozen=True, slots=True)
class LogLinePage[C]:
    """One page of log lines.

    Attributes:
        cursor: Where the next page begins, or None if this is the last page.
        gaps: The gaps for any data that is missing from the page.
    """

    records: tuple[LogRecord, ...]
    cursor: C | None = None
    gaps: tuple[Gap, ...] = ()


class LogPages[C](ABC):
    """A base class for paginated log sources. Implements `LogsPort`.

    Results are cached for up to a minute, because several stages of an incident response read the same window.

    Args:
        narrower: The advice to show if there are more lines than can be read.
        now: A function that returns the current time in Unix seconds. No data after that time is read.
    """

    def __init__(self, client: JsonApi, narrower: str, now: Callable[[], float] = time.time) -> None:
        self.name = client.name
        self._narrower = narrower
        self._now = now
        self._cache = client.attach_cache(
            TtlCache[tuple[int, int], tuple[LogRecord, ...]](_MINUTE / 1000, max_entries=2)
        )

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log lines in a window. If some are not read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        start, end = (int(at * 1000) for at in (window.start.timestamp(), min(window.end.timestamp(), self._now())))
        return await self._cache.get((start, end // _MINUTE), lambda: self._read(start, end))

    @abstractmethod
    async def _page(self, start: int, end: int, cursor: C | None) -> LogLinePage[C]:
        """Fetch a page of at most `A_PAGE` lines, newest first.

        Args:
            start, end: The time range in Unix milliseconds. The end is exclusive.
            cursor: The cursor from the previous page, or None for the first page.

        Raises:
            ApiError: The request failed.
        """

    async def _read(self, start: int, end: int) -> tuple[LogRecord, ...]:
        if end <= start:
            return ()
        records: list[LogRecord] = []
        gaps: list[Gap] = []
        cursor: C | None = None
        deadline = asyncio.get_running_loop().time() + READ_SECONDS
        for number in range(MAX_PAGES):
            try:
                async with asyncio.timeout_at(deadline):
                    page = await self._page(start, end, cursor)
            except TimeoutError:
                gaps.append(self._gap(f"{self.name} did not send all lines within {READ_SECONDS:g} s", self._narrower))
            except ApiError as error:
                gaps.append(self._gap(error.reason, error.remedy))
            else:
                records += page.records
                gaps += page.gaps
                cursor = page.cursor
                if cursor is not None:
                    continue
                break
            if number == 0:
                raise SourceUnavailable(*gaps)
            break
        else:
            reason = f"{self.name} has more lines with errors or warnings; the newest {len(records):,} were read"
            gaps.append(self._gap(reason, self._narrower))
        found = sorted(records if cursor is None else mark_logs_as_sample(records), key=lambda record: record.at)
        return Incomplete(found, dict.fromkeys(gaps)) if gaps else tuple(found)

    def _gap(self, reason: str, remedy: str) -> Gap:
        return Gap(signal="logs", reason=reason, remedy=remedy)
