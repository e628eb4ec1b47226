"""Lets investigations take turns with the senders of an alert storm, since all use the database in one event loop.

Storing an alert takes several passes of the loop. Without turns, each pass would wait for a step of each investigation.
"""

import asyncio
import math
import time

TURN_SECONDS = 0.004
"""How long steps of investigations may begin one after the other."""

PAUSE_SECONDS = 0.04
"""How long they wait after that: enough to store and answer the alerts that have arrived meanwhile."""

CLAIM_SECONDS = 0.25
"""How long a claim holds unless it is renewed."""


class RightOfWay:
    """Whether senders have claimed the event loop, and whose turn is next."""

    def __init__(self) -> None:
        self._claimed_until = self._turn_ends = -math.inf
        self._queue = asyncio.Lock()

    def claim(self) -> None:
        """Tell that alerts arrive fast."""
        self._claimed_until = time.monotonic() + CLAIM_SECONDS

    async def give_way(self) -> None:
        """Wait for a turn, in the order of the calls. Without a claim there is no wait."""
        async with self._queue:
            if self._turn_ends < time.monotonic() < self._claimed_until:
                await asyncio.sleep(PAUSE_SECONDS)
                self._turn_ends = time.monotonic() + TURN_SECONDS
