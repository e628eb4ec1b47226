"""Reports the Opsgenie objects that have no counterpart in an import."""

from collections.abc import Iterator

from incident_commander.oncall.importing.model import ImportFinding

from ..missing import build_email_finding, build_webhook_finding
from . import shapes
from .fetching import OpsgenieAccount


def list_opsgenie_omissions(account: OpsgenieAccount) -> Iterator[ImportFinding]:
    """Yield a finding for each integration, policy, maintenance period and forwarding rule that is in effect."""
    yield from (_integration(each, account) for each in account.integrations if each.enabled)
    for name in sorted(each.name for each in account.policies if each.enabled):
        yield ImportFinding(
            kind="rule",
            subject=name,
            problem="This policy was not imported, so it no longer changes, delays, suppresses or closes alerts.",
            advice="Make the change in the sender, or add a route or a mute with the same conditions.",
        )
    for period in account.maintenance:
        if period.status not in ("past", "cancelled"):
            yield ImportFinding(
                kind="rule",
                subject=period.description or f"Maintenance {period.id}",
                problem="This maintenance period was not imported, so alerts page people during it.",
                advice="Add a silence for the same period.",
            )
    if account.forwardings:
        yield ImportFinding(
            kind="account",
            subject="Forwarding rules",
            problem="Forwarding rules became overrides in schedules, which last 90 days if the rule has no end. "
            "A step that names a person directly still pages that person.",
            advice="Check the routes that name people who are away.",
        )


def _integration(integration: shapes.OpsgenieIntegration, account: OpsgenieAccount) -> ImportFinding:
    if integration.type == "Email":
        return build_email_finding(integration.name)
    if integration.type == "Webhook":
        return build_webhook_finding(integration.name)
    team = account.teams.get(integration.team_id)
    return ImportFinding(
        kind="rule",
        subject=integration.name,
        problem=f"Alerts from this integration must identify {f'the team {team.name}' if team else 'their team'}.",
        advice="Integrations, with their keys, filters and templates, were not imported. Point each sender at Incident "
        "Commander, and name its key TEAM/SENDER in IC_ALERT_SECRETS, or send a team label.",
    )
