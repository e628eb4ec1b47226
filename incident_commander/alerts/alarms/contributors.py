"""Lets an alarm over several time series stand back for its contributors, which identify the affected services.

CloudWatch reports such an alarm and each contributor separately, in any order. The alarm itself becomes an alert only
if no contributor is firing after a short wait.
"""

from datetime import datetime, timedelta

from incident_commander.core.alert import Alert, build_contributor_likeness
from incident_commander.core.base import Fingerprint, UtcDatetime, Value
from incident_commander.core.store import StoredAlert, Unit
from incident_commander.core.store.keys import ValueKey

from .identity import get_report_time

CONTRIBUTOR_WAIT = timedelta(seconds=10)
"""How long an alarm waits for its first contributor. CloudWatch sends both events at the same time."""

RECOVERY_WAIT = timedelta(minutes=2)
"""How long an alarm may go on firing after its last contributor. It is evaluated once a minute."""

MAX_WAITING_ALARMS = 500
"""Any further alarm becomes an alert at once."""


class _WaitingAlarm(Value):
    """An alarm, and when to look for its contributors. `due_at` is None while one of them is firing."""

    alert: Alert
    due_at: UtcDatetime | None


_WAITING = ValueKey("alarms that wait for contributors", dict[str, _WaitingAlarm])


async def list_firing_contributors(unit: Unit, alarm: Fingerprint) -> list[StoredAlert]:
    """Return the contributors of an alarm that are firing in an incident, according to a known sender."""
    firing = await unit.alerts.firing_like(build_contributor_likeness(alarm))
    return [stored for stored in firing if stored.incident_id is not None and not stored.alert.is_unverified]


async def wait_for_contributors(unit: Unit, alert: Alert, now: datetime) -> bool:
    """Store a firing alarm until it is due or ends. Return False if too many alarms are waiting."""
    waiting = await unit.values.get(_WAITING) or {}
    earlier = waiting.get(alert.fingerprint)
    if earlier is None and len(waiting) >= MAX_WAITING_ALARMS:
        return False
    if earlier is None or get_report_time(earlier.alert) < get_report_time(alert):
        due_at = (earlier.due_at if earlier else None) or now + CONTRIBUTOR_WAIT
        await unit.values.put(_WAITING, waiting | {alert.fingerprint: _WaitingAlarm(alert=alert, due_at=due_at)})
    return True


async def note_alarm_end(unit: Unit, ending: Alert, now: datetime) -> None:
    """Forget a waiting alarm that has ended. If only a contributor has ended, look at its alarm again soon."""
    waiting, key = await unit.values.get(_WAITING) or {}, ending.contributor_of or ending.fingerprint
    if (alarm := waiting.get(key)) is None:
        return
    if ending.contributor_of:
        waiting[key] = alarm.updated({"due_at": now + RECOVERY_WAIT})
    elif get_report_time(alarm.alert) <= get_report_time(ending):
        del waiting[key]
    await unit.values.put(_WAITING, waiting)


async def has_due_alarms(unit: Unit, now: datetime) -> bool:
    """Return whether the wait of any alarm has ended by this time."""
    waiting = await unit.values.get(_WAITING) or {}
    return any(alarm.due_at is not None and alarm.due_at <= now for alarm in waiting.values())


async def take_due_alarms(unit: Unit, now: datetime) -> list[Alert]:
    """Remove and return the alarms whose wait has ended without a firing contributor."""
    waiting = await unit.values.get(_WAITING) or {}
    alone = []
    for key, alarm in tuple(waiting.items()):
        if alarm.due_at is None or alarm.due_at > now:
            continue
        if await list_firing_contributors(unit, alarm.alert.fingerprint):
            waiting[key] = alarm.updated({"due_at": None})
        else:
            alone.append(waiting.pop(key).alert)
    await unit.values.put(_WAITING, waiting)
    return alone
