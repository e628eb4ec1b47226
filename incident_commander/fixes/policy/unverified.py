"""Keeps fixes from running automatically on a service that has a fix in place which did not pass its verification."""

from collections.abc import Collection
from datetime import datetime

from incident_commander.core.base import IncidentId, ServiceName, UtcDatetime
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

from .trust import TrustState

_UNVERIFIED = ValueKey("unverified-fixes", dict[ServiceName, tuple[IncidentId, UtcDatetime]])
"""The incident of each service's unverified fix, and the time of the verdict."""


async def mark_unverified(unit: Unit, services: Collection[ServiceName], incident_id: IncidentId, at: datetime) -> None:
    """Record that a fix of some services was left in place for a person to judge."""
    marked = await unit.values.get(_UNVERIFIED) or {}
    await unit.values.put(_UNVERIFIED, marked | dict.fromkeys(services, (incident_id, at)))


async def clear_unverified(unit: Unit, services: Collection[ServiceName], only_of: IncidentId | None = None) -> None:
    """Record that a later fix of some services has passed, or that the fix of the incident `only_of` was undone."""
    if marked := await unit.values.get(_UNVERIFIED):
        settled = {name for name in services if name in marked and only_of in (None, marked[name][0])}
        await unit.values.put(_UNVERIFIED, {name: fix for name, fix in marked.items() if name not in settled})


async def list_unverified_limits(unit: Unit) -> dict[ServiceName, TrustState]:
    """Return the highest trust level on each such service. A person lifts it by ending the incident afterwards."""
    limits = {}
    for service, (incident_id, at) in (await unit.values.get(_UNVERIFIED) or {}).items():
        incident = await unit.incidents.find(incident_id)
        if incident and (incident.ended_at is None or incident.ended_at <= at or incident.risk):
            reason = f"A fix of {service} from {incident_id} is still in place, and has not passed its verification."
            limits[service] = TrustState(level="approve", reason=reason)
    return limits
