"""Imports an organisation from PagerDuty's REST API, which https://github.com/PagerDuty/api-schema describes."""

from datetime import datetime

from incident_commander.oncall.importing.client import Client
from incident_commander.oncall.importing.model import Finding, Organisation

from ..source import COMPARED_PERIOD, Progress, ReportProgress, Source
from .escalations import escalations_of
from .fetching import fetch_account
from .people import people_of, teams_of
from .rules import rules_of
from .schedules import schedules_of
from .unconverted import unconverted


async def _read(client: Client, now: datetime, report: ReportProgress) -> Organisation:
    findings: list[Finding] = []
    account = await fetch_account(client, now, report, findings)
    rules = rules_of(account, findings)
    organisation = Organisation(
        tool=SOURCE.title,
        compared_from=now,
        compared_until=now + COMPARED_PERIOD,
        people=people_of(account, findings),
        teams=teams_of(account),
        schedules=schedules_of(account, now, findings),
        escalations=escalations_of(account, rules, findings),
        rules=rules,
        findings=tuple(dict.fromkeys((*findings, *unconverted(account)))),
    )
    report(Progress("Finished reading", 1.0))
    return organisation


SOURCE = Source(
    name="pagerduty",
    title="PagerDuty",
    regions={"US": "https://api.pagerduty.com", "EU": "https://api.eu.pagerduty.com"},
    key_advice="In PagerDuty, open Integrations > API Access Keys, and create a read-only key.",
    headers=lambda key: {"Authorization": f"Token token={key}", "Accept": "application/vnd.pagerduty+json;version=2"},
    read=_read,
)
