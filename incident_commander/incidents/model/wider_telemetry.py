"""Reads more telemetry than was collected for a live incident: about another component, or from an earlier time."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from incident_commander.alerts.naming.stages import filter_changes_by_stage
from incident_commander.core.base import ServiceName
from incident_commander.core.earlier_wording.reasons import lacks_source
from incident_commander.core.ports import Environment, read_or
from incident_commander.core.telemetry import (
    Details,
    Gap,
    LogRecord,
    LogSearch,
    MetricSeries,
    Observations,
    Signal,
    Window,
    mark_logs_as_sample,
)
from incident_commander.fixes.agents.case import Case
from incident_commander.llm.investigation.source_queries import MAX_QUERIED_ITEMS
from incident_commander.telemetry.same_lines import remove_known_records
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..collecting.details import build_suspect, read_details

Screen = Callable[[Case], Awaitable[Case]]
"""Returns a case without the texts that a guardrail blocks."""


@dataclass(frozen=True, slots=True)
class WiderTelemetry:
    """Adds to the telemetry of a case. Implements `LiveSources`. Anything that cannot be read is reported as a gap.

    Attributes:
        metric_words: See `Suspect`.
        log_search: The search of a person's query, or None for a model's query.
    """

    case: Case
    environment: Environment
    screen: Screen | None = None
    metric_words: tuple[str, ...] = ()
    log_search: LogSearch | None = None

    @property
    def signals(self) -> frozenset[Signal]:
        """The kinds of telemetry that have a source."""
        ported: tuple[Signal, ...] = ("metrics", "logs", "traces", "changes")
        found = {each for each in ported if not isinstance(getattr(self.environment, each), NoTelemetry)}
        found -= {gap.signal for gap in self.case.observations.gaps if lacks_source(gap)}
        if self.environment.hosts and self.case.observations.hosts:
            found |= {"logs", "changes"}
        return frozenset((*found, "account") if self.environment.accounts else found)

    async def read(self, signal: Signal, component: ServiceName | None, earlier: Window | None) -> Observations:
        """Return the case's telemetry with more of one signal: about a known component, and from an earlier window."""
        readers = {
            "metrics": self._metrics,
            "logs": self._logs,
            "traces": self._traces,
            "changes": self._changes,
            "account": self._resources,
        }
        gaps: list[Gap] = []
        seen = self.case.observations
        window = Window(start=(earlier or seen.window).start, end=seen.window.end)
        wider = await readers[signal](replace(seen, window=window), component, earlier, gaps)
        return replace(wider, gaps=(*gaps, *seen.gaps))

    async def _metrics(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Observations:
        standard = await read_or(gaps, partial(self.environment.metrics.metrics, earlier), ()) if earlier else ()
        parts = [Details(seen.instances, seen.discovered, constant=seen.constant)]
        if component is not None:
            suspect = replace(build_suspect(component, seen), wants_constants=True, metric_words=self.metric_words)
            for window in filter(None, (self.case.observations.window, earlier)):
                parts.append(await read_details(self.environment.details, [suspect], window))
        found = Details.of(parts)
        gaps += found.gaps
        metrics, instances, others = await asyncio.to_thread(
            lambda: (
                _join_series((*seen.metrics, *standard)),
                _join_series(found.instances),
                _join_series((*found.discovered, *found.constant)),
            )
        )
        constant = tuple(each for each in others if not np.ptp(each.values))
        changing = tuple(each for each in others if np.ptp(each.values))
        return replace(seen, metrics=metrics, instances=instances, discovered=changing, constant=constant)

    async def _logs(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Observations:
        older = await read_or(gaps, partial(self.environment.logs.logs, earlier), ()) if earlier else ()
        own: list[LogRecord] = []
        if component is not None:
            suspect = build_suspect(component, seen)
            for source in self.environment.routine_logs:
                own += await read_or(gaps, partial(source.routine_logs, suspect, seen.window), ())
        on_hosts = await self._logs_on_hosts(seen, component, earlier, gaps)

        def merged() -> tuple[LogRecord, ...]:
            read = Counter(own) | Counter(each for each in older if component in (None, each.service))
            new = list((read - Counter(seen.logs)).elements())
            added = sorted((*new, *remove_known_records(on_hosts, (*seen.logs, *new))), key=lambda each: each.at)
            # A line of the first sample no longer counts as sampled if the source has now returned all such lines.
            read_again = {each: each for each in own} if self.log_search else {}
            known = (read_again.get(each, each) for each in seen.logs) if read_again else seen.logs
            return tuple(
                sorted((*select_newest_matches(added, gaps, self.log_search), *known), key=lambda each: each.at)
            )

        return replace(seen, logs=await asyncio.to_thread(merged))

    async def _logs_on_hosts(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Sequence[LogRecord]:
        """Read only the hosts that the diagnosis has chosen, because their number is limited."""
        window = seen.window if component else earlier
        if self.environment.hosts is None or window is None:
            return ()
        services = [component] if component else [each.name for each in seen.topology.services]
        lines = await read_or(gaps, partial(self.environment.hosts.logs, seen.hosts, services, window), ())
        return [each for each in lines if component in (None, each.service)]

    async def _traces(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Observations:
        older = await read_or(gaps, partial(self.environment.traces.traces, earlier), ()) if earlier else ()
        own = await asyncio.to_thread(
            sorted, (each for each in older if component in (None, each.service)), key=lambda each: each.start
        )
        return replace(seen, traces=(*newest(own, "traces", gaps), *seen.traces))

    async def _changes(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Observations:
        read = await read_or(gaps, partial(self.environment.changes.changes, earlier), ()) if earlier else ()
        if earlier and self.environment.hosts:
            read = (*read, *await read_or(gaps, partial(self.environment.hosts.changes, seen.hosts, earlier), ()))
        known = {(each.at, each.service, each.reference) for each in seen.changes}
        new = [each for each in read if (each.at, each.service, each.reference) not in known]
        older = filter_changes_by_stage(self.case.alerts, newest(new, "changes", gaps))
        if older and self.screen is not None:
            screened = await self.screen(replace(self.case, observations=replace(seen, changes=older)))
            if not (older := screened.observations.changes):
                reason = "a guardrail blocked the text of the earlier changes"
                gaps.append(Gap(signal="changes", reason=reason, remedy="read them at their source"))
        return replace(seen, changes=(*older, *seen.changes))

    async def _resources(
        self, seen: Observations, component: ServiceName | None, earlier: Window | None, gaps: list[Gap]
    ) -> Observations:
        alerting = dict.fromkeys(each.service for each in seen.alerts if each.service)
        services = [component] if component else list(alerting)
        reads = (
            read_or(gaps, partial(each.resources, services, seen.window), ()) for each in self.environment.accounts
        )
        states = tuple(state for found in await asyncio.gather(*reads) for state in found)
        return replace(seen, accounts=states or seen.accounts)


def newest[T](oldest_first: Sequence[T], signal: Signal, gaps: list[Gap]) -> Sequence[T]:
    """Return at most `MAX_QUERIED_ITEMS` items, and add a gap if there are more."""
    if len(oldest_first) <= MAX_QUERIED_ITEMS:
        return oldest_first
    reason = f"the query found {len(oldest_first):,} more items, and only the newest {MAX_QUERIED_ITEMS:,} are used"
    gaps.append(Gap(signal=signal, reason=reason, remedy="query one component, or a shorter time"))
    return oldest_first[-MAX_QUERIED_ITEMS:]


def select_newest_matches(
    oldest_first: Sequence[LogRecord], gaps: list[Gap], search: LogSearch | None
) -> Sequence[LogRecord]:
    """Limit log lines as `newest` does, but first leave out those that do not match a search."""
    if len(oldest_first) <= MAX_QUERIED_ITEMS:
        return oldest_first
    matching = list(filter(search, oldest_first))
    if len(matching) > MAX_QUERIED_ITEMS:
        return mark_logs_as_sample(newest(matching, "logs", gaps))
    # Some of the others are kept, because they show when the service was logging.
    wanted = set(matching)
    others = [each for each in oldest_first if each not in wanted]
    return sorted((*matching, *others[len(oldest_first) - MAX_QUERIED_ITEMS :]), key=lambda each: each.at)


def _join_series(parts: Iterable[MetricSeries]) -> tuple[MetricSeries, ...]:
    """Join the parts of each series. Where they overlap, the earlier part in `parts` is used."""
    whole: dict[tuple[str, str, str], MetricSeries] = {}
    for part in (each for each in parts if each.values.size):
        first = whole.setdefault((part.service, part.metric, part.instance), part)
        if first is not part and first.unit == part.unit:
            early, late = part.timestamps < first.timestamps[0], part.timestamps > first.timestamps[-1]
            whole[part.service, part.metric, part.instance] = replace(
                first,
                timestamps=np.concatenate((part.timestamps[early], first.timestamps, part.timestamps[late])),
                values=np.concatenate((part.values[early], first.values, part.values[late])),
            )
    return tuple(whole.values())
