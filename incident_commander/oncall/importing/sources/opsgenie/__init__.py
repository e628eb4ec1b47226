"""Imports an organisation from Opsgenie's REST API, which https://github.com/opsgenie/opsgenie-oas describes."""

from datetime import datetime

from incident_commander.oncall.importing.client import Client
from incident_commander.oncall.importing.model import Finding, Organisation, Team

from ..source import COMPARED_PERIOD, Progress, ReportProgress, Source
from .escalations import escalations_of
from .fetching import fetch_account
from .heartbeats import heartbeats_of
from .people import people_of
from .rules import rules_of
from .schedules import schedules_of
from .unconverted import unconverted


async def _read(client: Client, now: datetime, report: ReportProgress) -> Organisation:
    findings: list[Finding] = []
    account = await fetch_account(client, now, report, findings)
    organisation = Organisation(
        tool=SOURCE.title,
        compared_from=now,
        compared_until=now + COMPARED_PERIOD,
        people=people_of(account, findings),
        teams=tuple(Team(id=each.id, name=each.name, members=each.member_ids) for each in account.teams.values()),
        schedules=schedules_of(account, now, findings),
        escalations=escalations_of(account, findings),
        rules=rules_of(account, findings),
        heartbeats=heartbeats_of(account, findings),
        findings=tuple(dict.fromkeys((*findings, *unconverted(account)))),
    )
    report(Progress("Finished reading", 1.0))
    return organisation


SOURCE = Source(
    name="opsgenie",
    title="Opsgenie",
    regions={"US": "https://api.opsgenie.com", "EU": "https://api.eu.opsgenie.com"},
    key_advice="In Opsgenie, open Settings > API key management, and add a key with Read and Configuration access.",
    headers=lambda key: {"Authorization": f"GenieKey {key}"},
    read=_read,
)
