"""Converts Opsgenie's heartbeats."""

from datetime import timedelta

from incident_commander.oncall.importing.model import HeartbeatToImport, ImportFinding

from .fetching import OpsgenieAccount
from .rules import SEVERITIES


def convert_opsgenie_heartbeats(
    account: OpsgenieAccount, findings: list[ImportFinding]
) -> tuple[HeartbeatToImport, ...]:
    """Return the heartbeats, and add a finding for each one that is disabled."""
    findings.extend(
        ImportFinding(
            kind="heartbeat",
            subject=each.name,
            problem="This heartbeat is disabled in Opsgenie.",
            advice="Leave it paused, or delete it if its job no longer runs.",
            affects_paging=False,
        )
        for each in account.heartbeats
        if not each.enabled
    )
    return tuple(
        HeartbeatToImport(
            name=each.name,
            interval=timedelta(**{each.interval_unit: each.interval}),
            description=each.description,
            message=each.alert_message,
            severity=SEVERITIES.get(each.alert_priority, "high"),
            tags=tuple(each.alert_tags),
            labels={"team": each.owner_team.title} if each.owner_team.title else {},
            is_enabled=each.enabled,
        )
        for each in account.heartbeats
    )
