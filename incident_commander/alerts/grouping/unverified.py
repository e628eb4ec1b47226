"""Limits what an alert can change if its sender is neither authenticated nor known.

Such an alert pages like any other, because it may come from a sender that has moved to another address. It cannot end,
shorten or weaken an alert, and it is grouped only with other unverified alerts, which keeps it off the status page.
"""

from datetime import datetime

from incident_commander.core.alert import Alert, is_worse
from incident_commander.core.incident import Incident
from incident_commander.core.store import StoredAlert

from ..words.severity import load_severity_words


def limit_repetition(stored: Alert, delivery: Alert) -> Alert:
    """Return what counts of a delivery. An unverified one can only prolong a firing alert, or raise its severity."""
    if not delivery.is_unverified or stored.status != "firing":
        return delivery
    fields: dict[str, object] = {
        "received_at": delivery.received_at,
        "ends_at": _select_later_end(stored.ends_at, delivery.ends_at),
        "expires_at": _select_later_end(stored.expires_at, delivery.expires_at),
        "has_unverified_end": stored.has_unverified_end and delivery.starts_at <= stored.starts_at,
    }
    if is_worse(delivery.severity, stored.severity):
        stating = load_severity_words().labels
        ratings = {name: text for name, text in delivery.labels.items() if name.lower() in stating}
        fields |= {"severity": delivery.severity, "labels": stored.labels | ratings, "is_unverified": True}
    return stored.updated(fields)


def has_begun_again(stored: StoredAlert, delivery: Alert) -> bool:
    """Return whether a delivery reports a new failure of an alert whose resolution was refused."""
    alert = stored.alert
    return alert.status == "firing" and alert.has_unverified_end and delivery.starts_at > alert.starts_at


def compute_verified_fields(incident: Incident, alert: Alert, *, joins: bool) -> dict[str, object]:
    """Return the incident's fields that say how much of it is verified, once it has taken an alert into account."""
    if alert.is_unverified:
        is_first_rise = is_worse(alert.severity, incident.severity) and incident.verified_severity is None
        return {"verified_severity": incident.severity} if is_first_rise and not incident.is_unverified else {}
    if incident.is_unverified:
        return {"is_unverified": False} if joins else {}  # Only a person moves a verified alert into such an incident.
    if incident.verified_severity and is_worse(alert.severity, incident.verified_severity):
        return {"verified_severity": alert.severity if is_worse(incident.severity, alert.severity) else None}
    return {}


def _select_later_end(one: datetime | None, other: datetime | None) -> datetime | None:
    """Return the later of two times, where None means never."""
    return max(one, other) if one and other else None
