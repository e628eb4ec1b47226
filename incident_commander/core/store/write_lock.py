"""Serialises the writers in a process with a lock that gives priority to urgent writes."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

URGENT_IN_A_ROW = 16
"""The number of consecutive urgent writers after which an ordinary writer gets a turn.

Paging someone once takes fewer transactions than this.
"""


class WriteLock:
    """A lock that serves urgent writers first. Writers of the same priority are served in order of arrival."""

    def __init__(self) -> None:
        self._held = False
        self._urgent: deque[asyncio.Future[None]] = deque()
        self._ordinary: deque[asyncio.Future[None]] = deque()
        self._overtaken = 0

    @asynccontextmanager
    async def held(self, *, urgent: bool) -> AsyncIterator[None]:
        if self._held:
            await self._wait(self._urgent if urgent else self._ordinary)
        self._held = True
        try:
            yield
        finally:
            self._hand_over()

    async def _wait(self, lane: deque[asyncio.Future[None]]) -> None:
        turn = asyncio.get_running_loop().create_future()
        lane.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled():  # the lock was already handed to this writer
                self._hand_over()
            raise

    def _hand_over(self) -> None:
        for lane in (self._urgent, self._ordinary):
            while lane and lane[0].cancelled():
                lane.popleft()
        if self._urgent and self._overtaken < URGENT_IN_A_ROW:
            self._overtaken += bool(self._ordinary)
            self._urgent.popleft().set_result(None)
            return
        self._overtaken = 0
        if lane := self._ordinary or self._urgent:
            lane.popleft().set_result(None)
        else:
            self._held = False
