"""Expires alerts whose sender never resolves them.

`incidents/expiry.py` decides when they may expire, based on whether their pages have been acknowledged.
"""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.store import StoredAlert, Unit
from incident_commander.core.texts import wording as text

from .grouping.closing import find_resolving_senders, will_be_resolved
from .grouping.events import GroupingContext
from .grouping.placement import AlertPlacement
from .grouping.regrouping import split_left_over
from .senders import identify_resolving_sender


def add_expiry(alert: Alert, default: timedelta | None) -> Alert:
    """Return the alert with `expires_at` set, if the alert should expire when it is not sent again.

    Args:
        default: The lifetime to use if an alert in the generic format does not specify how it ends. None means no
            limit.
    """
    if alert.status != "firing" or not alert.traits.own_monitoring:
        return alert
    if alert.expires_after_seconds is not None:
        return alert.updated({"expires_at": alert.received_at + timedelta(seconds=alert.expires_after_seconds)})
    if default and alert.source == "generic" and not alert.resolves and alert.ends_at is None:
        return alert.updated({"expires_at": alert.received_at + default})
    return alert


async def expire_alerts(
    unit: Unit, live: GroupingContext, due: Sequence[StoredAlert], default: timedelta | None
) -> None:
    """End the alerts whose expiry time has passed.

    If an alert's sender is now known to resolve its alerts, remove the expiry instead.
    """
    undeclared = [each for each in due if each.alert.expires_after_seconds is None and each.alert.resolves is None]
    resolving = await find_resolving_senders(unit, [each.alert for each in undeclared])
    placement = AlertPlacement(unit, live)
    await unit.alerts.prefetch(each.alert.fingerprint for each in due)
    for stored in due:
        alert = stored.alert
        if alert.expires_after_seconds is not None:
            stays = any(each.status == "firing" and each.source != alert.source for each in stored.doors)
            why = "its sender set this as the time after which it expires"
        else:
            has_resolved = alert.resolves is None and identify_resolving_sender(alert) in resolving
            stays = not default or has_resolved or will_be_resolved(stored)
            why = "its sender has never resolved an alert. IC_ALERT_EXPIRY_HOURS sets this time"
        if stays or alert.expires_at is None:
            await unit.alerts.save(alert.updated({"expires_at": None}), stored.incident_id, stored.doors)
            continue
        lasted = text.format_duration((alert.expires_at - alert.received_at).total_seconds())
        ended = StoredAlert(alert.updated({"ends_at": live.now}), stored.incident_id, stored.doors)
        await placement.end(ended, f"The alert was not sent again for {lasted}, and {why}.", "never_resolved")
    await split_left_over(unit, live, {each.incident_id for each in due if each.incident_id})
