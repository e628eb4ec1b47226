"""Reads Grafana OnCall's recent alert groups. Each one names its route, and holds the body of its last request."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from pydantic import AliasPath, AwareDatetime, Field, JsonValue

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.alerts.grafana_oncall.payloads import parse_integration_payload
from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.sources.alertmanager import parse_alertmanager
from incident_commander.alerts.sources.generic import parse_generic
from incident_commander.core.alert import INTEGRATION_LABEL, Alert
from incident_commander.oncall.importing.client import Client, Parameters
from incident_commander.oncall.importing.model import RecentAlert

from ..parsing import parse_response_entries
from ..recent_alerts import RECENT_PERIOD
from . import shapes
from .rules import is_sender

MAX_LATEST_GROUPS = 100
"""The largest page that the API returns."""
MAX_QUIET_ROUTES = 50
"""How many routes without any of the latest groups are asked for their own. The API allows 300 requests at a time."""
MAX_GROUPS_OF_QUIET_ROUTE = 5


class _AlertGroup(shapes.Item):
    integration_id: str
    route_id: str = ""
    title: str = ""
    created_at: AwareDatetime
    alerts_count: int = 0
    last_payload: JsonValue = Field(default=None, validation_alias=AliasPath("last_alert", "payload"))


async def read_grafana_alerts(
    client: Client,
    integrations: Sequence[shapes.GrafanaIntegration],
    imported: Mapping[str, Integration],
    routes: Sequence[shapes.GrafanaRoute],
    now: datetime,
) -> list[RecentAlert]:
    """Return the latest alert groups, and some of each quiet route, so that a noisy route cannot hide the others."""
    senders = {integration.id: integration for integration in integrations if is_sender(integration)}
    chains = {route.id: route.escalation_chain_id for route in routes if route.integration_id in senders}
    groups = await _read_groups(client, {"perpage": MAX_LATEST_GROUPS})
    if len(groups) >= MAX_LATEST_GROUPS:
        taken = {group.route_id for group in groups}
        for route_id in [route_id for route_id in chains if route_id not in taken][:MAX_QUIET_ROUTES]:
            groups += await _read_groups(client, {"route_id": route_id, "perpage": MAX_GROUPS_OF_QUIET_ROUTE})
    return [
        RecentAlert(
            title=group.title or group.id,
            at=group.created_at,
            alerts=_parse_group(group, senders[group.integration_id], imported.get(group.integration_id)),
            can_arrive=senders[group.integration_id].type != "inbound_email",
            sender=group.integration_id,
            times_sent=group.alerts_count or None,
            rule_id=group.route_id,
            escalation=chains[group.route_id],
        )
        for group in {group.id: group for group in groups}.values()
        if group.created_at >= now - RECENT_PERIOD and group.route_id in chains and group.integration_id in senders
    ]


async def _read_groups(client: Client, parameters: Parameters) -> list[_AlertGroup]:
    page = await client.get(shapes.GrafanaPage, "api/v1/alert_groups/", parameters)
    return parse_response_entries(_AlertGroup, page.results[:MAX_LATEST_GROUPS], "alert_groups", [])


def _parse_group(
    group: _AlertGroup, integration: shapes.GrafanaIntegration, imported: Integration | None
) -> tuple[Alert, ...]:
    """Read a group as its URL would. Without a URL, read it as if its sender had added the label."""
    parse = parse_alertmanager if integration.type in ("alertmanager", "grafana_alerting") else parse_generic
    try:
        if imported is not None and group.last_payload is not None:
            return parse_integration_payload(imported, group.last_payload, group.created_at).alerts
        alerts = parse(group.last_payload, group.created_at).alerts
    except BadAlert:  # the report counts the alerts that could not be checked
        return ()
    return tuple(alert.updated({"labels": {**alert.labels, INTEGRATION_LABEL: integration.title}}) for alert in alerts)
