"""Writes the parts of a page to a person who was added as a responder."""

from incident_commander.core.incident import Incident
from incident_commander.core.oncall.responders import ResponderRequest
from incident_commander.core.texts.wording import format_as_one_line

from ..channels.message import MAX_NOTE_CHARACTERS


def format_request_subject(request: ResponderRequest, incident: Incident) -> str:
    """Return the subject of a page to a responder."""
    return (
        f"{incident.severity.upper()}, {format_as_one_line(request.by, 60)} asks for help: "
        f"{format_as_one_line(incident.title, 160)}"
    )


def format_request_line(request: ResponderRequest) -> str:
    """Return the first line of a page to a responder, with the message of the person who added them."""
    added = f"{format_as_one_line(request.by, 60)} added {format_as_one_line(request.name, 60)} as a responder"
    return f"{added}: {request.message}" if request.message else f"{added}."


def format_request_note(request: ResponderRequest) -> str:
    """Return the message to a responder as a text or a call includes it, or an empty string if there is none."""
    return request.message and format_as_one_line(
        f"{format_as_one_line(request.by, 60)} says: {request.message}", MAX_NOTE_CHARACTERS
    )
