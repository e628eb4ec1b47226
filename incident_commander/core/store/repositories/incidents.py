"""Stores the current state of incidents."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import UTC, datetime

from sqlalchemy import ColumnElement, Select, bindparam, func, select, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from incident_commander.core.base import IncidentId, RunId
from incident_commander.core.incident import TEST_SOURCE, Incident, IncidentStatus
from incident_commander.core.privacy.concealment import conceal_incident
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import Window

from ..dialect import insert_rows_in_bulk
from ..repository import is_for_limited_reader
from ..search.finding import build_search_condition
from ..search.words import fold_case_and_accents
from ..sqlite import SCANS
from ..tables import IncidentRow
from ..upkeep.derived import ENDED_COUNTS
from .incident_list import (
    NOT_A_FIX,
    Filters,
    build_ended_count,
    build_services_condition,
    format_services_column,
    wrap_query_for_thread,
)

_TABLE = IncidentRow.metadata.tables["incidents"]
IS_TEST = _TABLE.c.document.contains(f'"sources":["{TEST_SOURCE}"]', autoescape=True)
"""The SQL condition that an incident has only test alerts.

It searches the incident's JSON document. Text from users cannot cause a false match, because quotation marks are
escaped in JSON strings.
"""
_DOCUMENTS = select(col(IncidentRow.document))
_DOCUMENT = select(_TABLE.c.document).where(_TABLE.c.id == bindparam("incident"))
_TITLED = select(_TABLE.c.title, _TABLE.c.id, _TABLE.c.practice_run).where(
    _TABLE.c.title.in_(bindparam("titles", expanding=True))
)
_UPDATE = update(_TABLE).where(_TABLE.c.id == bindparam("incident"))
_ENDED: frozenset[IncidentStatus] = frozenset({"resolved", "closed"})
_AS_THEY_ARE = (
    "title", "status", "practice_run", "opened_at", "ended_at", "severity", "taken_by", "snoozed_until", "public",
)  # fmt: skip


class UnknownIncident(Exception):
    """The incident does not exist."""


class Incidents:
    """Provides access to the incidents within one transaction.

    New and updated incidents are written in bulk: before a query that needs them, or at the end of the transaction.

    Args:
        flush: Writes all pending changes of the transaction's repositories.

    Attributes:
        opened_or_ended: Whether an incident was added, ended or reopened.
    """

    def __init__(
        self, session: AsyncSession, touch: Callable[[IncidentId], None], flush: Callable[[], Awaitable[None]]
    ) -> None:
        self._session = session
        self._touch = touch
        self._flush_all = flush
        self.opened_or_ended = False
        self._held: dict[IncidentId, str] = {}
        self._known: dict[IncidentId, Incident] = {}
        self._unsaved: dict[IncidentId, Incident] = {}
        self._new: dict[IncidentId, datetime] = {}
        self._titled: dict[str, dict[IncidentId, RunId | None]] = {}

    async def add(self, incident: Incident) -> None:
        """Store a new incident immediately."""
        self.queue(incident)
        await self.flush()

    def queue(self, incident: Incident) -> None:
        """Queue a new incident to be stored in bulk.

        Until the incident is stored, only alerts, grouping keys and events may refer to it.
        """
        self._known[incident.id] = self._unsaved[incident.id] = incident
        self._new[incident.id] = datetime.now(UTC)
        self.opened_or_ended = True
        self._touch(incident.id)

    async def get(self, incident_id: IncidentId) -> Incident:
        """Return the incident with this id.

        Raises:
            UnknownIncident: no incident has this id.
        """
        found = await self.find(incident_id)
        if found is None:
            raise UnknownIncident(f"there is no incident {incident_id!r}")
        return found

    async def find(self, incident_id: IncidentId) -> Incident | None:
        """Return the incident with this id, or None if there is none."""
        if incident_id not in self._known:
            document = self._held.get(incident_id) or await self._session.scalar(_DOCUMENT, {"incident": incident_id})
            if document is None:
                return None
            self._known[incident_id] = Incident.model_validate_json(document)
        return self._as_shown(self._known[incident_id])

    def _as_shown(self, incident: Incident) -> Incident:
        return conceal_incident(incident) if is_for_limited_reader(self._session) else incident

    def hold(self, incident_id: IncidentId, document: str) -> None:
        """Cache a document that another query in this transaction has read, so that it is not read again."""
        self._held[incident_id] = document

    def forget(self, incidents: Iterable[IncidentId]) -> None:
        """Remove these incidents from the cache, because another transaction has changed them."""
        self._titled.clear()
        for incident_id in incidents:
            self._known.pop(incident_id, None)
            self._held.pop(incident_id, None)

    async def update(self, incident: Incident) -> None:
        """Store an incident's current state.

        Raises:
            UnknownIncident: The incident was never added.
        """
        self.opened_or_ended |= (await self.get(incident.id)).ended_at != incident.ended_at
        self._known[incident.id] = self._unsaved[incident.id] = incident
        self._touch(incident.id)

    async def flush(self) -> None:
        (unsaved, self._unsaved), (new, self._new) = (self._unsaved, {}), (self._new, {})
        if unsaved:
            self._titled.clear()
        if added := [{"id": id, "recorded_at": at, **_columns(unsaved[id])} for id, at in new.items()]:
            await insert_rows_in_bulk(self._session, _TABLE, added)
        if changed := [{"incident": id, **_columns(each)} for id, each in unsaved.items() if id not in new]:
            await self._session.execute(_UPDATE, changed)

    async def is_titled(self, title: str, practice_run: RunId | None) -> bool:
        """Return whether an incident of the demo run has exactly this title.

        If the run is None, check real incidents.
        """
        if any(each.title == title and each.practice_run == practice_run for each in self._unsaved.values()):
            return True
        await self.read_titles([title])
        return any(run == practice_run and id not in self._unsaved for id, run in self._titled[title].items())

    async def read_titles(self, titles: Iterable[str]) -> None:
        """Look up a few hundred titles in one query, so that `is_titled` needs no query for them."""
        if missing := [title for title in dict.fromkeys(titles) if title not in self._titled]:
            found = await self._session.execute(_TITLED, {"titles": missing})
            self._titled |= {title: {} for title in missing}
            for title, incident_id, run in found:
                self._titled[title][incident_id] = run

    async def recent(self, limit: int) -> tuple[Incident, ...]:
        """Return at most `limit` incidents, most recently recorded first."""
        return await self.page(limit=limit)

    async def all(self) -> tuple[Incident, ...]:
        """Return every incident, oldest first."""
        query = _DOCUMENTS.where(NOT_A_FIX).order_by(col(IncidentRow.recorded_at), col(IncidentRow.id))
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
        search: str = "",
        with_fixes: bool = False,
    ) -> tuple[Incident, ...]:
        """Return a page of incidents, most recently recorded first.

        Args:
            statuses: The statuses to include. If empty, all are included.
            practice: True for demo incidents only, False for real ones only.
            practice_run: Include only the incidents of this run.
            within: Include only the incidents with one of these services. None includes all.
            search: Include only the incidents that match this text, using the same search as the incident list.
            with_fixes: Also include the records of the fixes of risks.
        """
        query = _DOCUMENTS.where(
            *_filters(statuses, practice, practice_run, with_fixes), build_services_condition(within)
        )
        query = query.order_by(col(IncidentRow.recorded_at).desc(), col(IncidentRow.id)).limit(limit).offset(offset)
        return await self._read(wrap_query_for_thread(query.where(await self._matching(search))) if search else query)

    async def count(
        self,
        *,
        statuses: Sequence[IncidentStatus] = (),
        practice: bool | None = None,
        practice_run: RunId | None = None,
        within: Sequence[str] | None = None,
        search: str = "",
    ) -> int:
        """Return how many incidents match the filters of `page`."""
        query = (
            select(func.count())
            .select_from(IncidentRow)
            .where(
                *_filters(statuses, practice, practice_run),
                build_services_condition(within),
                await self._matching(search),
            )
        )
        if search or practice_run is not None:
            return (await self._session.execute(query, execution_options={SCANS: bool(search)})).scalar_one()
        count: int = (await self._session.execute(query.where(_TABLE.c.ended_at.is_(None)))).scalar_one()
        for is_demo in (False, True) if practice is None else (practice,):
            ended = build_ended_count(Filters(practice=is_demo, within=None if within is None else tuple(within)))
            ended = ended.where(ENDED_COUNTS.c.status.in_(statuses)) if statuses else ended
            count += (await self._session.execute(ended)).scalar_one()
        return count

    async def any_real(self) -> bool:
        """Return whether any incident exists other than demo incidents and tests from the Setup page."""
        return bool(await self._read(_DOCUMENTS.where(*_filters((), False, None), ~IS_TEST).limit(1)))

    async def real_between(self, window: Window) -> tuple[Incident, ...]:
        """Return the real incidents that were open at some time in a window."""
        ended_at = col(IncidentRow.ended_at)
        query = _DOCUMENTS.where(*_filters((), False, None), col(IncidentRow.opened_at) < window.end)
        # As one condition with OR, no index would serve.
        ended = await self._read(query.where(ended_at >= window.start).order_by(ended_at))
        return await self._read(query.where(ended_at.is_(None))) + ended

    async def has_unfinished(self, *, with_escalated: bool = True) -> bool:
        """Return whether any incident, demo incident or fix of a risk has not ended.

        Args:
            with_escalated: Whether to count the real incidents that have been left to people.
        """
        await self._flush_all()
        query = select(col(IncidentRow.id)).where(col(IncidentRow.ended_at).is_(None)).limit(1)
        if not with_escalated:
            query = query.where(~((_TABLE.c.status == "escalated") & _TABLE.c.practice_run.is_(None) & NOT_A_FIX))
        return await self._session.scalar(query) is not None

    async def unfinished(self, practice: bool | None = None) -> tuple[Incident, ...]:
        """Return the incidents whose `ended_at` is None, oldest first. `practice` filters them as in `page`."""
        query = _DOCUMENTS.where(col(IncidentRow.ended_at).is_(None), *_filters((), practice, None))
        query = query.order_by(col(IncidentRow.recorded_at), col(IncidentRow.id))
        return await self._read(query)

    async def _matching(self, search: str) -> ColumnElement[bool]:
        await self._flush_all()
        return await build_search_condition(self._session, search)

    async def _read(self, query: Select[str]) -> tuple[Incident, ...]:
        await self._flush_all()
        return tuple(self._as_shown(Incident.model_validate_json(row)) for row in await self._session.scalars(query))


def _columns(incident: Incident) -> dict[str, object]:
    incident = incident.updated({"title": redact_text(incident.title)})  # An edited title has not been validated.
    environment = (incident.environment or "").lower()
    return {
        **{name: getattr(incident, name) for name in _AS_THEY_ARE},
        "environment": environment,
        "services": format_services_column(incident),
        "words": fold_case_and_accents(
            " ".join((incident.id, incident.title, environment, incident.taken_by, *incident.services))
        ),
        "document": incident.model_dump_json(),
    }


def _filters(
    statuses: Sequence[IncidentStatus], practice: bool | None, practice_run: RunId | None, with_fixes: bool = False
) -> list[ColumnElement[bool]]:
    filters: list[ColumnElement[bool]] = [] if with_fixes else [NOT_A_FIX]
    if statuses:
        # Nearly all incidents have ended, so for those, the index of statuses would be the worst choice.
        has_ended = not _ENDED.isdisjoint(statuses)
        filters.append((_TABLE.c.status.concat("") if has_ended else _TABLE.c.status).in_(statuses))
    if practice is not None:
        # For IS NOT NULL, SQLite would not use the index.
        filters.append(_TABLE.c.practice_run >= "" if practice else _TABLE.c.practice_run.is_(None))
    if practice_run is not None:
        filters.append(col(IncidentRow.practice_run) == practice_run)
    return filters
