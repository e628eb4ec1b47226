"""Requests new investigations of open incidents after something was connected."""

from collections.abc import Sequence

from incident_commander.core.base import IncidentId
from incident_commander.core.event import NewEvent
from incident_commander.core.store import Database

_INCIDENTS_PER_TRANSACTION = 200


async def request_investigations(database: Database, incidents: Sequence[IncidentId], key: str, reason: str) -> None:
    """Request an investigation of each incident, unless one was already requested with this key."""
    for start in range(0, len(incidents), _INCIDENTS_PER_TRANSACTION):
        async with database.write() as unit:
            for incident_id in incidents[start : start + _INCIDENTS_PER_TRANSACTION]:
                event = NewEvent(
                    key=f"{incident_id}/investigation.requested/{key}",
                    incident_id=incident_id,
                    kind="investigation.requested",
                    actor="response",
                    clock="wall",
                    occurred_at=database.now(),
                    payload={"reason": reason},
                )
                await unit.ledger.append_once(event)
