"""Reads PagerDuty's recent incidents, and rebuilds the event that opened each one."""

from datetime import UTC, datetime

from pydantic import AwareDatetime, JsonValue

from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.sources.pagerduty import parse_pagerduty
from incident_commander.core.alert import Alert
from incident_commander.core.base import JsonObject
from incident_commander.oncall.importing.client import Client, Parameters
from incident_commander.oncall.importing.model import RecentAlert
from incident_commander.oncall.sent_fields import KEY_DIGITS

from ..pagination import ImportStage, quote_path_segment
from ..parsing import Shape, parse_response_entries
from ..recent_alerts import MAX_DETAILED_ALERTS, RECENT_PERIOD
from .fetching import PagerDutyAccount
from .shapes import PagerDutyPage, PagerDutyReference

_EVENT_FIELDS = {
    "source_origin": "source",
    "source_component": "component",
    "service_group": "group",
    "event_class": "class",
    "details": "custom_details",
}
"""The field of an event for each field of PagerDuty's Common Event Format."""


class _Incident(PagerDutyReference):
    created_at: AwareDatetime
    urgency: str = "high"
    escalation_policy: PagerDutyReference


class _Body(Shape):
    details: JsonValue = None
    cef_details: JsonObject = {}


class _Alert(PagerDutyReference):
    alert_key: str = ""
    severity: str = ""
    integration: PagerDutyReference = PagerDutyReference(id="")
    body: _Body = _Body()


async def read_pagerduty_alerts(
    client: Client, account: PagerDutyAccount, now: datetime, stage: ImportStage
) -> list[RecentAlert]:
    """Return the latest incidents. Only those that arrived with a service's routing key can be checked."""
    key_hashes: dict[str, str] = {}
    for service in account.services:
        key_hashes |= {sender.id: sender.key_hash for sender in service.integrations if sender.id and sender.key_hash}

    async def read(incident: _Incident) -> RecentAlert:
        path = f"incidents/{quote_path_segment(incident.id)}/alerts"
        page = await client.get(PagerDutyPage, path, {"limit": 1, "sort_by": "created_at:asc"})
        alerts: list[Alert] = []
        for sent in parse_response_entries(_Alert, page.entries[:1], path, []):
            if key_hash := key_hashes.get(sent.integration.id):
                alerts += _parse_event(sent, key_hash, incident.created_at)
        return RecentAlert(
            title=incident.title,
            at=incident.created_at,
            alerts=tuple(alerts),
            escalation=incident.escalation_policy.id,
            escalates=incident.urgency != "low",
        )

    until = now.astimezone(UTC)
    period: Parameters = {"since": f"{until - RECENT_PERIOD:%FT%TZ}", "until": f"{until:%FT%TZ}"}
    latest: Parameters = {**period, "sort_by": "created_at:desc", "limit": MAX_DETAILED_ALERTS}
    listed = (await client.get(PagerDutyPage, "incidents", latest)).entries[:MAX_DETAILED_ALERTS]
    return await stage.read_each(parse_response_entries(_Incident, listed, "incidents", []), read)


def _parse_event(sent: _Alert, key_hash: str, at: datetime) -> list[Alert]:
    common = sent.body.cef_details
    payload: JsonObject = {"summary": sent.title, "severity": sent.severity, "custom_details": sent.body.details}
    payload |= {field: common[name] for name, field in _EVENT_FIELDS.items() if common.get(name)}
    key = sent.alert_key or sent.id
    event: JsonObject = {"routing_key": "0" * 32, "event_action": "trigger", "dedup_key": key, "payload": payload}
    try:
        alert = parse_pagerduty(event, at).alert
    except BadAlert:  # the report counts the alerts that could not be checked
        return []
    if alert is None:
        return []
    # The real key was discarded when the service was read, so its hash replaces that of the placeholder.
    integration = alert.annotations["pagerduty_integration"][:-KEY_DIGITS] + key_hash
    return [alert.updated({"annotations": {**alert.annotations, "pagerduty_integration": integration}})]
