"""Identifies the sender of an alert: a Prometheus server, an AWS account or a named source."""

from urllib.parse import urlsplit

from incident_commander.core.alert import INTEGRATION_ANNOTATION, Alert
from incident_commander.core.privacy.redaction import PLACEHOLDER


def identify_resolving_sender(alert: Alert) -> str:
    """Return the sender that is expected to resolve an alert.

    Generic senders without a `source` are distinguished by the alert's name.
    """
    sender = identify_alert_sender(alert)
    return f"{sender}/{alert.name[:200]}" if sender == "generic" else sender[:400]


def identify_alert_sender(alert: Alert) -> str:
    """Return a stable name for the sender of an alert, which consists of the endpoint and the sending host or account.

    Prometheus replicas in a high-availability setup count as one sender if they share an address.
    """
    if integration := alert.annotations.get(INTEGRATION_ANNOTATION):  # its payload must not speak for another sender
        return f"integration {integration}"
    if account := alert.labels.get("account"):
        return f"{alert.source} {account}"
    if alert.source == "generic":
        return f"{alert.source} {alert.annotations.get('source', '')}".strip()
    if alert.source == "opsgenie":
        return f"{alert.source} {alert.annotations.get('opsgenie_integration', '')}".strip()
    try:
        host = urlsplit(PLACEHOLDER.sub("", alert.generator_url)).netloc.rpartition("@")[2]
    except ValueError:
        host = ""
    return f"{alert.source} {host}".strip()
