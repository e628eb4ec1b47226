"""Stores the current state of incidents."""

from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime

from sqlalchemy import ColumnElement, Select, func, select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from ..domain.base import IncidentId, RunId
from ..domain.incident import Incident, IncidentStatus
from ..domain.telemetry import Window
from .incident_list import of_services
from .tables import IncidentRow


class UnknownIncident(Exception):
    """There is no incident with that id."""


class Incidents:
    """The incidents within one transaction.

    Several updates of an incident are written once: before a query that needs them, or at the end.

    Args:
        flush: Writes all pending changes of the transaction's repositories.
    """

    def __init__(
        self, session: AsyncSession, touch: Callable[[IncidentId], None], flush: Callable[[], Awaitable[None]]
    ) -> None:
        self._session = session
        self._touch = touch
        self._flush_all = flush
        # The session only has weak references to rows; without these it would read them again.
        self._rows: dict[IncidentId, IncidentRow] = {}
        self._known: dict[IncidentId, Incident] = {}
        self._unsaved: dict[IncidentId, Incident] = {}

    async def add(self, incident: Incident) -> None:
        """Store a new incident."""
        row = self._rows[incident.id] = IncidentRow(
            id=incident.id,
            status=incident.status,
            opened_at=incident.opened_at,
            recorded_at=datetime.now(UTC),
            document="",
        )
        _fill(row, incident)
        self._session.add(row)
        await self._session.flush()
        self._known[incident.id] = incident
        self._touch(incident.id)

    async def get(self, incident_id: IncidentId) -> Incident:
        """One incident.

        Raises:
            UnknownIncident: there is none with that id.
        """
        found = await self.find(incident_id)
        if found is None:
            raise UnknownIncident(f"there is no incident {incident_id!r}")
        return found

    async def find(self, incident_id: IncidentId) -> Incident | None:
        """One incident; None if there is none with that id."""
        if incident_id not in self._known:
            row = self._rows.get(incident_id) or await self._session.get(IncidentRow, incident_id)
            if row is None:
                return None
            self._rows[incident_id] = row
            self._known[incident_id] = _incident(row)
        return self._known[incident_id]

    def hold(self, row: IncidentRow) -> None:
        """Add a row that another query of this transaction has read, so that it is not read again."""
        self._rows.setdefault(IncidentId(row.id), row)

    async def update(self, incident: Incident) -> None:
        """Store an incident's current state.

        Raises:
            UnknownIncident: it was never added.
        """
        await self.get(incident.id)
        self._known[incident.id] = self._unsaved[incident.id] = incident
        self._touch(incident.id)

    async def flush(self) -> None:
        """Write the updated incidents to the database."""
        unsaved, self._unsaved = self._unsaved, {}
        for incident in unsaved.values():
            _fill(self._rows[incident.id], incident)
        if unsaved:
            await self._session.flush()

    async def is_titled(self, title: str, practice_run: RunId | None) -> bool:
        """Whether an incident of a practice run, or a real one for None, has exactly this title."""
        await self._flush_all()
        query = select(col(IncidentRow.id)).where(col(IncidentRow.title) == title)
        query = query.where(col(IncidentRow.practice_run).is_not_distinct_from(practice_run)).limit(1)
        return (await self._session.execute(query)).first() is not None

    async def recent(self, limit: int) -> tuple[Incident, ...]:
        """At most `limit` incidents, the last recorded first."""
        return await self.page(limit=limit)

    async def all(self) -> tuple[Incident, ...]:
        """Every incident, the oldest first."""
        query = select(IncidentRow).order_by(col(IncidentRow.recorded_at), col(IncidentRow.id))
        return await self._read(query)

    async def page(
        self,
        *,
        limit: int,
        offset: int = 0,
        statuses: Sequence[IncidentStatus] = (),
        practice: bool | None = None,
        practice_run: RunId | None = None,
        within: Sequence[str] | None = None,
    ) -> tuple[Incident, ...]:
        """A page of incidents, the last recorded first.

        Args:
            statuses: Only these; empty for all.
            practice: True for practice incidents only, False for real ones only.
            practice_run: Only those of this run.
            within: Only those with one of these services; None for all.
        """
        query = select(IncidentRow).where(*_filters(statuses, practice, practice_run), of_services(within))
        query = query.order_by(col(IncidentRow.recorded_at).desc(), col(IncidentRow.id)).limit(limit).offset(offset)
        return await self._read(query)

    async def count(
        self,
        *,
        statuses: Sequence[IncidentStatus] = (),
        practice: bool | None = None,
        practice_run: RunId | None = None,
        within: Sequence[str] | None = None,
    ) -> int:
        """How many incidents match the filters of `page`."""
        await self._flush_all()
        query = (
            select(func.count())
            .select_from(IncidentRow)
            .where(*_filters(statuses, practice, practice_run), of_services(within))
        )
        return (await self._session.execute(query)).scalar_one()

    async def real_between(self, window: Window) -> tuple[Incident, ...]:
        """The real incidents that were open at some time in a window."""
        ended_at = col(IncidentRow.ended_at)
        query = select(IncidentRow).where(*_filters((), False, None), col(IncidentRow.opened_at) < window.end)
        return await self._read(query.where(ended_at.is_(None) | (ended_at >= window.start)))

    async def unfinished(self, practice: bool | None = None) -> tuple[Incident, ...]:
        """The incidents that have not ended (`ended_at` is None), the oldest first; `practice` as in `page`."""
        query = select(IncidentRow).where(col(IncidentRow.ended_at).is_(None), *_filters((), practice, None))
        query = query.order_by(col(IncidentRow.recorded_at), col(IncidentRow.id))
        return await self._read(query)

    async def _read(self, query: Select[IncidentRow]) -> tuple[Incident, ...]:
        await self._flush_all()
        return tuple(_incident(row) for row in await self._session.scalars(query))


def _fill(row: IncidentRow, incident: Incident) -> None:
    for name in (
        "title",
        "status",
        "practice_run",
        "opened_at",
        "ended_at",
        "severity",
        "taken_by",
        "snoozed_until",
        "public",
    ):
        setattr(row, name, getattr(incident, name))
    row.environment = (incident.environment or "").lower()
    row.services = "\n".join(("", *incident.services, "")).lower()
    row.words = " ".join((incident.id, incident.title, row.environment, incident.taken_by, *incident.services)).lower()
    row.document = incident.model_dump_json()


def _filters(
    statuses: Sequence[IncidentStatus], practice: bool | None, practice_run: RunId | None
) -> list[ColumnElement[bool]]:
    filters: list[ColumnElement[bool]] = []
    if statuses:
        filters.append(col(IncidentRow.status).in_(statuses))
    if practice is not None:
        filters.append(
            col(IncidentRow.practice_run).is_not(None) if practice else col(IncidentRow.practice_run).is_(None)
        )
    if practice_run is not None:
        filters.append(col(IncidentRow.practice_run) == practice_run)
    return filters


def _incident(row: IncidentRow) -> Incident:
    return Incident.model_validate_json(row.document)
