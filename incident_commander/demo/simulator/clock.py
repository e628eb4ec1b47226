"""Provides the clock of a demo run, which is either set explicitly or runs at a multiple of real time."""

import asyncio
from collections.abc import Callable
from datetime import datetime, timedelta
from weakref import WeakValueDictionary

from incident_commander.core.incident import ClockKind

from .simulation_requests import SimulationQueue

_QUEUES: WeakValueDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = WeakValueDictionary()


async def yield_to_event_loop() -> None:
    """Yield to the event loop, so that simulations do not delay real alerts.

    Only one waiting simulation resumes in each iteration of the loop.
    """
    async with _QUEUES.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
        await asyncio.sleep(0)


class Dial:
    """The simulated time of a run.

    Args:
        opened_at: The simulated time that corresponds to the wall-clock time `started_at`.
        pace: Simulated seconds per second of wall time. If None, the clock shows the time it was last set to.
    """

    def __init__(
        self, opened_at: datetime, started_at: datetime, pace: float | None, wall: Callable[[], datetime]
    ) -> None:
        self._opened_at = opened_at
        self._started_at = started_at
        self._shown = opened_at
        self._wall = wall
        self.pace = pace

    def now(self) -> datetime:
        """Return the simulated time."""
        return self._shown if self.pace is None else self.translate(self._wall())

    def set(self, moment: datetime) -> None:
        """Set the time of a clock that advances only on request. The time never moves backwards."""
        self._shown = max(self._shown, moment)

    def stop(self, moment: datetime) -> None:
        """Stop the clock permanently."""
        self._shown = moment
        self.pace = None

    def translate(self, stamp: datetime) -> datetime:
        """Convert the timestamp of an alert to simulated time."""
        if self.pace is None:
            return stamp
        return self._opened_at + (stamp - self._started_at) * self.pace


class DemoClock:
    """Implements the `Clock` port for a demo run."""

    def __init__(self, dial: Dial, line: SimulationQueue) -> None:
        self._dial = dial
        self._line = line

    @property
    def kind(self) -> ClockKind:
        return "simulated"

    async def now(self) -> datetime:
        return self._dial.now()

    def translate(self, stamp: datetime) -> datetime:
        return self._dial.translate(stamp)

    async def advance_to(self, moment: datetime) -> None:
        while (left := moment - self._dial.now()) > timedelta(0):
            if self._dial.pace is None:
                await self._line.advance(moment)
            else:
                await asyncio.sleep(min(60.0, left.total_seconds() / self._dial.pace + 0.001))
