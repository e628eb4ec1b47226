"""Computes the results for /metrics in the background, and reuses them for several scrapes."""

import asyncio
import time
from dataclasses import dataclass

from cachetools import LRUCache

from ..business.periods import Period
from ..business.results import LedgerResults, Results

_INCIDENTS_PER_SECOND, _LONGEST_SECONDS = 50, 300
"""Results are reused for one second for every 50 incidents that they cover, which keeps their cost below 1% CPU."""
_MOST_PERIODS = 16


@dataclass(slots=True)
class _Entry:
    computing: asyncio.Task[Results]
    began: float

    def is_outdated(self) -> bool:
        if not self.computing.done():
            return False
        if self.computing.cancelled() or self.computing.exception():
            return True
        results = self.computing.result()
        seconds = (results.live.incidents + results.practice.incidents) // _INCIDENTS_PER_SECOND
        return time.monotonic() - self.began >= min(seconds, _LONGEST_SECONDS)


class ScrapedResults:
    """Provides results that are at most five minutes old."""

    def __init__(self) -> None:
        self._entries = LRUCache[Period, _Entry](_MOST_PERIODS)

    async def of(self, results: LedgerResults, period: Period) -> Results:
        """Return the results of a period. If the caller stops waiting, the next scrape gets the results."""
        entry = self._entries.get(period)
        if entry is None or entry.is_outdated():
            entry = _Entry(asyncio.create_task(results.of(period, amounts="all")), time.monotonic())
            self._entries[period] = entry
        return await asyncio.shield(entry.computing)
