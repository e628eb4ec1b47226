"""Reads the few ledger events that metrics depend on, without the cost of validating each as an Event."""

import logging
from datetime import datetime
from typing import NamedTuple

from pydantic_core import from_json
from sqlalchemy import ColumnElement, Select, bindparam, func, literal, select, union_all

from incident_commander.core.alert import Severity
from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.event import EventKind

from ..repository import Repository
from ..tables import EventRow, IncidentRow
from .incident_list import FORMER
from .incidents import IS_TEST


class Milestone(NamedTuple):
    """An event that metrics depend on. `payload` is empty for kinds where only the time or the count matters."""

    sequence: int
    key: str
    incident_id: IncidentId
    kind: EventKind
    occurred_at: datetime
    recorded_at: datetime
    payload: JsonObject


class IncidentScope(NamedTuple):
    """An incident's current severity, its services in lower case, and whether it has only test alerts."""

    incident_id: IncidentId
    severity: Severity
    services: tuple[str, ...]
    is_test: bool = False


_log = logging.getLogger(__name__)
_EVENT = EventRow.metadata.tables["ledger_events"].c
_INCIDENT = IncidentRow.metadata.tables["incidents"].c
_Query = Select[int, str, IncidentId, EventKind, str, str, str]


def _of_kinds(*kinds: EventKind, payload: bool = True, where: ColumnElement[bool] | None = None) -> _Query:
    columns = (_EVENT[name] for name in Milestone._fields[:-1])
    query = select(*columns, _EVENT.payload if payload else literal("{}")).where(
        _EVENT.kind.in_(kinds), _EVENT.sequence > bindparam("after"), _EVENT.sequence <= bindparam("last")
    )
    return query if where is None else query.where(where)


_IS_MODEL_CALL = _EVENT.payload.contains('"kind":"call"')
"""The condition that a step of a model's investigation is a call. Other steps are long, and have no usage records.

Text cannot cause a false match, because quotation marks are escaped in JSON strings.
"""
_BETWEEN = union_all(
    _of_kinds(
        "incident.opened", "incident.status_changed", "incident.edited", "approval.answered", "impact.compared",
        "impact.assessed", "costs.set", "incidents.archived",
    ),
    _of_kinds("alert.grouped", "alert.moved", "alert.acknowledged", "incident.taken", "order.accepted", payload=False),
    _of_kinds("alert.resolved", "alert.expired", where=_EVENT.actor == "ingest"),
    _of_kinds("alert.resolved", "alert.expired", payload=False, where=_EVENT.actor != "ingest"),
    _of_kinds("postmortem.written", "page.withheld", payload=False),
    _of_kinds("predictions.made", "predictions.scored", where=_EVENT.clock == "simulated"),
    _of_kinds("model.finished", "cause.labelled", "label.withdrawn", where=_EVENT.clock == "wall"),
    _of_kinds("model.step", where=(_EVENT.clock == "wall") & _IS_MODEL_CALL),
)  # fmt: skip


class Milestones(Repository):
    """Provides access to the milestones within one reading transaction."""

    async def newest(self) -> int:
        """Return the sequence number of the ledger's last event of any kind, or 0 if the ledger is empty."""
        return (await self._session.execute(select(func.max(_EVENT.sequence)))).scalar_one() or 0

    async def scopes(self, after: int, last: int) -> list[IncidentScope]:
        """Return the scopes of the incidents that have an event with a sequence number above `after` and up to
        `last`.
        """
        changed = select(_EVENT.incident_id).where(_EVENT.sequence > after, _EVENT.sequence <= last)
        query = select(_INCIDENT.id, _INCIDENT.severity, _INCIDENT.services, IS_TEST).where(_INCIDENT.id.in_(changed))
        rows = await self._session.execute(query)
        return [
            IncidentScope(key, severity, tuple(filter(None, names.partition(FORMER)[0].split("\n"))), bool(is_test))
            for key, severity, names, is_test in rows
        ]

    async def between(self, after: int, last: int) -> list[Milestone]:
        """Return the milestones with a sequence number above `after` and up to `last`, oldest first.

        Damaged events are logged and skipped, and `ledger verify` reports them.
        """
        rows = await self._session.execute(_BETWEEN, {"after": after, "last": last})
        found, time = [], datetime.fromisoformat
        for sequence, key, incident, kind, occurred, recorded, payload in rows:
            try:
                found.append(
                    Milestone(sequence, key, incident, kind, time(occurred), time(recorded), from_json(payload))
                )
            except ValueError as error:
                _log.error(f"sequence=<{sequence}> | a ledger event cannot be read: {error}")
        return sorted(found)
