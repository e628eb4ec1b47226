"""Reopens an incident for a person. If the incident was merged into another one, that undoes the merge."""

from incident_commander.alerts import Intake
from incident_commander.alerts.grouping.regrouping import find_merged_alerts, undo_merge
from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.oncall.decisions.entitlement import Entitlement

from .manual import ManualControl


async def reopen_incident(
    manual: ManualControl, intake: Intake, entitlement: Entitlement, incident_id: IncidentId, by: str, reason: str
) -> tuple[Incident, bool]:
    """Reopen an incident, and return it together with whether a merge was undone.

    Raises:
        OtherTeam: Undoing the merge would move alerts that the person's role does not cover.
        CannotRegroup: The merge cannot be undone.
        NotPossible: The incident cannot be reopened.
    """
    async with entitlement.database.read() as unit:
        holder_id, fingerprints = await find_merged_alerts(unit, incident_id)
    if holder_id == incident_id:
        return await manual.reopen(incident_id, by, reason), False
    await entitlement.to_move(holder_id, *fingerprints)
    return await undo_merge(entitlement.database, await intake.live_context(), incident_id, by, reason), True
