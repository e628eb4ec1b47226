"""Stops producing updates for a page after its viewer leaves."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable

LOOK_SECONDS = 0.5


async def stream_while_wanted[T](
    source: AsyncGenerator[T], wanted: Callable[[], Awaitable[bool]], look_seconds: float = LOOK_SECONDS
) -> AsyncIterator[T]:
    """Yield the items of a source while `wanted` returns True, then close the source.

    Args:
        wanted: Called before each item, and every `look_seconds` while waiting for the next item.
    """
    async with contextlib.aclosing(source):
        while await wanted():
            following = asyncio.ensure_future(anext(source))
            try:
                while not (await asyncio.wait({following}, timeout=look_seconds))[0]:
                    if not await wanted():
                        return
                yield following.result()
            except StopAsyncIteration:
                return
            finally:
                if not following.done():
                    following.cancel()
                    with contextlib.suppress(asyncio.CancelledError, StopAsyncIteration):
                        await following
