"""Watches real incidents and queues a message when people should know about a change."""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime, timedelta

import structlog

from ...domain.alert import Alert
from ...domain.base import IncidentId
from ...domain.event import INSTALLATION, Event, EventKind
from ...domain.incident import Incident
from ...domain.notification import Delivery, Known, Notification
from ...domain.record import IncidentRecord
from ...notify.routing import Recipients, RouteCriteria, Routing
from ...store import Database, Unit, UnknownIncident
from ...store.incident_list import Filters, Moment
from ..people.silences import moment
from .acknowledging import queue_acknowledgement
from .decision import ASKS, ENDED, Decision, Reminders, decide, ends_quietly, is_urgent
from .message import body_of, line_of, page_of, subject_of
from .publishing import publish

PAUSE_SECONDS = 1.0
"""Pause after each look, so that a burst of commits is handled at once."""
SHARE_OF_TIME = 0.2
"""The largest share of time spent looking; in a storm of alerts it looks less often."""
LONGEST_PAUSE_SECONDS = 3.0
"""The longest pause nevertheless: people are to hear of a critical incident within ten seconds."""
RETRY_AFTER = timedelta(seconds=10)
"""Pause after an error while deciding about an incident, and while it is snoozed or silenced."""
RECENT_INCIDENTS = 200
"""How many of the incidents that ended last are checked after a start, since their end may not be announced yet."""
_ALERTS: tuple[EventKind, ...] = ("alert.grouped", "alert.resent")
_OTHER_EVENTS: tuple[EventKind, ...] = (
    "incident.status_changed", "incident.taken", "incident.released", "alert.acknowledged", "diagnosis.made",
    "predictions.made", "plans.proposed", "plan.edited", "quorum.reached", "quorum.failed", "approval.requested",
    "approval.answered", "action.requested", "action.received", "action.unknown", "rollback.received",
    "update.published", "order.accepted",
)  # fmt: skip
"""The events that decisions and messages depend on."""
NEWEST_ALERTS = 100
NEWEST_EVENTS = 500

log = structlog.get_logger(__name__)


class Watcher:
    """Checks each real incident that a commit changed.

    Args:
        page: The URL of /ops.
        queued: Called after a message was queued.
    """

    def __init__(
        self,
        database: Database,
        routing: Routing,
        page: str,
        queued: Callable[[], None],
        pause_seconds: float = PAUSE_SECONDS,
    ) -> None:
        self._database = database
        self._routing = routing
        self._pagers = {name for name, channel in routing.channels.items() if channel.keeps_incidents}
        self._acknowledging = {name for name, channel in routing.channels.items() if channel.acknowledges}
        self._page = page
        self._queued = queued
        self._pause_seconds = pause_seconds
        self._practice: set[IncidentId] = {INSTALLATION}
        self._due: dict[IncidentId, datetime] = {}

    async def run(self) -> None:
        """Watch until cancelled."""
        changed = asyncio.Event()
        loop = asyncio.get_running_loop()
        touched: set[IncidentId] = set()

        def note_changes(incidents: frozenset[IncidentId]) -> None:
            touched.update(incidents)
            loop.call_soon_threadsafe(changed.set)

        unsubscribe = self._database.subscribe(note_changes)
        try:
            touched |= await self._unsettled()
            now = datetime.now(UTC)
            while True:
                changed.clear()
                before, now = now, datetime.now(UTC)
                if now < before:  # the clock was set back
                    touched.update(self._due)
                due = sorted((at, incident_id) for incident_id, at in self._due.items() if at <= now)
                looking, touched_now = time.monotonic(), touched - self._practice
                touched.clear()
                await self._look_at(dict.fromkeys((*(incident_id for _, incident_id in due), *touched_now)))
                took = time.monotonic() - looking
                await asyncio.sleep(max(self._pause_seconds, min(took / SHARE_OF_TIME, LONGEST_PAUSE_SECONDS)))
                next_due = min(self._due.values(), default=None)
                wait = None if next_due is None else max(0.0, (next_due - datetime.now(UTC)).total_seconds())
                # Not `wait_for`, which may swallow a cancellation in Python 3.11.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(wait and min(wait, RETRY_AFTER.total_seconds())):
                        await changed.wait()
        finally:
            unsubscribe()

    async def look(self, incident_id: IncidentId, now: datetime) -> Decision | None:
        """Decide about one incident and queue a message if needed; returns None for a practice incident."""
        decision = await self._notify(incident_id, now)
        if self._acknowledging and await queue_acknowledgement(self._database, incident_id, self._acknowledging):
            self._queued()
        return decision

    async def _notify(self, incident_id: IncidentId, now: datetime) -> Decision | None:
        async with self._database.read() as unit:
            incident = await unit.incidents.get(incident_id)
            if incident.practice_run is not None:
                self._practice.add(incident_id)
                return None
            known = await unit.outbox.known(incident_id)
            if await _is_quiet(unit, incident, now):
                return Decision(None, known, now + RETRY_AFTER)
            record = IncidentRecord(incident, await _events(unit, incident_id))
        recipients = self._routing.recipients(_route_criteria(incident), now)
        pagers = tuple(name for name in known.channels if name in self._pagers) if known else ()
        decision = decide(known, record, now, Reminders(len(recipients.then), recipients.every), paged=bool(pagers))
        if decision.known is None or (decision.change is None and decision.known == known):
            return decision
        channels = pagers if ends_quietly(known, decision.known) else _channels(decision, recipients)
        learned = decision.known.model_copy(
            update={"channels": tuple(dict.fromkeys((*decision.known.channels, *channels)))}
        )
        async with self._database.read() as unit:
            alerts = await unit.alerts.of_incident(incident_id)
        async with self._database.write() as unit:
            if await unit.outbox.known(incident_id) != known:
                return Decision(None, known, now)  # another process was faster: look again
            await unit.outbox.remember(incident_id, learned)
            if decision.change is not None:
                notification = self._notification(decision, learned, channels, record, alerts, now)
                if channels:
                    await unit.outbox.add(notification)
                else:
                    await publish(unit, notification)
        if decision.change is not None:
            self._queued()
        return decision

    async def _look_at(self, incidents: Iterable[IncidentId]) -> None:
        for incident_id in incidents:
            await asyncio.sleep(0)  # SQLite is read in the event loop
            self._due.pop(incident_id, None)
            try:
                decision = await self.look(incident_id, datetime.now(UTC))
            except UnknownIncident:
                continue
            except Exception:
                log.exception("incident=<%s> | deciding whether to notify people failed, trying again", incident_id)
                self._due[incident_id] = datetime.now(UTC) + RETRY_AFTER
                continue
            if decision is not None and decision.look_again_at is not None:
                self._due[incident_id] = decision.look_again_at

    async def _unsettled(self) -> set[IncidentId]:
        """The incidents that may have changed while no watcher ran."""
        async with self._database.read() as unit:
            now = Moment(datetime.now(UTC))
            ended = await unit.incident_list.page(Filters(), now, "over", "urgent", RECENT_INCIDENTS)
            found = (*await unit.incidents.unfinished(), *ended)
        return {incident.id for incident in found if incident.practice_run is None}

    def _notification(
        self,
        decision: Decision,
        known: Known,
        channels: Sequence[str],
        record: IncidentRecord,
        alerts: Sequence[Alert],
        now: datetime,
    ) -> Notification:
        if decision.change is None:
            raise ValueError(f"there is no change to notify about in {record.incident.id!r}")
        page = page_of(self._page, record.incident.id)
        return Notification(
            incident_id=record.incident.id,
            audience="on_call" if known.phase in ASKS else "stakeholders",
            severity=record.incident.severity,
            urgent=is_urgent(decision.change, known),
            ending=known.phase in ENDED,
            subject=subject_of(decision.change, record, is_merged=known.phase == "over" and not alerts),
            body=body_of(record, alerts, page, now),
            line=line_of(record, alerts),
            link=page,
            created_at=now,
            deliveries=tuple(Delivery(channel=channel, next_at=now) for channel in channels),
        )


def _channels(decision: Decision, recipients: Recipients) -> tuple[str, ...]:
    """The channels for a message: whoever is to be notified now and, at the end, whoever was notified before."""
    if decision.change is None or decision.known is None:
        return ()
    if decision.change == "untaken":
        return recipients.then[decision.known.reminders - 1]
    told = decision.known.channels if decision.known.phase in ENDED else ()
    return tuple(dict.fromkeys((*recipients.first, *told)))


async def _is_quiet(unit: Unit, incident: Incident, now: datetime) -> bool:
    """Whether it is snoozed or silenced. Its end is never held back from people who know of it."""
    if incident.ended_at is not None:
        return False
    return (incident.snoozed_until or now) > now or await unit.incident_list.is_silenced(
        incident.id, await moment(unit, now)
    )


async def _events(unit: Unit, incident_id: IncidentId) -> tuple[Event, ...]:
    """The events that a message depends on, oldest first; only the newest of many alerts."""
    alerts = await unit.ledger.newest_of(incident_id, _ALERTS, NEWEST_ALERTS)
    others = await unit.ledger.newest_of(incident_id, _OTHER_EVENTS, NEWEST_EVENTS)
    return tuple(sorted((*alerts, *others), key=lambda event: event.sequence))


def _route_criteria(incident: Incident) -> RouteCriteria:
    places = (incident.environment, incident.namespace, *incident.scope.values())
    return RouteCriteria(incident.severity, incident.services, tuple(dict.fromkeys(place for place in places if place)))
