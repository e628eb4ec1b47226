"""Ends the alerts that are still firing when Alertmanager says that their whole group is resolved.

Alertmanager leaves silenced and inhibited alerts out of its messages, so it never resolves them. Their problem may
continue, so they end as `expired`, which is no evidence of a recovery.

A `groupKey` is only a route and some labels, so Alertmanagers with the same configuration send the same keys. A message
therefore ends only the alerts that share their Alertmanager's address, their incident and their environment with the
alerts that it lists.
"""

from collections.abc import Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.store import StoredAlert

from ..grouping.outcome import AlertOutcome
from ..grouping.placement import AlertPlacement
from ..grouping.regrouping import split_left_over
from ..intake import Intake
from ..naming.identity import identify_from_labels
from ..parsing.bad_alert import ResolvedGroup

_REASON = "The sender resolved this alert's group without listing the alert. It may be silenced or inhibited there."


async def expire_rest_of_group(intake: Intake, group: ResolvedGroup, listed: Sequence[AlertOutcome]) -> None:
    """Expire a group's firing alerts. Call this after the alerts that the message lists have been stored."""
    async with intake.transaction() as (unit, live):
        firing: list[StoredAlert] = []
        for incident_id in {outcome.incident_id for outcome in listed if outcome.incident_id}:
            firing += await unit.alerts.firing_of(incident_id)
        left_out = [stored for stored in firing if _is_ended_by(stored.alert, group)]
        placement = AlertPlacement(unit, live)
        for stored in left_out:
            ended = StoredAlert(stored.alert.updated({"ends_at": live.now}), stored.incident_id, stored.doors)
            await placement.end(ended, _REASON, "never_resolved")
        await split_left_over(unit, live, {stored.incident_id for stored in left_out if stored.incident_id})


def _is_ended_by(alert: Alert, group: ResolvedGroup) -> bool:
    scope = frozenset(identify_from_labels(alert.as_sent.labels).scope.items())
    return alert.likeness == group.key and scope in group.scopes and alert.starts_at <= group.ended_at
