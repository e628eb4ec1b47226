"""Reads the notes and the updates of an incident, as they are after corrections and withdrawals."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from ..event import Event, EventKind
from ..incident import Incident
from ..utilities.grouping import deduplicate_by_key
from .model import StoryUpdate

NOTE_EVENTS: tuple[EventKind, ...] = ("incident.noted", "note.withdrawn")


def list_standing_notes(events: Iterable[Event]) -> list[Event]:
    """Return the notes and updates that were not withdrawn, oldest first. A correction keeps the time and author."""
    notes: dict[str, Event] = {}
    for event in events:
        key = str(event.payload.get("update") or event.key)
        if event.kind == "incident.noted":
            first = notes.get(key, event)
            notes[key] = event.updated({"occurred_at": first.occurred_at, "actor": first.actor})
        elif event.kind == "note.withdrawn":
            notes.pop(key, None)
    return list(notes.values())


def list_update_versions(events: Sequence[Event]) -> list[Event]:
    """Return each version of the updates that were not withdrawn, with its own time and author, oldest first."""
    standing = {update.id for update in list_updates(events)}
    return [event for event in events if event.kind == "incident.noted" and event.payload.get("update") in standing]


def list_updates(events: Iterable[Event]) -> list[StoryUpdate]:
    """Return the updates that were not withdrawn, newest first."""
    return [_read_update(note) for note in reversed(list_standing_notes(events)) if "update" in note.payload]


def compute_next_update_time(incident: Incident, updates: Sequence[StoryUpdate]) -> datetime | None:
    """Return when the next update is due, or None unless an open, critical incident's latest update promised one."""
    return None if incident.ended_at or incident.severity != "critical" else find_promised_time(updates)


def find_promised_time(updates: Sequence[StoryUpdate]) -> datetime | None:
    """Return the time by which the next update was promised, or None if the latest one promised none.

    A public update does not postpone what an internal one has promised, or the other way round.
    """
    if not updates or not updates[0].next_minutes:
        return None
    latest = deduplicate_by_key(updates, lambda update: update.public)
    promised = (update.at + timedelta(minutes=update.next_minutes) for update in latest)
    return min(due_at for due_at in promised if due_at > updates[0].at)


def _read_update(note: Event) -> StoryUpdate:
    fields = {name: value for name, value in note.payload.items() if name != "update"}
    corrected_at = note.recorded_at if "corrected_by" in fields else None
    return StoryUpdate.model_validate(
        {"id": note.payload["update"], "by": note.actor, "at": note.occurred_at, "corrected_at": corrected_at, **fields}
    )
