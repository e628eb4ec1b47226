"""Reads Opsgenie's recent alerts, with the users whom it notified of each one."""

from datetime import datetime

from pydantic import AwareDatetime, Field, JsonValue

from incident_commander.alerts.opsgenie.alerts import read_alert
from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.core.alert import Alert
from incident_commander.core.base import Digest, JsonObject
from incident_commander.oncall.importing.client import Client, Parameters
from incident_commander.oncall.importing.model import RecentAlert

from ..pagination import ImportStage, quote_path_segment
from ..parsing import Shape, parse_response_entries
from ..recent_alerts import MAX_DETAILED_ALERTS, RECENT_PERIOD
from .shapes import OpsgenieEnvelope, OpsgenieMember

_ANY_KEY = Digest("0" * 64)
"""Takes the place of the sender's key, which the API does not show. The alert's responders identify its team."""


class _ListedAlert(Shape):
    id: str
    message: str = ""
    created_at: AwareDatetime = Field(alias="createdAt")


async def read_opsgenie_alerts(client: Client, now: datetime, stage: ImportStage) -> list[RecentAlert]:
    """Return the latest alerts."""

    async def read(listed: _ListedAlert) -> RecentAlert:
        path = f"v2/alerts/{quote_path_segment(listed.id)}"
        fields = await client.get(OpsgenieEnvelope[JsonObject], path)
        recipients = await client.get(OpsgenieEnvelope[list[JsonValue]], f"{path}/recipients")
        users = parse_response_entries(OpsgenieMember, recipients.data, path, [])
        return RecentAlert(
            title=listed.message or listed.id,
            at=listed.created_at,
            alerts=_parse_alert(fields.data, listed.created_at),
            notified=tuple(recipient.user.id for recipient in users),
        )

    latest: Parameters = {"sort": "createdAt", "order": "desc", "limit": MAX_DETAILED_ALERTS}
    page = await client.get(OpsgenieEnvelope[list[JsonValue]], "v2/alerts", latest)
    alerts = parse_response_entries(_ListedAlert, page.data[:MAX_DETAILED_ALERTS], "v2/alerts", [])
    return await stage.read_each([alert for alert in alerts if alert.created_at >= now - RECENT_PERIOD], read)


def _parse_alert(fields: JsonObject, at: datetime) -> tuple[Alert, ...]:
    try:
        return (read_alert(fields, _ANY_KEY, at, []),)
    except BadAlert:  # the report counts the alerts that could not be checked
        return ()
