"""Reads from other systems in the background, so that a slow system holds up no page."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Mapping

from cachetools import LRUCache

log = logging.getLogger(__name__)

FRESH_SECONDS, PATIENCE_SECONDS = 30.0, 0.1


class Background[T]:
    """The latest results of slow reads, by key. `due` has the time at which each is read again."""

    def __init__(self) -> None:
        self.due = LRUCache[str, float](1000)
        self._results = LRUCache[str, T](1000)
        self._running: dict[str, asyncio.Task[None]] = {}

    async def latest(self, reads: Mapping[str, Callable[[], Awaitable[T]]]) -> Mapping[str, T]:
        """Start the reads that are due, wait for them briefly, and return all known results."""
        due = [key for key in reads if key not in self._running and time.monotonic() >= self.due.get(key, 0)]
        for key in due:
            self.due[key] = time.monotonic() + FRESH_SECONDS
            self._running[key] = asyncio.create_task(self._read(key, reads[key]))
        if due:
            await asyncio.wait([self._running[key] for key in due], timeout=PATIENCE_SECONDS)
        return self._results

    async def _read(self, key: str, read: Callable[[], Awaitable[T]]) -> None:
        try:
            self._results[key] = await read()
        except Exception:  # the rest of the page must still be shown
            log.exception("key=<%s> | a part of the page could not be read", key)
        finally:
            del self._running[key]
