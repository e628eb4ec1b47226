"""The services that the API's routes use."""

from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass, field

from incident_commander.alerts import Intake, SnsOverHttps, SnsTrust
from incident_commander.alerts.sources import AlertEndpoint
from incident_commander.alerts.webhooks.sender_file import Sender
from incident_commander.core.access import Authenticator
from incident_commander.core.access.slack_signature import SlackSignatures
from incident_commander.core.base import Digest
from incident_commander.core.configuration.applying import RemoteConfiguration
from incident_commander.core.store import Database
from incident_commander.incidents.people.assistance import Assistance
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.pagerduty import PagerDutyWebhooks
from incident_commander.incidents.people.permission import Permission
from incident_commander.oncall.channels import Slack
from incident_commander.oncall.duty.overrides import Overrides
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from ..setup.known_senders import KnownSenders
from ..views.incident.slack_threads import SlackThreads
from ..views.operations import Operations
from .alerts.lost_alerts import LostAlerts


@dataclass(frozen=True, slots=True)
class SlackApp:
    """The Slack app whose buttons answer approval requests.

    Attributes:
        slack: Sends the result to the user who pressed a button. If None, no result is sent.
        approvers: The IDs of the users who may act without a linked account.
        threads: Answers questions in threads. It is None if there is no bot token.
    """

    signatures: SlackSignatures
    slack: Slack | None = None
    approvers: frozenset[str] = frozenset()
    threads: SlackThreads | None = None


@dataclass(frozen=True, slots=True)
class ApiServices:
    """The services that the API routes depend on.

    Attributes:
        access: Authenticates operators for protected routes.
        permission: Checks rights. If None, rights are checked using `access` and the default settings.
        slack: The Slack app, or None if none is configured.
        manual: Backs the routes that investigate and close incidents. If None, these routes are omitted.
        pagerduty_integrations: The integrations that may use the PagerDuty endpoints. If empty, any integration may use
            them.
        pagerduty_webhooks: Handles PagerDuty's webhooks. It is None if no signing secret is set.
        lost_alerts: Notifies people if alerts are refused.
        leads: Whether this worker is the leader.
        assistance: Backs the MCP endpoint. If None, the endpoint is omitted.
        notifications: Backs test pages and acknowledgement links. If None, their routes are omitted.
        overrides: Backs the routes for on-call schedules. If None, these routes are omitted.
        senders: The installation's own senders. The server updates this and `incomplete_paths` in place.
        incomplete_paths: The alert endpoints whose sender file or plugin is broken. A request that they cannot
            read is answered with status 503, so that its sender retries.
        configuration: Backs the routes for the configuration file. If None, these routes are omitted.
        plugin_endpoints: The alert endpoints that plugins provide.
        known_senders: Has Setup's secret, and reports refused senders. If None, only the settings apply.
    """

    intake: Intake
    database: Database
    operations: Operations
    access: Authenticator
    pagerduty_integrations: frozenset[Digest] = frozenset()
    slack: SlackApp | None = None
    manual: ManualControl | None = None
    lost_alerts: LostAlerts = field(default_factory=LostAlerts)
    leads: Callable[[], bool] = lambda: False
    sns: SnsTrust = field(default_factory=lambda: SnsTrust(SnsOverHttps()))
    pagerduty_webhooks: PagerDutyWebhooks | None = None
    permission: Permission | None = None
    assistance: Assistance | None = None
    overrides: Overrides | None = None
    notifications: Notifications | None = None
    senders: Sequence[Sender] = ()
    incomplete_paths: Set[str] = frozenset()
    plugin_endpoints: tuple[AlertEndpoint, ...] = ()
    configuration: RemoteConfiguration | None = None
    known_senders: KnownSenders | None = None

    @property
    def routing(self) -> Routing:
        """The current routes, people and channels."""
        return self.notifications.routing if self.notifications else Routing(())
