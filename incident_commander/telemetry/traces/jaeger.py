"""Chooses which traces to read from Jaeger. Each Jaeger search covers only one service."""

from collections.abc import Coroutine, Sequence
from datetime import timedelta

from incident_commander.core.base import ServiceName

from .client import TracesClient
from .jaeger_api import JaegerApi
from .sampling import (
    FAILING,
    LOOKED_SECONDS,
    RECENT,
    SLOW,
    USUAL,
    SampledSpans,
    SamplingPeriod,
    compute_slow_threshold,
    split_trace_window,
)
from .spans import Call, ReportedSpan

MAX_SERVICES = 100
"""The maximum number of services that are searched."""
MAX_ENTRY_POINTS = 10
"""The maximum number of entry-point services that are searched for slow and normal requests."""
MIN_TRACES_PER_SEARCH = 3
"""The minimum number of traces that a search requests."""
PARTS = 3
"""The number of parts in the baseline period. The period is split because a search returns only the newest traces."""
CALLS_FROM = timedelta(days=1)
"""How far back to look when requesting Jaeger's own list of dependencies."""

_OWN = frozenset(("jaeger", "jaeger-all-in-one", "jaeger-collector", "jaeger-query"))
"""The service names under which Jaeger traces itself."""


_Search = Coroutine[None, None, tuple[list[ReportedSpan], int, str]]


class JaegerReader:
    """Reads traces from Jaeger. Implements `TraceReader`."""

    def __init__(self, client: TracesClient) -> None:
        self._api = JaegerApi(client)
        self.name = client.name

    async def read(self, start: float, end: float) -> SampledSpans:
        """Read a few traces from every service, and then more traces from the entry-point services."""
        reading = SampledSpans()
        before, trouble = split_trace_window(start, end)
        services = await self._services(reading)
        failing, usual = _each(FAILING, services), _each(USUAL, services)
        searches: list[_Search] = []
        for service in services:
            searches.append(self._api.traces(service, trouble, failing, failed=True))
            searches.append(self._api.traces(service, before, usual))
        await self._add(reading, searches)
        durations: dict[str, list[float]] = {}
        for span in reading.found.values():
            if span.parent_id is None:
                ordinary = durations.setdefault(span.service, [])
                if span.start.timestamp() < before.end:
                    ordinary.append(span.duration_ms)
        entries = sorted(durations, key=lambda service: -len(durations[service]))[:MAX_ENTRY_POINTS]
        slow, recent, usual = _each(SLOW, entries), _each(RECENT, entries), _each(USUAL, entries)
        searches = []
        for service in entries:
            limit_ms = compute_slow_threshold(durations[service])
            if limit_ms is not None:
                searches.append(self._api.traces(service, trouble, slow, slow_ms=limit_ms))
            searches.append(self._api.traces(service, trouble, recent))
            # The newest ordinary traces have been read.
            searches += [self._api.traces(service, part, max(1, usual // PARTS)) for part in before.parts(PARTS)[:-1]]
        await self._add(reading, searches)
        return reading

    async def sample(self, start: float, end: float) -> SampledSpans:
        """Read a few traces of each service, to find the calls between services."""
        reading = SampledSpans()
        services = await self._services(reading)
        await self._add(
            reading,
            [self._api.traces(service, SamplingPeriod(start, end), MIN_TRACES_PER_SEARCH) for service in services],
        )
        return reading

    async def calls(self, end: float) -> tuple[Call, ...]:
        """Return the service-to-service calls from Jaeger's dependency list."""
        found = await self._api.calls(end, CALLS_FROM)
        return tuple((ServiceName(caller), ServiceName(callee)) for caller, callee in found if caller != callee)

    async def look(self, end: float) -> SampledSpans:
        """Test the connection by searching one service after another until a recent trace is found.

        Several searches might be needed, because Jaeger also lists inactive services.
        """
        reading, lately = SampledSpans(), SamplingPeriod(end - LOOKED_SECONDS, end)
        services = await self._services(reading)
        for first in range(0, len(services), TracesClient.at_once):
            some = services[first : first + TracesClient.at_once]
            await self._add(reading, [self._api.traces(service, lately, 1) for service in some])
            if reading.found or reading.errors or reading.late:
                break
        return reading

    async def _services(self, reading: SampledSpans) -> Sequence[str]:
        found = [name for names in await reading.ask([self._api.services()]) for name in names if name not in _OWN]
        if len(found) > MAX_SERVICES:
            reason = f"{self.name} has {len(found):,} services, and only {MAX_SERVICES} are searched for traces"
            reading.notes.append((reason, "use Tempo, which searches all services at once"))
        return found[:MAX_SERVICES]

    async def _add(self, reading: SampledSpans, searches: Sequence[_Search]) -> None:
        for spans, unreadable, error in await reading.ask(searches):
            reading.add(spans, unreadable)
            note = f"{self.name} reported an error with its traces: {error}", "look at its own log"
            if error and not any(remedy == note[1] for _, remedy in reading.notes):
                reading.notes.append(note)


def _each(most: int, services: Sequence[str]) -> int:
    """Return how many traces to request per service, to get about `most` in total."""
    return max(MIN_TRACES_PER_SEARCH, most // max(1, len(services)))
