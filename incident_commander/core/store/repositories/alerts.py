"""Stores the current state of alerts, with their incident and the endpoints that received them."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, fields
from datetime import datetime
from functools import lru_cache
from typing import get_args

from pydantic import TypeAdapter
from pydantic_core import to_json
from sqlalchemy import (
    JSON,
    ColumnElement,
    ScalarSelect,
    Select,
    Subquery,
    Text,
    and_,
    bindparam,
    cast,
    delete,
    func,
    or_,
    select,
    true,
    union_all,
    update,
)
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import aliased
from sqlmodel import col

from incident_commander.core.alert import Alert, AlertSource, AlertStatus
from incident_commander.core.base import Fingerprint, IncidentId, RunId, ServiceName, UtcDatetime, Value

from ..dialect import insert_rows_in_bulk
from ..masked_values import MaskedValues
from ..search import writing as search
from ..sqlite import SCANS
from ..tables import AlertRow, IncidentRow

_BATCH = 500
"""The number of fingerprints to read in one query."""

MAX_ALERTS_PER_INCIDENT = 200
"""The maximum number of an incident's alerts to read. The rest are only counted, as reading thousands takes seconds."""

MAX_LATEST_COPIES = 5
"""How many copies of an alert decide what becomes of it when it is sent again, for each status.

A noisy alert has a copy in each of thousands of incidents. It continues the latest, unless people have moved it,
or have reopened an earlier incident.
"""

_FIRING = col(AlertRow.status) == "firing"

RuleCounts = dict[tuple[str, str, str], int]
"""The number of alerts for each combination of name, service and status."""

_Key = tuple[Fingerprint, IncidentId | None]

_TABLE = AlertRow.metadata.tables["alerts"]
"""The alerts table. It is queried directly because the ORM would create an object for each row."""

_STORED = select(_TABLE.c.document, _TABLE.c.incident_id, _TABLE.c.doors)
_WITH_FINGERPRINT = _STORED.where(_TABLE.c.fingerprint == bindparam("fingerprint"))
_ONE_COPY = _WITH_FINGERPRINT.where(_TABLE.c.incident_id == bindparam("incident"))
_OPEN_INCIDENTS = select(col(IncidentRow.id)).where(col(IncidentRow.ended_at).is_(None))
_OPEN_COPIES = _WITH_FINGERPRINT.where(_TABLE.c.incident_id.in_(_OPEN_INCIDENTS))
_BEGAN = (_TABLE.c.starts_at, _TABLE.c.id)
_OF_INCIDENT = _STORED.where(_TABLE.c.incident_id == bindparam("incident"))
_ONE_TOO_MANY = _OF_INCIDENT.with_only_columns(_TABLE.c.id).offset(MAX_ALERTS_PER_INCIDENT).limit(1)
_PLACE = func.row_number().over(partition_by=(_TABLE.c.name, _TABLE.c.service, _TABLE.c.status), order_by=_BEGAN)
_SAMPLE = _OF_INCIDENT.with_only_columns(_TABLE.c.id).order_by(_PLACE, *_BEGAN).limit(MAX_ALERTS_PER_INCIDENT)
_SAMPLED = _STORED.where(_TABLE.c.id.in_(_SAMPLE)).order_by(*_BEGAN).execution_options(**{SCANS: True})
_DEMO = select(col(IncidentRow.id)).where(col(IncidentRow.practice_run) >= "")
_ENDING = union_all(
    # As one condition with OR, no index would serve, and all firing alerts would be read.
    select(_TABLE.c.id).where(_FIRING, _TABLE.c.ends_at <= bindparam("now")),
    select(_TABLE.c.id).where(_FIRING, _TABLE.c.incident_id.in_(_DEMO)),
)
_PAST_END = _STORED.where(_TABLE.c.id.in_(_ENDING), _TABLE.c.ends_at.is_not(None)).order_by(*_BEGAN)
_INCIDENTS = IncidentRow.metadata.tables["incidents"]
_OWN = _TABLE.alias()
_IS_AS_SEVERE = _OWN.c.document.contains('"severity":"' + _INCIDENTS.c.severity + '","status"')
_FIRST_FEW = (
    select(_OWN.c.id, _IS_AS_SEVERE.label("is_as_severe"))
    .where(_OWN.c.incident_id == _INCIDENTS.c.id)
    .limit(50)  # a storm's thousands of alerts would take too long to read
    .correlate(_INCIDENTS)
)


def _best_of(few: Subquery) -> ScalarSelect[int]:
    best = select(few.c.id).order_by(few.c.is_as_severe.desc(), few.c.id)
    return best.limit(1).correlate(_INCIDENTS).scalar_subquery()


_LEADERS = select(
    func.coalesce(_best_of(_FIRST_FEW.where(_OWN.c.status == "firing").subquery()), _best_of(_FIRST_FEW.subquery()))
).where(_INCIDENTS.c.id.in_(bindparam("incidents", expanding=True)))
_LEADING = _STORED.where(_TABLE.c.id.in_(_LEADERS))


@lru_cache
def _build_latest_query(dialect: str) -> Select[str, str | None, str]:
    """Build the query for the latest copies of the alerts in `fingerprints`, which is a JSON list."""
    listed, copies, found = bindparam("fingerprints", type_=Text), _TABLE.alias(), _TABLE.alias()
    elements = func.json_each(listed) if dialect == "sqlite" else func.json_array_elements_text(cast(listed, JSON))
    wanted = elements.table_valued("value")
    latest = select(copies.c.id).where(copies.c.fingerprint == wanted.c.value).correlate(wanted)
    latest = latest.order_by(copies.c.id.desc()).limit(MAX_LATEST_COPIES)
    of_all_statuses = union_all(
        *(latest.where(copies.c.status == status).subquery().select() for status in get_args(AlertStatus))
    )
    if dialect == "sqlite":  # It has no lateral joins.
        rows = select(found.c.id).join_from(wanted, found, found.c.id.in_(of_all_statuses))
    else:
        lateral = of_all_statuses.lateral()
        rows = select(lateral.c.id).join_from(wanted, lateral, true())
    return _STORED.where(_TABLE.c.id.in_(rows)).order_by(_TABLE.c.id)


class EndpointReport(Value):
    """The last report of an alert at one endpoint.

    Attributes:
        ends_at: When the alert was resolved according to this report, or when it expires unless it is sent again.
        deliveries: The number of times that the endpoint received the alert.
    """

    source: AlertSource
    status: AlertStatus
    ends_at: UtcDatetime | None
    first_received_at: UtcDatetime
    last_received_at: UtcDatetime
    deliveries: int = 1

    @classmethod
    def of(cls, alert: Alert) -> EndpointReport:
        """Return the report for an alert that was received once."""
        return _first_report(alert.source, alert.status, alert.ends_at, alert.received_at)


@lru_cache(maxsize=64)
def _first_report(source: AlertSource, status: AlertStatus, ends_at: datetime | None, at: datetime) -> EndpointReport:
    # Most alerts of a request have the same report.
    return EndpointReport(source=source, status=status, ends_at=ends_at, first_received_at=at, last_received_at=at)


_REPORTS = TypeAdapter(tuple[EndpointReport, ...])
_CHANGING = ("name", "service", "status", "starts_at", "ends_at", "document", "doors", "expires_at", "likeness")
_UPDATE = (
    update(_TABLE)
    .where(
        col(AlertRow.fingerprint) == bindparam("new_fingerprint"),
        col(AlertRow.incident_id).is_not_distinct_from(bindparam("new_incident_id")),
    )
    .values({name: bindparam(f"new_{name}") for name in _CHANGING})
)


@dataclass(frozen=True, slots=True)
class StoredAlert:
    """An alert's current state, its incident (None if it has none), and the last report at each endpoint."""

    alert: Alert
    incident_id: IncidentId | None
    doors: tuple[EndpointReport, ...]


@dataclass(frozen=True, slots=True)
class AlertCounts:
    """How many alerts an incident has, in total and firing."""

    total: int
    firing: int


@dataclass(frozen=True, slots=True)
class MemberAlert:
    """The fields of an alert that show how it relates to the other alerts of its incident."""

    incident_id: IncidentId
    fingerprint: Fingerprint
    name: str
    service: ServiceName | None
    status: AlertStatus
    starts_at: datetime


class Alerts:
    """Provides access to the alerts within one transaction.

    Saved alerts are written in bulk: before a query that needs them, and at the end of the transaction.

    Args:
        flush: Writes all pending changes of the transaction's repositories.

    Attributes:
        changed: Whether an alert was saved or removed.
    """

    def __init__(
        self,
        session: AsyncSession,
        touch: Callable[[IncidentId], None],
        flush: Callable[[], Awaitable[None]],
        masked: MaskedValues,
    ) -> None:
        self._session = session
        self._masked = masked
        self._touch = touch
        self._flush_all = flush
        self.changed = False
        self._known: dict[Fingerprint, dict[IncidentId | None, StoredAlert]] = {}
        self._stored: set[_Key] = set()
        self._unsaved: dict[_Key, StoredAlert] = {}
        self._reworded: set[_Key] = set()

    async def save(self, alert: Alert, incident_id: IncidentId | None, doors: tuple[EndpointReport, ...] = ()) -> None:
        """Store an alert's current state within an incident, replacing the previous state.

        Args:
            incident_id: None if the alert belongs to no incident.
            doors: The last report at each endpoint. If empty, one report is created from the alert itself.
        """
        before = await self.find_copy(alert.fingerprint, incident_id)
        self.changed = True
        stored = StoredAlert(alert, incident_id, doors or (EndpointReport.of(alert),))
        if before and search.has_changed_words(before.alert, alert):
            self._reworded.add((alert.fingerprint, incident_id))
        self._known[alert.fingerprint][incident_id] = self._unsaved[alert.fingerprint, incident_id] = stored
        if incident_id is not None:
            self._touch(incident_id)

    async def rewrite(self, fingerprint: Fingerprint, incident_id: IncidentId) -> None:
        """Store an alert and its search words again as it is read now, which is masked."""
        if stored := await self.find_copy(fingerprint, incident_id):
            await self.save(stored.alert, incident_id, stored.doors)
            self._reworded.add((fingerprint, incident_id))

    async def remove(self, fingerprint: Fingerprint, incident_id: IncidentId) -> None:
        """Remove an alert from an incident. To move it, save it with the other incident as well."""
        await self._flush_all()
        removed = col(AlertRow.fingerprint) == fingerprint, col(AlertRow.incident_id) == incident_id
        await self._session.execute(delete(AlertRow).where(*removed))
        await search.remove_alert(self._session, incident_id, fingerprint)
        self.changed = True
        self._known.pop(fingerprint, None)
        self._stored.discard((fingerprint, incident_id))
        self._touch(incident_id)

    async def flush(self) -> None:
        if not self._unsaved:
            return
        (unsaved, self._unsaved), (reworded, self._reworded) = (self._unsaved, {}), (self._reworded, set())
        alerts = [stored.alert for stored in unsaved.values()]
        documents = dict(zip(unsaved, await self._masked.store(alerts), strict=True))
        new = [_row(stored, documents[key]) for key, stored in unsaved.items() if key not in self._stored]
        changed = [_row(stored, documents[key]) for key, stored in unsaved.items() if key in self._stored]
        if new:
            await insert_rows_in_bulk(self._session, _TABLE, new)
        if changed:
            rows = [{f"new_{name}": value for name, value in row.items()} for row in changed]
            await self._session.execute(_UPDATE, rows)
        await search.add_alerts(
            self._session, _in_incidents(unsaved[key] for key in unsaved if key not in self._stored)
        )
        await search.replace_alerts(self._session, _in_incidents(unsaved[key] for key in reworded & self._stored))
        self._stored |= unsaved.keys()

    async def prefetch(self, fingerprints: Iterable[Fingerprint]) -> None:
        """Load the latest copies of these alerts in bulk, so that reading and saving them needs no further queries."""
        missing = [fingerprint for fingerprint in dict.fromkeys(fingerprints) if fingerprint not in self._known]
        for start in range(0, len(missing), _BATCH):
            batch = missing[start : start + _BATCH]
            self._known |= {fingerprint: {} for fingerprint in batch}
            query = _build_latest_query(self._session.get_bind().dialect.name)
            for stored in await self._read(query, fingerprints=to_json(batch).decode()):
                self._known[stored.alert.fingerprint][stored.incident_id] = stored
                self._stored.add((stored.alert.fingerprint, stored.incident_id))

    async def list_latest_copies(self, fingerprint: Fingerprint) -> tuple[StoredAlert, ...]:
        """Return the latest stored alerts with a fingerprint, one for each incident, newest first."""
        if fingerprint not in self._known:
            await self.prefetch([fingerprint])
        return tuple(reversed(self._known[fingerprint].values()))

    async def list_reopened_copies(self, fingerprint: Fingerprint) -> list[StoredAlert]:
        """Return the copies in open incidents that are too old for `list_latest_copies`.

        An alert that is still firing needs none of them, so it costs no query.
        """
        latest = await self.list_latest_copies(fingerprint)
        if len(latest) < MAX_LATEST_COPIES or any(stored.alert.status == "firing" for stored in latest):
            return []
        # No flush is needed, because every unsaved alert is among the latest.
        copies = await self._fetch(_OPEN_COPIES, {"fingerprint": fingerprint})
        return [stored for stored in copies if stored.incident_id not in self._known[fingerprint]]

    async def find_copy(self, fingerprint: Fingerprint, incident_id: IncidentId | None) -> StoredAlert | None:
        """Return an incident's alert with a fingerprint, however old it is, or None if there is none."""
        if fingerprint not in self._known:
            await self.prefetch([fingerprint])
        known = self._known[fingerprint]
        if incident_id in known or len(known) < MAX_LATEST_COPIES:
            return known.get(incident_id)
        query = _ONE_COPY if incident_id else _WITH_FINGERPRINT.where(_TABLE.c.incident_id.is_(None))
        # No flush is needed, because every unsaved alert is known.
        older = await self._fetch(query, {"fingerprint": fingerprint, "incident": incident_id})
        if not older:
            return None
        self._known[fingerprint] = {incident_id: older[0], **known}
        self._stored.add((fingerprint, incident_id))
        return older[0]

    async def by_fingerprint(self, fingerprint: Fingerprint) -> tuple[StoredAlert, ...]:
        """Return all stored alerts with a fingerprint, newest first. A noisy alert has thousands."""
        return await self._read(_WITH_FINGERPRINT.order_by(_TABLE.c.id.desc()), fingerprint=fingerprint)

    async def fingerprints_from(self, start: str) -> tuple[Fingerprint, ...]:
        """Return the stored fingerprints that begin with these hex digits."""
        await self._flush_all()
        query = select(_TABLE.c.fingerprint).where(_TABLE.c.fingerprint.between(start, start.ljust(64, "f")))
        return tuple(await self._session.scalars(query.distinct()))

    async def of_incident(self, incident_id: IncidentId) -> tuple[Alert, ...]:
        """Return the same alerts as `stored_of_incident`, with one copy for each endpoint that received an alert."""
        return tuple(
            stored.alert.model_copy(update={"source": report.source, "received_at": report.last_received_at})
            for stored in await self.stored_of_incident(incident_id)
            for report in stored.doors
        )

    async def stored_of_incident(self, incident_id: IncidentId) -> tuple[StoredAlert, ...]:
        """Return an incident's alerts with their endpoint reports, ordered by start time.

        At most 200 alerts are returned. To keep the selection varied, the alerts are grouped by rule, service and
        status. The first alert of each group is chosen, then the second alert of each group, and so on.
        """
        await self._flush_all()
        many = (await self._session.execute(_ONE_TOO_MANY, {"incident": incident_id})).first()
        return await self._read(_SAMPLED if many else _OF_INCIDENT.order_by(*_BEGAN), incident=incident_id)

    async def firing_of(self, incident_id: IncidentId) -> tuple[StoredAlert, ...]:
        """Return all firing alerts of an incident, without a limit."""
        return await self._read(_OF_INCIDENT.where(_FIRING), incident=incident_id)

    async def expired_of(self, incident_id: IncidentId, now: datetime, limit: int) -> tuple[StoredAlert, ...]:
        """Return at most `limit` firing alerts of an incident whose `expires_at` has passed."""
        query = _OF_INCIDENT.where(_FIRING, _TABLE.c.expires_at <= now).limit(limit)
        return await self._read(query, incident=incident_id)

    async def firing_with(self, prefixes: Iterable[str]) -> tuple[StoredAlert, ...]:
        """Return the firing alerts whose fingerprint begins with one of these hexadecimal prefixes."""
        firing = select(_TABLE.c.id).where(_FIRING)
        # As one condition with OR, SQLite may read all firing alerts instead of these ranges.
        ranges = [firing.where(_TABLE.c.fingerprint.between(prefix, prefix.ljust(32, "f"))) for prefix in prefixes]
        return (
            await self._read(_STORED.where(_TABLE.c.id.in_(union_all(*ranges))).order_by(_TABLE.c.id)) if ranges else ()
        )

    async def firing_like(self, likeness: str) -> tuple[StoredAlert, ...]:
        """Return the firing alerts that have this `likeness` key.

        The key matches a resolution to its alert when their other fields differ.
        """
        return await self._read(_STORED.where(_TABLE.c.likeness == likeness).order_by(_TABLE.c.id))

    async def counts(self, incidents: Collection[IncidentId]) -> dict[IncidentId, AlertCounts]:
        """Return how many alerts each incident has, in total and firing."""
        await self._flush_all()
        query = select(col(AlertRow.incident_id), col(AlertRow.status), func.count())
        query = query.where(col(AlertRow.incident_id).in_(incidents))
        found = {incident_id: AlertCounts(0, 0) for incident_id in incidents}
        rows = await self._session.execute(query.group_by(col(AlertRow.incident_id), col(AlertRow.status)))
        for incident_id, status, count in rows:
            before = found[IncidentId(str(incident_id))]
            firing = count if status == "firing" else 0
            found[IncidentId(str(incident_id))] = AlertCounts(before.total + count, before.firing + firing)
        return found

    async def counts_by_rule(self, incident_id: IncidentId) -> RuleCounts:
        """Count all alerts of an incident by name, service and status."""
        await self._flush_all()
        rule = (_TABLE.c.name, _TABLE.c.service, _TABLE.c.status)
        rows = await self._session.execute(
            select(*rule, func.count()).where(_TABLE.c.incident_id == incident_id).group_by(*rule)
        )
        return {(name, service or "", status): count for name, service, status, count in rows}

    async def leading(self, incidents: Collection[IncidentId]) -> dict[IncidentId, Alert]:
        """Return the alert that best describes each incident.

        The chosen alert has the same severity as the incident. A firing alert is preferred.
        """
        await self._flush_all()
        rows = await self._session.execute(_LEADING, {"incidents": list(incidents)})
        return {row.incident_id: self._masked.parse(row.document) for row in rows}

    async def any_firing(self, incident_id: IncidentId) -> bool:
        """Return whether any alert of an incident is firing."""
        await self._flush_all()
        query = select(col(AlertRow.id)).where(col(AlertRow.incident_id) == incident_id, _FIRING).limit(1)
        return (await self._session.execute(query)).first() is not None

    async def past_end(self, now: datetime) -> tuple[StoredAlert, ...]:
        """Return the firing alerts whose end time has passed, and all firing demo alerts that have an end time.

        Demo runs have their own clocks, so the caller must compare each demo alert's end time with its run's
        clock.
        """
        return await self._read(_PAST_END, now=now)

    async def recent(self, limit: int) -> tuple[StoredAlert, ...]:
        """Return at most `limit` alerts, most recently stored first."""
        return await self._read(_STORED.order_by(_TABLE.c.id.desc()).limit(limit))

    async def of_services(
        self, practice_run: RunId | None, services: Collection[ServiceName], start: datetime, end: datetime
    ) -> tuple[MemberAlert, ...]:
        """Return these services' alerts that belong to open incidents and began between `start` and `end`."""
        return await self._members(practice_run, _TABLE.c.service.in_(services), _TABLE.c.starts_at.between(start, end))

    async def nearest_of_service(
        self, practice_run: RunId | None, service: ServiceName, at: datetime
    ) -> tuple[MemberAlert, ...]:
        """Return a service's alerts whose start times are closest to `at`.

        The result has up to four alerts: the nearest before `at`, the nearest after it, and the nearest firing alert on
        each side.
        """
        found = await self._members(practice_run, _TABLE.c.service == service)
        members = sorted(found, key=lambda each: abs(each.starts_at - at))
        sides = [[each for each in members if (each.starts_at <= at) == before] for before in (True, False)]
        sides += [[each for each in side if each.status == "firing"] for side in sides]
        return tuple(dict.fromkeys(side[0] for side in sides if side))

    async def _members(self, run: RunId | None, *conditions: ColumnElement[bool]) -> tuple[MemberAlert, ...]:
        await self._flush_all()
        query = select(*(_TABLE.c[each.name] for each in fields(MemberAlert))).where(*conditions)
        query = query.join(IncidentRow, col(IncidentRow.id) == _TABLE.c.incident_id).where(
            col(IncidentRow.ended_at).is_(None), col(IncidentRow.practice_run).is_not_distinct_from(run)
        )
        rows = await self._session.execute(query.order_by(col(IncidentRow.recorded_at), _TABLE.c.id))
        return tuple(MemberAlert(*row) for row in rows)

    async def _read(self, query: Select[str, str | None, str], **parameters: object) -> tuple[StoredAlert, ...]:
        await self._flush_all()
        return await self._fetch(query, parameters)

    async def _fetch(
        self, query: Select[str, str | None, str], parameters: Mapping[str, object]
    ) -> tuple[StoredAlert, ...]:
        rows = (await self._session.execute(query, parameters)).all()
        alerts = await self._masked.read([row.document for row in rows])
        return tuple(
            StoredAlert(alert, row.incident_id, _parse_reports(row.doors))
            for alert, row in zip(alerts, rows, strict=True)
        )


@lru_cache(maxsize=2 * MAX_ALERTS_PER_INCIDENT)
def _parse_reports(document: str) -> tuple[EndpointReport, ...]:
    return _REPORTS.validate_json(document)


def _in_incidents(alerts: Iterable[StoredAlert]) -> list[tuple[IncidentId, Alert]]:
    return [(each.incident_id, each.alert) for each in alerts if each.incident_id is not None]


def _row(stored: StoredAlert, document: str) -> dict[str, object]:
    alert = stored.alert
    fires = alert.status == "firing"
    return {
        "fingerprint": alert.fingerprint,
        "name": alert.name,
        "service": alert.service,
        "incident_id": stored.incident_id,
        "status": alert.status,
        "starts_at": alert.starts_at,
        "ends_at": alert.ends_at,
        "document": document,
        "doors": _reports_json(stored.doors),
        "expires_at": alert.expires_at if fires else None,
        "likeness": (alert.likeness or None) if fires else None,
    }


@lru_cache(maxsize=64)
def _reports_json(reports: tuple[EndpointReport, ...]) -> str:
    return _REPORTS.dump_json(reports).decode()


_OTHER = aliased(AlertRow)
_OTHER_FIRES = select(col(_OTHER.id)).where(
    col(_OTHER.incident_id) == col(IncidentRow.id), col(_OTHER.status) == "firing"
)
TAKES_ALERTS = or_(
    col(IncidentRow.ended_at).is_(None),
    and_(col(IncidentRow.status) == "escalated", _OTHER_FIRES.correlate(IncidentRow).exists()),
)
"""The SQL condition for incidents that accept new alerts.

It matches open incidents. It also matches escalated incidents that still have firing alerts, because earlier versions
set `ended_at` when they escalated an incident.
"""
