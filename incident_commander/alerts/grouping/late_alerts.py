"""Delays the first page for an alert that was delivered late, because its resolution may be right behind it."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.alert import Alert
from incident_commander.core.store import StoredAlert

from ..alarms.identity import get_report_time, is_new_firing

BACKLOG_WAIT = timedelta(seconds=10)
"""How long the rest of a backlog is read before anybody is paged for one of its alerts."""

MAX_USUAL_DELAY = timedelta(minutes=2)
"""An alarm that arrives later than this after its change of state has waited somewhere, whichever way it came."""


def add_backlog_wait(alert: Alert, known: Sequence[StoredAlert], now: datetime) -> Alert:
    """Return the alert with `waits_until` set, if it begins to fire now and is part of a backlog."""
    is_late = alert.was_queued or (alert.alarm is not None and now - get_report_time(alert) > MAX_USUAL_DELAY)
    if alert.status != "firing" or not is_late:
        return alert
    if any(stored.alert.status == "firing" and not is_new_firing(stored.alert, alert) for stored in known):
        return alert
    # An alarm that comes and goes within the backlog does not wait anew each time.
    waits = (stored.alert.waits_until for stored in known)
    running = (until for until in waits if until is not None and now < until <= now + BACKLOG_WAIT)
    return alert.updated({"waits_until": next(running, now + BACKLOG_WAIT)})
