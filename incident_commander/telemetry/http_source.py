"""Provides the base class for telemetry sources that read from one JSON API."""

from collections.abc import Awaitable, Callable

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete

from .json_api import ApiError, JsonApi
from .source import LastSeen, SourceState, State, TrackedSource


class HttpSource(TrackedSource):
    """A base class that records a source's health after each read and closes its client. Implements `Source`.

    Args:
        closers: Functions that stop background work. They are called before the client is closed.
    """

    def __init__(self, api: JsonApi, *closers: Callable[[], None]) -> None:
        self._api = api
        self._closers = closers
        self._last = LastSeen(api.name)

    async def close(self) -> None:
        for close in self._closers:
            close()
        await self._api.close()

    async def _tracked[T](self, reading: Awaitable[tuple[T, ...]], success: str) -> tuple[T, ...]:
        """Await a read and record its outcome. `success` is a message with a placeholder for the number of items."""
        try:
            found = await reading
        except SourceUnavailable as error:
            self._problem("down", error.gap)
            raise
        if isinstance(found, Incomplete):
            self._problem("degraded", found.gaps[0])
        else:
            self._last.note("ok", success.format(len(found)))
        return found

    def _problem(self, state: State, problem: Gap | ApiError) -> SourceState:
        return self._last.note(state, f"{problem.reason}; {problem.remedy}")
