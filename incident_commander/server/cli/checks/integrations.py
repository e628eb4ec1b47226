"""Checks Slack, the issue tracker, PagerDuty, single sign-on and the heartbeat for `doctor`, if they are configured."""

import asyncio
from urllib.parse import urlsplit

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.oncall.channels.slack import BadSlack, SlackRefused
from incident_commander.oncall.channels.trackers import TrackerError, create_issue_tracker
from incident_commander.server.connections import create_slack_client

_TEST_MESSAGE = "This is a test of Incident Commander's connection to Slack. You do not need to do anything."


def check_integrations(settings: Settings, *, deliver: bool = False) -> tuple[HealthRow, ...]:
    """Test each integration with read-only requests. Invalid settings produce no row, because `up` rejects them.

    Args:
        deliver: Whether to also post a test message to Slack.
    """

    async def asked() -> tuple[HealthRow | None, ...]:
        return await asyncio.gather(_slack(settings, deliver), _tracker(settings), _sign_on(settings))

    return tuple(filter(None, (*asyncio.run(asked()), _pagerduty_webhooks(settings), _heartbeat(settings))))


async def _slack(settings: Settings, deliver: bool) -> HealthRow | None:
    try:
        if (slack := create_slack_client(settings)) is None:
            return None
        if deliver:
            section = {"type": "plain_text", "text": _TEST_MESSAGE}
            await slack.post({"text": _TEST_MESSAGE, "blocks": [{"type": "section", "text": {**section}}]})
            row = HealthRow(name="slack", state="ok", detail="Slack accepted a test message.")
        elif (row := await slack.check()).unproven:
            row = row.updated({"detail": f"{row.detail} Post a test message with `doctor --deliver`."})
    except BadSlack:
        return None
    except SlackRefused as refusal:
        return HealthRow(name="slack", state="down", detail=format_as_sentence(str(refusal)))
    if settings.slack_signing_secret:
        return row
    detail = f"{row.detail} The buttons do not work until IC_SLACK_SIGNING_SECRET is set."
    return HealthRow(name="slack", state="degraded", detail=detail)


async def _tracker(settings: Settings) -> HealthRow | None:
    try:
        tracker = create_issue_tracker(settings)
        return await tracker.check() if tracker else None
    except BadSettings:
        return None
    except TrackerError as error:
        return HealthRow(name="issues", state="down", detail=format_as_sentence(str(error)))


async def _sign_on(settings: Settings) -> HealthRow | None:
    if not settings.oidc_issuer:
        return None
    from incident_commander.core.access.authenticator import Unauthenticated
    from incident_commander.core.access.oidc import OidcProvider

    try:
        await OidcProvider(settings).begin()
    except BadSettings:
        return None
    except Unauthenticated as error:
        return HealthRow(name="sign-on", state="down", detail=format_as_sentence(str(error)))
    return HealthRow.untested("sign-on", "The provider's configuration was read. Sign in once to test the client.")


def _pagerduty_webhooks(settings: Settings) -> HealthRow | None:
    if not settings.pagerduty_webhook_secrets:
        return None
    detail = "The signing secrets are set. Send a test event from the webhook subscription in PagerDuty."
    return HealthRow.untested("pagerduty", detail)


def _heartbeat(settings: Settings) -> HealthRow | None:
    if settings.heartbeat_url is None:
        return None
    host = urlsplit(settings.heartbeat_url.get_secret_value()).hostname
    detail = f"No heartbeat was sent to {host}, because it could make a stopped server look healthy. See /health."
    return HealthRow.untested("heartbeat", detail)
