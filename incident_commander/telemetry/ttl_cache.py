"""Caches results for a limited time. Concurrent requests for the same key share one read."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass
from typing import Any
from weakref import WeakSet

_LACKING_SECONDS = 60.0


@dataclass(frozen=True, slots=True)
class _Entry[T]:
    task: asyncio.Task[T]
    begun_at: float


class TtlCache[K: Hashable, T]:
    """A keyed cache of recent results. If a read fails, all waiting callers get the error and nothing is cached.

    A read continues if its caller is cancelled, so that the next caller gets the result.

    Args:
        seconds: How long a result is valid, measured from when it was requested.
        max_entries: The maximum number of results in the cache.
        lacking: A function that returns whether a result is incomplete. Such a result is valid for at most a minute.
    """

    def __init__(
        self,
        seconds: float,
        max_entries: int = 8,
        clock: Callable[[], float] = time.monotonic,
        lacking: Callable[[T], bool] = lambda answer: False,
    ) -> None:
        self._seconds = seconds
        self._lacking = lacking
        self._max_entries = max_entries
        self._clock = clock
        self._entries: dict[K, _Entry[T]] = {}

    async def get(self, key: K, read: Callable[[], Awaitable[T]]) -> T:
        """Return the cached result for a key, or call `read` to fetch a new result."""
        entry = self._entries.get(key)
        if entry is None or self._clock() - entry.begun_at >= self._good_for(entry.task):
            entry = _Entry(asyncio.ensure_future(_run(read)), self._clock())
            self._entries.pop(key, None)
            self._entries[key] = entry
            entry.task.add_done_callback(lambda task: self._forget(key, task))
            while len(self._entries) > self._max_entries:
                del self._entries[next(iter(self._entries))]
        return await asyncio.shield(entry.task)

    async def refresh(self, key: K, read: Callable[[], Awaitable[T]]) -> None:
        """Replace the result for a key. Until `read` has finished, callers get the earlier result without waiting."""
        if (entry := self._entries.get(key)) is None or not entry.task.done():
            await self.get(key, read)
            return
        self._entries[key] = _Entry(entry.task, self._clock())
        task = asyncio.ensure_future(_run(read))
        await task
        self._entries[key] = _Entry(task, self._clock())

    def close(self) -> None:
        """Cancel running reads and clear the cache."""
        for entry in self._entries.values():
            entry.task.cancel()
        self._entries.clear()

    def _good_for(self, task: asyncio.Task[T]) -> float:
        lacks = task.done() and not task.cancelled() and task.exception() is None and self._lacking(task.result())
        return min(self._seconds, _LACKING_SECONDS) if lacks else self._seconds

    def _forget(self, key: K, task: asyncio.Task[T]) -> None:
        if task.cancelled() or task.exception() is not None:
            entry = self._entries.get(key)
            if entry is not None and entry.task is task:
                del self._entries[key]


class CachedClient:
    """A base class for clients whose readers cache their results. Closing the client must end those reads."""

    def __init__(self) -> None:
        self._caches: WeakSet[TtlCache[Any, Any]] = WeakSet()  # A reader can be dropped before its client.

    def attach_cache[Cache: TtlCache[Any, Any]](self, cache: Cache) -> Cache:
        """Have `close` cancel the running reads of a cache that uses this client, and return the cache."""
        self._caches.add(cache)
        return cache

    def _close_caches(self) -> None:
        for cache in self._caches:
            cache.close()


async def _run[T](read: Callable[[], Awaitable[T]]) -> T:
    return await read()
