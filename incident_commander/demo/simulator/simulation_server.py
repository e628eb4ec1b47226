"""Runs the simulation of one demo run: advances it, applies actions and posts its alerts."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta

from incident_commander.core.base import JsonObject
from incident_commander.core.demo import DemoRun, JournalEntry
from incident_commander.core.fixes.plan import Action, Receipt
from incident_commander.core.ports import ActionFailed, EnvironmentClosed

from .action_effects import ImpossibleInSimulation
from .alarms import Alarms, Stamp, build_alarm_webhook_body
from .clock import Dial, yield_to_event_loop
from .hindsight.rehearsal import SIMULATED
from .runs import Runs
from .signals.logs import generate_scrape_logs
from .signals.traces import generate_scrape_spans
from .simulation_requests import Advance, Execute, SimulationQueue
from .state import TICK_SECONDS
from .world import World

Post = Callable[[JsonObject], Awaitable[None]]

STRETCH_TICKS = 40
"""The number of ticks to compute before other tasks may run. Computing this many takes a few milliseconds."""
_POST_TRIES = 4
_POST_PAUSE_SECONDS = 0.25
_MAX_POLL_SECONDS = 1.0

log = logging.getLogger(__name__)


async def serve_simulation(
    run: DemoRun, world: World, alarms: Alarms, line: SimulationQueue, dial: Dial, runs: Runs, post: Post
) -> None:
    """Process messages until cancelled.

    Args:
        world: The simulation, already advanced to the run's current simulated time.
        alarms: The state of the alarms at the same time.
    """
    keeper = _Keeper(run, world, alarms, dial, runs, post)
    await keeper.post_again()
    glance = None if dial.pace is None else min(_MAX_POLL_SECONDS, world.archive.interval / dial.pace)
    while True:
        message = await line.next(glance)
        if message is None:
            try:
                await keeper.advance(dial.now(), stop_at_alert=False)
            except Exception:
                log.exception("the demo run could not be advanced, trying again", extra={"run": run.id})
        elif message.done.done():
            continue
        elif isinstance(message, Advance):
            await _answer(message.done, keeper.advance(message.until, stop_at_alert=message.stop_at_alert))
        elif isinstance(message, Execute):
            await _answer(message.done, keeper.execute(message.action, message.idempotency_key))
        else:
            await _answer(message.done, keeper.received(message.idempotency_key))


async def _answer[T](done: asyncio.Future[T], work: Awaitable[T]) -> None:
    try:
        result = await work
    except asyncio.CancelledError:
        # Cancelling the future would look to the caller as if the caller itself had been cancelled.
        if not done.done():
            done.set_exception(EnvironmentClosed("the demo run was stopped before it could answer"))
        raise
    except Exception as error:  # noqa: BLE001 - the caller receives it
        if not done.done():
            done.set_exception(error)
    else:
        if not done.done():
            done.set_result(result)


class _Keeper:
    def __init__(self, run: DemoRun, world: World, alarms: Alarms, dial: Dial, runs: Runs, post: Post) -> None:
        self._run = run
        self._world = world
        self._alarms = alarms
        self._dial = dial
        self._runs = runs
        self._post = post
        self._stamp = Stamp(run.epoch, run.opened_at, run.started_at, run.pace)
        self._resend_seconds = world.assumptions.alert_resend_seconds.value
        self._posted_at: float | None = None
        self._post_pending = False

    async def post_again(self) -> None:
        """Repost all alarms after a restart, because it is not known which of them were received."""
        if self._alarms.ever_fired() and not self._run.ended:
            await self._post_alerts(self._world.seconds, everything=True)

    async def advance(self, until: datetime, *, stop_at_alert: bool) -> bool:
        """Advance the simulation, posting each alert when it is due. Return whether any alert has been posted."""
        world = self._world
        end = world.seconds_at(until)
        if stop_at_alert and self._posted_at is not None:
            return True
        paused_at = world.tick
        while world.seconds + TICK_SECONDS <= end:
            scrape = (self._alarms.scrapes + 1) * world.archive.interval
            world.advance(min(end, scrape, world.seconds + STRETCH_TICKS * TICK_SECONDS))
            if world.archive.count > self._alarms.scrapes:
                # Logs and traces are generated here, as services write them while they run, not when they are read.
                generate_scrape_logs(world.archive, self._alarms.scrapes)
                generate_scrape_spans(world.archive, self._alarms.scrapes)
                changed = self._alarms.evaluate(world.archive, self._alarms.scrapes)
                if self._due(world.seconds, changed):
                    self._dial.set(world.moment(world.seconds))
                    await self._post_alerts(world.seconds)
                    if stop_at_alert and not self._post_pending:
                        end = world.seconds
            if world.tick - paused_at >= STRETCH_TICKS:
                paused_at = world.tick
                await yield_to_event_loop()
        reached = world.moment(max(end, world.seconds)) if self._posted_at != world.seconds else world.moment(end)
        if self._dial.pace is None:
            self._dial.set(reached)
            if not self._run.ended:
                await self._runs.store_clock(self._run.id, reached)
        return self._posted_at is not None

    async def execute(self, action: Action, key: str) -> Receipt:
        """Receive an action: store it first, then apply it. See the Executor port."""
        known = await self._runs.received(self._run.id, key)
        now = self._dial.now()
        if known is not None:
            entry = await self._runs.receive(self._run.id, key, action, now, applied=known.applied, detail=known.detail)
            if not entry.applied:
                raise ActionFailed(entry.detail)
            return self._receipt(entry)
        await self.advance(now, stop_at_alert=False)
        try:
            received = self._world.consider(action, self._world.seconds_at(now))
        except ImpossibleInSimulation as refusal:
            await self._runs.receive(self._run.id, key, action, now, applied=False, detail=str(refusal))
            raise ActionFailed(str(refusal)) from refusal
        seconds = received.completed_at - received.received_at
        entry = await self._runs.receive(
            self._run.id, key, action, now, applied=True, detail=f"It takes about {seconds:.0f} s to complete."
        )
        self._world.replay(received)
        return self._receipt(entry)

    async def received(self, key: str) -> Receipt | None:
        """Return the receipt of the action with this idempotency key, if one was received."""
        entry = await self._runs.received(self._run.id, key)
        return None if entry is None else self._receipt(entry)

    def _receipt(self, entry: JournalEntry) -> Receipt:
        takes = timedelta(seconds=self._world.assumptions.action_seconds(entry.action.name) if entry.applied else 0)
        return Receipt(
            idempotency_key=entry.idempotency_key,
            action=entry.action,
            received_at=entry.received_at,
            completed_at=entry.received_at + takes,
            applied=entry.applied,
            repeated=entry.deliveries > 1,
            detail=entry.detail,
            provenance=SIMULATED,
        )

    def _due(self, at: float, changed: bool) -> bool:
        if self._run.external_alerting or self._run.ended:
            return False
        if changed or self._post_pending:
            return True
        # Without changes, repeat the alert regularly while alarms are firing.
        return (
            self._posted_at is not None and self._alarms.any_firing() and at - self._posted_at >= self._resend_seconds
        )

    async def _post_alerts(self, at: float, *, everything: bool = False) -> None:
        """Post the firing alarms, and those that have ended since the last post.

        If `everything` is true, include every alarm that has ever ended.
        """
        if self._run.external_alerting:
            return
        since = None if everything else self._posted_at
        body = build_alarm_webhook_body(self._alarms, self._run.id, self._stamp, ended_since=since)
        for attempt in range(1, _POST_TRIES + 1):
            try:
                await self._post(body)
            except Exception as error:  # noqa: BLE001 - a refused alert is posted again later
                log.warning("alerts were refused: %.300s", error, extra={"run": self._run.id, "attempt": attempt})
                await asyncio.sleep(_POST_PAUSE_SECONDS * attempt)
            else:
                self._posted_at = at
                self._post_pending = False
                return
        self._post_pending = True
