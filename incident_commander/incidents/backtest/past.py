"""Provides a read-only view of the environment at a past time. All later data is hidden."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial

from incident_commander.core.base import RunId
from incident_commander.core.diagnosis.findings import Prediction
from incident_commander.core.diagnosis.scores import Scores
from incident_commander.core.incident import ClockKind, Incident
from incident_commander.core.ports import RAISE_LIMIT, Environment, NoHindsight, NotConfigured, SourceUnavailable
from incident_commander.core.telemetry import (
    Change,
    Gap,
    LogRecord,
    MetricSeries,
    Span,
    Topology,
    Window,
    copy_result_gaps,
    get_result_gaps,
)
from incident_commander.telemetry.ttl_cache import TtlCache
from incident_commander.telemetry.unconfigured import NoTelemetry

_THROTTLED = re.compile(rf"\b429\b|{RAISE_LIMIT}")
"""Matches the error messages that telemetry sources return when they throttle requests."""


class BacktestStopped(Exception):
    """Raised when a backtest cannot continue. The message gives the reason and how to fix it."""


@dataclass(frozen=True, slots=True)
class Patience:
    """Pauses between a backtest's queries, and retries throttled queries.

    Attributes:
        pause_seconds: The pause after each query.
        waits_seconds: The delay before each retry. The later delays exceed a minute, because sources cache a partial
            response for that long.
    """

    pause_seconds: float = 0.25
    waits_seconds: tuple[float, ...] = (5, 20, 65, 130, 260)

    async def read[T](self, ask: Callable[[], Awaitable[T]]) -> T:
        """Call `ask`, retrying while it is throttled. Raises Stopped if every attempt is throttled."""
        for wait in (0, *self.waits_seconds):
            await asyncio.sleep(wait)
            try:
                found = await ask()
            except SourceUnavailable as error:
                if (throttled := _find_throttling_gap(error.gaps)) is None:
                    raise
            else:
                if (throttled := _find_throttling_gap(get_result_gaps(found))) is None:
                    await asyncio.sleep(self.pause_seconds)
                    return found
        raise BacktestStopped(
            f"a source keeps refusing requests: {throttled.reason if throttled else ''}; try again later"
        )


@dataclass(slots=True)
class PastClock:
    """An implementation of `Clock` that stays at a past time until it is advanced."""

    moment: datetime
    kind: ClockKind = "wall"

    async def now(self) -> datetime:
        return self.moment

    def translate(self, stamp: datetime) -> datetime:
        return stamp

    async def advance_to(self, moment: datetime) -> None:
        """Move the clock forward to the given time. The clock never moves back."""
        self.moment = max(self.moment, moment)


class Past:
    """Implements `Environments` and the telemetry ports, returning only data up to the time of a `PastClock`.

    Results are cached by window, because the stages of an investigation request the same windows.
    """

    def __init__(self, present: Environment, clock: PastClock, patience: Patience) -> None:
        self.clock = clock
        self._present = replace(present, executor=None, approver=None)
        self._patience = patience
        self._metrics = TtlCache[Window, tuple[MetricSeries, ...]](float("inf"), max_entries=2)
        self._logs = TtlCache[Window, tuple[LogRecord, ...]](float("inf"), max_entries=1)
        self._traces = TtlCache[Window, tuple[Span, ...]](float("inf"), max_entries=1)
        self._changes = TtlCache[Window, tuple[Change, ...]](float("inf"), max_entries=1)
        self._topology = TtlCache[None, Topology](float("inf"))
        self._others: dict[str, Past] = {}

    async def environment(self, run: RunId | None = None) -> Environment:
        """Return the environment that all incidents of the backtest share."""
        return replace(
            self._present,
            clock=self.clock,
            metrics=self,
            logs=self,
            traces=self,
            changes=self,
            topology=self,
            clusters=(),  # they know only their present state
            accounts=(),
            hosts=None,
            impact=NoTelemetry(remedy="a backtest does not estimate the impact on customers"),
            stage_seconds={},
            hindsight=_NotScored(),
            with_environment=self._with_environment,
        )

    def _with_environment(self, environment: Environment, name: str) -> Environment:
        if (select := self._present.with_environment) is None:
            return environment
        if name not in self._others:
            self._others[name] = Past(select(self._present, name), self.clock, self._patience)
        return replace(environment, metrics=self._others[name], logs=self._others[name], with_environment=None)

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return the metrics up to the clock's time.

        Raises Stopped if the source is down, because a backtest without metrics would give a misleading result.
        """
        try:
            found = await self._read(self._metrics, self._present.metrics.metrics, window)
        except NotConfigured:
            raise
        except SourceUnavailable as error:
            raise BacktestStopped(f"{error.gap.reason}; {error.gap.remedy}") from error
        if not found:
            reason = "the sources have no metrics for that time"
            raise SourceUnavailable(
                Gap(signal="metrics", reason=reason, remedy="increase their retention, or choose fewer days")
            )
        now = self.clock.moment.timestamp()
        cut = ((each, each.timestamps <= now) for each in found)
        series = (replace(s, timestamps=s.timestamps[seen], values=s.values[seen]) for s, seen in cut if seen.any())
        return copy_result_gaps(found, series)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log records up to the clock's time."""
        found = await self._read(self._logs, self._present.logs.logs, window)
        return copy_result_gaps(found, (each for each in found if each.at <= self.clock.moment))

    async def traces(self, window: Window) -> tuple[Span, ...]:
        """Return the spans that had ended by the clock's time."""
        found, now = await self._read(self._traces, self._present.traces.traces, window), self.clock.moment
        return copy_result_gaps(found, (s for s in found if s.start + timedelta(milliseconds=s.duration_ms) <= now))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the changes up to the clock's time.

        Their failure status is removed, because it may have been set after that time.
        """
        found = await self._read(self._changes, self._present.changes.changes, window)
        return copy_result_gaps(
            found, (each.updated({"failure": ""}) for each in found if each.at <= self.clock.moment)
        )

    async def topology(self) -> Topology:
        """Return the current topology, because the sources do not store earlier ones."""
        return await self._topology.get(None, partial(self._patience.read, self._present.topology.topology))

    async def _read[T](self, cache: TtlCache[Window, T], ask: Callable[[Window], Awaitable[T]], window: Window) -> T:
        end = min(window.end, self.clock.moment)
        cut = Window(start=min(window.start, end), end=end)
        return await cache.get(cut, partial(self._patience.read, partial(ask, cut)))


def _find_throttling_gap(gaps: Sequence[Gap]) -> Gap | None:
    return next((gap for gap in gaps if _THROTTLED.search(f"{gap.reason} {gap.remedy}")), None)


class _NotScored(NoHindsight):
    """Skips the scoring of predictions, which a backtest does not record."""

    async def score(self, incident: Incident, predictions: tuple[Prediction, ...]) -> Scores:
        return Scores(outcomes=())
