"""Connects the ports of a demo run with its simulation through a message queue.

The simulation, including all random choices made from the seed, is a local variable of the task that receives the
messages. A port has access only to this queue and the archive of scraped data.
"""

import asyncio
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.fixes.plan import Action, Receipt
from incident_commander.core.ports import EnvironmentClosed


@dataclass(frozen=True, slots=True)
class Advance:
    """A request to advance the simulation to `until`.

    If `stop_at_alert` is true, the simulation stops as soon as it has posted an alert.
    """

    until: datetime
    stop_at_alert: bool
    done: asyncio.Future[bool]


@dataclass(frozen=True, slots=True)
class Execute:
    """A request to apply an action. Requests with the same idempotency key are applied only once."""

    action: Action
    idempotency_key: str
    done: asyncio.Future[Receipt]


@dataclass(frozen=True, slots=True)
class Recall:
    """A request for the action that was received earlier with an idempotency key."""

    idempotency_key: str
    done: asyncio.Future[Receipt | None]


Message = Advance | Execute | Recall


class SimulationQueue:
    """A queue of messages to one simulation. It is also the `Executor` of the demo run."""

    def __init__(self) -> None:
        self._messages: asyncio.Queue[Message] = asyncio.Queue()
        self._closed = False

    def close(self) -> None:
        """Stop accepting messages: pending and later requests raise EnvironmentClosed."""
        self._closed = True
        while not self._messages.empty():
            message = self._messages.get_nowait()
            if not message.done.done():
                message.done.set_exception(EnvironmentClosed("the demo run was stopped before it could answer"))

    async def advance(self, until: datetime, *, stop_at_alert: bool = False) -> bool:
        """Advance the simulation to `until`, and return whether it has posted any alerts by then."""
        done: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._put(Advance(until, stop_at_alert, done))
        return await done

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        """Apply an action; see the Executor port."""
        done: asyncio.Future[Receipt] = asyncio.get_running_loop().create_future()
        self._put(Execute(action, idempotency_key, done))
        return await done

    async def received(self, idempotency_key: str) -> Receipt | None:
        """Return the receipt of the action with this idempotency key, if one was received."""
        done: asyncio.Future[Receipt | None] = asyncio.get_running_loop().create_future()
        self._put(Recall(idempotency_key, done))
        return await done

    async def next(self, patience_seconds: float | None) -> Message | None:
        """Return the next message, or None if no message arrives within `patience_seconds`."""
        try:
            async with asyncio.timeout(patience_seconds):
                return await self._messages.get()
        except TimeoutError:
            return None

    def _put(self, message: Message) -> None:
        if self._closed:
            raise EnvironmentClosed("the demo run was stopped")
        self._messages.put_nowait(message)
