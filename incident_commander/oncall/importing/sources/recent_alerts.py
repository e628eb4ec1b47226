"""Limits how many of the old tool's recent alerts are read. An import never fails because they cannot be read."""

from collections.abc import Awaitable, Sequence
from datetime import timedelta

from ..client import ImportFailed
from ..model import AlertHistory, RecentAlert

RECENT_PERIOD = timedelta(days=30)
"""How far back alerts are read. Older ones may have taken rules that have changed since."""
MAX_DETAILED_ALERTS = 50
"""How many alerts are read from a tool that needs further requests for each one, which count towards its rate limit."""
READING_ALERTS = "Reading recent alerts"


async def read_alert_history(request: Awaitable[Sequence[RecentAlert]]) -> AlertHistory:
    """Return the recent alerts, or the reason why they could not be read."""
    try:
        return AlertHistory(alerts=tuple(await request))
    except ImportFailed as error:
        return AlertHistory(failure=str(error))
