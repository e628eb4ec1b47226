"""Records who has taken an incident. While somebody has it, nobody else is notified as a reminder."""

from collections.abc import Sequence
from datetime import UTC, datetime

from ..domain.base import IncidentId
from ..domain.event import Event, EventKind, NewEvent
from ..domain.incident import ACKNOWLEDGER
from ..store import Database
from .manual import NotPossible

PAGERDUTY = ACKNOWLEDGER


def holder(events: Sequence[Event]) -> str:
    """Who has an incident, according to its events; empty: nobody."""
    for event in reversed(events):
        match event.kind:
            case "incident.taken":
                return str(event.payload["by"])
            case "incident.released":
                return ""
            case "alert.acknowledged":
                return PAGERDUTY
    return ""


async def take(database: Database, incident_id: IncidentId, by: str, operator: str, reason: str = "") -> None:
    """Record that somebody has taken an incident, replacing whoever had it.

    Args:
        by: Who has it from now on.
        operator: Who makes the change.

    Raises:
        UnknownIncident: There is no incident with this id.
        NotPossible: The incident is over.
    """
    await _hand_over(database, incident_id, "incident.taken", by, operator, reason)


async def release(database: Database, incident_id: IncidentId, operator: str, reason: str = "") -> None:
    """Record that nobody has an incident any more.

    Raises:
        UnknownIncident: There is no incident with this id.
    """
    await _hand_over(database, incident_id, "incident.released", "", operator, reason)


async def _hand_over(
    database: Database, incident_id: IncidentId, kind: EventKind, to: str, operator: str, reason: str
) -> None:
    async with database.write() as unit:
        incident = await unit.incidents.get(incident_id)
        events = await unit.ledger.of_incident(incident_id)
        before = incident.taken_by
        if before == to:
            return
        if to and incident.status in ("resolved", "closed"):
            raise NotPossible(f"incident {incident_id!r} is {incident.status}; it can no longer be taken")
        # A simulated clock is not read here; it has not moved since the last event.
        now = events[-1].occurred_at if incident.clock == "simulated" and events else datetime.now(UTC)
        await unit.incidents.update(incident.updated({"taken_by": to}))
        times = sum(event.kind == kind for event in events)
        await unit.ledger.append(
            NewEvent(
                key=f"{incident_id}/{kind}/{times + 1}",
                incident_id=incident_id,
                kind=kind,
                actor=operator,
                clock=incident.clock,
                occurred_at=now,
                payload={"by": to or before, "before": before, "reason": reason},
            )
        )
