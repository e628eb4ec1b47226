"""Keeps the histories of incidents current by following the ledger, so that no event is read twice."""

import logging
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime

from incident_commander.alerts.grouping.regrouping import AlertHolder
from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.paging import PagingEvent

from ..matching import Matcher
from ..routes.routing import Routing
from ..routes.routing_file import RoutingFile
from ..silenced import build_silence_matchers
from ..silences import list_active_silences, list_silences
from .attention import wakes_somebody
from .conditions import ConditionFactory
from .due_pages import compute_paging_plan
from .history import KINDS, PagingHistory, read_recorded_silences
from .paging_plan import PagingPlan

EVENTS_AT_ONCE = 1000
"""The number of events to read before yielding to other tasks on the event loop."""

log = logging.getLogger(__name__)


class Histories:
    """The silences and the paging histories of tracked incidents, as of a specific ledger event.

    This is only a cache. After a restart, the same histories are rebuilt from the ledger.
    """

    def __init__(self, routing: Routing) -> None:
        self._routing = routing
        self._conditions: tuple[RoutingFile | None, ConditionFactory] | None = None
        self._sequence: int | None = None
        self._histories: dict[IncidentId, PagingHistory] = {}
        self._silences: list[Silence] = []
        self.is_behind = False
        """Whether the last `follow` left events unread."""

    async def follow(self, unit: Unit, now: datetime) -> list[PagingEvent]:
        """Read the next events, and return those that may change who is notified."""
        newest = await unit.paging.newest_sequence()
        if self._sequence is None:
            self._silences, self._sequence, self._conditions = await list_silences(unit, now), newest, None
        last = min(newest, self._sequence + EVENTS_AT_ONCE)
        if last <= self._sequence:
            return []
        facts = await unit.paging.between(self._sequence, last, (*KINDS, "silence.set", "silence.ended"))
        if any(fact.kind.startswith("silence.") for fact in facts):
            self._silences, self._conditions = await list_silences(unit, now), None
        self._sequence, self.is_behind = last, last < newest
        return [fact for fact in facts if fact.incident_id != INSTALLATION and self._add(fact)]

    async def of(self, unit: Unit, incident_id: IncidentId) -> PagingHistory:
        """Return an incident's history, and keep it up to date from then on."""
        while incident_id not in self._histories or self._is_too_coarse(self._histories[incident_id]):
            self._histories[incident_id] = await _read(unit, incident_id, self._sequence or 0, self._in_use())
        return self._histories[incident_id]

    def silences(self, now: datetime) -> tuple[Silence, ...]:
        """Return the active silences."""
        return tuple(silence for silence in self._silences if silence.holds(now))

    def list_incidents(self) -> Iterable[IncidentId]:
        """The incidents whose histories are cached."""
        return self._histories.keys()

    def forget(self, incident_id: IncidentId) -> None:
        """Stop tracking an incident until it has another event."""
        self._histories.pop(incident_id, None)

    def _add(self, fact: PagingEvent) -> bool:
        if fact.kind == "incident.opened":
            self._histories[fact.incident_id] = PagingHistory(self._in_use())
        if fact.incident_id not in self._histories:
            return fact.kind != "update.published"
        history = self._histories[fact.incident_id]
        return _fold(history, fact) or self._is_too_coarse(history)

    def _in_use(self) -> ConditionFactory:
        """Return the conditions for the current routes and silences."""
        if self._conditions is None or self._conditions[0] is not self._routing.file:
            self._conditions = self._routing.file, ConditionFactory(_matchers(self._routing, self._silences))
        return self._conditions[1]

    def _is_too_coarse(self, history: PagingHistory) -> bool:
        """Return whether a history may have combined alerts that a new route or silence treats differently."""
        needed = self._in_use()
        return history.conditions is not needed and history.has_several_alerts and not history.conditions.serves(needed)


async def load_paging_state(
    database: Database, routing: Routing, incident_id: IncidentId
) -> tuple[Incident, PagingPlan, int]:
    """Return an incident, its current paging state, and the ledger's last sequence number. Raises UnknownIncident."""
    async with database.read(urgent=True) as unit:
        now = database.now()
        incident, history, known, active, newest = await load_paging_inputs(unit, routing, incident_id, now)
    return incident, compute_paging_plan(incident, history, known, routing, active, now), newest


async def load_alert_holders(
    database: Database, routing: Routing, incident_id: IncidentId
) -> dict[Fingerprint, AlertHolder]:
    """Return who has acknowledged each alert that no route pages for, or is being handed it. Raises UnknownIncident."""
    _, plan, _ = await load_paging_state(database, routing, incident_id)
    waiting = {episode for routed in plan.routes.values() if wakes_somebody(routed) for episode in routed.unseen}
    holders: dict[Fingerprint, AlertHolder] = {}
    for routed in plan.routes.values():
        for episode in set(routed.held_episodes) - waiting:
            holders |= dict.fromkeys(episode.alerts, AlertHolder(routed.holder))
        for episode in routed.unseen:
            if routed.handover is not None:
                holders |= dict.fromkeys(episode.alerts, AlertHolder(routed.handover.to, routed.handover.by))
    return holders


async def load_paging_inputs(
    unit: Unit, routing: Routing, incident_id: IncidentId, now: datetime
) -> tuple[Incident, PagingHistory, NotifiedState | None, Sequence[Silence], int]:
    """Return an incident, its history, what was sent, the active silences and the ledger's last sequence number."""
    incident, newest = await unit.incidents.get(incident_id), await unit.paging.newest_sequence()
    active = await list_active_silences(unit, now)
    history = await _read(unit, incident_id, newest, ConditionFactory(_matchers(routing, active)))
    return incident, history, await unit.outbox.known(incident_id), active, newest


def _matchers(routing: Routing, silences: Iterable[Silence]) -> frozenset[Matcher]:
    of_routes = routing.file.alert_matchers if routing.file else frozenset()
    return of_routes.union(*map(build_silence_matchers, silences))


async def _read(unit: Unit, incident_id: IncidentId, last: int, conditions: ConditionFactory) -> PagingHistory:
    facts = await unit.paging.of_incident(incident_id, last, KINDS)
    # An acknowledgement also depends on the silences of its time. `_fold` reports an event that cannot be read.
    with suppress(TypeError, ValueError):
        earlier: list[tuple[Matcher, ...]] = []
        for fact in facts:
            earlier += map(build_silence_matchers, read_recorded_silences(fact))
        if earlier:
            conditions = ConditionFactory(conditions.matchers.union(*earlier))
    history = PagingHistory(conditions)
    for fact in facts:
        _fold(history, fact)
    return history


def _fold(history: PagingHistory, fact: PagingEvent) -> bool:
    try:
        return history.add(fact)
    except KeyError, TypeError, ValueError:
        # One event that cannot be understood must not end the paging of its incident.
        log.exception("incident=<%s>, sequence=<%s> | paging skips an event", fact.incident_id, fact.sequence)
        return True
