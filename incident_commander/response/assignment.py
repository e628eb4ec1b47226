"""Records who has acknowledged an incident.

An acknowledgement stops the escalation of the alerts that the person saw.
"""

from collections.abc import Sequence

from ..domain.base import IncidentId, JsonObject
from ..domain.event import PAGER, Event, EventKind, NewEvent
from ..domain.reason_codes import CodedReason
from ..paging.silences import moment
from ..store import Database
from .manual import NotPossible

_CHANGES: tuple[EventKind, ...] = ("alert.grouped", "alert.resent", "incident.edited", "incident.status_changed")
"""The kinds of events that count as a change to an incident.

If such an event has occurred since a person acknowledged the incident, that person's next acknowledgement is recorded
separately.
"""


async def take(
    database: Database,
    incident_id: IncidentId,
    by: str,
    operator: str,
    reason: str = "",
    *,
    seen: int | None = None,
    via_pagerduty: bool = False,
) -> None:
    """Record that a person has acknowledged an incident, replacing the previous assignee.

    Args:
        by: The new assignee.
        operator: The person who makes the change.
        seen: The sequence number of the newest ledger event when the person viewed the incident. If None, the current
            newest event is assumed.

    Raises:
        UnknownIncident: There is no incident with this id.
        NotPossible: The incident has ended.
    """
    await _hand_over(database, incident_id, "incident.taken", by, operator, reason, seen, via_pagerduty=via_pagerduty)


async def release(
    database: Database, incident_id: IncidentId, operator: str, reason: str = "", *, via_pagerduty: bool = False
) -> None:
    """Record that an incident is unassigned.

    Raises:
        UnknownIncident: There is no incident with this id.
    """
    await _hand_over(database, incident_id, "incident.released", "", operator, reason, via_pagerduty=via_pagerduty)


async def _hand_over(
    database: Database,
    incident_id: IncidentId,
    kind: EventKind,
    to: str,
    operator: str,
    reason: str,
    seen: int | None = None,
    *,
    via_pagerduty: bool,
) -> None:
    async with database.write(urgent=True) as unit:
        incident = await unit.incidents.get(incident_id)
        events = await unit.ledger.of_incident(incident_id)
        before = incident.taken_by
        if before == to and (not to or incident.ended_at is not None or _is_all_seen(events)):
            return
        if to and incident.status in ("resolved", "closed"):
            raise NotPossible(f"incident {incident_id!r} is {incident.status}, so it cannot be acknowledged")
        # A simulated clock is not read here; it has not moved since the last event.
        now = events[-1].occurred_at if incident.clock == "simulated" and events else database.now()
        await unit.incidents.update(incident.updated({"taken_by": to}))
        payload: JsonObject = {"by": to or before, "before": before, "reason": reason}
        payload |= CodedReason(via_pagerduty=via_pagerduty).fields()
        if seen is not None:
            payload["seen"] = seen
        silences = [each for each in (await moment(unit, database.now())).silences if each.applies_to(incident)]
        if to and silences:
            payload["silences"] = [each.model_dump(mode="json") for each in silences]
        times = sum(event.kind == kind for event in events)
        await unit.ledger.append(
            NewEvent(
                key=f"{incident_id}/{kind}/{times + 1}",
                incident_id=incident_id,
                kind=kind,
                actor=operator,
                clock=incident.clock,
                occurred_at=now,
                payload=payload,
            )
        )


def _is_all_seen(events: Sequence[Event]) -> bool:
    """Return whether the person who last acknowledged the incident has seen all of its changes."""
    taken = [each for each in events if each.kind == "incident.taken" and each.actor != PAGER]
    seen = taken[-1].payload.get("seen", taken[-1].sequence) if taken else 0
    return isinstance(seen, int) and not any(each.kind in _CHANGES and each.sequence > seen for each in events)
