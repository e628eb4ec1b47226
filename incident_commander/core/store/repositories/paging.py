"""Provides the bulk queries for paging: the events and state of incidents, and which incidents need to be checked."""

import logging
from collections.abc import Collection, Sequence
from datetime import datetime
from typing import NamedTuple, cast

from pydantic_core import from_json
from sqlalchemy import Executable, bindparam, case, func, or_, select, union

from incident_commander.core.alert import Alert, Severity
from incident_commander.core.base import Fingerprint, IncidentId, JsonObject
from incident_commander.core.event import EventKind
from incident_commander.core.incident import SELF_TEST_PREFIX, Incident
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.privacy.encrypted_fields import decrypt_fields
from incident_commander.core.privacy.masking import ORIGINALS

from ..masked_values import MaskingRepository, may_have_originals
from ..tables import EventRow
from ..upkeep.held_pages import find_held_pages
from .incident_list import IS_REAL, NOT_A_FIX

_EVENT, _INCIDENT, _ALERT, _KNOWN = (
    EventRow.metadata.tables[name].c for name in ("ledger_events", "incidents", "alerts", "notified")
)
_PAYLOAD = case((_EVENT.kind == "update.published", "{}"), else_=_EVENT.payload)
"""The payload column, with an empty payload for `update.published` events.

Paging does not need the text of these messages, which makes up most of the data of a long escalation.
"""
_FACTS = select(_EVENT.incident_id, _EVENT.sequence, _EVENT.kind, _EVENT.actor, _EVENT.recorded_at, _PAYLOAD).order_by(
    _EVENT.sequence
)
_BETWEEN = _FACTS.where(
    _EVENT.sequence > bindparam("after"),
    _EVENT.sequence <= bindparam("last"),
    _EVENT.kind.in_(bindparam("kinds", expanding=True)),
    _EVENT.clock == "wall",
)
_NEWEST_SEQUENCE = select(func.max(_EVENT.sequence))
_ONLY_NEWEST: tuple[EventKind, ...] = ("diagnosis.made", "update.published")
_CAN_PAGE = NOT_A_FIX | _INCIDENT.id.startswith(SELF_TEST_PREFIX)
_REAL = IS_REAL & _CAN_PAGE

log = logging.getLogger(__name__)


class PagingEvent(NamedTuple):
    """A ledger event without its hashes, for reads that are several times faster. `at` is when it was recorded."""

    incident_id: IncidentId
    sequence: int
    kind: EventKind
    actor: str
    at: datetime
    payload: JsonObject


class CurrentAlert(NamedTuple):
    """Identifies an alert of an incident. `row` is its row in the database, and `severity` is the incident's."""

    row: int
    incident_id: IncidentId
    severity: Severity
    is_firing: bool


class PagingFacts(MaskingRepository):
    """Reads the data that paging needs, within one transaction."""

    async def newest_sequence(self) -> int:
        """Return the sequence number of the ledger's last event."""
        return (await self._session.execute(_NEWEST_SEQUENCE)).scalar_one() or 0

    async def between(self, after: int, last: int, kinds: Sequence[EventKind]) -> list[PagingEvent]:
        """Return real incidents' events of these kinds within a range of sequence numbers, oldest first."""
        return await self._facts(_BETWEEN, after=after, last=last, kinds=list(kinds))

    async def of_incident(self, incident_id: IncidentId, last: int, kinds: Sequence[EventKind]) -> list[PagingEvent]:
        """Return an incident's events up to a sequence number.

        Of its diagnoses and messages, only the newest of each is included.
        """
        own = _EVENT.incident_id == incident_id, _EVENT.sequence <= last
        newest = select(func.max(_EVENT.sequence)).where(*own, _EVENT.kind.in_(_ONLY_NEWEST)).group_by(_EVENT.kind)
        others = [kind for kind in kinds if kind not in _ONLY_NEWEST]
        is_wanted = or_(_EVENT.kind.in_(others), _EVENT.sequence.in_(newest.correlate(None)))
        return await self._facts(_FACTS.where(*own, is_wanted))

    async def states(self, incidents: Collection[IncidentId]) -> list[tuple[Incident, NotifiedState | None]]:
        """Return the real incidents among those given, each with its state as of its last notification."""
        query = select(_INCIDENT.document, _KNOWN.document).outerjoin_from(
            _INCIDENT.id.table, _KNOWN.incident_id.table, _KNOWN.incident_id == _INCIDENT.id
        )
        rows = await self._session.execute(query.where(_INCIDENT.id.in_(list(incidents)), _REAL))
        states = [
            (Incident.model_validate_json(one), known and NotifiedState.model_validate_json(known))
            for one, known in rows
        ]
        if held := find_held_pages(self._session):
            return [
                (held.incidents.get(incident.id, incident), held.known.get(incident.id, known))
                for incident, known in states
            ]
        return states

    async def find_unsettled(self, last_ended: int) -> dict[IncidentId, Severity]:
        """Return the real incidents that are open, have a firing alert, or are among the most recently ended."""
        listed = select(_INCIDENT.id, _INCIDENT.severity).where(_REAL)
        firing = listed.where(_INCIDENT.id.in_(select(_ALERT.incident_id).where(_ALERT.status == "firing")))
        ended = select(_INCIDENT.id, _INCIDENT.severity).where(_INCIDENT.practice_run.is_(None), _CAN_PAGE)
        ended = ended.where(_INCIDENT.ended_at.is_not(None))
        recent = ended.order_by(_INCIDENT.ended_at.desc()).limit(last_ended).subquery().select()
        rows = await self._session.execute(union(listed.where(_INCIDENT.ended_at.is_(None)), firing, recent))
        return {row[0]: row[1] for row in rows}

    async def with_expired_alerts(self, now: datetime) -> dict[IncidentId, str]:
        """Return the incidents that have an alert whose `expires_at` has passed, each with its assignee.

        An open incident is omitted if people were notified of it but nobody has acknowledged it. Thousands of incidents
        may stay in that state for days.
        """
        notified = select(_KNOWN.incident_id).where(
            _KNOWN.incident_id == _INCIDENT.id, _KNOWN.document.contains('"channels":["', autoescape=True)
        )
        query = select(_INCIDENT.id, _INCIDENT.taken_by).where(
            _INCIDENT.id.in_(select(_ALERT.incident_id).where(_ALERT.expires_at <= now)),
            or_(_INCIDENT.ended_at.is_not(None), _INCIDENT.taken_by != "", ~notified.exists()),
        )
        return {row[0]: row[1] for row in await self._session.execute(query)}

    async def current_alerts(self, incident_id: IncidentId | None = None) -> list[CurrentAlert]:
        """Return the firing alerts of one real incident, or of all that are open. Each incident's first alert is first.

        For an incident without a firing alert, all its alerts are returned.
        """
        others = _ALERT.id.table.alias().c
        firing = select(others.id).where(others.incident_id == _INCIDENT.id, others.status == "firing").exists()
        query = select(_ALERT.id, _INCIDENT.id, _INCIDENT.severity, _ALERT.status == "firing").where(
            _INCIDENT.ended_at.is_(None) if incident_id is None else _INCIDENT.id == incident_id,
            _REAL,
            _ALERT.incident_id == _INCIDENT.id,
            or_(_ALERT.status == "firing", ~firing),
        )
        place = func.row_number().over(partition_by=_INCIDENT.id, order_by=_ALERT.id)
        return [CurrentAlert(*row) for row in await self._session.execute(query.order_by(place))]

    async def alerts(self, rows: Collection[int]) -> dict[int, Alert]:
        found = await self._session.execute(select(_ALERT.id, _ALERT.document).where(_ALERT.id.in_(list(rows))))
        documents = {row.id: row.document for row in found}
        return dict(zip(documents, await self._masked.read(list(documents.values())), strict=True))

    async def _facts(self, query: Executable, **parameters: object) -> list[PagingEvent]:
        facts: list[PagingEvent] = []
        rows = await self._session.execute(query, parameters)
        masked_alerts: list[tuple[Fingerprint, JsonObject]] = []
        for incident_id, sequence, kind, actor, at, document in rows:
            try:
                payload, originals = self._masked.mask_payload(kind, decrypt_fields(from_json(document), self._cipher))
                facts.append(PagingEvent(incident_id, sequence, kind, actor, datetime.fromisoformat(at), payload))
            except (ValueError, TypeError, AttributeError) as error:
                log.error("sequence=<%s>, error=<%s> | a ledger event cannot be read", sequence, error)
                continue
            if "alert" in payload and (originals or may_have_originals(document)):
                payload[ORIGINALS] = {**originals}
                masked_alerts.append((Fingerprint(str(payload.get("fingerprint"))), payload))
        stored = await self._masked.originals_of({fingerprint for fingerprint, _ in masked_alerts})
        for fingerprint, payload in masked_alerts:
            cast("JsonObject", payload[ORIGINALS]).update(stored.get(fingerprint, {}))
        return facts
