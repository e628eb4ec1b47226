"""Lists the top-level tables of the configuration file, with the type of each."""

import pkgutil
from copy import copy
from functools import cache
from typing import Any, NamedTuple

from pydantic import BaseModel, ConfigDict, Field, SecretStr, StrictBool, TypeAdapter, create_model

from incident_commander.core.access.token import MIN_TOKEN_LENGTH
from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.configuration.saved_variables import UNSAVED_SETTINGS
from incident_commander.core.fixes.plan import ActionName, TrustLevel
from incident_commander.core.settings import AlertAccess, Settings


class CostEntry(Value):
    """A row of the cost file."""

    service: str = ""
    item: str
    low: float | str
    high: float | str = ""
    currency: str = ""
    source: str = ""


class AccountEntry(Value):
    """An account. Its password, sessions, tokens and push devices are not configuration."""

    roles: tuple[str, ...] = Field(default=(), description="Roles such as `viewer` or `approver:checkout`.")
    addresses: dict[str, SecretStr] = Field(
        default={}, description="The person's own number or address on each channel template."
    )
    revoked: StrictBool = Field(default=False, description="Whether the person's access is revoked.")


class AlertIntakeEntry(Value):
    """What Setup holds about who may send alerts."""

    secret: SecretStr | None = Field(
        default=None, min_length=MIN_TOKEN_LENGTH, description="The alert secret that Setup shows."
    )
    access: AlertAccess = Field(default="secret", description="What a sender without a secret can do.")


class TrialModeEntry(Value):
    """Trial mode, in which real alerts page nobody."""

    ends_at: UtcDatetime = Field(description="When paging resumes.")


def _build_settings_model() -> type[BaseModel]:
    """Return a model of the settings that can be saved. Unlike `Settings`, it does not read the environment."""
    fields: dict[str, Any] = {}
    for name in sorted(Settings.model_fields.keys() - UNSAVED_SETTINGS - {"notify_urls"}):
        field = copy(Settings.model_fields[name])
        field.validation_alias = None
        fields[name] = (field.annotation, field)
    return create_model("SettingsTable", __config__=ConfigDict(extra="forbid", allow_inf_nan=False), **fields)


SettingsTable = _build_settings_model()


class FileTable(NamedTuple):
    """A top-level table.

    Attributes:
        kind: Its type, or the place of its type in this package. The platforms' types load slowly.
        described_as: Its name in the descriptions of keys, if that differs.
        is_named: Whether it has a table of that type for each name.
    """

    description: str
    kind: Any
    described_as: str = ""
    is_named: bool = False


TABLES = {
    "settings": FileTable("The settings, by the names of their variables in lower case, without IC_.", SettingsTable),
    "channels": FileTable("The Apprise URL of each channel that gets every notification.", dict[str, SecretStr]),
    "channel_templates": FileTable(
        "Twilio, the mail server and other services, as Apprise URLs with {phone}, {email} or {id}.",
        dict[str, SecretStr],
    ),
    "accounts": FileTable("The accounts, by name.", AccountEntry, is_named=True),
    "alert_intake": FileTable("The alert secret of Setup, and who may send alerts without it.", AlertIntakeEntry),
    "routes": FileTable("People, schedules, teams and routes.", "oncall.routes.routing_file:RoutingFile"),
    "trial_mode": FileTable("Trial mode, in which real alerts page nobody.", TrialModeEntry),
    "heartbeats": FileTable(
        "The imported heartbeats, by name.", "alerts.opsgenie.imported_heartbeats:ImportedHeartbeat", is_named=True
    ),
    "integrations": FileTable(
        "The URLs that were imported from Grafana OnCall, by the integration's ID.",
        "alerts.grafana_oncall.integrations:Integration",
        is_named=True,
    ),
    "senders": FileTable("The sender files, by name.", "alerts.webhooks.sender_file:Sender", "sender", is_named=True),
    "policy": FileTable("Which fixes may run.", "fixes.policy.policy_file:FilePolicy"),
    "trust": FileTable("The trust level of each action in real incidents.", dict[ActionName, TrustLevel]),
    "hosts": FileTable("The Linux hosts.", "platforms.hosts.client.hosts_file:HostsFile"),
    "resources": FileTable("The AWS accounts and resources.", "platforms.aws.actions.resources_file:ResourcesFile"),
    "clusters": FileTable("The Kubernetes clusters.", "platforms.kubernetes.client.clusters_file:_File"),
    "topology": FileTable("Which service calls which.", "telemetry.topology_file:_Written"),
    "corrections": FileTable(
        "What admins have confirmed or corrected about the services.", "telemetry.topology_file:Statements", "topology"
    ),
    "risk_scans": FileTable("Whether each source is scanned for risks.", dict[str, StrictBool]),
    "repositories": FileTable("The repository of each service.", "telemetry.repositories.mapping:RepositoryEntries"),
    "mcp": FileTable("The MCP servers that a model may use.", "llm.investigation.mcp_tools.servers_file:_File"),
    "prometheus_queries": FileTable("Your Prometheus queries.", "telemetry.prometheus.queries:Queries", "prometheus"),
    "cloudwatch_metrics": FileTable(
        "Your CloudWatch metrics.", "platforms.aws.telemetry.metrics.readings:CloudWatchReadings", "cloudwatch"
    ),
    "datadog_metrics": FileTable("Your Datadog metrics.", "telemetry.datadog.readings:DatadogReadings", "datadog"),
    "status": FileTable("What the public status page shows.", "web.views.reports.status.file:StatusFile"),
    "costs": FileTable("What a minute of outage costs.", list[CostEntry]),
}
"""The tables in the order in which they are exported and validated. A table may depend on earlier ones."""


@cache
def load_table_type(name: str) -> Any:  # noqa: ANN401 - each table has another type
    """Return the type of a table, or of its entries if it has a table for each name."""
    kind = TABLES[name].kind
    return pkgutil.resolve_name(f"incident_commander.{kind}") if isinstance(kind, str) else kind


@cache
def load_table_adapter(name: str) -> TypeAdapter[Any]:
    """Return what validates a table."""
    kind = load_table_type(name)
    return TypeAdapter(dict[str, kind] if TABLES[name].is_named else kind)  # type: ignore[valid-type]
