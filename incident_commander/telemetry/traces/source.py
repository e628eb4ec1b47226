"""Provides a trace server as a source of traces and topology, and reports the health of that source."""

import asyncio
import time
from collections.abc import Callable
from typing import Protocol

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, Service, Signal, Span, Topology, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.diagnosis.call_graph import find_span_edges

from ..http_source import HttpSource
from ..json_api import REQUEST_SECONDS, ApiError
from ..source import SourceState
from ..ttl_cache import TtlCache
from .access import ServerAt, create_traces_client
from .client import TracesClient
from .jaeger import JaegerReader
from .sampling import SampledSpans
from .spans import Call, build_spans, list_span_services
from .tempo import TempoReader

CACHED_SECONDS = 60
"""How long a window's traces are cached. Several stages of an incident response use the same traces."""
TOPOLOGY_SECONDS = 300.0
"""How long the topology is cached. It rarely changes."""
GRAPH_SECONDS = 30 * 60
"""How far back to read traces when building the topology."""


class TraceReader(Protocol):
    """Reads from one kind of trace server. Times are in seconds since the epoch."""

    @property
    def name(self) -> str: ...

    async def read(self, start: float, end: float) -> SampledSpans:
        """Read failed, slow and other traces from the incident period, and normal traces from before it."""

    async def sample(self, start: float, end: float) -> SampledSpans:
        """Read a sample of traces that shows which services call each other."""

    async def calls(self, end: float) -> tuple[Call, ...]:
        """Return the calls from the server's own dependency list, or nothing if it has no such list.

        Raises:
            ApiError: The list cannot be read.
        """

    async def look(self, end: float) -> SampledSpans:
        """Test the connection by finding and fetching a few recent traces, as an investigation would."""


def create_tempo_source(at: ServerAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> TracesSource:
    """Create a Tempo source, without making a network call.

    Raises:
        SourceMisconfigured: A setting is not valid.
    """
    client = create_traces_client("Tempo", at, seconds, breaker)
    return TracesSource(client, TempoReader(client, at.match))


def create_jaeger_source(
    at: ServerAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None
) -> TracesSource:
    """Create a Jaeger source, without making a network call.

    Raises:
        SourceMisconfigured: A setting is not valid.
    """
    client = create_traces_client("Jaeger", at, seconds, breaker)
    return TracesSource(client, JaegerReader(client), jaeger_url=client.url)


class TracesSource(HttpSource):
    """A source of traces and topology from one trace server. Implements `TracesPort`, `TopologyPort` and `Source`.

    Args:
        now: A function that returns the current time in Unix seconds. No data after that time is read.
        jaeger_url: The address of Jaeger's pages, or an empty string for another kind of server.
    """

    def __init__(
        self, client: TracesClient, reader: TraceReader, now: Callable[[], float] = time.time, jaeger_url: str = ""
    ) -> None:
        self._jaeger_url = jaeger_url
        self._reader = reader
        self._now = now
        self._traces = client.attach_cache(TtlCache[tuple[int, int], tuple[Span, ...]](CACHED_SECONDS, max_entries=2))
        self._topology = client.attach_cache(
            TtlCache[None, Topology](TOPOLOGY_SECONDS, lacking=lambda found: bool(found.gaps))
        )
        super().__init__(client)

    async def traces(self, window: Window) -> tuple[Span, ...]:
        """Return sampled spans from a window. If some cannot be read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        start, end = int(window.start.timestamp()), int(min(window.end.timestamp(), self._now()))
        reading = self._traces.get((start, end // CACHED_SECONDS), lambda: self._read(start, end))
        return await self._tracked(reading, "{:,} spans read")

    async def topology(self) -> Topology:
        """Return the services and the calls between them.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        return await self._topology.get(None, self._read_topology)

    async def check(self) -> SourceState:
        """Check the source by fetching a recent trace, and return its state."""
        end = self._now()
        try:
            spans, gaps = await self._spans(await self._reader.look(end), "traces")
        except SourceUnavailable as error:
            return self._problem("down", error.gap)
        if not spans:
            detail = "it is reachable but has no traces from the last hour; check that applications send them to it"
            return self._last.note("degraded", detail)
        if gaps := gaps or (await self._list_calls(end))[1]:
            return self._problem("degraded", gaps[0])
        return self._last.note(
            "ok", f"it has traces of {format_shortened_list(sorted({span.service for span in spans}), 3)}"
        )

    async def _read(self, start: int, end: int) -> tuple[Span, ...]:
        if end <= start:
            return ()
        spans, gaps = await self._spans(await self._reader.read(start, end), "traces")
        inside = tuple(span for span in spans if start <= span.start.timestamp() < end)
        if not inside and not gaps:
            gaps = (self._nothing("traces"),)
        return Incomplete(inside, gaps) if gaps else inside

    async def _read_topology(self) -> Topology:
        end = self._now()
        listed, unlisted = await self._list_calls(end)
        spans, gaps = await self._spans(await self._reader.sample(end - GRAPH_SECONDS, end), "topology")
        gaps += unlisted
        calls = tuple(dict.fromkeys((*listed, *find_span_edges(spans))))
        known = list_span_services(spans)
        others = dict.fromkeys(name for call in calls for name in call if name not in {each.name for each in known})
        return Topology(
            services=(*known, *(Service(name=name, kind="unknown") for name in others)),
            calls=calls,
            gaps=gaps if known or others else (*gaps, self._nothing("topology")),
            source=self._reader.name,
        )

    async def _list_calls(self, end: float) -> tuple[tuple[Call, ...], tuple[Gap, ...]]:
        """Return the calls that the server lists, or a gap if they cannot be read."""
        try:
            return await self._reader.calls(end), ()
        except ApiError as error:
            reason = f"The calls between services are known only from a sample of traces, because {error.reason}"
            remedy = error.remedy if error.down else "let it serve /api/dependencies, or set IC_TOPOLOGY_FILE"
            return (), (Gap(signal="topology", reason=reason, remedy=remedy),)

    async def _spans(self, reading: SampledSpans, signal: Signal) -> tuple[tuple[Span, ...], tuple[Gap, ...]]:
        """Return the spans and the gaps of a `SampledSpans`.

        Raises:
            SourceUnavailable: The requests failed and no spans were read.
        """
        gaps = reading.gaps(self._reader.name, signal)
        if gaps and not reading.found:
            raise SourceUnavailable(*gaps)
        return await asyncio.to_thread(build_spans, reading.found.values(), self._reader.name, self._jaeger_url), gaps

    def _nothing(self, signal: Signal) -> Gap:
        return Gap(
            signal=signal,
            reason=f"{self._reader.name} has no traces for this period",
            remedy="check that your applications send traces to it, and check its retention period",
        )
