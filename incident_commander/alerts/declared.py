"""Turns a person's declaration of an incident into an alert, and keeps it from widening what a role can read.

A role gives access to every incident that involves one of its services. A declaration by a limited role must therefore
never bring its service into the same incident as the alerts of other services.
"""

import hashlib
import json
from datetime import datetime

from incident_commander.core.alert import (
    DECLARED_BY,
    DECLARED_ONLY_FOR,
    DECLARED_SOURCE,
    Alert,
    Severity,
    is_mere_warning,
)
from incident_commander.core.base import Fingerprint, ServiceName
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit


def build_declared_alert(
    title: str, service: str, severity: Severity, description: str, by: str, now: datetime, *, is_limited: bool = False
) -> Alert:
    """Return the alert for a declaration. It fires until a person resolves or closes its incident.

    A repeated declaration has the same fingerprint, so it is handled like an alert that is sent again. The fingerprints
    of other sources are hexadecimal, so no sender can update or resolve this alert.

    Args:
        is_limited: Whether the person's role covers only some services.
    """
    content = json.dumps([title, service, severity, description, by]).encode()
    summary = f"Declared by {by}: {' '.join(description.split())}" if description else f"Declared by {by}."
    annotations = {"summary": summary, DECLARED_BY: by}
    if description:
        annotations["description"] = description
    if is_limited:
        annotations[DECLARED_ONLY_FOR] = service
    return Alert(
        fingerprint=Fingerprint(f"{DECLARED_SOURCE}-{hashlib.sha256(content).hexdigest()[:23]}"),
        name=title,
        service=ServiceName(service),
        severity=severity,
        status="firing",
        labels={"alertname": title, "service": service, "severity": severity},
        annotations=annotations,
        starts_at=now,
        ends_at=None,
        source=DECLARED_SOURCE,
        received_at=now,
        resolves=False,
    )


async def may_join(unit: Unit, alert: Alert, incident: Incident) -> bool:
    """Return whether an alert may be grouped with an incident.

    A declaration joins only an incident of its own service, and must give its author no access to other services.
    Unverified alerts are grouped only with each other.
    """
    if alert.is_unverified != incident.is_unverified:
        return False
    if incident.ended_at is not None and not may_reopen(alert, incident):
        return False
    if alert.is_declared and (alert.service or "").lower() not in {name.lower() for name in incident.all_names}:
        return False
    if not alert.is_limited_declaration and not await is_limited_incident(unit, incident):
        return True
    involved = {name.lower() for name in incident.established_services}
    return any(name.lower() in involved for name in alert.established_services)


def may_reopen(alert: Alert, ended: Incident) -> bool:
    """Return whether an alert can mean that an incident is back, which its stakeholders and customers are then told.

    A warning does not show that an outage is back. A person who thinks that it is reopens the incident by hand.
    """
    return not alert.is_declared and not is_mere_warning(alert.severity, ended.severity)


async def is_limited_incident(unit: Unit, incident: Incident) -> bool:
    """Return whether an incident has only declarations by limited roles."""
    if DECLARED_SOURCE not in incident.sources:
        return False
    return all(stored.alert.is_limited_declaration for stored in await unit.alerts.stored_of_incident(incident.id))
