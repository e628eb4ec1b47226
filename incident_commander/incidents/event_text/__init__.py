"""Describes ledger events in plain words for pages, messages and documents."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from pydantic import RootModel

from incident_commander.core.event import Event, EventKind
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.texts.stored_reasons import reason_of

from .base import EventText, Tone, capitalised, text_field
from .decisions import about_action, about_vote
from .incidents import about_incident, closing_of, is_closure
from .installation import about_installation
from .investigation import about_investigation, about_learning

__all__ = ["EventText", "Tone", "closing_of", "event_text", "is_closure"]

_TEMPLATES = load_toml(Path(__file__).with_name("templates.toml"), RootModel[dict[EventKind, EventText]]).root


def event_text(event: Event, plans: Sequence[Plan] = ()) -> EventText:
    """Describe a ledger event in plain words.

    Args:
        plans: The candidate plans, which are used to show a plan's name instead of its digest in a vote.
    """
    described = (
        _from_template(event)
        or about_incident(event)
        or about_investigation(event)
        or about_vote(event, plans)
        or about_action(event)
        or about_learning(event)
        or about_installation(event)
    )
    if described is None:
        raise NotImplementedError(f"events of the kind {event.kind} have no description")
    return described


def _from_template(event: Event) -> EventText | None:
    if (template := _TEMPLATES.get(event.kind)) is None:
        return None
    fields = defaultdict(str, {key: text_field(event.payload, key) for key in event.payload})
    reason = reason_of(event)
    fields.update(actor=event.actor, reason=reason, Reason=capitalised(reason))
    return EventText(template.title.format_map(fields), template.detail.format_map(fields), template.tone)
