"""Records the pings at an integration's heartbeat URL. `alerts/heartbeats.py` detects when they stop.

Grafana OnCall gives most integrations a heartbeat, and its API does not say which are in use. So a heartbeat exists
here only after its first ping, which is also when Grafana OnCall starts to monitor it.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.base import Digest
from incident_commander.core.store import Heartbeat

from ..intake import Intake
from ..opsgenie.definitions import Definition, build_stored_heartbeat_alert
from ..opsgenie.heartbeats import record_ping
from .integrations import Integration
from .payloads import mark_integration_alert


async def ping_integration_heartbeat(intake: Intake, integration: Integration) -> None:
    """Record a ping, which resolves the alert about missed pings."""
    async with intake.transaction() as (unit, context):
        alert = _build_alert(integration, context.now)
        known = await unit.heartbeats.find(alert.fingerprint)
        heartbeat = known or Heartbeat(alert, 0, context.now, context.now, timedelta(), missing=False)
        await record_ping(unit, replace(heartbeat, alert=alert), context)


def _build_alert(integration: Integration, now: datetime) -> Alert:
    # Routes may match the name that Grafana OnCall gives this alert.
    tags = ["alertname:OnCallHeartBeatMissing"] if integration.type == "alertmanager" else []
    definition = Definition.model_validate(
        {"name": integration.name, "interval": integration.heartbeat_minutes, "alertTags": tags}
    )
    alert = build_stored_heartbeat_alert(definition, Digest(integration.token_sha256), now)
    fingerprint = integration.heartbeat_fingerprint
    return mark_integration_alert(integration, alert.updated({"fingerprint": fingerprint}), fingerprint)
