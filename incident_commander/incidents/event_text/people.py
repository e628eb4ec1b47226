"""Describes the events with which people coordinate a response: notes, updates, roles, the call and follow-ups."""

from incident_commander.core.event import Event
from incident_commander.core.story.team import LEAD

from .base import EventText, get_payload_text

_FOLLOW_UP_CHANGES = {"open": "saved a follow-up", "done": "completed a follow-up", "removed": "removed a follow-up"}


def describe_coordination_event(event: Event) -> EventText | None:
    """Describe an event with which people coordinate. Return None for any other event."""
    payload, actor = event.payload, event.actor
    match event.kind:
        case "incident.noted":
            return EventText(_describe_note(event), get_payload_text(payload, "text"), "mark")
        case "role.set" if payload["role"] == LEAD:
            return EventText(f"{actor} made {payload['person']} the lead", tone="mark")
        case "role.set" if payload["role"]:
            return EventText(f"{actor} gave {payload['person']} the role {payload['role']}", tone="mark")
        case "role.set":
            return EventText(f"{actor} removed the role of {payload['person']}", tone="mark")
        case "call.set":
            return EventText(f"{actor} {'set' if payload['link'] else 'removed'} the link to the call", tone="mark")
        case "action_item.set":
            owner = f" for {payload['owner']}" if payload["owner"] else ""
            due = f", due on {payload['due']}" if payload["due"] else ""
            title = f"{actor} {_FOLLOW_UP_CHANGES[str(payload['state'])]}{owner}{due}"
            return EventText(title, get_payload_text(payload, "text"))
    return None


def _describe_note(note: Event) -> str:
    if "update" not in note.payload:
        return f"Note by {note.actor}"
    kind = "public update" if note.payload["public"] else "update"
    return (
        f"Corrected {kind} by {note.payload['corrected_by']}"
        if "corrected_by" in note.payload
        else f"{kind.capitalize()} by {note.actor}"
    )
