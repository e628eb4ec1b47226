"""Repeats a call that AWS throttles, with random pauses so that concurrent callers do not return at the same time."""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable

from .errors import Throttled

MIN_PAUSE_SECONDS = 0.25
MAX_PAUSE_SECONDS = 4.0
"""The pause doubles up to this. AWS refills its allowances every second, so a longer pause gains nothing."""


async def retry_while_throttled[T](call: Callable[[], Awaitable[T]], max_seconds: float) -> T:
    """Return the result of a call. AWS did not carry out a call that it throttled, so a write can be repeated too.

    Raises:
        Throttled: The next attempt would begin more than `max_seconds` after the first.
    """
    deadline, longest_pause = time.monotonic() + max_seconds, MIN_PAUSE_SECONDS
    while True:
        try:
            return await call()
        except Throttled:
            pause = add_jitter(longest_pause)
            if time.monotonic() + pause > deadline:
                raise
        await asyncio.sleep(pause)
        longest_pause = min(2 * longest_pause, MAX_PAUSE_SECONDS)


def add_jitter(seconds: float) -> float:
    """Return a random duration between half of `seconds` and all of it."""
    return random.uniform(seconds / 2, seconds)
