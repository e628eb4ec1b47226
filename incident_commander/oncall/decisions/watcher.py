"""Re-evaluates each real incident when an event, a deadline, a shift or a quiet period may change who is notified."""

import asyncio
import heapq
import logging
import time
from collections.abc import Callable, Hashable, Iterable
from datetime import datetime, timedelta

from incident_commander.core.alert import SEVERITIES, URGENT, Severity
from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.store import Database, Unit, is_unavailable
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.store.upkeep.outage import is_refused_write
from incident_commander.core.utilities.activity import wait_for_event

from ..routes.routing import Routing
from ..steps.receipts import COUNT_REPEATS_EVERY, count_alert_repeats
from ..steps.turns import LastTurns, load_last_turns
from ..trial_mode.holding import add_rehearsal
from ..trial_mode.rehearsal import rehearse_escalations
from .acknowledging import queue_acknowledgement
from .dispatch import Dispatch, prepare_dispatch, prepare_self_test_dispatch, store_dispatches
from .emergency import Emergency
from .histories import Histories
from .route_pages import select_route_receipts
from .updates import PATIENCE

PAUSE_SECONDS = 0.1
"""The pause after each pass, so that a burst of commits is handled together."""
SHORT_PAUSE_SECONDS = 0.01
"""The pause while an urgent page waits for the result of an investigation, which can arrive with any commit."""
MAX_HURRIED_INCIDENTS = 3
"""If more urgent pages are waiting, they are part of a burst, and the usual pause applies."""
MAX_PAUSE_SECONDS = 0.4
"""The longest pause between passes. While no urgent incident is waiting, the pause is a multiple of the last pass's
duration.
"""
TICK_SECONDS = 1.0
"""How often shifts, silences, trial mode and the active hours of routes are checked."""
IDLE_TICK_SECONDS = 10.0
"""The same while the worker is idle and no incident is open.

A pass must end well within the time after which paging counts as stalled.
"""
INCIDENTS_AT_ONCE = 20
"""How many incidents share a transaction. A critical incident waits for at most one such batch."""
RETRY_AFTER = timedelta(seconds=5)
"""The delay before retrying an incident that caused an error."""
CHECK_PENDING_EVERY = timedelta(seconds=30)
"""How often an incident is read again while a page is pending. A former leader may record the result without `wake`."""
RECENT_INCIDENTS = 200
"""The number of recently ended incidents to check at startup, in case their end has not been announced yet."""

log = logging.getLogger(__name__)


class Watcher:
    """Queues the pages and updates that are due, for the most severe incidents first.

    Args:
        page: The URL of /ops.
        queued: Called after a message was queued.

    Attributes:
        looked_at: When the last pass ended, on the monotonic clock, or None before the first pass.
        failing: The incidents whose last evaluation raised an error.
    """

    def __init__(
        self,
        database: Database,
        routing: Routing,
        page: str,
        queued: Callable[[], None],
        pause_seconds: float = PAUSE_SECONDS,
        message_text: MessageText | None = None,
    ) -> None:
        self._database = database
        self._routing = routing
        self._page = page
        self._queued = queued
        self._pause_seconds = pause_seconds
        self._message_text = message_text or MessageText()
        self._changed = asyncio.Event()
        self.looked_at: float | None = None
        self._reset()

    def _reset(self) -> None:
        self.failing: set[IncidentId] = set()
        self._histories = Histories(self._routing)
        self._emergency = Emergency(self._routing, self._page)
        self._severities: dict[IncidentId, Severity] = {}
        self._waiting: dict[IncidentId, datetime] = {}
        self._woken: set[IncidentId] = set()
        self._deadlines: dict[IncidentId, datetime] = {}
        self._conditions: Hashable = None
        self._trial_mode: TrialMode | None = None
        self._now: datetime | None = None

    @property
    def urgent_since(self) -> datetime | None:
        """The time since which a critical or high incident has been waiting to be evaluated, or None if none is
        waiting.
        """
        return min((at for incident_id, at in self._waiting.items() if self._is_urgent(incident_id)), default=None)

    def wake(self, incidents: Iterable[IncidentId]) -> None:
        """Re-evaluate incidents for which a page was delivered or has failed."""
        self._woken.update(incidents)
        self._mark(self._woken, self._database.now())
        self._changed.set()

    async def run(self) -> None:
        """Watch incidents until cancelled."""
        loop = asyncio.get_running_loop()

        def note_commit(_: frozenset[IncidentId]) -> None:
            loop.call_soon_threadsafe(self._changed.set)

        unsubscribe = self._database.subscribe(note_commit)
        try:
            while True:
                self._changed.clear()
                began = time.monotonic()
                await self._look_once()
                if self._histories.is_behind or self.urgent_since is not None:
                    await asyncio.sleep(0)
                    continue
                took = time.monotonic() - began
                await asyncio.sleep(max(self._choose_min_pause(), min(2 * took, MAX_PAUSE_SECONDS)))
                if not self._waiting:
                    await self._until_needed()
        finally:
            unsubscribe()
            self._reset()

    async def look(self) -> None:
        """Queue everything that is due now."""
        await self._look_once()
        while self._histories.is_behind or self._waiting:
            await self._look_once()

    def _choose_min_pause(self) -> float:
        soon = self._database.now() + PATIENCE["high"]
        hurried = sum(at <= soon and self._is_urgent(incident_id) for incident_id, at in self._deadlines.items())
        if 0 < hurried <= MAX_HURRIED_INCIDENTS:
            return min(SHORT_PAUSE_SECONDS, self._pause_seconds)
        return self._pause_seconds

    async def _until_needed(self) -> None:
        now = self._database.now()
        seconds = (min(self._deadlines.values(), default=now + timedelta(hours=1)) - now).total_seconds()
        may_rest = self._database.activity.is_idle and not self._severities
        tick_seconds = IDLE_TICK_SECONDS if may_rest else TICK_SECONDS
        await wait_for_event(self._changed, max(0.0, min(seconds, tick_seconds)))

    async def _look_once(self) -> None:
        """Read new ledger events, and evaluate the most severe of the waiting incidents."""
        now = self._database.now()
        self._woken.clear()
        async with self._database.read(urgent=True) as unit:
            await self._note_changes(unit, now)
            batch = [] if self._histories.is_behind else self._next_batch()
            dispatches = await self._prepare(unit, batch, now) if batch else []
        # A delivery that was reported during the read may be missing from its snapshot, so its incident is read again.
        self._mark(self._woken, now)
        await self._apply([dispatch for dispatch in dispatches if dispatch.changes_something], now)
        pagers = {name for name, channel in self._routing.channels.items() if channel.acknowledges}
        for dispatch in dispatches:
            plan = dispatch.paging
            is_held = plan.holder or any(routed.holder and not routed.unseen for routed in plan.routes.values())
            answered = pagers - (plan.waiting_responder_channels if plan.holder else plan.unanswered_channels)
            if is_held and answered and await queue_acknowledgement(self._database, dispatch.incident.id, answered):
                self._queued()
        self.looked_at = time.monotonic()

    async def _note_changes(self, unit: Unit, now: datetime) -> None:
        for fact in await self._histories.follow(unit, now):
            stated = (fact.payload.get("severity"), fact.payload.get("to"), self._severities.get(fact.incident_id))
            self._severities[fact.incident_id] = next(
                (severity for severity in SEVERITIES if severity in stated), "high"
            )
            self._mark([fact.incident_id], now)
        if self._now is None:
            self._severities |= await unit.paging.find_unsettled(RECENT_INCIDENTS)
            self._mark(self._severities, now)
        self._trial_mode = await load_active_trial_mode(unit, now)
        refuses_writes = self._database.refuses_writes
        conditions = self._routing.state_at(now), self._histories.silences(now), self._trial_mode, refuses_writes
        if conditions != self._conditions or (self._now is not None and now < self._now):
            self._mark(self._histories.list_incidents(), now)
        self._conditions, self._now = conditions, now
        self._mark([incident_id for incident_id, at in self._deadlines.items() if at <= now], now)

    def _mark(self, incidents: Iterable[IncidentId], now: datetime) -> None:
        for incident_id in incidents:
            self._deadlines.pop(incident_id, None)
            self._waiting.setdefault(incident_id, now)

    def _is_urgent(self, incident_id: IncidentId) -> bool:
        return self._severities.get(incident_id, "high") in URGENT

    def _next_batch(self) -> list[IncidentId]:
        """Take the most severe of the waiting incidents. Urgent incidents are never batched with less severe ones."""
        first = heapq.nsmallest(
            INCIDENTS_AT_ONCE,
            self._waiting,
            key=lambda waiting_id: SEVERITIES.index(self._severities.get(waiting_id, "high")),
        )
        batch = [incident_id for incident_id in first if self._is_urgent(incident_id)] or first
        for incident_id in batch:
            del self._waiting[incident_id]
        return batch

    async def _prepare(self, unit: Unit, batch: list[IncidentId], now: datetime) -> list[Dispatch]:
        dispatches: list[Dispatch] = []
        settled, turns = set(batch), await load_last_turns(unit, self._routing)
        for incident, known in await unit.paging.states(batch):
            await asyncio.sleep(0)  # SQLite is read in the event loop
            settled.remove(incident.id)
            try:
                dispatch = await self._dispatch_with_repeats(unit, incident, known, turns, now)
            except Exception as error:  # noqa: BLE001 - one incident must not hold up the others
                self._failed(incident.id, error, now)
                continue
            self.failing.discard(incident.id)
            dispatches.append(dispatch)
            turns = turns | dispatch.paging.taken_turns
            self._emergency.observe(dispatch)
            active = (dispatch.rehearsal.plan if dispatch.rehearsal else dispatch.paging).active
            self._severities[incident.id] = active[0].condition.severity if active else "medium"
            if (deadline := _choose_deadline(dispatch, now)) is not None:
                self._deadlines[incident.id] = deadline
            elif incident.ended_at is not None:
                settled.add(incident.id)
        for incident_id in settled:
            self._histories.forget(incident_id)
            self._emergency.forget(incident_id)
            self._severities.pop(incident_id, None)
        return dispatches

    async def _dispatch_with_repeats(
        self, unit: Unit, incident: Incident, known: NotifiedState | None, turns: LastTurns, now: datetime
    ) -> Dispatch:
        """Prepare a dispatch. If a step waits for more alerts, count their repeats, now and again soon."""
        dispatch = await self._dispatch(unit, incident, known, turns, now)
        routes = (dispatch.rehearsal.plan if dispatch.rehearsal else dispatch.paging).counting_routes
        for key in routes:
            receipts = select_route_receipts(await self._histories.of(unit, incident.id), self._routing, key, now)
            if await count_alert_repeats(unit, incident.id, receipts, now):
                dispatch = await self._dispatch(unit, incident, known, turns, now)
        if routes:
            soon = now + COUNT_REPEATS_EVERY
            dispatch.look_again_at = min(soon, dispatch.look_again_at or soon)
        return dispatch

    async def _dispatch(
        self, unit: Unit, incident: Incident, known: NotifiedState | None, turns: LastTurns, now: datetime
    ) -> Dispatch:
        history, trial = await self._histories.of(unit, incident.id), self._trial_mode
        if incident.self_test is not None:
            return await prepare_self_test_dispatch(unit, incident, history, known, self._routing, self._page, now)
        inputs = incident, history, known, self._routing, self._histories.silences(now)
        may_quote = self._message_text.may_quote_model
        dispatch = await prepare_dispatch(
            unit, *inputs, self._page, now, may_quote_model=may_quote, in_trial_mode=trial is not None, last_turns=turns
        )
        if trial is not None:
            rehearsal = await rehearse_escalations(unit, trial, *inputs, now, turns)
            await add_rehearsal(unit, dispatch, rehearsal, history, self._routing, self._page, now)
        return dispatch

    async def _apply(self, dispatches: list[Dispatch], now: datetime) -> None:
        """Store the dispatches in one transaction. If that fails, store each in a separate transaction."""
        if not dispatches:
            return
        was_refusing = self._database.refuses_writes
        try:
            async with self._database.write_pages(
                urgent=any(self._is_urgent(dispatch.incident.id) for dispatch in dispatches)
            ) as unit:
                outdated = await store_dispatches(unit, dispatches, now)
                stored = [dispatch for dispatch in dispatches if dispatch.incident.id not in outdated]
                announced = await self._emergency.announce(unit, stored, now)
        except Exception as error:  # noqa: BLE001 - one incident must not hold up the others
            if is_refused_write(error) and not was_refusing:
                await self._apply(dispatches, now)  # This time, they are held in memory.
            else:
                await self._apply_separately(dispatches, error, now)
            return
        self._mark(outdated, now)
        self._emergency.note_fallbacks(stored)
        if announced or any(dispatch.notifications for dispatch in dispatches):
            self._queued()

    async def _apply_separately(self, dispatches: list[Dispatch], error: Exception, now: datetime) -> None:
        """Store each dispatch alone, unless that cannot help with the error that storing them together has raised."""
        for dispatch in dispatches:
            if len(dispatches) == 1 or is_unavailable(error):
                self._failed(dispatch.incident.id, error, now)
            else:
                await self._apply([dispatch], now)

    def _failed(self, incident_id: IncidentId, error: Exception, now: datetime) -> None:
        log.error("incident=<%s> | deciding whom to notify failed, trying again", incident_id, exc_info=error)
        self.failing.add(incident_id)
        self._deadlines[incident_id] = now + RETRY_AFTER


def _choose_deadline(dispatch: Dispatch, now: datetime) -> datetime | None:
    """Return when to evaluate an incident again, even if nothing is reported about it until then."""
    plan = dispatch.paging
    pages = (page for escalation in plan.paged.escalations.values() for page in escalation.pages)
    pending = {page.channel for page in pages if not (page.delivered_at or page.failed_at)}
    check_at = now + CHECK_PENDING_EVERY if pending & plan.unanswered_channels else None
    return min(filter(None, (dispatch.look_again_at, check_at)), default=None)
