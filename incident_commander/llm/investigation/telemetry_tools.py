"""Defines the tools with which a model reads the telemetry of an incident, for one component or across all of them."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import count

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.marks import mark_text
from incident_commander.core.telemetry import (
    Change,
    LogRecord,
    MetricSeries,
    Observations,
    Signal,
    convert_epoch_to_utc,
)
from incident_commander.core.texts.wording import describe_time_range, format_utc_date_time

from .briefing.coverage import SAMPLED_LOGS, SAMPLED_TRACES, describe_data_window, list_true_gaps
from .briefing.diffs import SHORT_DIFF_LINES, shorten_diff
from .briefing.log_groups import PREFIX, group_log_lines, is_complaint
from .briefing.log_values import find_log_differences, format_log_differences
from .briefing.metric_lines import (
    LEAD_SECONDS,
    append_metric_help,
    compute_series_importance,
    describe_series_levels,
    format_series_name,
    format_series_value,
    get_series_family,
)
from .briefing.operations import compare_traced_operations
from .citations import MAX_SECTION_LINES, NOTHING_FOUND, Note, Section
from .platform import InvestigatedPlatform
from .readers import Reader, Readers, ReaderScope, SourceReader
from .source_queries import LiveSources, QueryBudget, compute_earlier_window
from .tools import Tool, ToolError

_POINTS, _MAX_PLOTTED_METRICS = 18, 6
_MAX_GAPS = 2


class _SeriesReader(SourceReader):
    signal = "metrics"

    def _series(self, scope: ReaderScope) -> list[MetricSeries]:
        seen = scope.seen
        of_alerts = (each.series for each in seen.alerts if each.series)
        every = (*of_alerts, *seen.metrics, *seen.discovered, *seen.instances, *seen.constant)
        found = (each for each in every if each.values.size and self._has(scope, each.service))
        wanted = (each for each in found if self._matches(f"{each.metric} {each.instance}"))
        return interleave_groups(
            sorted(wanted, key=lambda each: -compute_series_importance(each, scope.onset)), get_series_family, 3
        )

    def _uncollected(self, scope: ReaderScope) -> Iterator[Note]:
        """Say which metrics are missing although the source may have them."""
        if not self.component:
            yield Note("For some components, only the standard metrics were collected, so others may exist.")
        elif any(self._has(scope, each.service) for each in scope.seen.constant):
            return
        elif any(self._has(scope, each.service) for each in scope.seen.discovered):
            yield Note("Most metrics that stayed constant, such as settings, dates and probes, were not collected.")
        else:
            yield Note("Only the standard metrics of this component were collected.")


class _Metrics(_SeriesReader):
    """Compare the metrics whose names match, before and since the onset. The largest changes come first."""

    name, title = "list_metrics", "metrics"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        yield from self._uncollected(scope)
        quiet = {(each.service, each.metric): each for each in scope.seen.quiet_days if each.values.size}
        for each in self._series(scope):
            other = None if each.instance else quiet.get((each.service, each.metric))
            usual = (
                f" On an earlier day at this time: up to {format_series_value(other.values.max(), each)}."
                if other
                else ""
            )
            yield f"{each.service}: {format_series_name(each)} {describe_series_levels(each, scope.onset)}{usual}"


class _Course(_SeriesReader):
    """Read the values of the matching metrics over time."""

    name, title = "read_metric", "metrics over time"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        if not (found := self._series(scope)):
            yield from self._uncollected(scope)
            return
        yield Note("Each value is the mean until the next time, so it can hide a peak.")
        if len(found) > _MAX_PLOTTED_METRICS:
            yield Note(mark_text("left_out", f"{len(found) - _MAX_PLOTTED_METRICS} more metrics were left out"))
        for each in found[:_MAX_PLOTTED_METRICS]:
            # A third of the points show the baseline, or two thirds if a longer one was asked for.
            early_points = _POINTS * (2 if self.minutes else 1) // 3
            split = int(np.searchsorted(each.timestamps, scope.onset.timestamp() - LEAD_SECONDS))
            early, late = np.split(np.arange(each.values.size), [split])
            parts = (*_by_time(each, early, early_points), *np.array_split(late, _POINTS - early_points))
            values = ((each.timestamps[part[0]], float(each.values[part].mean())) for part in parts if part.size)
            yield append_metric_help(f"{each.service}: {format_series_name(each)}", each)
            points = (
                f"{convert_epoch_to_utc(at):{scope.clock}} {format_series_value(value, each)}" for at, value in values
            )
            yield f"{each.service}: {'; '.join(points)}"


class _Logs(SourceReader):
    """Search the logs. Similar lines are counted together, and new errors come first."""

    name, title, signal = "search_logs", "log lines", "logs"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        def is_wanted(line: LogRecord) -> bool:
            fields = map("=".join, line.attributes)
            return self._has(scope, line.service) and self._matches(" ".join((line.level, line.message, *fields)))

        searched = [each for each in scope.seen.logs if self._has(scope, each.service)]
        if any(each.is_sampled for each in searched):
            yield Note(SAMPLED_LOGS)
        if searched and all(map(is_complaint, searched)):
            yield Note("Only warnings and errors were collected. Many sources do not provide the other lines.")
        for group in group_log_lines(scope.seen, scope.onset, is_wanted):
            yield group.text(self.words, scope.clock)
            yield from format_log_differences(group, find_log_differences(group))


class _Traces(SourceReader):
    """Compare the failures and durations of traced operations before and since the onset."""

    name, title, signal = "read_traces", "traces", "traces"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        yield Note(SAMPLED_TRACES)
        spans = (each for each in scope.seen.traces if self._has(scope, each.service))
        yield from filter(self._matches, (each.sentence for each in compare_traced_operations(spans, scope.onset)))


class _Changes(SourceReader):
    """Read the matching deployments, commits and configuration changes, with their diffs."""

    name, title, signal = "read_changes", "changes", "changes"

    def lines(self, scope: ReaderScope) -> Iterator[str]:
        max_lines = MAX_SECTION_LINES if self.containing else SHORT_DIFF_LINES
        for change in sorted(_list_changes_with_diffs(scope.seen), key=lambda change: abs(change.at - scope.onset)):
            is_own = self._has(scope, change.service) or (change.service is None and scope.within is None)
            title = f"{change.reference} {change.summary}"
            if is_own and self._matches(f"{title} {change.detail}"):
                words = () if self._matches(title) else self.words
                yield from describe_change_with_diff(change, change.service, max_lines, words)


def _list_changes_with_diffs(seen: Observations) -> list[Change]:
    """Return the changes. The diff of a file on a host is only in that host's report, because changes are stored."""
    diffs = {}
    for host in seen.hosts:
        for edit in host.report.file_changes if host.report else ():
            diffs[edit.reference_on(host.name)] = edit.diff
    return [change.updated({"detail": change.detail or diffs.get(change.reference, "")}) for change in seen.changes]


def list_readers() -> Readers:
    """Return all tools, the most useful first. A model with a small context gets only the first ones."""
    readers: dict[type[Reader], Callable[[Observations], object]] = {
        _Logs: lambda seen: seen.logs,
        _Metrics: lambda seen: seen.metrics or seen.discovered,
        _Changes: lambda seen: seen.changes,
    }
    for platform in reversed(list_platforms(InvestigatedPlatform)):  # those closest to the services come first
        readers.update(platform.list_readers())
    return {**readers, _Course: lambda seen: seen.metrics or seen.discovered, _Traces: lambda seen: seen.traces}


def build_telemetry_tools(
    seen: Observations,
    onset: datetime,
    within: Collection[ServiceName] | None = None,
    sources: LiveSources | None = None,
    budget: QueryBudget | None = None,
) -> tuple[Tool, ...]:
    """Return the tools for the kinds of telemetry that were read or can be queried.

    Args:
        within: The only services that the tools may read.
        sources: The sources of a live incident, which the tools query within `budget`. None for a recorded case.
    """
    toolbox = _Toolbox(ReaderScope(seen, onset, within), sources, budget or QueryBudget())
    readers = list_readers()
    offered = (form for form, data in readers.items() if data(seen) or toolbox.can_query(form))
    return tuple(map(toolbox.tool, sorted(offered, key=lambda form: not readers[form](seen))))


@dataclass(frozen=True, slots=True)
class _Toolbox:
    """Runs the readers on the collected telemetry, or on the result of a query."""

    collected: ReaderScope
    sources: LiveSources | None
    budget: QueryBudget

    def can_query(self, form: type[Reader]) -> bool:
        return issubclass(form, SourceReader) and self.sources is not None and form.signal in self.sources.signals

    def tool(self, form: type[Reader]) -> Tool:
        tool = Tool.of(form.name, form, self._run)
        return tool if self.can_query(form) else tool.without("minutes")

    async def _run(self, given: Reader) -> Section:
        scope, minutes = self.collected, given.minutes if isinstance(given, SourceReader) else 0
        component = await asyncio.to_thread(scope.find_component, given.component) if given.component else None
        if self.sources is None or not self.can_query(type(given)):
            extent = (
                f"The data runs {describe_data_window(scope.seen)}, and no more can be read."
                if given.signal != "cluster"
                else ""
            )
            return await asyncio.to_thread(_result, given, scope, component, extent, is_extent_due=minutes > 0)
        if minutes <= 0:
            extent = (
                f"This covers what was collected {describe_data_window(scope.seen)}. Set `minutes` to query the source."
            )
            is_partial = isinstance(given, _SeriesReader)
            return await asyncio.to_thread(_result, given, scope, component, extent, is_extent_due=is_partial)
        async with self.budget.spend():
            earlier = compute_earlier_window(scope.seen.window, scope.onset, minutes)
            scope = replace(scope, seen=await self.sources.read(given.signal, component, earlier))
        extent = self.budget.note(scope.seen.window, minutes)
        return await asyncio.to_thread(_result, given, scope, component, extent, is_extent_due=True)


def _result(
    given: Reader, scope: ReaderScope, component: ServiceName | None, extent: str, *, is_extent_due: bool
) -> Section:
    """Run a reader, and add notes on what its result lacks.

    Args:
        component: The known component that the reader's `component` means.
        extent: A sentence about the range of the data. It is added to an empty result even if it is not due.

    Raises:
        ToolError: There is no such data of the component at all.
    """
    lines, notes = _read(given, scope)
    if not lines and component is not None:
        given = given.model_copy(update={"component": component})
        lines, notes = _read(given, scope)
    gaps = _gap_notes(given.signal, scope)
    if not lines and given.component and not _read(type(given)(component=given.component), scope)[0]:
        missing = f"There are no {given.title} of that component in the data, which says nothing about its health."
        raise ToolError(" ".join(filter(None, (mark_text("nothing_found", missing), extent, *gaps))))
    first = [NOTHING_FOUND] * (not lines) + [extent] * bool(extent and (is_extent_due or not lines))
    prefix = PREFIX if isinstance(given, _Logs) else ""
    return Section(given.title, lines, True, prefix=prefix, notes=[*first, *notes, *gaps], focus=given.words)


def _read(given: Reader, scope: ReaderScope) -> tuple[list[str], list[str]]:
    """Return the lines and the notes of a reader."""
    found = [*given.lines(scope)]
    return [each for each in found if not isinstance(each, Note)], [each for each in found if isinstance(each, Note)]


def _gap_notes(signal: Signal, scope: ReaderScope) -> list[str]:
    gaps = list_true_gaps(scope.seen, signal, *(("details",) if signal == "metrics" else ()))
    if scope.within is not None:  # A reason can name any service.
        return ["Not everything could be read from the source."] * bool(gaps)
    more = [f"{len(gaps) - _MAX_GAPS} more things could not be read."] * (len(gaps) > _MAX_GAPS)
    return [*(f"Incomplete: {gap.reason.rstrip('.')}." for gap in gaps[:_MAX_GAPS]), *more]


def interleave_groups[T](items: Iterable[T], group: Callable[[T], object], share: int) -> list[T]:
    """Keep the order of the items, but let each group have only `share` of them before the others have had a turn."""
    counts: defaultdict[object, count[int]] = defaultdict(count)
    return sorted(items, key=lambda each: next(counts[group(each)]) // share)


def describe_change_with_diff(
    change: Change, service: ServiceName | None, max_diff_lines: int, words: Sequence[str] = ()
) -> Iterator[str]:
    """Yield a description of a change, followed by its new value or its diff, as `shorten_diff` shortens it."""
    diff = [] if change.detail in change.summary else shorten_diff(change.detail, max_diff_lines, words)
    when = describe_time_range(change.at, change.latest, format_utc_date_time).removeprefix("at ")
    title = f"{when} {change.kind} {change.reference}: {' '.join(change.summary.split())}"
    yield from (f"{service or '-'}: {line}" for line in (title, *diff))


def _by_time(series: MetricSeries, indices: np.ndarray, parts: int) -> list[np.ndarray]:
    """Split the indices of some samples into periods of equal length. Older samples may be further apart."""
    if not indices.size:
        return []
    times = series.timestamps[indices]
    return np.split(indices, np.searchsorted(times, np.linspace(times[0], times[-1], parts + 1)[1:-1]))
