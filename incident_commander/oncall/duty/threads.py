"""Runs the long computations of on-call requests outside the event loop that pages."""

import asyncio
from collections.abc import Callable
from weakref import WeakKeyDictionary

_LOCKS: WeakKeyDictionary[asyncio.AbstractEventLoop, dict[bool, asyncio.Lock]] = WeakKeyDictionary()


async def compute_in_thread[T](work: Callable[[], T], *, for_viewer: bool = False) -> T:
    """Return the result of `work`, which runs in a thread and must use only snapshots of the routes and schedules.

    Computations run one at a time, because each further thread would slow the event loop down. Those for viewers have
    a queue of their own, so that many viewers cannot delay an override or an edit.
    """
    locks = _LOCKS.setdefault(asyncio.get_running_loop(), {})
    async with locks.setdefault(for_viewer, asyncio.Lock()):
        return await asyncio.to_thread(work)
