"""Combines several sources of the same telemetry by querying them concurrently and removing duplicates.

Earlier sources take precedence. If a source fails, the result contains the remaining sources' data and reports a gap.
If no source answers, SourceUnavailable is raised.
"""

import asyncio
from collections.abc import Awaitable, Hashable, Iterable, Sequence
from dataclasses import dataclass, replace

from incident_commander.core.ports import (
    ChangesPort,
    LogsPort,
    MetricsPort,
    NamesPort,
    NotConfigured,
    SourceUnavailable,
    TopologyPort,
    TracesPort,
)
from incident_commander.core.telemetry import (
    Change,
    Gap,
    Incomplete,
    LogRecord,
    MetricSeries,
    Span,
    Topology,
    Window,
)
from incident_commander.core.utilities.grouping import deduplicate_by_key, group_by

from .topology.assumed_calls import add_assumed_calls
from .topology.latest import LatestTopology
from .topology.merging import merge_topologies


@dataclass(eq=False)
class MergedMetrics:
    """Merges the metrics of several sources.

    If several sources have the same series, the first source's copy is used. The `source` attribute of that series
    lists all of those sources.
    """

    sources: Sequence[MetricsPort]

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        answers, gaps = await _all(source.metrics(window) for source in self.sources)
        found = group_by(
            (series for answer in answers for series in answer), lambda series: (series.service, series.metric)
        )
        return _told((_with_others(several) for several in found.values()), gaps)


class PlacedMetrics:
    """Merges metrics from different locations, such as AWS regions, and keeps every location's series.

    Args:
        places: (suffix, source) pairs. If an earlier source has the same metric for a service, the suffix is appended
            to the metric's name.
    """

    def __init__(self, places: Sequence[tuple[str, MetricsPort]]) -> None:
        self._places = places

    def without(self, sources: Sequence[MetricsPort]) -> PlacedMetrics:
        """Return a reader for the other places."""
        return PlacedMetrics([(place, source) for place, source in self._places if source not in sources])

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        answers, gaps = await _all(self._read(place, source, window) for place, source in self._places)
        found: dict[Hashable, MetricSeries] = {}
        for place, read in answers:
            for series in read:
                if (series.service, series.metric) in found:
                    series = replace(series, metric=f"{series.metric}_{place}")
                found.setdefault((series.service, series.metric), series)
        return _told(found.values(), (*gaps, *(gap for _, read in answers for gap in _gaps(read))))

    async def _read(self, place: str, source: MetricsPort, window: Window) -> tuple[str, tuple[MetricSeries, ...]]:
        return place, await source.metrics(window)


@dataclass(eq=False)
class MergedLogs:
    """Merges the log lines of several sources. Implements `LogsPort`."""

    sources: Sequence[LogsPort]

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        answers, gaps = await _all(source.logs(window) for source in self.sources)
        return _told(sorted((each for answer in answers for each in answer), key=lambda record: record.at), gaps)


@dataclass(eq=False)
class MergedTraces:
    """Merges trace sources. If several sources have the same span, the first source's copy is used."""

    sources: Sequence[TracesPort]

    async def traces(self, window: Window) -> tuple[Span, ...]:
        answers, gaps = await _all(source.traces(window) for source in self.sources)
        spans = (each for answer in answers for each in answer)
        return _told(deduplicate_by_key(spans, lambda span: (span.trace_id, span.span_id)), gaps)


@dataclass(eq=False)
class MergedChanges:
    """Merges change sources. If several sources report the same change, the first source's copy is used.

    If that copy is from an AWS event, the other is used, because AWS's API says more about a change than its events.
    """

    sources: Sequence[ChangesPort]

    async def changes(self, window: Window) -> tuple[Change, ...]:
        found: dict[Hashable, int] = {}
        kept: list[Change] = []
        answers, gaps = await _all(source.changes(window) for source in self.sources)
        numbered = [(number, change) for number, answer in enumerate(answers) for change in answer]
        for number, change in sorted(numbered, key=lambda pair: bool(pair[1].account)):
            # One source may report a flag twice, on and off, but two sources report the same change.
            if found.setdefault((change.service, change.kind, change.reference), number) == number:
                kept.append(change)
        return _told(sorted(kept, key=lambda change: change.at), gaps)


class MergedTopology:
    """Merges the services and calls that several sources report.

    Implements `TopologyPort`, `KnownTopologyPort` and `NamesPort`.
    """

    def __init__(self, sources: Sequence[TopologyPort]) -> None:
        self._sources = sources
        self._latest = [LatestTopology(source) for source in sources]
        self._last: tuple[tuple[Topology, ...], Topology] = ((), Topology())
        self._names: tuple[tuple[Topology, ...], Topology] = self._last
        self._lock = asyncio.Lock()

    async def topology(self) -> Topology:
        return await self._merged(source.topology() for source in self._sources)

    async def known_topology(self) -> Topology:
        """Return the combined topology without waiting for services to be discovered.

        A source that is slow contributes its previous answer, and does not keep the others from being used.

        Raises:
            SourceUnavailable: No source answered.
        """
        return await self._merged(source.topology() for source in self._latest)

    async def service_names(self) -> Topology:
        """Return the combined topology of the sources that know aliases."""
        parts = tuple([await source.service_names() for source in self._sources if isinstance(source, NamesPort)])
        if parts != self._names[0]:
            self._names = parts, await asyncio.to_thread(merge_topologies, parts)
        return self._names[1]

    async def _merged(self, readings: Iterable[Awaitable[Topology]]) -> Topology:
        answers, gaps = await _all(readings)
        parts = (Topology(gaps=gaps), *answers)
        async with self._lock:
            if parts != self._last[0]:  # every request with alerts asks, and the answers rarely change
                merged = await asyncio.to_thread(lambda: add_assumed_calls(merge_topologies(parts), parts))
                # That one source has no calls is not worth reporting if there are calls.
                remaining = tuple(gap for gap in merged.gaps if not (gap.has_no_source and merged.calls))
                self._last = parts, merged.updated({"gaps": remaining})
        return self._last[1]


async def _all[T](readings: Iterable[Awaitable[T]]) -> tuple[list[T], tuple[Gap, ...]]:
    """Return the results of the available sources, and the gaps of all sources.

    If at least one source responds, no gap is reported for sources that are not configured for this data.

    Raises:
        SourceUnavailable: No source responded.
    """
    answers: list[T] = []
    gaps: list[Gap] = []
    nothing: list[Gap] = []
    for answer in await asyncio.gather(*readings, return_exceptions=True):
        if isinstance(answer, SourceUnavailable):
            (nothing if isinstance(answer, NotConfigured) else gaps).extend(answer.gaps)
            continue
        if isinstance(answer, BaseException):
            raise answer
        gaps.extend(_gaps(answer))
        answers.append(answer)
    if not answers:
        raise SourceUnavailable(*gaps, *nothing)
    return answers, tuple(gaps)


def _gaps(answer: object) -> tuple[Gap, ...]:
    return answer.gaps if isinstance(answer, Incomplete) else ()


def _told[T](read: Iterable[T], gaps: tuple[Gap, ...]) -> tuple[T, ...]:
    return Incomplete(read, gaps) if gaps else tuple(read)


def _with_others(several: Sequence[MetricSeries]) -> MetricSeries:
    others = dict.fromkeys(each.source for each in several[1:] if each.source != several[0].source)
    if not others:
        return several[0]
    return replace(several[0], source=f"{several[0].source} (also {', '.join(others)})")
