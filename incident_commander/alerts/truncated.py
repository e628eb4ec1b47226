"""Records on an incident's timeline that a sender left alerts out of a notification."""

from collections.abc import Collection
from datetime import UTC, datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.event import NewEvent
from incident_commander.core.store import Database


async def record_truncated(database: Database, incidents: Collection[IncidentId], count: int) -> str:
    """Record on each incident's timeline that `count` alerts were omitted, and return the recorded text.

    The same count is recorded only once per incident.
    """
    said = (
        f"the sender left {count} more alerts out of this notification; unset `max_alerts` in Alertmanager to get all"
    )
    async with database.write() as unit:
        for incident_id in sorted(incidents):
            incident = await unit.incidents.get(incident_id)
            await unit.ledger.append(
                NewEvent(
                    key=f"{incident_id}/alerts.truncated/{count}",
                    incident_id=incident_id,
                    kind="alerts.truncated",
                    actor="ingest",
                    clock=incident.clock,
                    occurred_at=datetime.now(UTC) if incident.clock == "wall" else incident.opened_at,
                    payload={"count": count, "reason": said},
                )
            )
    return said
