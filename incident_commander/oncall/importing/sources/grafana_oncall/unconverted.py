"""Reports the features of Grafana OnCall that an organisation uses, and that Incident Commander does not have."""

from collections.abc import Iterator, Sequence

from incident_commander.oncall.importing.model import ImportFinding

from ..missing import build_email_finding, build_webhook_finding
from . import shapes

_TEMPLATES = {
    "grouping_key": (
        "Custom grouping templates are not available. Incident Commander groups related alerts by itself.",
        "In trial mode, check that separate problems become separate incidents.",
    ),
    "resolve_signal": (
        "Custom resolve templates are not available, so an alert that relies on one may keep firing.",
        "In trial mode, check that these alerts resolve. If they do not, make the sender send the status resolved.",
    ),
    "acknowledge_signal": (
        "Custom acknowledge templates are not available, so these alerts escalate until a person acknowledges them.",
        "Make the sender resolve the alert instead, or acknowledge the incident through the API.",
    ),
}


def list_grafana_omissions(
    integrations: Sequence[shapes.GrafanaIntegration], webhooks: Sequence[shapes.GrafanaWebhook]
) -> Iterator[ImportFinding]:
    """Yield a finding for each email integration, custom template and enabled outgoing webhook."""
    for integration in integrations:
        if integration.type == "inbound_email":
            yield build_email_finding(integration.title)
        for template, (problem, advice) in _TEMPLATES.items():
            if integration.templates.get(template):
                yield ImportFinding(kind="missing", subject=integration.title, problem=problem, advice=advice)
    yield from (build_webhook_finding(webhook.title) for webhook in webhooks if webhook.is_webhook_enabled)
