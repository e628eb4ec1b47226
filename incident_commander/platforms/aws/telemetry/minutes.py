"""Reads AWS data for time windows, and caches each result for up to a minute."""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from datetime import datetime

from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.telemetry.ttl_cache import TtlCache

from .inventory import InventoryCache
from .place import AccountRegion

_SECONDS = 60


class WindowReader[T](ABC):
    """Reads one kind of telemetry from an account and region.

    Results are cached, because several stages of an incident response read the same window.

    Args:
        now: A function that returns the current time in Unix seconds. No data after that time is read.
    """

    def __init__(
        self, place: AccountRegion, inventory_cache: InventoryCache, now: Callable[[], float] = time.time
    ) -> None:
        self._place = place
        self._inventory = inventory_cache
        self._now = now
        self._cache = place.attach_cache(TtlCache[tuple[int, int], T](_SECONDS, max_entries=2))

    async def _read_window(self, window: Window) -> T:
        """Return a window's data from the cache, or call `_read` to fetch it. Errors from `_read` are propagated."""
        start, end = int(window.start.timestamp()), int(min(window.end.timestamp(), self._now()))
        return await self._cache.get((start, end // _SECONDS), lambda: self._read(start, end))

    @abstractmethod
    async def _read(self, start: int, end: int) -> T:
        """Read the data between `start` and `end`, which are Unix seconds."""


def convert_unix_seconds(seconds: float) -> datetime | None:
    """Convert Unix seconds to a time. Return None if they are out of range."""
    try:
        return convert_epoch_to_utc(seconds)
    except ValueError, OverflowError, OSError:
        return None
