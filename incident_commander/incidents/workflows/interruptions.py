"""Interrupts the stage that is analysing an incident, so that a fix that a person has chosen need not wait for it."""

import asyncio
from collections.abc import Awaitable

from incident_commander.core.base import IncidentId


class Interruptions:
    """The running stages that may be interrupted. That is safe, because every stage can be stopped by a crash too."""

    def __init__(self) -> None:
        self._deadlines: dict[IncidentId, asyncio.Timeout] = {}

    async def run[T](self, incident_id: IncidentId, work: Awaitable[T]) -> T | None:
        """Return the result of a stage's work, or None if it was interrupted."""
        deadline = self._deadlines[incident_id] = asyncio.timeout(None)
        try:
            async with deadline:
                return await work
        except TimeoutError:
            if deadline.expired():
                return None
            raise
        finally:
            self._deadlines.pop(incident_id, None)

    def interrupt(self, incident_id: IncidentId) -> None:
        """Interrupt an incident's stage. Nothing happens if none is running."""
        if (deadline := self._deadlines.pop(incident_id, None)) is not None:
            deadline.reschedule(asyncio.get_running_loop().time())
