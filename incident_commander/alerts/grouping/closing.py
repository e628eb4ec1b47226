"""Decides which alerts still count as firing when a person closes their incident."""

from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.alert import Alert, AlertSource
from incident_commander.core.base import Fingerprint, IncidentId, Value
from incident_commander.core.event import NewEvent
from incident_commander.core.store import StoredAlert, Unit
from incident_commander.core.store.keys import KeyFamily

from ..senders import identify_resolving_sender
from .events import build_alert_event_key, build_alert_payload

_ENDPOINTS_THAT_RESOLVE = frozenset({"alertmanager", "prometheus", "sns", "eventbridge"})
_TOOLS_THAT_RESOLVE = frozenset({"azure", "opsgenie", "better stack", "pingdom", "uptime-kuma"})
"""The monitoring tools that always send a resolution for their alerts.

This list is needed for alerts that earlier versions stored without the `resolves` field.
"""
_RESOLUTIONS_READ = 500


class _LedgerPosition(Value):
    sequence: int = 0


_READ_UP_TO = KeyFamily("resolutions read/{}", _LedgerPosition)
"""For each source of alerts, the newest resolution that `_note_recorded_resolutions` has passed."""


async def end_alerts(unit: Unit, incident_id: IncidentId, by: str, now: datetime, *, every: bool = False) -> bool:
    """End an incident's firing alerts if their senders will never resolve them.

    Return whether other alerts are still firing.

    Args:
        by: The person who is closing the incident.
        every: If true, end all of the incident's alerts, because the person knows that they have stopped.
    """
    firing = await unit.alerts.firing_of(incident_id)
    doubtful = [stored for stored in firing if every or not will_be_resolved(stored)]
    resolving = set() if every else await find_resolving_senders(unit, [stored.alert for stored in doubtful])
    ending = [
        stored
        for stored in doubtful
        if _is_stated(stored.alert) or identify_resolving_sender(stored.alert) not in resolving
    ]
    reason = (
        f"{by} closed the incident and marked its alerts as resolved."
        if every
        else f"{by} closed the incident, and the sender of this alert never reports resolutions."
    )
    await unit.alerts.prefetch(stored.alert.fingerprint for stored in ending)
    for stored in ending:
        alert = stored.alert.updated({"status": "expired", "ends_at": now})
        await unit.alerts.save(alert, incident_id, tuple(each.updated({"status": "expired"}) for each in stored.doors))
        unit.ledger.queue(
            NewEvent(
                key=build_alert_event_key(incident_id, "alert.expired", alert, stored.doors),
                incident_id=incident_id,
                kind="alert.expired",
                actor=by,
                clock="wall",
                occurred_at=now,
                payload=build_alert_payload(alert, reason) | {"reason_code": ""},
            )
        )
    return len(ending) < len(firing)


def will_be_resolved(stored: StoredAlert) -> bool:
    """Return whether an alert is known to end by itself, because its sender will resolve it or it will expire."""
    alert = stored.alert
    if alert.ends_at is not None or any(report.source in _ENDPOINTS_THAT_RESOLVE for report in stored.doors):
        return True
    return bool(alert.resolves) if _is_stated(alert) else alert.annotations.get("source") in _TOOLS_THAT_RESOLVE


def may_end_with_incident(alert: Alert) -> bool:
    """Return whether `end_alerts` might end an alert. Whether it does can also depend on the sender's history."""
    is_resolved_by_sender = alert.source in _ENDPOINTS_THAT_RESOLVE or will_be_resolved(StoredAlert(alert, None, ()))
    return alert.status == "firing" and not is_resolved_by_sender


def _is_stated(alert: Alert) -> bool:
    """Return whether the alert itself specifies how it ends."""
    return alert.resolves is not None or alert.expires_after_seconds is not None


async def find_resolving_senders(unit: Unit, alerts: Sequence[Alert]) -> set[str]:
    """Return the senders of the given alerts, keeping only senders that have previously resolved an alert.

    Each sender is identified by the name that `identify_resolving_sender` returns.
    """
    senders = {identify_resolving_sender(alert): alert.source for alert in alerts}
    for source in {source for sender, source in senders.items() if not await unit.senders.has_resolved(sender)}:
        await _note_recorded_resolutions(unit, source)
    return {sender for sender in senders if await unit.senders.has_resolved(sender)}


async def _note_recorded_resolutions(unit: Unit, source: AlertSource) -> None:
    """Note the senders of the resolutions that are only in the ledger, such as those that earlier versions received."""
    position = await unit.values.get(_READ_UP_TO.of(source)) or _LedgerPosition()
    newest = await unit.ledger.last_of_kinds(("alert.resolved",))
    if newest <= position.sequence:
        return
    events = await unit.ledger.recent("alert.resolved", _RESOLUTIONS_READ, f'"source":"{source}"', position.sequence)
    resolved = {Fingerprint(str(event.payload["fingerprint"])) for event in events}
    await unit.alerts.prefetch(resolved)
    for fingerprint in resolved:
        for stored in await unit.alerts.list_latest_copies(fingerprint):
            await unit.senders.note_resolution(identify_resolving_sender(stored.alert))
    await unit.values.put(_READ_UP_TO.of(source), _LedgerPosition(sequence=newest))
