"""Collects the services that the HTTP API needs."""

from collections.abc import Sequence
from functools import partial

from incident_commander.alerts import Sns, SnsOverHttps, SnsTrust, hash_routing_key
from incident_commander.alerts.sources import AlertEndpoint, any_sender
from incident_commander.alerts.sources.plugins import build_plugin_endpoints
from incident_commander.alerts.webhooks.examples import load_custom_senders
from incident_commander.core.access import Authenticator
from incident_commander.core.access.slack_signature import SlackSignatures
from incident_commander.core.settings import Settings
from incident_commander.incidents.people.assistance import Assistance
from incident_commander.incidents.people.pagerduty import PagerDutyWebhooks
from incident_commander.incidents.people.permission import Permission
from incident_commander.oncall.channels.pagerduty import fetch_pagerduty_alert_keys
from incident_commander.web.api import ApiServices, LostAlerts, SlackApp
from incident_commander.web.views.operations import Operations

from ..configuration_file.parts.part import ConfiguredInstallation
from ..configuration_file.service import ConfigurationFile
from .environments import AllEnvironments
from .foundation import Foundation
from .people import SlackServices
from .response import Response


def collect_api_services(
    base: Foundation,
    environments: AllEnvironments,
    response: Response,
    operations: Operations,
    access: Authenticator,
    permission: Permission,
    lost_alerts: LostAlerts,
    slack: SlackServices,
    sns: Sns | None,
) -> ApiServices:
    """Return the services of the API. If `sns` is None, the real Amazon SNS is used."""
    settings = base.settings
    plugins = build_plugin_endpoints(settings)
    return ApiServices(
        response.intake,
        operations.database,
        operations,
        access,
        sns=SnsTrust(SnsOverHttps() if sns is None else sns, settings.sns_topics),
        plugin_endpoints=plugins,
        incomplete_paths=_incomplete_paths(settings, plugins),
        senders=load_custom_senders(settings.alert_senders),
        pagerduty_integrations=frozenset(
            hash_routing_key(key.get_secret_value()) for key in settings.pagerduty_routing_keys
        ),
        pagerduty_webhooks=_pagerduty_webhooks(settings, operations),
        slack=_slack_app(settings, slack),
        manual=operations.manual,
        lost_alerts=lost_alerts,
        permission=permission,
        overrides=operations.overrides,
        notifications=operations.notifications,
        assistance=Assistance(response.stages, environments.connect, environments.connections.environment.policy),
        configuration=_build_configuration(base, operations),
        leads=lambda: base.leadership.leads,
    )


def _build_configuration(base: Foundation, operations: Operations) -> ConfigurationFile:
    async def refresh() -> None:
        await operations.notifications.load_saved_routes()
        await operations.personal_channels.load()
        await operations.setup.connections.reload()

    installation = ConfiguredInstallation(base.database, base.settings, operations.notifications, base.ladder)
    return ConfigurationFile(installation, operations.setup.sections, refresh)


def _incomplete_paths(settings: Settings, plugins: Sequence[AlertEndpoint]) -> frozenset[str]:
    endpoints = {"alert_senders": (any_sender.ENDPOINT,), "plugin_options": plugins}
    return frozenset(endpoint.path for name in endpoints if settings.switched_off(name) for endpoint in endpoints[name])


def _slack_app(settings: Settings, slack: SlackServices) -> SlackApp | None:
    if not settings.slack_signing_secret:
        return None
    signatures = SlackSignatures(settings.slack_signing_secret)
    return SlackApp(signatures, slack.client, frozenset(settings.slack_approvers), slack.threads)


def _pagerduty_webhooks(settings: Settings, operations: Operations) -> PagerDutyWebhooks | None:
    if not settings.pagerduty_webhook_secrets:
        return None
    keys = partial(fetch_pagerduty_alert_keys, settings.pagerduty_api_url, settings.pagerduty_api_token)
    return PagerDutyWebhooks(
        operations.database,
        operations.manual,
        settings.pagerduty_webhook_secrets,
        keys,
        operations.notifications.routing,
    )
