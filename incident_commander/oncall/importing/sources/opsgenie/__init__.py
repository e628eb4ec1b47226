"""Imports an organisation from Opsgenie's REST API, which https://github.com/opsgenie/opsgenie-oas describes."""

from datetime import datetime

from incident_commander.oncall.importing.client import Client
from incident_commander.oncall.importing.model import ImportedTeam, ImportFinding, Organisation

from ..pagination import ImportStage
from ..recent_alerts import READING_ALERTS, read_alert_history
from ..source import COMPARED_PERIOD, ImportProgress, ImportSource, ReportProgress
lazy from .escalations import convert_opsgenie_escalations
lazy from .fetching import OpsgenieFetcher
lazy from .heartbeats import convert_opsgenie_heartbeats
lazy from .people import convert_opsgenie_users
lazy from .recent_alerts import read_opsgenie_alerts
lazy from .rules import convert_opsgenie_rules
lazy from .schedules import convert_opsgenie_schedules
lazy from .unconverted import list_opsgenie_omissions


async def _read(client: Client, now: datetime, report: ReportProgress) -> Organisation:
    findings: list[ImportFinding] = []
    account = await OpsgenieFetcher(client, now, findings).fetch(report)
    stage = ImportStage(report, READING_ALERTS, 1.0, 1.0)
    history = await read_alert_history(read_opsgenie_alerts(client, now, stage))
    organisation = Organisation(
        tool=SOURCE.title,
        compared_from=now,
        compared_until=now + COMPARED_PERIOD,
        people=convert_opsgenie_users(account, findings),
        teams=tuple(
            ImportedTeam(id=each.id, name=each.name, members=each.member_ids) for each in account.teams.values()
        ),
        schedules=convert_opsgenie_schedules(account, now, findings),
        escalations=convert_opsgenie_escalations(account, findings),
        rules=convert_opsgenie_rules(account, findings),
        heartbeats=convert_opsgenie_heartbeats(account, findings),
        history=history,
        findings=tuple(dict.fromkeys((*findings, *list_opsgenie_omissions(account)))),
    )
    report(ImportProgress("Finished reading", 1.0))
    return organisation


SOURCE = ImportSource(
    name="opsgenie",
    title="Opsgenie",
    regions={"US": "https://api.opsgenie.com", "EU": "https://api.eu.opsgenie.com"},
    key_advice="In Opsgenie, open Settings > API key management, and add a key with Read and Configuration access.",
    headers=lambda key: {"Authorization": f"GenieKey {key}"},
    read=_read,
)
