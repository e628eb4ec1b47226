"""Turns a person's declaration of an incident into an alert."""

import hashlib
import json
from datetime import datetime

from ..domain.alert import DECLARED_BY, DECLARED_SOURCE, Alert, Severity
from ..domain.base import Fingerprint, ServiceName


def declared_alert(title: str, service: str, severity: Severity, description: str, by: str, now: datetime) -> Alert:
    """Return the alert for a declaration. It fires until a person resolves or closes its incident.

    A repeated declaration has the same fingerprint, so it is handled like an alert that is sent again. The fingerprints
    of other sources are hexadecimal, so no sender can update or resolve this alert.
    """
    content = json.dumps([title, service, severity, description, by]).encode()
    summary = f"Declared by {by}: {' '.join(description.split())}" if description else f"Declared by {by}."
    return Alert(
        fingerprint=Fingerprint(f"{DECLARED_SOURCE}-{hashlib.sha256(content).hexdigest()[:23]}"),
        name=title,
        service=ServiceName(service),
        severity=severity,
        status="firing",
        labels={"alertname": title, "service": service, "severity": severity},
        annotations={"summary": summary, DECLARED_BY: by} | ({"description": description} if description else {}),
        starts_at=now,
        ends_at=None,
        source=DECLARED_SOURCE,
        received_at=now,
        resolves=False,
    )
