"""Decides which alerts still count as firing when a person closes their incident."""

from datetime import datetime

from ..domain.alert import Alert
from ..domain.base import Fingerprint, IncidentId
from ..domain.event import NewEvent
from ..store import StoredAlert, Unit
from .events import alert_payload
from .merging import deliveries
from .senders import sender_of

_ENDPOINTS_THAT_RESOLVE = frozenset({"alertmanager", "prometheus", "sns", "eventbridge"})
_TOOLS_THAT_RESOLVE = frozenset({"azure", "opsgenie", "better stack", "pingdom", "uptime-kuma"})
"""The sources of alerts that will be resolved, but that earlier versions stored without `resolves`."""
_RESOLUTIONS_READ = 500


async def end_alerts(unit: Unit, incident_id: IncidentId, by: str, now: datetime, *, every: bool = False) -> bool:
    """End the firing alerts of an incident whose sender never reports a resolution. Returns whether others still fire.

    Args:
        by: The person who closes the incident.
        every: End all its alerts, because the person knows that they no longer fire.
    """
    firing = await unit.alerts.firing_of(incident_id)
    doubtful = [stored for stored in firing if every or not _will_be_resolved(stored)]
    resolving = set() if every else await _resolving_senders(unit, {stored.alert.source for stored in doubtful})
    ending = [stored for stored in doubtful if _is_stated(stored.alert) or _sender(stored.alert) not in resolving]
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
                key=f"{incident_id}/alert.expired/{alert.fingerprint}/{deliveries(stored.doors)}",
                incident_id=incident_id,
                kind="alert.expired",
                actor=by,
                clock="wall",
                occurred_at=now,
                payload=alert_payload(alert, reason),
            )
        )
    return len(ending) < len(firing)


def _will_be_resolved(stored: StoredAlert) -> bool:
    alert = stored.alert
    if alert.ends_at is not None or any(report.source in _ENDPOINTS_THAT_RESOLVE for report in stored.doors):
        return True
    return bool(alert.resolves) if _is_stated(alert) else alert.annotations.get("source") in _TOOLS_THAT_RESOLVE


def _is_stated(alert: Alert) -> bool:
    """Whether the alert itself says how it ends."""
    return alert.resolves is not None or alert.expires_after_seconds is not None


async def _resolving_senders(unit: Unit, sources: set[str]) -> set[str]:
    """The senders at these endpoints that have resolved an alert before."""
    resolved = {
        Fingerprint(str(event.payload["fingerprint"]))
        for source in sources
        for event in await unit.ledger.recent("alert.resolved", _RESOLUTIONS_READ, f'"source":"{source}"')
    }
    await unit.alerts.prefetch(resolved)
    return {_sender(stored.alert) for each in resolved for stored in await unit.alerts.by_fingerprint(each)}


def _sender(alert: Alert) -> str:
    """The alert's sender. Scripts at the generic endpoint that give no `source` are told apart by the alert's name."""
    sender = sender_of(alert)
    return f"{sender}/{alert.name}" if sender == "generic" else sender
