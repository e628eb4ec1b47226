"""Stores the services, namespaces, machines and label values of incidents, by which later alerts are matched to them.

There is one row for each incident and value, however many alerts have it. A transaction reads each value only once, so
an alert storm takes few queries.
"""

import json
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import lru_cache

from sqlalchemy import bindparam, delete, or_, select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import aliased
from sqlmodel import col

from ..domain.base import IncidentId, RunId
from ..domain.incident import Incident
from .alerts import TAKES_ALERTS
from .incidents import Incidents
from .tables import AlertRow, IncidentRow, IncidentTieRow

MOST_TIES = 1000
"""How many ties are read in one query, the latest first."""

_MOST_RULES = 20
_KEYS_READ = 200
"""How many keys are read in one query."""
EXACT_WITHIN = timedelta(seconds=10)
"""How far a tie's times may lag behind its alerts. Otherwise every alert of an alert storm would write them."""

_OF_KEYS = (
    select(IncidentTieRow, IncidentRow, TAKES_ALERTS)
    .join(IncidentRow, col(IncidentRow.id) == col(IncidentTieRow.incident_id))
    .where(
        col(IncidentTieRow.key).in_(bindparam("keys", expanding=True)),
        # If ended_after is null, this is never true.
        or_(TAKES_ALERTS, col(IncidentRow.ended_at) >= bindparam("ended_after")),
    )
    .order_by(col(IncidentTieRow.last_at).desc(), col(IncidentTieRow.incident_id))
    .limit(MOST_TIES)
)
_OTHER = aliased(IncidentTieRow)
_OF_KEYS_WITH = _OF_KEYS.where(
    col(IncidentTieRow.incident_id).in_(
        select(col(_OTHER.incident_id)).where(col(_OTHER.key).in_(bindparam("having", expanding=True)))
    )
)


@dataclass(frozen=True, slots=True)
class Tie:
    """A value that alerts of an incident have.

    Attributes:
        rules: The names of these alerts, the latest last; at most 20.
        first_at, last_at: When the first and the last of them began.
        open: Whether the incident accepts more alerts; if not, it ended recently.
    """

    incident: Incident
    key: str
    rules: tuple[str, ...]
    first_at: datetime
    last_at: datetime
    open: bool


class Ties:
    """The ties within one transaction."""

    def __init__(self, session: AsyncSession, incidents: Incidents) -> None:
        self._session = session
        self._incidents = incidents
        self._rows: dict[str, dict[str, IncidentTieRow]] = {}
        self._read_back_to: dict[str, datetime | None] = {}
        self._left_firing: set[str] = set()
        self.version = 0
        """Changes when an incident gets a key that another incident already has."""

    async def prefetch(self, keys: Iterable[str], ended_after: datetime | None) -> None:
        """Load the ties of many alerts' keys in few queries, so that `of_keys` needs none."""
        wanted = tuple(dict.fromkeys(keys))
        for start in range(0, len(wanted), _KEYS_READ):
            await self._read(wanted[start : start + _KEYS_READ], ended_after, only_whole=True)

    async def prefetch_with(self, having: Collection[str], keys: Collection[str], ended_after: datetime | None) -> None:
        """Load all ties of the keys in `having`, and those of `keys` for the incidents that these lead to."""
        missing = self._unread(having, ended_after)
        if missing and len(keys) <= _KEYS_READ:
            asked = {"having": missing, "keys": [*missing, *keys], "ended_after": ended_after}
            found = (await self._session.execute(_OF_KEYS_WITH, asked)).all()
            if len(found) < MOST_TIES:
                self._hold(found, missing, ended_after)
        await self.prefetch(missing, ended_after)

    async def tied(self, keys: Collection[str], ended_after: datetime | None) -> tuple[str, ...]:
        """The keys among these that any incident has."""
        await self._read(keys, ended_after)
        return tuple(filter(self._rows.__getitem__, keys))

    async def of_keys(self, keys: Collection[str], run: RunId | None, ended_after: datetime | None) -> tuple[Tie, ...]:
        """The ties with these keys of the incidents of a practice run, or real ones for None.

        Args:
            ended_after: Include incidents that ended after this; None: only those that still accept alerts.
        """
        await self._read(keys, ended_after)
        found = []
        for key in keys:
            for row in self._rows[key].values():
                incident = await self._incidents.get(IncidentId(row.incident_id))
                takes_alerts = incident.ended_at is None or row.incident_id in self._left_firing
                ended_lately = ended_after and incident.ended_at and incident.ended_at >= ended_after
                if incident.practice_run == run and (takes_alerts or ended_lately):
                    rules = _rules(row.rules)
                    found.append(Tie(incident, key, rules, row.first_at, row.last_at, takes_alerts))
        return tuple(found)

    async def add(self, incident_id: IncidentId, keys: Iterable[str], rule: str, at: datetime) -> tuple[str, ...]:
        """Add an alert's keys to an incident; returns those that are new to it.

        Args:
            rule: The alert's name.
            at: When the alert began.
        """
        keys = tuple(dict.fromkeys(keys))
        await self._read([key for key in keys if incident_id not in self._rows.get(key, ())], None)
        new = []
        for key in keys:
            row = self._rows[key].get(incident_id)
            if row is None:
                self.version += bool(self._rows[key])
                row = IncidentTieRow(
                    incident_id=incident_id, key=key, rules=json.dumps([rule]), first_at=at, last_at=at
                )
                self._rows[key][incident_id] = row
                new.append(row)
            else:
                _extend(row, rule, at)
        self._session.add_all(new)
        return tuple(row.key for row in new)

    async def remove(self, incident_id: IncidentId) -> None:
        """Delete the ties of an incident."""
        await self._session.execute(delete(IncidentTieRow).where(col(IncidentTieRow.incident_id) == incident_id))
        self._rows.clear()
        self._read_back_to.clear()

    async def any_ended(self, before: datetime) -> bool:
        """Whether any incident that ended before a time still has ties."""
        query = select(col(IncidentTieRow.key)).join(
            IncidentRow, col(IncidentRow.id) == col(IncidentTieRow.incident_id)
        )
        return (
            await self._session.execute(query.where(col(IncidentRow.ended_at) < before).limit(1))
        ).first() is not None

    async def forget_ended(self, before: datetime) -> None:
        """Delete the ties of incidents that ended before a time."""
        ended = select(col(IncidentRow.id)).where(col(IncidentRow.ended_at) < before)
        await self._session.execute(delete(IncidentTieRow).where(col(IncidentTieRow.incident_id).in_(ended)))

    async def missing(self) -> Sequence[IncidentId]:
        """The unfinished incidents with alerts but no ties, which earlier versions created."""
        tied = select(col(IncidentTieRow.key)).where(col(IncidentTieRow.incident_id) == col(IncidentRow.id))
        alerts = select(col(AlertRow.id)).where(col(AlertRow.incident_id) == col(IncidentRow.id))
        query = select(col(IncidentRow.id)).where(col(IncidentRow.ended_at).is_(None), ~tied.exists(), alerts.exists())
        return tuple(IncidentId(row) for row in await self._session.scalars(query))

    async def _read(self, keys: Collection[str], ended_after: datetime | None, *, only_whole: bool = False) -> None:
        """Read the ties of keys that were not read yet, or not as far back.

        Args:
            only_whole: Discard the result if there are more ties than one query returns.
        """
        missing = self._unread(keys, ended_after)
        if not missing:
            return
        found = (await self._session.execute(_OF_KEYS, {"keys": missing, "ended_after": ended_after})).all()
        if not only_whole or len(found) < MOST_TIES:
            self._hold(found, missing, ended_after)

    def _unread(self, keys: Collection[str], ended_after: datetime | None) -> list[str]:
        read = self._read_back_to
        return [key for key in keys if key not in read or _is_before(ended_after, read[key])]

    def _hold(
        self,
        found: Iterable[tuple[IncidentTieRow, IncidentRow, bool]],
        whole: Iterable[str],
        ended_after: datetime | None,
    ) -> None:
        """Keep rows that were read; for the keys in `whole` these are all."""
        for key in whole:
            self._rows.setdefault(key, {})
            self._read_back_to[key] = ended_after
        for row, incident, open in found:
            self._rows.setdefault(row.key, {})[row.incident_id] = row
            self._incidents.hold(incident)
            if open and incident.ended_at is not None:
                self._left_firing.add(row.incident_id)


def _is_before(wanted: datetime | None, read: datetime | None) -> bool:
    return wanted is not None and (read is None or wanted < read)


@lru_cache(maxsize=4096)
def _rules(text: str) -> tuple[str, ...]:
    return tuple(json.loads(text))


def _extend(row: IncidentTieRow, rule: str, at: datetime) -> None:
    """Add an alert to a tie; its rule moves to the end of the list."""
    rules = _rules(row.rules)
    if at > row.last_at + EXACT_WITHIN or rule not in rules:
        row.last_at = max(row.last_at, at)
        row.rules = json.dumps([*(each for each in rules if each != rule), rule][-_MOST_RULES:])
    if at < row.first_at:
        row.first_at = at
