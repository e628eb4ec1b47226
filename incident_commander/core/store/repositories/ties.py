"""Stores ties: the services, namespaces, machines and label values by which new alerts are matched to an incident.

There is one row per incident and value, regardless of how many alerts have that value. A transaction reads each row
only once and writes in bulk, so an alert storm needs only a few queries.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import lru_cache
from typing import Any

from sqlalchemy import and_, bindparam, delete, or_, select, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlmodel import col

from incident_commander.core.base import IncidentId, RunId
from incident_commander.core.incident import Incident

from ..dialect import insert_rows_in_bulk
from ..tables import AlertRow, IncidentRow, IncidentTieRow
from .alerts import TAKES_ALERTS
from .incidents import Incidents

MAX_INCIDENTS_PER_KEY = 1000
"""The maximum number of incidents to read for one grouping key. The most recent ones are read first."""

_MAX_RULES = 20
_KEYS_READ = 200
"""How many keys are read in one query."""
_MAX_INCIDENTS_PER_QUERY, _MAX_TIES_PER_QUERY = 100, 2500
"""The maximum numbers of incidents and of ties (grouping keys) that one query reads.

Most incidents have about ten ties.
"""
EXACT_WITHIN = timedelta(seconds=10)
"""The maximum lag between the times stored with a grouping key and the start times of its alerts.

This tolerance avoids a write for every alert in an alert storm.
"""

_TABLE = IncidentTieRow.metadata.tables["incident_ties"]
_INCIDENTS = IncidentRow.metadata.tables["incidents"]
_ROWS = select(_TABLE.c.incident_id, _TABLE.c.key, _TABLE.c.rules, _TABLE.c.first_at, _TABLE.c.last_at)
_HAS_KEY = _TABLE.c.key.in_(bindparam("keys", expanding=True))
_OF_KEYS = (
    _ROWS.add_columns(_INCIDENTS.c.document, and_(_INCIDENTS.c.ended_at.is_not(None), TAKES_ALERTS))
    .join(_INCIDENTS, _INCIDENTS.c.id == _TABLE.c.incident_id)
    # If ended_after is null, the comparison is never true.
    .where(_HAS_KEY, or_(TAKES_ALERTS, _INCIDENTS.c.ended_at >= bindparam("ended_after")))
    .order_by(_TABLE.c.last_at.desc(), _TABLE.c.incident_id)
    .limit(MAX_INCIDENTS_PER_KEY)
)
_OF_INCIDENTS = _ROWS.where(_TABLE.c.incident_id.in_(bindparam("incidents", expanding=True)))
_ALL_OF_INCIDENTS = _OF_INCIDENTS.limit(_MAX_TIES_PER_QUERY)
_SOME_OF_INCIDENTS = _OF_INCIDENTS.where(_HAS_KEY)
_UPDATE = update(_TABLE).where(_TABLE.c.incident_id == bindparam("of"), _TABLE.c.key == bindparam("with_key"))
_ENDED_AT = select(_INCIDENTS.c.ended_at).where(_INCIDENTS.c.id == _TABLE.c.incident_id).scalar_subquery()
"""When the incident of a tie ended. A join could start from all ended incidents, instead of from the few ties."""

_Pair = tuple[IncidentId, str]


@dataclass(frozen=True, slots=True)
class Tie:
    """A value from an incident's alerts that is used to match new alerts to the incident.

    Attributes:
        rules: The names of the alerts that have this value, with the most recent last. At most 20 are stored.
        first_at, last_at: The start times of the first and last of those alerts.
        open: Whether the incident accepts more alerts. If false, the incident ended recently.
    """

    incident: Incident
    key: str
    rules: tuple[str, ...]
    first_at: datetime
    last_at: datetime
    open: bool


@dataclass(slots=True)
class _Row:
    rules: str
    first_at: datetime
    last_at: datetime
    stored: bool = True


class Ties:
    """Provides access to the ties (the grouping keys of incidents) within one transaction.

    `changed` says whether any tie was written or deleted.
    """

    def __init__(self, session: AsyncSession, incidents: Incidents) -> None:
        self._session = session
        self._incidents = incidents
        self.changed = False
        self._rows: dict[str, dict[IncidentId, _Row]] = {}
        self._unsaved: dict[_Pair, _Row] = {}
        self._left_firing: set[IncidentId] = set()
        # What has been read: all ties with a key, all ties of an incident, or an incident's ties with some keys.
        self._read_back_to: dict[str, datetime | None] = {}
        self._complete: set[IncidentId] = set()
        self._partial: dict[IncidentId, set[str]] = {}

    @property
    def depend_on_alerts(self) -> bool:
        """Whether any of the ties that this transaction has read are valid only while an alert is firing.

        This is the case for incidents that an earlier release marked as ended although their alerts were still firing.
        Such an incident accepts new alerts only while one of its alerts fires.
        """
        return bool(self._left_firing)

    async def read_keys(self, keys: Iterable[str], ended_after: datetime | None) -> None:
        """Load the ties with these keys in bulk, unless they were already loaded for the same period."""
        read = self._read_back_to
        missing = [key for key in dict.fromkeys(keys) if key not in read or _is_before(ended_after, read[key])]
        for some in _chunks(missing, _KEYS_READ) if missing else ():
            await self._read_keys(some, ended_after)

    async def read_incidents(self, incidents: Iterable[IncidentId], keys: Collection[str]) -> None:
        """Load the given incidents' ties for the given keys, regardless of how many other incidents share the keys."""
        unread = [each for each in dict.fromkeys(incidents) if each not in self._complete]
        if not unread:
            return
        for some in _chunks([each for each in unread if each not in self._partial], _MAX_INCIDENTS_PER_QUERY):
            found = (await self._session.execute(_ALL_OF_INCIDENTS, {"incidents": some})).all()
            if len(found) < _MAX_TIES_PER_QUERY:
                self._hold(found)
                self._complete.update(some)
            else:
                self._partial |= {each: set() for each in some}
        large = [each for each in unread if each in self._partial and not self._partial[each].issuperset(keys)]
        for some in _chunks(large, _MAX_INCIDENTS_PER_QUERY):
            self._hold(await self._session.execute(_SOME_OF_INCIDENTS, {"incidents": some, "keys": list(keys)}))
            for each in some:
                self._partial[each].update(keys)

    async def incidents_with(
        self, key: str, run: RunId | None, ended_after: datetime | None, since: datetime | None = None
    ) -> list[Incident]:
        """Return the incidents that have a grouping key. Call `read_keys` first.

        If `run` is set, only the incidents of that demo run are included. Otherwise, only real incidents are
        included.

        Args:
            ended_after: Include incidents that ended after this time. If None, include only those that accept alerts.
            since: Exclude incidents whose last alert with the key began before this time.
        """
        found = []
        for incident_id, row in self._rows.get(key, {}).items():
            if since is None or row.last_at >= since:
                incident = await self._incidents.get(incident_id)
                ended_lately = ended_after and incident.ended_at and incident.ended_at >= ended_after
                if incident.practice_run == run and (self._takes_alerts(incident) or ended_lately):
                    found.append(incident)
        return found

    async def between(self, incidents: Collection[Incident], keys: Collection[str]) -> list[Tie]:
        """Return the given incidents' ties for the given keys, in the order of `keys`."""
        await self.read_incidents([incident.id for incident in incidents], keys)
        return [
            Tie(incident, key, _rules(row.rules), row.first_at, row.last_at, self._takes_alerts(incident))
            for key in keys
            if (rows := self._rows.get(key))
            for incident in incidents
            if (row := rows.get(incident.id))
        ]

    async def add(
        self, incident_id: IncidentId, keys: Collection[str], rule: str, at: datetime, *, first: bool = False
    ) -> tuple[str, ...]:
        """Add an alert's keys to an incident, and return the keys that the incident did not already have.

        Args:
            rule: The alert's name.
            at: When the alert began.
            first: Whether the incident is new and therefore has no stored ties.
        """
        if first:
            self._complete.add(incident_id)
        await self.read_incidents((incident_id,), keys)
        new = []
        for key in keys:
            rows = self._rows.setdefault(key, {})
            if incident_id not in rows:
                rows[incident_id] = self._unsaved[incident_id, key] = _Row(json.dumps([rule]), at, at, stored=False)
                new.append(key)
            elif _extend(rows[incident_id], rule, at):
                self._unsaved[incident_id, key] = rows[incident_id]
        return tuple(new)

    async def flush(self) -> None:
        """Write the new and changed ties. Their incidents must have been written."""
        unsaved, self._unsaved = self._unsaved, {}
        self.changed |= bool(unsaved)
        new, changed = [], []
        for (incident_id, key), row in unsaved.items():
            columns = {"rules": row.rules, "first_at": row.first_at, "last_at": row.last_at}
            if row.stored:
                changed.append({"of": incident_id, "with_key": key, **columns})
            else:
                new.append({"incident_id": incident_id, "key": key, **columns})
            row.stored = True
        if new:
            await insert_rows_in_bulk(self._session, _TABLE, new)
        if changed:
            await self._session.execute(_UPDATE, changed)

    async def remove(self, incident_id: IncidentId) -> None:
        await self._session.execute(delete(IncidentTieRow).where(col(IncidentTieRow.incident_id) == incident_id))
        self.changed = True
        self._unsaved = {pair: row for pair, row in self._unsaved.items() if pair[0] != incident_id}
        for rows in self._rows.values():
            rows.pop(incident_id, None)

    async def any_ended(self, before: datetime) -> bool:
        """Return whether any incident that ended before the given time still has ties."""
        query = select(_TABLE.c.key).where(before > _ENDED_AT).limit(1)
        return (await self._session.execute(query)).first() is not None

    async def forget_ended(self, before: datetime) -> None:
        """Delete the ties of incidents that ended before the given time."""
        await self._session.execute(delete(_TABLE).where(before > _ENDED_AT))

    async def missing(self) -> Sequence[IncidentId]:
        """Return the open incidents that have alerts but no ties. Earlier releases created such incidents."""
        tied = select(col(IncidentTieRow.key)).where(col(IncidentTieRow.incident_id) == col(IncidentRow.id))
        alerts = select(col(AlertRow.id)).where(col(AlertRow.incident_id) == col(IncidentRow.id))
        query = select(col(IncidentRow.id)).where(col(IncidentRow.ended_at).is_(None), ~tied.exists(), alerts.exists())
        return tuple(IncidentId(row) for row in await self._session.scalars(query))

    def _takes_alerts(self, incident: Incident) -> bool:
        return incident.ended_at is None or incident.id in self._left_firing

    async def _read_keys(self, keys: Sequence[str], ended_after: datetime | None) -> None:
        found = (await self._session.execute(_OF_KEYS, {"keys": keys, "ended_after": ended_after})).all()
        if len(found) == MAX_INCIDENTS_PER_KEY and len(keys) > 1:  # a common key must not crowd out the others
            await self._read_keys(keys[: len(keys) // 2], ended_after)
            await self._read_keys(keys[len(keys) // 2 :], ended_after)
            return
        self._hold(row[:-2] for row in found)
        for incident_id, *_, document, left_firing in found:
            self._incidents.hold(incident_id, document)
            if left_firing:
                self._left_firing.add(incident_id)
        self._read_back_to |= dict.fromkeys(keys, ended_after)

    def _hold(self, found: Iterable[Sequence[Any]]) -> None:
        """Cache the rows that were read, unless this transaction already has its own version of them."""
        for incident_id, key, rules, first_at, last_at in found:
            rows = self._rows.setdefault(key, {})
            if incident_id not in rows:
                rows[incident_id] = _Row(rules, first_at, last_at)


def _chunks[T](items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    return (items[start : start + size] for start in range(0, len(items), size))


def _is_before(wanted: datetime | None, read: datetime | None) -> bool:
    return wanted is not None and (read is None or wanted < read)


@lru_cache(maxsize=4096)
def _rules(text: str) -> tuple[str, ...]:
    return tuple(json.loads(text))


def _extend(row: _Row, rule: str, at: datetime) -> bool:
    """Add an alert to a tie, moving its rule to the end of the list. Return whether the tie has changed."""
    rules = _rules(row.rules)
    later, earlier = at > row.last_at + EXACT_WITHIN or rule not in rules, at < row.first_at
    if later:
        row.last_at = max(row.last_at, at)
        row.rules = json.dumps([*(each for each in rules if each != rule), rule][-_MAX_RULES:])
    if earlier:
        row.first_at = at
    return later or earlier
