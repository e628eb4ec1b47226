"""Lets a worker's periodic jobs wait for the next change, or for as long as the worker is idle."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator

QUIET_SECONDS = 3.0
"""How long the jobs keep their intervals after a change, so that they can also react to each other's results."""
SLOW_POLL_SECONDS = 60.0
"""How often a job runs while the worker is idle, in case a change was missed."""


async def wait_for_event(event: asyncio.Event, max_seconds: float | None) -> None:
    """Return when an event is set, or after `max_seconds`. None means no limit."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(max_seconds):
            await event.wait()


class Activity:
    """Knows whether a worker is idle. It never is, unless somebody calls `rest`."""

    def __init__(self) -> None:
        self._quiet_at = time.monotonic() + QUIET_SECONDS
        self._woken: asyncio.Event | None = None

    @property
    def is_quiet(self) -> bool:
        """Whether nothing has changed for QUIET_SECONDS."""
        return time.monotonic() >= self._quiet_at

    @property
    def is_idle(self) -> bool:
        """Whether the jobs are waiting for a change. Any thread may ask."""
        return self._woken is not None

    def wake(self) -> None:
        """Make the jobs run at their intervals, because something has changed or will soon be due."""
        self._quiet_at = time.monotonic() + QUIET_SECONDS
        woken, self._woken = self._woken, None
        if woken is not None:
            woken.set()

    def rest(self) -> None:
        """Become idle, unless something has just changed. The caller must then watch for reasons to call `wake`."""
        if self.is_quiet and self._woken is None:
            self._woken = asyncio.Event()

    async def wait_while_idle(self) -> None:
        """Return when the worker is not idle, or after SLOW_POLL_SECONDS."""
        if (woken := self._woken) is not None:
            await wait_for_event(woken, SLOW_POLL_SECONDS)

    async def repeat(self, seconds: float) -> AsyncIterator[None]:
        """Yield now, and again after each pause of `seconds`. Skip the turns in which the worker stays idle.

        A change never adds a turn, so a storm of changes causes no more work than a single change.
        """
        while True:
            has_seen_all = self.is_quiet
            quiet_at = self._quiet_at
            yield
            await asyncio.sleep(seconds)
            if self.is_idle and has_seen_all and quiet_at == self._quiet_at:
                due_at = time.monotonic()
                await self.wait_while_idle()
                # The jobs keep their places in time. If all ran at once, they would delay the page that woke them.
                await asyncio.sleep((due_at - time.monotonic()) % seconds)
