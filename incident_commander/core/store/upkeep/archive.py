"""Finds the rows of old incidents, exports them, and removes them from the database."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from io import BufferedIOBase

from sqlalchemy import ColumnElement, Table, delete, exists, or_, select

from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.event import EventKind

from ..chain import ArchivedRange
from ..dialect import allow_deletes, open_database_snapshot
from ..masked_values import PREFIX as MASKED_VALUES
from ..repository import Repository
from ..search.index import TEXTS
from ..search.writing import get_indexed_words
from ..tables import EventRow
from .rows import serialise_row

_TABLES = EventRow.metadata.tables
_EVENTS, _INCIDENTS, _RUNS = _TABLES["ledger_events"], _TABLES["incidents"], _TABLES["practice_runs"]
_FACTS = _TABLES["incident_facts"]
_LASTING: tuple[EventKind, ...] = (
    "outcome.remembered", "memory.corrected", "memory.forgotten", "trust.changed", "agent.quarantined",
    "agent.released", "fault.injected", "kill_switch.thrown", "cause.labelled", "label.withdrawn",
)  # fmt: skip
"""The kinds of events that are never archived, because later decisions depend on them."""
_DEPENDENT = ("alerts", "incident_ties", "certificates", "notified")


class Archive(Repository):
    """Archives incidents within one transaction."""

    async def due(self, before: datetime, limit: int) -> tuple[IncidentId, ...]:
        """Return the oldest ended incidents that have no firing alert, no unsent message and no event since
        `before`.
        """
        incident, alerts = _INCIDENTS.c, _TABLES["alerts"].c
        query = select(incident.id).where(
            incident.ended_at.is_not(None),
            incident.recorded_at < before,
            ~exists().where(_EVENTS.c.incident_id == incident.id, _EVENTS.c.recorded_at >= before.isoformat()),
            ~exists().where(
                alerts.incident_id == incident.id, alerts.status == "firing", incident.practice_run.is_(None)
            ),
            ~exists().where(_TABLES["outbox"].c.incident_id == incident.id),
            ~exists().where(_RUNS.c.id == incident.practice_run, _RUNS.c.ended.is_(False)),
        )
        return tuple(await self._session.scalars(query.order_by(incident.recorded_at, incident.id).limit(limit)))

    async def remove(self, incidents: Sequence[IncidentId]) -> None:
        """Delete the rows that `export` covers for these incidents, along with their index entries and facts.

        The caller must record the resulting gaps in the ledger in the same transaction.
        """
        await self._session.run_sync(lambda session: allow_deletes(session.connection(), _EVENTS.name, True))
        await self._session.execute(delete(_EVENTS).where(_events_of(incidents), _EVENTS.c.kind.not_in(_LASTING)))
        await self._session.run_sync(lambda session: allow_deletes(session.connection(), _EVENTS.name, False))
        await self._session.execute(delete(TEXTS).where(TEXTS.c.incident_id.in_(incidents)))
        await self._session.execute(delete(_FACTS).where(_FACTS.c.incident_id.in_(incidents)))
        get_indexed_words(self._session).clear()
        for table, condition in _other_rows(incidents):
            await self._session.execute(delete(table).where(condition))


def export_incidents(url: str, incidents: Sequence[IncidentId], out: BufferedIOBase) -> tuple[ArchivedRange, ...]:
    """Write one line for each row of these incidents. Return the ledger gaps that removing the rows would leave."""
    gaps: list[ArchivedRange] = []
    with open_database_snapshot(url) as connection:
        for table, condition in _other_rows(incidents):
            out.writelines(
                serialise_row(table, row) for row in connection.execute(select(table).where(condition)).mappings()
            )
        events = select(_EVENTS).where(_events_of(incidents)).order_by(_EVENTS.c.sequence)
        for row in connection.execute(events.execution_options(yield_per=500)).mappings():
            out.write(serialise_row(_EVENTS, row))
            if row["kind"] not in _LASTING:
                first = gaps.pop().first if gaps and gaps[-1].last + 1 == row["sequence"] else row["sequence"]
                gaps.append(ArchivedRange(first, row["sequence"], Digest(row["hash"])))
    return tuple(gaps)


def _events_of(incidents: Sequence[IncidentId]) -> ColumnElement[bool]:
    return _EVENTS.c.incident_id.in_(incidents)


def _other_rows(incidents: Sequence[IncidentId]) -> Iterator[tuple[Table, ColumnElement[bool]]]:
    """Yield the incidents' rows outside the ledger, in deletion order.

    A demo run is removed with its last incident.
    """
    values, journal = _TABLES["named_values"], _TABLES["practice_journal"]
    alerts = _TABLES["alerts"].c
    masked, is_archived = select(MASKED_VALUES + alerts.fingerprint), alerts.incident_id.in_(incidents)
    still_used = masked.where(or_(alerts.incident_id.is_(None), ~is_archived))
    yield values, values.c.name.in_(masked.where(is_archived).except_(still_used))
    for name in _DEPENDENT:
        yield _TABLES[name], _TABLES[name].c.incident_id.in_(incidents)
    yield values, or_(*((values.c.name + "/").contains(f"/{each}/", autoescape=True) for each in incidents))
    these, runs = _INCIDENTS.c.id.in_(incidents), select(_INCIDENTS.c.practice_run)
    finished = runs.where(these).except_(runs.where(~these))
    yield journal, journal.c.run.in_(finished)
    yield _RUNS, _RUNS.c.id.in_(finished)
    yield _INCIDENTS, these
