"""Loads the events and the story that a notification is written from, in a time that does not grow with the ledger."""

import logging

from incident_commander.core.event import EventKind
from incident_commander.core.fixes.approval_options import OPTION_EVENTS
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story import STORY_EVENTS, Story, StoryStep, build_message_story
from incident_commander.core.story.updates import NOTE_EVENTS

log = logging.getLogger(__name__)

MAX_EVENTS = 150
"""The events that one query reads. They cover about eight investigations, which is all that most incidents have."""
_KINDS: tuple[EventKind, ...] = (*STORY_EVENTS, "predictions.made")
"""The events that the text of a message depends on."""
_OF_EVERY_INVESTIGATION: tuple[EventKind, ...] = (
    "round.opened", "stage.finished", "diagnosis.made", "predictions.made", "plans.proposed", "quorum.reached",
    "quorum.failed", "authorisation.decided",
)  # fmt: skip
_LASTING = tuple(kind for kind in _KINDS if kind not in (*_OF_EVERY_INVESTIGATION, *OPTION_EVENTS, *NOTE_EVENTS))
"""The events that still matter many investigations later, such as a fix, a model's conclusion and a stated cause."""


async def load_recent_record(unit: Unit, incident: Incident) -> IncidentRecord:
    """Return an incident with the events that its messages depend on."""
    events = await unit.ledger.newest_of(incident.id, _KINDS, MAX_EVENTS)
    if len(events) == MAX_EVENTS:
        events += await unit.ledger.newest_of(incident.id, _LASTING, MAX_EVENTS)
        events += await unit.ledger.newest_of(incident.id, OPTION_EVENTS, MAX_EVENTS)
        events += await unit.ledger.newest_of(incident.id, NOTE_EVENTS, MAX_EVENTS)
        events += await unit.ledger.newest_of(incident.id, ("diagnosis.made",), 1)
        if any(event.kind in ("action.requested", "approval.requested") for event in events):
            # These events identify their fix only by its digest.
            events += await unit.ledger.newest_of(incident.id, ("plans.proposed",), MAX_EVENTS)
    by_sequence = {event.sequence: event for event in events}
    return IncidentRecord(incident, tuple(by_sequence[sequence] for sequence in sorted(by_sequence)))


def build_page_story(record: IncidentRecord, *, may_quote: bool = False) -> Story:
    """Return the story for a notification. If it cannot be built, log why, and refer the reader to the page."""
    try:
        return build_message_story(record, may_quote=may_quote)
    except Exception:  # A page must go out whatever the ledger holds.
        log.exception("incident=<%s> | the story could not be built, so the message has none", record.incident.id)
        step = StoryStep(kind="act", text="Open the incident to see its cause and its fix.")
        return Story(problem=record.incident.title, is_over=record.incident.ended_at is not None, next_step=step)
