"""Reports the integrations whose resolutions match none of their alerts, so that their incidents stay open."""

from datetime import datetime, timedelta

from incident_commander.core.alert import INTEGRATION_ANNOTATION, Alert
from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

from ..senders import identify_alert_sender
from .integrations import load_integrations

MIN_MISSES_AFTER_MATCH = 3
"""How many resolutions in a row must match nothing before an integration that used to work is reported."""
REPORTED_FOR = timedelta(days=7)
"""How long an integration is reported after its last miss. This is long enough to be seen after a weekend."""
GROUP_BY_REMEDY = (
    "In the integration's table in the configuration file, set `group_by` to fields that are the same in an alert and "
    "in its resolution."
)


class _Misses(Value):
    """The resolutions of one integration that have matched no alert since the last one that did."""

    count: int
    last_at: UtcDatetime | None
    has_matched: bool

    def is_reported(self, now: datetime) -> bool:
        is_recent = self.last_at is not None and now - self.last_at < REPORTED_FOR
        return is_recent and (not self.has_matched or self.count >= MIN_MISSES_AFTER_MATCH)


_WORKING = _Misses(count=0, last_at=None, has_matched=True)
_NEW = _Misses(count=0, last_at=None, has_matched=False)
_MISSES_BY_NAME = ValueKey("unmatched resolutions", dict[str, _Misses])


async def count_resolution(unit: Unit, resolution: Alert, *, is_matched: bool, is_new: bool) -> bool:
    """Record whether an integration's resolution matched an alert, and return whether the integration is reported.

    Args:
        is_new: False for a repeated resolution. It is not another miss, because a healthy job may report every run.
    """
    if not is_matched and not (await unit.senders.counts(identify_alert_sender(resolution), ())).incidents:
        return False  # Its alert fired before the sender was moved to this server.
    name = resolution.as_sent.annotations[INTEGRATION_ANNOTATION]
    misses = await unit.values.get(_MISSES_BY_NAME) or {}
    before = misses.get(name, _NEW)
    after = _WORKING if is_matched else before
    if is_new and not is_matched:
        after = before.updated({"count": before.count + 1, "last_at": resolution.received_at})
    if after != before:
        await unit.values.put(_MISSES_BY_NAME, misses | {name: after})
    return after.is_reported(resolution.received_at)


async def check_resolutions(unit: Unit, now: datetime) -> tuple[HealthRow, ...]:
    """Return a health row that lists the integrations whose resolutions match no alert, if there are any."""
    misses = await unit.values.get(_MISSES_BY_NAME) or {}
    integrations = (await load_integrations(unit)).values()
    names = [integration.name for integration in integrations if misses.get(integration.name, _NEW).is_reported(now)]
    if not names:
        return ()
    detail = (
        f"The resolutions from these integrations match no alert, so incidents may stay open: {', '.join(names)}. "
        f"{GROUP_BY_REMEDY} Close the affected incidents yourself. This warning ends when a resolution matches."
    )
    return (HealthRow(name="alert resolutions", state="degraded", detail=detail),)
