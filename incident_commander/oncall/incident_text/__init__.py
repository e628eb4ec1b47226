"""Writes a notification: what is broken, since when, who is affected, the incident's story, and links."""

from .assignment import describe_assignment, find_pending_assignee
from .body import WHY_PAGED, explain_unusual_page, format_incident_body, format_incident_line
from .links import build_incident_url, find_alert_text, list_alert_links
from .loading import build_page_story, load_recent_record
from .manual_fix import MAX_SENTENCE_LENGTH, describe_manual_fix, find_defect_to_fix, fits_a_message
from .other_alerts import OtherAlerts, name_other_alerts, summarise_other_alerts
from .responders import format_request_line, format_request_note, format_request_subject
from .subject import determine_incident_phase, find_reported_setback, format_incident_subject

__all__ = [
    "MAX_SENTENCE_LENGTH",
    "WHY_PAGED",
    "OtherAlerts",
    "build_incident_url",
    "build_page_story",
    "describe_assignment",
    "describe_manual_fix",
    "determine_incident_phase",
    "explain_unusual_page",
    "find_alert_text",
    "find_defect_to_fix",
    "find_pending_assignee",
    "find_reported_setback",
    "fits_a_message",
    "format_incident_body",
    "format_incident_line",
    "format_incident_subject",
    "format_request_line",
    "format_request_note",
    "format_request_subject",
    "list_alert_links",
    "load_recent_record",
    "name_other_alerts",
    "summarise_other_alerts",
]
