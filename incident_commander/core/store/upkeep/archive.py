"""Finds the rows of old incidents, exports them, and removes them from the database."""

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from io import BufferedIOBase

from sqlalchemy import ColumnElement, RowMapping, Table, delete, exists, func, or_, select, text
from sqlalchemy.exc import OperationalError

from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.event import ALERT_EVENTS, EventKind

from ..chain import ArchivedRange
from ..dialect import allow_deletes, open_database_snapshot
from ..ledger_key import LedgerKey
from ..ledger_verification import find_damaged_event
from ..masked_values import PREFIX as MASKED_VALUES
from ..repositories.milestones import Milestones
from ..repository import Repository
from ..search.index import TEXTS
from ..search.writing import get_indexed_words
from ..sqlite import SCANS
from ..tables import EventRow
from .derived import NAME_PARTS
from .rows import serialise_row

_TABLES = EventRow.metadata.tables
_EVENTS, _INCIDENTS, _RUNS = _TABLES["ledger_events"], _TABLES["incidents"], _TABLES["practice_runs"]
_ALERTS, _VALUES = _TABLES["alerts"], _TABLES["named_values"]
_LASTING: tuple[EventKind, ...] = (
    "outcome.remembered", "memory.corrected", "memory.forgotten", "trust.changed", "agent.quarantined",
    "agent.released", "fault.injected", "kill_switch.thrown", "cause.labelled", "label.withdrawn",
)  # fmt: skip
"""The kinds of events that are never archived, because later decisions depend on them."""
_DEPENDENT = ("alerts", "incident_ties", "certificates", "notified")
_LOCK_NOT_AVAILABLE = "55P03"
MAX_ROWS_PER_STEP = 250
"""How many of an incident's alerts, or of their events, one transaction deletes. That takes about ten milliseconds."""


class DamagedEvent(Exception):
    """An event that was about to be archived is invalid. The arguments are its sequence number and its problem."""


@dataclass(frozen=True, slots=True)
class ExportedRows:
    """What an export contains: the hashes of its verified events, and those of the incidents' values."""

    hashes: frozenset[Digest]
    value_hashes: frozenset[bytes]


@dataclass(frozen=True, slots=True)
class RemovalStep:
    """The events that one transaction deletes, by sequence number. The last step also deletes the incident."""

    hashes: Mapping[int, Digest]
    is_last: bool

    @property
    def gaps(self) -> tuple[ArchivedRange, ...]:
        """The gaps that deleting the events leaves in the ledger."""
        gaps: list[ArchivedRange] = []
        for sequence, event_hash in sorted(self.hashes.items()):
            first = gaps.pop().first if gaps and gaps[-1].last + 1 == sequence else sequence
            gaps.append(ArchivedRange(first, sequence, event_hash))
        return tuple(gaps)


class Archive(Repository):
    """Archives incidents within one transaction."""

    async def due(self, before: datetime, limit: int) -> tuple[IncidentId, ...]:
        """Return the oldest ended incidents that have no firing alert, no unsent message and no event since
        `before`.
        """
        query = select(_INCIDENTS.c.id).where(*_conditions_of_due(before))
        query = query.order_by(_INCIDENTS.c.recorded_at, _INCIDENTS.c.id).limit(limit)
        return tuple(await self._session.scalars(query.execution_options(**{SCANS: True})))

    async def is_due(self, incident: IncidentId, before: datetime) -> bool:
        """Return whether `due` would include this incident."""
        query = select(_INCIDENTS.c.id).where(_INCIDENTS.c.id == incident, *_conditions_of_due(before))
        return await self._session.scalar(query) is not None

    async def select_ended(self, incidents: Collection[str], before: datetime) -> tuple[IncidentId, ...]:
        """Return those of up to a few hundred incidents that ended before a time."""
        incident = _INCIDENTS.c
        query = select(incident.id, incident.ended_at, incident.recorded_at).where(incident.id.in_(incidents))
        rows = await self._session.execute(query)
        # A demo incident ends on its own clock, which may show an earlier year.
        return tuple(row.id for row in rows if row.ended_at and max(row.ended_at, row.recorded_at) < before)

    async def lock_events(self) -> bool:
        """Take the lock that deleting events needs. Return False at once if PostgreSQL is vacuuming their table.

        All other writers would have to wait along with this one.
        """
        if self._session.get_bind().dialect.name != "postgresql":
            return True
        try:
            async with self._session.begin_nested():
                await self._session.execute(text(f"LOCK TABLE {_EVENTS.name} IN SHARE ROW EXCLUSIVE MODE NOWAIT"))
        except OperationalError as error:
            if getattr(error.orig, "sqlstate", None) != _LOCK_NOT_AVAILABLE:
                raise
            return False
        return True

    async def plan_removal(self, incident: IncidentId) -> RemovalStep:
        """Return the next step in deleting an incident. An incident with very many alerts loses those first."""
        events = select(_EVENTS.c.sequence, _EVENTS.c.hash).where(_EVENTS.c.incident_id == incident)
        of_alerts = events.where(_EVENTS.c.kind.in_(ALERT_EVENTS)).limit(MAX_ROWS_PER_STEP)
        hashes = {row.sequence: row.hash for row in await self._session.execute(of_alerts)}
        if len(hashes) == MAX_ROWS_PER_STEP:
            return RemovalStep(hashes, is_last=False)
        for table in (_ALERTS, TEXTS):
            if len(await self._find_first_rows(table, incident)) == MAX_ROWS_PER_STEP:
                return RemovalStep({}, is_last=False)
        rows = await self._session.execute(events.where(_EVENTS.c.kind.not_in(_LASTING)))
        return RemovalStep({row.sequence: row.hash for row in rows}, is_last=True)

    async def hash_values(self, incident: IncidentId) -> set[bytes]:
        """Return a hash of the name and content of each value that `remove` would delete with an incident."""
        rows = await self._session.execute(select(_VALUES).where(_values_of([incident])))
        return set(map(_hash_value, rows.mappings()))

    async def remove_part(self, incident: IncidentId, step: RemovalStep) -> None:
        """Delete the events of a step that is not the last, and some of the incident's alerts and index entries.

        The caller must record the step's gaps in the ledger in the same transaction.
        """
        await self._delete_events(_EVENTS.c.sequence.in_(step.hashes))
        await self._session.execute(delete(TEXTS).where(TEXTS.c.id.in_(await self._find_first_rows(TEXTS, incident))))
        get_indexed_words(self._session).clear()
        alerts = await self._find_first_rows(_ALERTS, incident)
        await self._session.execute(delete(_VALUES).where(_masked_values_of("id", alerts)))
        await self._session.execute(delete(_ALERTS).where(_ALERTS.c.id.in_(alerts)))

    async def remove(self, incidents: Sequence[IncidentId]) -> None:
        """Delete the rows that `export_incidents` covers for these incidents, along with their index entries and facts.

        The caller must record the resulting gaps in the ledger in the same transaction.
        """
        await self._delete_events(_EVENTS.c.incident_id.in_(incidents))
        await self._session.execute(delete(TEXTS).where(TEXTS.c.incident_id.in_(incidents)))
        await Milestones(self._session).replace_facts(incidents, ())
        get_indexed_words(self._session).clear()
        for table, condition in _other_rows(incidents):
            await self._session.execute(delete(table).where(condition))

    async def _delete_events(self, condition: ColumnElement[bool]) -> None:
        await self._session.run_sync(lambda session: allow_deletes(session.connection(), _EVENTS.name, True))
        await self._session.execute(delete(_EVENTS).where(condition, _EVENTS.c.kind.not_in(_LASTING)))
        await self._session.run_sync(lambda session: allow_deletes(session.connection(), _EVENTS.name, False))

    async def _find_first_rows(self, table: Table, incident: IncidentId) -> list[int]:
        query = select(table.c.id).where(table.c.incident_id == incident).limit(MAX_ROWS_PER_STEP)
        return list(await self._session.scalars(query))


def export_incidents(url: str, key: LedgerKey, incidents: Sequence[IncidentId], out: BufferedIOBase) -> ExportedRows:
    """Write one line for each row of these incidents, and verify exactly the events that are written.

    Raises:
        DamagedEvent: one of the events is invalid.
    """
    hashes: set[Digest] = set()
    with open_database_snapshot(url) as connection:
        values = connection.execute(select(_VALUES).where(_values_of(incidents)))
        value_hashes = frozenset(map(_hash_value, values.mappings()))
        for table, condition in _other_rows(incidents):
            out.writelines(
                serialise_row(table, row) for row in connection.execute(select(table).where(condition)).mappings()
            )
        events = select(_EVENTS).where(_EVENTS.c.incident_id.in_(incidents)).order_by(_EVENTS.c.sequence)
        for rows in connection.execute(events.execution_options(yield_per=500)).mappings().partitions():
            if damaged := find_damaged_event(connection, rows, key):
                raise DamagedEvent(*damaged)
            out.writelines(serialise_row(_EVENTS, row) for row in rows)
            hashes.update(row["hash"] for row in rows)
    return ExportedRows(frozenset(hashes), value_hashes)


def _conditions_of_due(before: datetime) -> tuple[ColumnElement[bool], ...]:
    incident = _INCIDENTS.c
    events = select(_EVENTS.c.recorded_at).where(_EVENTS.c.incident_id == incident.id)
    last_event_at = events.order_by(_EVENTS.c.sequence.desc()).limit(1).scalar_subquery()
    return (
        incident.ended_at.is_not(None),
        incident.recorded_at < before,
        func.coalesce(last_event_at, "") < before.isoformat(),
        ~exists().where(
            _ALERTS.c.incident_id == incident.id, _ALERTS.c.status == "firing", incident.practice_run.is_(None)
        ),
        ~exists().where(_TABLES["outbox"].c.incident_id == incident.id),
        ~exists().where(_RUNS.c.id == incident.practice_run, _RUNS.c.ended.is_(False)),
    )


def _values_of(incidents: Sequence[IncidentId]) -> ColumnElement[bool]:
    """Match the values in whose name the ID of one of these incidents follows a slash."""
    return _VALUES.c.name.in_(select(NAME_PARTS.c.name).where(NAME_PARTS.c.part.in_(incidents)))


def _hash_value(row: RowMapping) -> bytes:
    return hashlib.sha256(serialise_row(_VALUES, row)).digest()


def _masked_values_of(column: str, wanted: Sequence[int | str]) -> ColumnElement[bool]:
    """Match the masked values of the alerts that have a wanted value in a column, unless other alerts need them too."""
    other = _ALERTS.alias()
    is_other = or_(other.c[column].is_(None), other.c[column].not_in(wanted))
    is_shared = exists().where(other.c.fingerprint == _ALERTS.c.fingerprint, is_other)
    names = select(MASKED_VALUES + _ALERTS.c.fingerprint).where(_ALERTS.c[column].in_(wanted), ~is_shared)
    return _VALUES.c.name.in_(names)


def _other_rows(incidents: Sequence[IncidentId]) -> Iterator[tuple[Table, ColumnElement[bool]]]:
    """Yield the incidents' rows outside the ledger, in deletion order.

    A demo run is removed with its last incident.
    """
    yield _VALUES, _masked_values_of("incident_id", incidents)
    for name in _DEPENDENT:
        yield _TABLES[name], _TABLES[name].c.incident_id.in_(incidents)
    yield _VALUES, _values_of(incidents)
    these, other, journal = _INCIDENTS.c.id.in_(incidents), _INCIDENTS.alias(), _TABLES["practice_journal"]
    has_others = exists().where(other.c.practice_run == _INCIDENTS.c.practice_run, other.c.id.not_in(incidents))
    finished = select(_INCIDENTS.c.practice_run).where(these, ~has_others)
    yield journal, journal.c.run.in_(finished)
    yield _RUNS, _RUNS.c.id.in_(finished)
    yield _INCIDENTS, these
