"""Ends the alerts that are still firing when Alertmanager says that their whole group is resolved.

Alertmanager leaves silenced and inhibited alerts out of its messages, so it never resolves them. Their problem may
continue, so they end as `expired`, which is no evidence of a recovery.
"""

from collections.abc import Sequence

from incident_commander.core.store import StoredAlert

from ..grouping.placement import AlertOutcome, AlertPlacement
from ..grouping.regrouping import split_left_over
from ..intake import Intake
from ..parsing.bad_alert import ResolvedGroup

_REASON = "The sender resolved this alert's group without listing the alert. It may be silenced or inhibited there."


async def expire_rest_of_group(intake: Intake, group: ResolvedGroup, listed: Sequence[AlertOutcome]) -> None:
    """Expire a group's firing alerts. Call this after the alerts that the message lists have been stored."""
    async with intake.transaction() as (unit, live):
        firing = list(await unit.alerts.firing_like(group.key))
        # Version 0.6 did not index alerts by their group.
        for incident_id in {outcome.incident_id for outcome in listed if outcome.incident_id}:
            firing += await unit.alerts.firing_of(incident_id)
        left_out = {
            (stored.incident_id, stored.alert.fingerprint): stored
            for stored in firing
            if stored.alert.likeness == group.key and stored.alert.starts_at <= group.ended_at
        }
        placement = AlertPlacement(unit, live)
        for stored in left_out.values():
            ended = StoredAlert(stored.alert.updated({"ends_at": live.now}), stored.incident_id, stored.doors)
            await placement.end(ended, _REASON, "never_resolved")
        await split_left_over(unit, live, {incident_id for incident_id, _ in left_out if incident_id})
