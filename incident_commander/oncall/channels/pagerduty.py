"""Lists the alerts of a PagerDuty incident."""

import httpx
from pydantic import BaseModel, SecretStr, ValidationError

from incident_commander.core.utilities.http import HttpFailed, send_http_request

LOOKUP_SECONDS = 4.0
"""The timeout for looking up an incident's alerts. PagerDuty waits only five seconds for a webhook response."""


class AlertsUnreadable(Exception):
    """The alerts of a PagerDuty incident could not be read. `temporary` is true if a retry may succeed."""

    def __init__(self, reason: str, *, temporary: bool) -> None:
        super().__init__(reason)
        self.temporary = temporary


async def fetch_pagerduty_alert_keys(api: str, token: SecretStr | None, incident: str) -> tuple[str, ...]:
    """Return the dedup keys of the first 100 alerts of a PagerDuty incident. Raises AlertsUnreadable."""
    if not token:
        raise AlertsUnreadable(
            "the event has no incident_key; set IC_PAGERDUTY_API_TOKEN to look it up", temporary=False
        )
    headers = {
        "Authorization": f"Token token={token.get_secret_value()}",
        "Accept": "application/vnd.pagerduty+json;version=2",
    }
    url = f"{api.rstrip('/')}/incidents/{incident}/alerts"
    try:
        answer = await send_http_request("GET", url, LOOKUP_SECONDS, headers=headers, query={"limit": "100"})
    except HttpFailed as failure:
        raise AlertsUnreadable(f"PagerDuty could not be reached: {failure}", temporary=True) from None
    if answer.is_server_error or answer.status_code == httpx.codes.TOO_MANY_REQUESTS:
        raise AlertsUnreadable(f"PagerDuty answered {answer.status_code}", temporary=True)
    try:
        return tuple(each.alert_key for each in _Alerts.model_validate_json(answer.content).alerts if each.alert_key)
    except ValidationError:
        remedy = "check IC_PAGERDUTY_API_TOKEN and IC_PAGERDUTY_API_URL"
        raise AlertsUnreadable(
            f"PagerDuty answered {answer.status_code} without alerts; {remedy}", temporary=False
        ) from None


class _Alert(BaseModel):
    alert_key: str | None = None


class _Alerts(BaseModel):
    alerts: list[_Alert]
