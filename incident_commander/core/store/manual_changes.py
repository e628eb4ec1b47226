"""Provides helpers that check an incident's state and record a person's change in the ledger."""

import secrets
from datetime import UTC, datetime

from ..base import IncidentId, JsonObject
from ..event import INSTALLATION, EventKind, NewEvent
from ..incident import Incident
from ..reason_codes import CodedReason
from ..record import IncidentRecord
from . import Unit

_UNKNOWN_TO_0_6: tuple[EventKind, ...] = (
    "note.withdrawn", "role.set", "call.set", "action_item.set", "action_item.followed",
)  # fmt: skip


class NotPossible(Exception):
    """The incident's state does not allow this change. The message gives the state."""


class WrongIncidentState(NotPossible):
    """The change needs an open incident and this one has ended, or the other way round."""


async def require_real_incident(unit: Unit, incident_id: IncidentId) -> Incident:
    """Return an incident, checking that it is not part of a demo run. Raises UnknownIncident or NotPossible."""
    incident = await unit.incidents.get(incident_id)
    if incident.risk is not None:
        raise NotPossible(f"{incident_id!r} is the fix of a risk, not an incident; it can only be approved or denied")
    if not incident.traits.staffed:
        raise NotPossible(f"incident {incident_id!r} belongs to a demo run, which does not support this change")
    return incident


async def load_real_record(unit: Unit, incident_id: IncidentId) -> IncidentRecord:
    """Return a real incident with its events. Raises UnknownIncident or NotPossible."""
    return IncidentRecord(await require_real_incident(unit, incident_id), await unit.ledger.of_incident(incident_id))


async def load_record_with_follow_ups(unit: Unit, incident_id: IncidentId) -> IncidentRecord:
    """Return a real incident or the fix of a risk, with its events. Raises UnknownIncident or NotPossible."""
    incident = await unit.incidents.get(incident_id)
    if incident.risk is None:
        return await load_real_record(unit, incident_id)
    return IncidentRecord(incident, await unit.ledger.of_incident(incident_id))


async def require_open_real_incident(unit: Unit, incident_id: IncidentId) -> Incident:
    """Return an incident, checking that it is real and still open. Raises UnknownIncident or NotPossible."""
    incident = await require_real_incident(unit, incident_id)
    if incident.ended_at is not None:
        raise WrongIncidentState(f"incident {incident_id!r} ended at {incident.ended_at:%Y-%m-%d %H:%M:%S} UTC")
    return incident


async def record_manual_change(
    unit: Unit,
    incident_id: IncidentId,
    kind: EventKind,
    by: str,
    payload: JsonObject,
    *,
    simulated_at: datetime | None = None,
    key_suffix: str = "",
) -> None:
    """Record a person's change in the ledger. Its timestamp is now, or `simulated_at` for a demo incident.

    Raises NotPossible if a worker of version 0.6 is running, and could not read the event.
    """
    if kind in _UNKNOWN_TO_0_6 and await unit.has_earlier_worker("0.6"):
        raise NotPossible("a worker of version 0.6 is still running; try again when the upgrade has finished")
    event = NewEvent(
        key=f"{incident_id}/{kind}/{secrets.token_hex(8)}{key_suffix}",
        incident_id=incident_id,
        kind=kind,
        actor=by,
        clock="simulated" if simulated_at else "wall",
        occurred_at=simulated_at or datetime.now(UTC),
        payload=payload,
    )
    if unit.outbox.held:  # The database refuses writes, and `write_pages` keeps the queued events.
        unit.ledger.queue(event)
    else:
        await unit.ledger.append(event)


async def record_manual_reopening(
    unit: Unit, ended: Incident, by: str, reason: str, *, is_firing: bool, held_open: bool, via_pagerduty: bool = False
) -> Incident:
    """Reopen an incident for a person, and return it.

    Without a firing alert, nothing would page anybody, so it is acknowledged in that person's name. PagerDuty pages
    for the incidents that were reopened there.
    """
    is_theirs = not is_firing and not via_pagerduty
    reopened = ended.reopened(held_open=held_open).updated({"taken_by": by} if is_theirs else {})
    await unit.incidents.update(reopened)
    change: JsonObject = {"from": ended.status, "to": "open", "reason": reason}
    change |= CodedReason("reopened_by_person", via_pagerduty).fields()
    await record_manual_change(unit, ended.id, "incident.status_changed", by, change)
    if is_theirs:
        taken: JsonObject = {"by": by, "before": "", "reason": "reopened it, which pages nobody"}
        await record_manual_change(unit, ended.id, "incident.taken", by, taken | CodedReason().fields())
    return reopened


async def record_settings_change(unit: Unit, by: str, change: str) -> None:
    """Record in the ledger that a person changed the installation's settings. `change` says what they did."""
    await record_manual_change(unit, INSTALLATION, "settings.changed", by, {"change": change})
