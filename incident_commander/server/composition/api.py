"""Collects the services that the HTTP API needs."""

from functools import partial

from incident_commander.alerts import Sns, SnsOverHttps, SnsTrust, hash_routing_key
from incident_commander.alerts.sources import any_sender
from incident_commander.alerts.sources.plugins import build_plugin_endpoints
from incident_commander.alerts.webhooks.sender_file import Sender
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
from .loading import LoadedSections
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
    senders, incomplete_paths = list[Sender](), set[str]()
    assistance = Assistance(response.stages, environments.connect, environments.connections.environment.policy)

    def use_sections(loaded: LoadedSections) -> None:
        senders[:] = loaded.senders
        assistance.policy = loaded.environment.policy
        if "senders" in environments.connections.section_problems or loaded.settings.switched_off("alert_senders"):
            incomplete_paths.add(any_sender.ENDPOINT.path)
        else:
            incomplete_paths.discard(any_sender.ENDPOINT.path)

    if settings.switched_off("plugin_options"):
        incomplete_paths.update(endpoint.path for endpoint in plugins)
    environments.reloader.follow(use_sections)
    return ApiServices(
        response.intake,
        operations.database,
        operations,
        access,
        sns=SnsTrust(SnsOverHttps() if sns is None else sns, settings.sns_topics),
        plugin_endpoints=plugins,
        incomplete_paths=incomplete_paths,
        senders=senders,
        pagerduty_integrations=frozenset(
            hash_routing_key(key.get_secret_value()) for key in settings.pagerduty_routing_keys
        ),
        pagerduty_webhooks=_pagerduty_webhooks(settings, operations),
        slack=_slack_app(settings, slack),
        manual=operations.manual,
        known_senders=operations.setup.senders,
        lost_alerts=lost_alerts,
        permission=permission,
        overrides=operations.overrides,
        notifications=operations.notifications,
        assistance=assistance,
        configuration=_build_configuration(base, operations),
        leads=lambda: base.leadership.leads,
    )


def _build_configuration(base: Foundation, operations: Operations) -> ConfigurationFile:
    async def refresh() -> None:
        await operations.notifications.load_saved_routes()
        await operations.personal_channels.load()
        await operations.setup.connections.reload()

    installation = ConfiguredInstallation(base.database, base.settings, operations.notifications, base.ladder)
    base.parts.follow(lambda: setattr(installation, "settings", base.parts.variables))
    return ConfigurationFile(installation, operations.setup.sections, refresh)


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
