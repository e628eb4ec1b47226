"""Reads an emulated account in this process, as an investigation does, without a server."""

from contextlib import asynccontextmanager

from incident_commander.alerts.naming.aws_resources import apply_resource_names
from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.sources.eventbridge import parse_eventbridge
from incident_commander.core.base import get_utc_now
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.platforms.aws.sources import add_aws_sources
from incident_commander.platforms.aws.telemetry import AwsAt, create_aws_sources
from incident_commander.telemetry.sources import Sources


def credentials_of(account):
    return {
        "AWS_ENDPOINT_URL": account.url,
        "AWS_ACCESS_KEY_ID": account.key,
        "AWS_SECRET_ACCESS_KEY": "made-up",
        "AWS_DEFAULT_REGION": account.region,
        "NO_PROXY": "127.0.0.1",
    }


def use_credentials_of(account, monkeypatch):
    for name, value in credentials_of(account).items():
        monkeypatch.setenv(name, value)


def accepted(events, now):
    """Parse the events, except those of a kind that the server refuses."""
    for event in events:
        try:
            yield parse_eventbridge(event, now)
        except BadAlert as error:
            if error.field != "detail-type":
                raise


class Received:
    """The changes that EventBridge has delivered."""

    def __init__(self, events):
        reported = (each for parsed in accepted(events, get_utc_now()) for each in parsed.changes)
        self._changes = [each.change.updated({"account": each.account}) for each in reported]

    async def changes(self, window):
        return tuple(each for each in self._changes if window.start <= each.at < window.end)


@asynccontextmanager
async def connected(account, monkeypatch):
    """The sources of an installation that knows only the account's region."""
    use_credentials_of(account, monkeypatch)
    sources = Sources(changes=(Received(account.due_events()),))
    sources = add_aws_sources(sources, create_aws_sources(AwsAt(regions=(account.region,))))
    try:
        yield sources
    finally:
        await sources.close()


async def observed(account, sources):
    """Return the observations for the account's firing alarms, and when each service began to alert."""
    now = get_utc_now()
    latest = {alert.name: alert for parsed in accepted(account.due_events(), now) for alert in parsed.alerts}
    alerts = sorted((each for each in latest.values() if each.status == "firing"), key=lambda each: each.starts_at)
    seen, _ = await collect_telemetry(sources.live(DenyAll()), alerts[0].starts_at, now, alerts)
    return seen, {each.service: each.starts_at for each in reversed(apply_resource_names(alerts, seen.topology))}


async def diagnosed(account, monkeypatch):
    """Return the observations and the diagnosis."""
    async with connected(account, monkeypatch) as sources:
        seen, alerting = await observed(account, sources)
    return seen, diagnose_from_telemetry(seen, alerting).diagnosis
