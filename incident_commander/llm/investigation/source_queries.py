"""Limits the queries with which the tools read more from the telemetry sources than was collected for an incident."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Annotated, Protocol

from pydantic import Field

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations, Signal, Window

from .tools import ToolError

MAX_QUERIES = 8
"""The number of queries in one investigation or answer. Some sources charge for each, and all have other users."""
MAX_RANGE_MINUTES = 24 * 60
"""How far before the onset a query can begin. A day shows nightly jobs and the daily pattern of the traffic."""
MAX_QUERY_SECONDS = 18.0
"""The time limit of a query. It is just below that of a tool call, so that the model learns which limit was reached."""
MAX_QUERIED_ITEMS = 20_000
"""The number of log lines, spans or changes that a query adds. Grouping more would take several seconds."""

Minutes = Annotated[int, Field(description="query the source, starting this long before the onset")]


class LiveSources(Protocol):
    """The telemetry sources of a live incident."""

    @property
    def signals(self) -> frozenset[Signal]:
        """The kinds of telemetry that have a source."""

    async def read(self, signal: Signal, component: ServiceName | None, earlier: Window | None) -> Observations:
        """Return the incident's telemetry with more of one signal: about a component, and from an earlier window."""


@dataclass(slots=True)
class QueryBudget:
    """The queries that remain. They run one at a time, so that they leave the sources free for the diagnosis."""

    left: int = MAX_QUERIES
    _turn: asyncio.Lock = field(default_factory=asyncio.Lock)

    @asynccontextmanager
    async def spend(self) -> AsyncIterator[None]:
        """Count a query, and limit its duration.

        Raises:
            ToolError: No query is left, or this one took too long.
        """
        if self.left <= 0:
            raise ToolError(f"All {MAX_QUERIES} queries of the sources are used up. Omit `minutes` from now on.")
        self.left -= 1
        try:
            async with asyncio.timeout(MAX_QUERY_SECONDS), self._turn:
                yield
        except TimeoutError as error:
            raise ToolError(
                f"The source did not answer within {MAX_QUERY_SECONDS:g} seconds. Ask for fewer `minutes`."
            ) from error

    def note(self, window: Window, minutes: int) -> str:
        """Say what a query covered, and what remains of the budget."""
        limit = f", the limit of {MAX_RANGE_MINUTES} minutes" if minutes > MAX_RANGE_MINUTES else ""
        return f"The source was queried from {window.start:%Y-%m-%d %H:%M}{limit}. Queries left: {self.left}."


def compute_earlier_window(collected: Window, onset: datetime, minutes: int) -> Window | None:
    """Return the part of the requested range that precedes the collected window, or None if there is no such part.

    It is read separately, because a source returns fewer samples per minute for a longer range.
    """
    start = onset - timedelta(minutes=min(minutes, MAX_RANGE_MINUTES))
    return Window(start=start, end=collected.start) if start < collected.start else None
