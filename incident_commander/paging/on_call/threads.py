"""Runs the long computations of on-call requests outside the event loop that pages."""

import asyncio
from collections.abc import Callable
from typing import TypeVar
from weakref import WeakKeyDictionary

T = TypeVar("T")

_LOCKS: WeakKeyDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = WeakKeyDictionary()


async def computed(work: Callable[[], T]) -> T:
    """Return the result of `work`, which runs in a thread and must use only snapshots of the routes and schedules.

    Only one such computation runs at a time, because each further thread would slow the event loop down.
    """
    async with _LOCKS.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
        return await asyncio.to_thread(work)
