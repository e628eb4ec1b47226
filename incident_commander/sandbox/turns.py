"""Makes simulations take turns in the event loop, which they share with real alerts."""

import asyncio
from weakref import WeakValueDictionary

_QUEUES: WeakValueDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = WeakValueDictionary()


async def give_way() -> None:
    """Let other tasks run. However many simulations wait here, only one continues in each pass of the loop."""
    async with _QUEUES.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
        await asyncio.sleep(0)
