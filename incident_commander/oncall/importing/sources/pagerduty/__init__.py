"""Imports an organisation from PagerDuty's REST API, which https://github.com/PagerDuty/api-schema describes."""

import asyncio
from datetime import datetime

from incident_commander.oncall.importing.client import Client
from incident_commander.oncall.importing.model import ImportFinding, Organisation

from ..pagination import ImportStage
from ..recent_alerts import READING_ALERTS, read_alert_history
from ..source import COMPARED_PERIOD, ImportProgress, ImportSource, ReportProgress
lazy from .escalations import convert_escalation_policies
lazy from .fetching import PagerDutyFetcher
lazy from .people import convert_pagerduty_teams, convert_pagerduty_users
lazy from .recent_alerts import read_pagerduty_alerts
lazy from .rules import convert_pagerduty_rules
lazy from .schedules import convert_pagerduty_schedules
lazy from .unconverted import list_pagerduty_omissions


async def _read(client: Client, now: datetime, report: ReportProgress) -> Organisation:
    findings: list[ImportFinding] = []
    account = await PagerDutyFetcher(client, now, findings).fetch(report)
    rules = convert_pagerduty_rules(account, findings)
    stage = ImportStage(report, READING_ALERTS, 1.0, 1.0)
    history = await read_alert_history(read_pagerduty_alerts(client, account, now, stage))
    organisation = Organisation(
        tool=SOURCE.title,
        compared_from=now,
        compared_until=now + COMPARED_PERIOD,
        people=convert_pagerduty_users(account, findings),
        teams=convert_pagerduty_teams(account),
        schedules=await asyncio.to_thread(convert_pagerduty_schedules, account, now, findings),
        escalations=convert_escalation_policies(account, rules, findings),
        rules=rules,
        history=history,
        findings=tuple(dict.fromkeys((*findings, *list_pagerduty_omissions(account)))),
    )
    report(ImportProgress("Finished reading", 1.0))
    return organisation


SOURCE = ImportSource(
    name="pagerduty",
    title="PagerDuty",
    regions={"US": "https://api.pagerduty.com", "EU": "https://api.eu.pagerduty.com"},
    key_advice="In PagerDuty, open Integrations > API Access Keys, and create a read-only key.",
    headers=lambda key: {"Authorization": f"Token token={key}", "Accept": "application/vnd.pagerduty+json;version=2"},
    read=_read,
)
