"""Keeps the histories of incidents current by following the ledger, so that no event is read twice."""

import logging
from collections.abc import Iterable
from datetime import datetime

from ...domain.base import IncidentId
from ...domain.event import INSTALLATION
from ...domain.incident import Incident
from ...domain.manual import Silence
from ...store import Database, Unit
from ...store.paging import Fact
from ..routes.routing import Routing
from ..silences import moment, silences
from .due_pages import PagingPlan, page
from .history import KINDS, History

EVENTS_AT_ONCE = 1000
"""The number of events to read before yielding to other tasks on the event loop."""

log = logging.getLogger(__name__)


class Histories:
    """The silences and the paging histories of tracked incidents, as of a specific ledger event.

    This is only a cache. After a restart, the same histories are rebuilt from the ledger.
    """

    def __init__(self) -> None:
        self._sequence: int | None = None
        self._histories: dict[IncidentId, History] = {}
        self._silences: list[Silence] = []
        self.is_behind = False
        """Whether the last `follow` left events unread."""

    async def follow(self, unit: Unit, now: datetime) -> list[Fact]:
        """Read the next events, and return those that may change who is notified."""
        newest = await unit.paging.newest_sequence()
        if self._sequence is None:
            self._silences, self._sequence = await silences(unit, now), newest
        last = min(newest, self._sequence + EVENTS_AT_ONCE)
        if last <= self._sequence:
            return []
        facts = await unit.paging.between(self._sequence, last, (*KINDS, "silence.set", "silence.ended"))
        if any(fact.kind.startswith("silence.") for fact in facts):
            self._silences = await silences(unit, now)
        self._sequence, self.is_behind = last, last < newest
        return [fact for fact in facts if fact.incident_id != INSTALLATION and self._add(fact)]

    async def of(self, unit: Unit, incident_id: IncidentId) -> History:
        """Return an incident's history, and keep it up to date from then on."""
        if incident_id not in self._histories:
            self._histories[incident_id] = await _read(unit, incident_id, self._sequence or 0)
        return self._histories[incident_id]

    def silences(self, now: datetime) -> tuple[Silence, ...]:
        """Return the active silences."""
        return tuple(each for each in self._silences if each.holds(now))

    def followed(self) -> Iterable[IncidentId]:
        """The incidents whose histories are cached."""
        return self._histories.keys()

    def forget(self, incident_id: IncidentId) -> None:
        """Stop tracking an incident until it has another event."""
        self._histories.pop(incident_id, None)

    def _add(self, fact: Fact) -> bool:
        if fact.kind == "incident.opened":
            self._histories[fact.incident_id] = History()
        if fact.incident_id not in self._histories:
            return fact.kind != "update.published"
        return _fold(self._histories[fact.incident_id], fact)


async def standing(database: Database, routing: Routing, incident_id: IncidentId) -> tuple[Incident, PagingPlan, int]:
    """Return an incident, its current paging state, and the ledger's last sequence number. Raises UnknownIncident."""
    async with database.read(urgent=True) as unit:
        incident, newest, now = (
            await unit.incidents.get(incident_id),
            await unit.paging.newest_sequence(),
            database.now(),
        )
        history, known = await _read(unit, incident_id, newest), await unit.outbox.known(incident_id)
        return incident, page(incident, history, known, routing, (await moment(unit, now)).silences, now), newest


async def _read(unit: Unit, incident_id: IncidentId, last: int) -> History:
    history = History()
    for fact in await unit.paging.of_incident(incident_id, last, KINDS):
        _fold(history, fact)
    return history


def _fold(history: History, fact: Fact) -> bool:
    try:
        return history.add(fact)
    except (KeyError, TypeError, ValueError):
        # One event that cannot be understood must not end the paging of its incident.
        log.exception("incident=<%s>, sequence=<%s> | paging skips an event", fact.incident_id, fact.sequence)
        return True
