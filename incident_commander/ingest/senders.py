"""Identifies the sender of an alert: one Prometheus, one AWS account, or one named source."""

from urllib.parse import urlsplit

from ..domain.alert import Alert


def resolving_sender_of(alert: Alert) -> str:
    """Who would resolve an alert. Scripts at the generic endpoint that give no `source` are told apart by its name."""
    sender = sender_of(alert)
    return f"{sender}/{alert.name[:200]}" if sender == "generic" else sender[:400]


def sender_of(alert: Alert) -> str:
    """A stable name for the sender of an alert: the endpoint with the host or account behind it.

    Replicas of a highly available Prometheus that share an address are one sender.
    """
    if account := alert.labels.get("account"):
        return f"{alert.source} {account}"
    if alert.source == "generic":
        return f"{alert.source} {alert.annotations.get('source', '')}".strip()
    if alert.source == "opsgenie":
        return f"{alert.source} {alert.annotations.get('opsgenie_integration', '')}".strip()
    try:
        host = urlsplit(alert.generator_url).netloc
    except ValueError:
        host = ""
    return f"{alert.source} {host}".strip()
