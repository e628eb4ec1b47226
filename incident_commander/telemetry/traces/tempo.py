"""Reads traces from Grafana Tempo 2 by searching with TraceQL and then fetching each trace by ID.

https://grafana.com/docs/tempo/latest/api_docs/ (sections Search and Query V2)
"""

import asyncio
from collections.abc import Sequence
from itertools import chain, zip_longest

from pydantic import BaseModel, Field

from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.grouping import group_by

from ..json_api import ApiError
from .client import TracesClient
from .otlp import OtlpTraces, Several, read_otlp
from .sampling import (
    FAILING,
    LOOKED_SECONDS,
    RECENT,
    SLOW,
    USUAL,
    SampledSpans,
    SamplingPeriod,
    compute_slow_threshold,
    sample_evenly,
    split_trace_window,
)
from .spans import Call, ReportedSpan

MAX_TRACES_PER_SEARCH = 100
"""The maximum number of traces that one search returns."""
MARGIN_SECONDS = 1800
"""The margin added around a trace's time when fetching the trace. Tempo reads only the storage blocks in that range."""
PARTS = 3
"""The number of parts of a period that are searched separately, so that the traces are not all from one minute."""
TOPOLOGY_TRACES = 40


class _Listed(BaseModel):
    trace_id: str = Field(alias="traceID", pattern=r"^[0-9a-fA-F]{1,32}$")
    service: str = Field(default="", alias="rootServiceName")
    name: str = Field(default="", alias="rootTraceName")
    start: int = Field(default=0, alias="startTimeUnixNano")
    duration_ms: float = Field(default=0.0, alias="durationMs")


class _Found(BaseModel):
    traces: Several[_Listed] = ()


class _Trace(BaseModel):
    trace: OtlpTraces | None = None
    status: str | int = ""


class TempoReader:
    """Reads traces from Tempo. Implements `TraceReader`.

    Args:
        match: An optional TraceQL condition to add to every search, with or without braces.
    """

    def __init__(self, client: TracesClient, match: str = "") -> None:
        self._client = client
        self._match = match.strip().removeprefix("{").removesuffix("}").strip()
        self._first_api = False
        self.name = client.name

    async def read(self, start: float, end: float) -> SampledSpans:
        reading = SampledSpans()
        before, trouble = split_trace_window(start, end)
        usual, failing, recent = await self._searches(reading, (before, ""), (trouble, "status = error"), (trouble, ""))
        slow_ms = compute_slow_threshold(each.duration_ms for each in usual)
        slow: Sequence[_Listed] = ()
        if slow_ms is not None:
            (slow,) = await self._searches(reading, (trouble, f"duration > {slow_ms:.0f}ms"))
        # One of each kind in turn, so that a slow server still returns something to compare with.
        kinds = (
            sample_evenly(failing, FAILING),
            sample_evenly(slow, SLOW),
            sample_evenly(usual, USUAL),
            sample_evenly(recent, RECENT),
        )
        await self._fetch(reading, [each for each in chain(*zip_longest(*kinds)) if each is not None])
        return reading

    async def sample(self, start: float, end: float) -> SampledSpans:
        """Read a sample of traces, preferring those with different root spans."""
        reading = SampledSpans()
        (found,) = await self._searches(reading, (SamplingPeriod(start, end), ""))
        alike = group_by(found, lambda each: (each.service, each.name))
        in_turn = [each for each in chain(*zip_longest(*alike.values())) if each is not None]
        await self._fetch(reading, in_turn[:TOPOLOGY_TRACES])
        return reading

    async def calls(self, end: float) -> tuple[Call, ...]:
        """Return no calls, because Tempo has no dependency list. Tempo writes its service graph to Prometheus."""
        return ()

    async def look(self, end: float) -> SampledSpans:
        """Test the connection by finding and fetching one recent trace."""
        reading = SampledSpans()
        for found in await reading.ask([self._search(SamplingPeriod(end - LOOKED_SECONDS, end), "", 1)]):
            await self._fetch(reading, found[:1])
        return reading

    async def _searches(self, reading: SampledSpans, *asked: tuple[SamplingPeriod, str]) -> list[Sequence[_Listed]]:
        """Return the distinct matching traces for each (period, condition) pair, in time order."""

        async def part(number: int, period: SamplingPeriod, condition: str) -> tuple[int, Sequence[_Listed]]:
            return number, await self._search(period, condition, MAX_TRACES_PER_SEARCH)

        found: list[dict[str, _Listed]] = [{} for _ in asked]
        for number, listed in await reading.ask(
            part(number, each, condition)
            for number, (period, condition) in enumerate(asked)
            for each in period.parts(PARTS)
        ):
            found[number].update((each.trace_id, each) for each in listed)
        return [sorted(each.values(), key=lambda trace: trace.start) for each in found]

    async def _search(self, period: SamplingPeriod, condition: str, most: int) -> Sequence[_Listed]:
        wanted = " && ".join(each for each in (condition, f"({self._match})" if self._match else "") if each)
        asked = {
            "q": f"{{ {wanted} }}" if wanted else "{ }",
            "start": str(int(period.start)),
            "end": str(max(int(period.start) + 1, int(period.end))),
            "limit": str(most),
        }
        return (await self._client.get(_Found, "/api/search", asked)).traces

    async def _fetch(self, reading: SampledSpans, listed: Sequence[_Listed]) -> None:
        traces = {each.trace_id: each for each in listed}
        answers = await reading.ask(self._trace(each) for each in traces.values())
        # The second API answers with status 200 and no spans for a trace that it does not find.
        if missing := sum(not spans and not unreadable for spans, unreadable, _ in answers):
            reason = f"{self.name} listed {format_count(missing, 'trace')} that it did not return"
            reading.notes.append((reason, "check that IC_TEMPO_URL is its query frontend, and look at its own log"))
        for spans, unreadable, partial in answers:
            reading.add(spans, unreadable)
            reading.partial += partial

    async def _trace(self, listed: _Listed) -> tuple[list[ReportedSpan], int, bool]:
        """Fetch a trace. Return its spans, the number of unreadable spans, and whether the trace is only partial."""
        asked = {}
        if listed.start:
            start = listed.start / 1e9
            asked["start"] = str(int(start - MARGIN_SECONDS))
            asked["end"] = str(int(start + listed.duration_ms / 1000 + MARGIN_SECONDS))
        if not self._first_api:
            try:
                answer = await self._client.get(_Trace, f"/api/v2/traces/{listed.trace_id}", asked)
                is_partial = answer.status in ("PARTIAL", 1)
                return *await asyncio.to_thread(read_otlp, answer.trace or OtlpTraces()), is_partial
            except ApiError as error:
                if error.status != 404:
                    raise
        # Older versions have only the first API. A trace that has just expired is in neither.
        try:
            found = await self._client.get(OtlpTraces, f"/api/traces/{listed.trace_id}", asked)
        except ApiError as error:
            if error.status != 404:
                raise
            return [], 0, False
        self._first_api = True
        return *await asyncio.to_thread(read_otlp, found), False
