"""Reports the features of Grafana OnCall that an organisation uses, and that Incident Commander does not have."""

from collections.abc import Iterator, Mapping, Sequence

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.core.alert import INTEGRATION_LABEL
from incident_commander.oncall.importing.model import ImportFinding

from ..missing import build_email_finding, build_webhook_finding
from . import shapes

_TEMPLATES = {
    "grouping_key": (
        "This custom grouping template was not imported, so alerts are grouped by the default rule of their type.",
        "In trial mode, check that separate problems become separate incidents.",
    ),
    "resolve_signal": (
        "This custom resolve template was not imported, so an alert that relies on it may keep firing.",
        "In trial mode, check that these alerts resolve. If they do not, make the sender follow the default rule.",
    ),
    "acknowledge_signal": (
        "Custom acknowledge templates are not available, so these alerts escalate until a person acknowledges them.",
        "Make the sender resolve the alert instead, or acknowledge the incident through the API.",
    ),
}


def list_grafana_omissions(
    integrations: Sequence[shapes.GrafanaIntegration],
    imported: Mapping[str, Integration],
    webhooks: Sequence[shapes.GrafanaWebhook],
) -> Iterator[ImportFinding]:
    """Yield a finding for each email integration, unconverted template and enabled outgoing webhook."""
    for integration in integrations:
        if integration.type == "inbound_email":
            finding = build_email_finding(integration.title)
            label = f'To keep its routes, add the label {INTEGRATION_LABEL}="NAME", with the name that is listed here.'
            yield finding.updated({"advice": f"{finding.advice} {label}"})
        converted = _list_converted_templates(imported.get(integration.id))
        for template, (problem, advice) in _TEMPLATES.items():
            if integration.templates.get(template) and template not in converted:
                yield ImportFinding(kind="missing", subject=integration.title, problem=problem, advice=advice)
    yield from (build_webhook_finding(webhook.title) for webhook in webhooks if webhook.is_webhook_enabled)


def _list_converted_templates(integration: Integration | None) -> list[str]:
    if integration is None:
        return []
    converted = {"grouping_key": integration.group_by, "resolve_signal": integration.resolve_when}
    return [template for template, fields in converted.items() if fields]
