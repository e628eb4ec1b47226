"""Finds the incidents that are waiting for an investigation, and the data that determines their order."""

from collections.abc import Collection, Iterator
from typing import NamedTuple, cast

from pydantic import BaseModel
from sqlalchemy import ColumnElement, bindparam, case, func, or_, select
from sqlmodel import col

from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.base import IncidentId
from incident_commander.core.event import EventKind
from incident_commander.core.utilities.time_slices import iterate_in_time_slices

from ..keys import ValueKey
from ..repository import Repository
from ..sqlite import SCANS
from ..tables import EventRow, IncidentRow
from ..values import Values
from .incident_list import IS_REAL, NOT_A_FIX

_IDS_PER_QUERY = 500
_ID = col(IncidentRow.id)


class _MissingPostmortems(BaseModel):
    """The ended incidents that had no postmortem when the ledger had reached a sequence number."""

    sequence: int = 0
    incidents: list[IncidentId] = []


_MISSING_POSTMORTEMS = ValueKey("missing postmortems", _MissingPostmortems)


class Waiting(NamedTuple):
    """The fields of an incident that determine when it is investigated.

    Attributes:
        requested: A person has requested an investigation or ordered an action since the last diagnosis.
    """

    id: IncidentId
    severity: Severity
    practice: bool
    diagnosed: bool
    requested: bool


class ChangedIncident(NamedTuple):
    """An incident with the sequence number of its newest diagnosis, or of a later change that concerns a model."""

    id: IncidentId
    severity: Severity
    sequence: int


def _newest(kind: EventKind, *conditions: ColumnElement[bool]) -> ColumnElement[int]:
    """Return the sequence number of the incident's newest event of a kind, or 0 if it has none."""
    query = select(func.max(EventRow.sequence)).where(col(EventRow.incident_id) == _ID, col(EventRow.kind) == kind)
    return func.coalesce(query.where(*conditions).scalar_subquery(), 0)


_WAITING = select(
    col(IncidentRow.recorded_at),
    _ID,
    col(IncidentRow.severity),
    ~IS_REAL,
    _newest("diagnosis.made"),
    _newest("order.given"),
    _newest("investigation.requested", col(EventRow.actor) != "response"),
)
_WITH_UNACCEPTED_ORDER = select(_ID).where(
    IS_REAL,
    _ID.in_(bindparam("ids", expanding=True)),
    col(IncidentRow.ended_at).is_(None),
    _newest("order.given") > _newest("order.accepted"),
)
"""It is built only once, because it runs after every commit of alerts."""


class IncidentBacklog(Repository):
    """Reads a few columns of many incidents, without loading the incidents."""

    async def of(self, incidents: Collection[IncidentId]) -> list[Waiting]:
        """Return the queue data of the given incidents, oldest first. Unknown ids are omitted."""
        rows = [row for some in _in_parts(incidents) for row in await self._session.execute(_WAITING.where(some))]
        return [
            Waiting(IncidentId(id), cast(Severity, severity), bool(practice), diagnosed > 0, max(asked) > diagnosed)
            for _, id, severity, practice, diagnosed, *asked in sorted(rows, key=lambda row: row[:2])
        ]

    async def list_unfinished(self) -> list[IncidentId]:
        """Return the real incidents that have not ended."""
        return await self._real(col(IncidentRow.ended_at).is_(None))

    async def with_unaccepted_order(self, incidents: Collection[IncidentId]) -> list[IncidentId]:
        """Filter the incidents to real, open ones whose newest order has not been accepted. It may have lapsed."""
        ids = list(incidents)
        ordered: list[IncidentId] = []
        for start in range(0, len(ids), _IDS_PER_QUERY):
            ordered += await self._session.scalars(_WITH_UNACCEPTED_ORDER, {"ids": ids[start : start + _IDS_PER_QUERY]})
        return ordered

    async def changed_since_model(self, incidents: Collection[IncidentId]) -> list[ChangedIncident]:
        """Filter the incidents to real, open ones that no model has investigated since they last changed.

        A change is a new diagnosis or a new status, as after a failed fix. A new alert or a request leads to a new
        diagnosis, except while an approval is pending, so only then does it count by itself. Urgent incidents are
        always included, because a rise in severity needs no new diagnosis.
        """
        is_waiting = col(IncidentRow.status) == "awaiting_approval"
        changes = (
            _newest("diagnosis.made"),
            _newest("incident.status_changed"),
            case((is_waiting, _newest("alert.grouped")), else_=0),
            case((is_waiting, _newest("investigation.requested")), else_=0),
        )
        started = _newest("model.started")
        is_due = or_(*(each > started for each in changes), started > _newest("model.finished"))
        is_due |= col(IncidentRow.severity).in_(URGENT)
        query = select(_ID, col(IncidentRow.severity), *changes).where(
            IS_REAL, col(IncidentRow.ended_at).is_(None), _newest("diagnosis.made") > 0, is_due
        )
        rows = [row for some in _in_parts(incidents) for row in await self._session.execute(query.where(some))]
        return [
            ChangedIncident(IncidentId(id), cast(Severity, severity), max(changed)) for id, severity, *changed in rows
        ]

    async def without_postmortem(self) -> list[IncidentId]:
        """Return the ended real incidents that have no postmortem, or whose postmortem predates their end."""
        noted = await Values(self._session).get(_MISSING_POSTMORTEMS) or _MissingPostmortems()
        changed = select(col(EventRow.incident_id)).where(
            col(EventRow.kind) == "incident.status_changed", col(EventRow.sequence) > noted.sequence
        )
        # The first time, this lists every incident. Sorting them makes SQLite find all of them in a thread.
        changed = changed.distinct().order_by(col(EventRow.incident_id)).execution_options(**{SCANS: True})
        candidates = {*noted.incidents, *map(IncidentId, await self._session.scalars(changed))}
        is_missing = _newest("incident.status_changed") > _newest("postmortem.written")
        missing: list[IncidentId] = []
        async for some in iterate_in_time_slices(_in_parts(candidates)):
            missing += await self._real(some, col(IncidentRow.ended_at).is_not(None), NOT_A_FIX, is_missing)
        return missing

    async def has_unnoted_changes(self, sequence: int) -> bool:
        """Return whether the last call of `note_missing_postmortems` was about an earlier event than this one."""
        return (await Values(self._session).get(_MISSING_POSTMORTEMS) or _MissingPostmortems()).sequence < sequence

    async def note_missing_postmortems(self, sequence: int, incidents: list[IncidentId]) -> None:
        """Store the result of `without_postmortem` as of an event, so that its next call starts from there."""
        await Values(self._session).put(
            _MISSING_POSTMORTEMS, _MissingPostmortems(sequence=sequence, incidents=incidents)
        )

    async def only_analysed(self, incidents: Collection[IncidentId]) -> set[IncidentId]:
        """Filter the incidents to real ones that have never had an approval request, an order or an action."""
        kinds: tuple[EventKind, ...] = ("approval.requested", "order.accepted", "action.requested")
        never = [_newest(kind) == 0 for kind in kinds]
        return {each for some in _in_parts(incidents) for each in await self._real(some, *never)}

    async def _real(self, *conditions: ColumnElement[bool]) -> list[IncidentId]:
        query = select(_ID).where(IS_REAL, *conditions)
        return [IncidentId(each) for each in await self._session.scalars(query)]


def _in_parts(incidents: Collection[IncidentId]) -> Iterator[ColumnElement[bool]]:
    ids = list(incidents)
    return (_ID.in_(ids[start : start + _IDS_PER_QUERY]) for start in range(0, len(ids), _IDS_PER_QUERY))
