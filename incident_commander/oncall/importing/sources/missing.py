"""Describes the features that several tools have, and that Incident Commander does not."""

from ..model import ImportFinding


def build_email_finding(name: str) -> ImportFinding:
    """Return the finding for an integration that receives alerts by email."""
    return ImportFinding(
        kind="missing",
        subject=name,
        problem="Email integrations are not available, so alerts that arrive by email would page nobody.",
        advice="Before you switch, make each of these senders post its alerts to /api/alerts/generic.",
    )


def build_webhook_finding(name: str) -> ImportFinding:
    """Return the finding for an outgoing webhook."""
    return ImportFinding(
        kind="missing",
        subject=name,
        problem="Outgoing webhooks with their own triggers and templates are not available.",
        advice="If the receiver can read another format, add its URL as a channel on the On call page.",
    )
