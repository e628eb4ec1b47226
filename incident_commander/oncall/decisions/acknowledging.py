"""Queues an acknowledgement for PagerDuty when someone acknowledges an incident that was triggered there."""

from collections.abc import Collection, Sequence
from datetime import UTC, datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.event import EventKind
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import Delivery, Notification, NotifiedState
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import reopens_incident
from incident_commander.core.store import Database, Unit

from .updates import ENDED

MAX_EVENTS = 100
_KINDS: tuple[EventKind, ...] = (
    "incident.taken",
    "incident.released",
    "incident.handed_over",
    "incident.status_changed",
)


async def queue_acknowledgement(database: Database, incident_id: IncidentId, pagers: Collection[str]) -> bool:
    """Queue one message per acknowledgement of an incident. Return whether this call queued a message.

    Args:
        pagers: The names of the channels that accept acknowledgements, and whose pages have been acknowledged.
    """
    async with database.read() as unit:
        if await _due(unit, incident_id, pagers) is None:
            return False
    async with database.write_pages(urgent=False) as unit:
        if due := await _due(unit, incident_id, pagers):
            notification, known = due
            await unit.outbox.add(notification)
            await unit.outbox.remember(incident_id, known)
    return due is not None


def build_acknowledgement_message(
    incident: Incident, subject: str, line: str, channels: Sequence[str], now: datetime
) -> Notification:
    """Return a message that only tells paging services to stop paging."""
    return Notification(
        incident_id=incident.id,
        audience="on_call",
        severity=incident.severity,
        urgent=True,
        acknowledging=True,
        subject=subject,
        body=line,
        line=line,
        created_at=now,
        deliveries=tuple(Delivery(channel=name, next_at=now) for name in channels),
    )


async def _due(
    unit: Unit, incident_id: IncidentId, pagers: Collection[str]
) -> tuple[Notification, NotifiedState] | None:
    incident = await unit.incidents.get(incident_id)
    known = await unit.outbox.known(incident_id) if incident.ended_at is None else None
    if known is None or known.phase in ENDED:
        return None
    # An incident that comes back must page again, even if somebody had taken it before.
    events = await unit.ledger.newest_of(incident_id, _KINDS, MAX_EVENTS)
    last = next((event for event in events if event.kind != "incident.status_changed" or reopens_incident(event)), None)
    if last is None or last.kind != "incident.taken" or last.sequence <= known.acknowledged:
        return None
    channels = [name for name in known.channels if name in pagers]
    if not channels or (len(channels) == 1 and read_coded_reason(last.kind, last.payload).via_pagerduty):
        return None
    line = f"Acknowledged by {incident.taken_by or last.payload['by']}."
    notification = build_acknowledgement_message(
        incident, "Acknowledgement for PagerDuty", line, channels, datetime.now(UTC)
    )
    return notification, known.updated({"acknowledged": last.sequence})
