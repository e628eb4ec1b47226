"""Merges the URLs of an organisation's integrations with those of earlier imports."""

from collections.abc import Mapping

from incident_commander.alerts.grafana_oncall.integrations import Integration

from ..model import Organisation


def plan_integrations(organisation: Organisation, earlier: Mapping[str, Integration]) -> dict[str, Integration]:
    """Return all integrations after an import. What was set here is kept if the old tool has no value for it."""
    if organisation.integrations is None:
        return dict(earlier)
    planned = {}
    for old_id, integration in organisation.integrations.items():
        own = earlier.get(old_id, integration)
        planned[old_id] = integration.updated(
            {
                "group_by": integration.group_by or own.group_by,
                "resolve_when": integration.resolve_when or own.resolve_when,
                "heartbeat_minutes": own.heartbeat_minutes,
                "group_related": own.group_related,
            }
        )
    return planned
