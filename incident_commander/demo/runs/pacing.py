"""Slows down the response to a demo incident, so that a person can follow it.

A paced stage does the same work and writes the same events as an unpaced stage, but pauses between the events. The
simulated clock is stopped during a pause, so pacing does not change any result. No worker or transaction is held during
a pause. Pauses are not stored, so crash recovery reruns the interrupted stage as usual.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from math import ceil

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.demo import DemoRun
from incident_commander.core.event import EventKind
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.incident import STAGES, ClockKind, Stage
from incident_commander.core.ports import Clock
from incident_commander.core.store import Database
from incident_commander.incidents.collecting.snapshots import follow_metrics
from incident_commander.incidents.stage_context import StageContext

from ..simulator.alarms import load_rules

_AT_START: dict[Stage, float] = {
    "detect": 4.5, "diagnose": 4.5, "predict": 3, "propose": 3, "deliberate": 1.5, "authorise": 1, "execute": 0.5,
    "communicate": 2,
}  # fmt: skip
"""The pause before each stage. All pauses in this module are in seconds, for a run that takes about 45 seconds."""
_AFTER_BALLOT = 1.3
_WHILE_TIME_PASSES: dict[Stage, tuple[float, timedelta]] = {
    "execute": (6, timedelta(0)), "verify": (9.5, timedelta(minutes=3)),
}  # fmt: skip
"""The pacing of the stages that advance the simulated clock.

Each value is a pair. The first item is the number of real seconds over which the stage's simulated time is spread. The
second is the minimum simulated duration to assume for the stage.
"""
_STEP = timedelta(seconds=15)
"""The increment by which simulated time advances, so that the plot grows by one scrape at a time."""
_LOOK_SECONDS = 0.1
"""How often a pause checks whether its run was reset or switched to full speed."""


async def apply_pacing(database: Database, context: StageContext, part: str) -> StageContext:
    """Return the context for a stage that has begun.

    For a paced run, pause first and return a context that adds pauses.
    """
    if context.incident.practice_run is None:
        return context
    async with database.read() as unit:
        run = await unit.practice.get(context.incident.practice_run)
    if run.pacing is None:
        context.quiet = run.is_quiet
        return context
    slowed = _PacedContext(database, context, part, run)
    await slowed.pause(_AT_START.get(context.stage, 0), plot=True)
    return slowed


class _PacedContext(StageContext):
    """A stage context that writes each ballot separately and advances the simulated clock in small steps."""

    def __init__(self, database: Database, context: StageContext, part: str, run: DemoRun) -> None:
        self._clock = context.environment.clock
        environment = replace(context.environment, clock=_PacedClock(self._clock, self._advance_to))
        super().__init__(database, environment, context.record, context.stage, context.began_at, context.round, part)
        self.quiet = run.is_quiet
        self._run, self._scale = run.id, _scale(run, self.stage)
        self._seconds_left = _WHILE_TIME_PASSES.get(self.stage, (0,))[0]
        self._resumed = time.perf_counter()

    async def note(
        self,
        kind: EventKind,
        actor: str,
        payload: Value | dict[str, object],
        name: str | None = None,
        of: IncidentId | None = None,
        at: datetime | None = None,
    ) -> None:
        await super().note(kind, actor, payload, name, of, at)
        if kind == "ballot.cast":
            await self.flush()
            await self.pause(_AFTER_BALLOT)

    async def pause(self, usual_seconds: float, *, plot: bool = False) -> None:
        """Pause for the given time, minus the time that was spent working since the last pause.

        The stage's recorded duration excludes the pause.
        """
        began = time.perf_counter()
        if plot and (self.stage == "communicate" or await self._is_watched()):
            first = self.record.of_kind("alert.grouped")[0].payload
            watched = [(str(first["service"]), rule.metric) for rule in load_rules() if rule.alertname == first["name"]]
            await follow_metrics(self._database, self, watched)
        ends = self._resumed + usual_seconds * self._scale
        while time.perf_counter() < ends and await self._is_watched():  # noqa: ASYNC110 - any worker may change it
            await asyncio.sleep(min(ends - time.perf_counter(), _LOOK_SECONDS))
        self._resumed = time.perf_counter()
        self._wall_start += self._resumed - began

    async def _is_watched(self) -> bool:
        """Return whether the run is still paced. Pacing stops when the run is reset or switched to full speed."""
        async with self._database.read() as unit:
            run = await unit.practice.get(self._run)
        return not run.ended and run.pacing is not None and run.pacing.seconds > 0

    async def _advance_to(self, moment: datetime) -> None:
        now = await self._clock.now()
        if self.stage in _WHILE_TIME_PASSES:
            seconds, least = _WHILE_TIME_PASSES[self.stage]
            for step in range(1, ceil((moment - now) / _STEP) + 1):
                await self._clock.advance_to(min(moment, now + step * _STEP))
                share = min(self._seconds_left, seconds / ceil(max(least, moment - now) / _STEP))
                self._seconds_left -= share
                await self.pause(share, plot=True)
        await self._clock.advance_to(moment)


@dataclass(frozen=True, slots=True)
class _PacedClock:
    """A Clock that is advanced by another function."""

    _clock: Clock
    _advance_to: Callable[[datetime], Awaitable[None]]

    @property
    def kind(self) -> ClockKind:
        return self._clock.kind

    async def now(self) -> datetime:
        return await self._clock.now()

    def translate(self, stamp: datetime) -> datetime:
        return self._clock.translate(stamp)

    async def advance_to(self, moment: datetime) -> None:
        await self._advance_to(moment)


def _scale(run: DemoRun, stage: Stage) -> float:
    """Return the factor by which to multiply a stage's pauses so that the run ends on time.

    If the run is late, its pauses are shortened, but never to less than half of their planned length.
    """
    seconds = run.pacing.seconds if run.pacing else 0
    left = seconds - (datetime.now(UTC) - run.started_at).total_seconds()
    usual = seconds / _pauses_from("detect")
    return min(usual, max(usual / 2, left / (_pauses_from(stage) or 1)))


def _pauses_from(first: Stage) -> float:
    """Return the total pause time of a stage and all later stages."""
    stages = STAGES[STAGES.index(first) :]
    ballots = len(VOTERS) * _AFTER_BALLOT if "deliberate" in stages else 0
    return ballots + sum(_AT_START.get(each, 0) + _WHILE_TIME_PASSES.get(each, (0,))[0] for each in stages)
