"""Divides long work in the event loop into short slices, so that pages are sent in between."""

import asyncio
import time
from collections.abc import AsyncIterator, Iterable, Iterator

SLICE_SECONDS = 0.01
PAUSE_SECONDS = 0.002
"""The pause after a slice. `sleep(0)` would allow only one turn of the event loop, and sending a page takes many."""


async def iterate_in_time_slices[T](items: Iterable[T]) -> AsyncIterator[T]:
    """Yield the items, and let other tasks run whenever the caller has worked on them for the length of a slice."""
    ends_at = time.monotonic() + SLICE_SECONDS
    for item in items:
        yield item
        if time.monotonic() >= ends_at:
            await asyncio.sleep(PAUSE_SECONDS)
            ends_at = time.monotonic() + SLICE_SECONDS


def iterate_for_one_slice[T](items: Iterator[T]) -> Iterator[T]:
    """Yield the items that the caller can work on within one slice, and at least one. The others stay in `items`."""
    ends_at = time.monotonic() + SLICE_SECONDS
    for item in items:
        yield item
        if time.monotonic() >= ends_at:
            return
