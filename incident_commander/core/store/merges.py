"""Finds out from the ledger which incidents have been merged into others."""

from collections.abc import Collection

from ..base import IncidentId
from ..reason_codes import read_coded_reason
from . import Unit


async def find_successors(unit: Unit, incident_ids: Collection[IncidentId]) -> dict[IncidentId, IncidentId]:
    """Return the merged ones among a few hundred incidents, each with the incident that received its alerts."""
    successors = {}
    for change in await unit.ledger.newest_of_each(incident_ids, "incident.status_changed"):
        if successor := read_coded_reason(change.kind, change.payload).successor:
            successors[change.incident_id] = IncidentId(successor)
    return successors
