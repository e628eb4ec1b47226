"""Decides whether something about an incident can be published on the status page."""

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.updates import list_updates

from ..public_incident import was_an_outage
from ..public_postmortem import draft_public_update
from .file import StatusFile


def is_on_status_page(status: StatusFile, record: IncidentRecord) -> bool:
    """Return whether the status page shows an incident now."""
    has_public_update = any(update.public for update in list_updates(record.events))
    return status.covers(record.incident, has_public_update=has_public_update) and was_an_outage(record)


def explain_unpublished(status: StatusFile | None, record: IncidentRecord) -> str:
    """Return a clause that says why no update about an incident can be published, or an empty string if one can."""
    incident = record.incident
    if status is None:
        return "the status page is off. To turn it on, set IC_STATUS_FILE"
    if status.covers(incident, has_public_update=True) and was_an_outage(record):
        return ""
    hidden = "the status page does not show this incident"
    if incident.traits.simulated or incident.self_test or not was_an_outage(record):
        return hidden
    if incident.public_severity not in status.severities:
        return f"{hidden}. The status file does not list the severity {incident.public_severity}"
    if not status.components_of(incident):
        return f"{hidden}. No component in the status file has one of its services"
    return f"{hidden}. The status file does not list its environment ({incident.environment or 'none'})"


def draft_for_status_page(status: StatusFile | None, record: IncidentRecord) -> str:
    """Return the draft of a public update, or an empty string if the status page does not show the incident."""
    if status is None or explain_unpublished(status, record):
        return ""
    return draft_public_update(record, status.components_of(record.incident))
