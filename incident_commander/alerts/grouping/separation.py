"""Remembers the incidents whose alerts a person has separated, so that no automatic merge joins them again."""

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, PresenceMarker

_SEPARATED = KeyFamily("separated/{}", PresenceMarker)


async def record_separation(unit: Unit, *incident_ids: IncidentId) -> None:
    """Record that a person has separated the alerts of these incidents from those of another one."""
    for incident_id in incident_ids:
        await unit.values.put(_SEPARATED.of(incident_id), PresenceMarker())


async def is_separated(unit: Unit, incident_id: IncidentId) -> bool:
    """Return whether a person has separated an incident's alerts from those of another one."""
    return await unit.values.has(_SEPARATED.of(incident_id))
