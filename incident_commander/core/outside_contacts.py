"""Masks the email addresses and phone numbers that earlier versions copied from alerts and logs into their own texts.

A message or a postmortem also names responders by such details, so a pattern cannot tell which to mask. The incident's
other events show where each one came from.
"""

from collections.abc import Iterable, Iterator

from pydantic import JsonValue

from .base import JsonObject
from .event import Event
from .privacy.masking import Identify, mask_payload, walk_texts
from .privacy.quotations import find_quotations
from .privacy.redaction import find_contacts, redact_contacts
from .utilities.json_texts import map_json_texts

_KINDS_OF_ANALYSIS = ("anomalies.detected", "diagnosis.made", "evidence.cited")
_KINDS_THAT_REPEAT = (
    *_KINDS_OF_ANALYSIS, "update.published", "postmortem.", "report.edited", "counsel.given", "model.", "pin.",
    "outcome.remembered", "action_item.",
)  # fmt: skip
_OUTSIDE_SIGNALS = ("logs", "traces", "alerts")
_FIELDS_OF_PEOPLE = ("by", "to", "before", "people", "answered_by", "delivered_to")


def may_repeat_contacts(event: Event) -> bool:
    """Return whether an event has a contact detail that may come from an alert or a log."""
    return event.kind.startswith(_KINDS_THAT_REPEAT) and any(map(find_contacts, walk_texts(event.payload)))


def find_outside_contacts(event: Event, identify: Identify) -> frozenset[str]:
    """Return the values in an event, as it is stored, that come from an alert or a log and must be masked."""
    if event.kind in _KINDS_OF_ANALYSIS:
        return frozenset(contact for text in _walk_outside_texts(event.payload) for contact in find_contacts(text))
    return frozenset(mask_payload(event.kind, event.payload, identify)[1].values())


def find_responders(events: Iterable[Event]) -> set[str]:
    """Return the contact details by which events name the people who acted or were paged."""
    names = {
        name
        for event in events
        for name in (event.actor, *walk_texts([event.payload.get(field) for field in _FIELDS_OF_PEOPLE]))
    }
    return {contact for name in names for contact in find_contacts(name)}


def mask_contacts(payload: JsonObject, contacts: frozenset[str]) -> JsonObject:
    """Return a payload without these contact details."""
    return {
        name: map_json_texts(value, lambda text: redact_contacts(text, contacts)) for name, value in payload.items()
    }


def _walk_outside_texts(value: JsonValue) -> Iterator[str]:
    """Yield the evidence from logs, traces and alerts, and whatever the other sentences quote."""
    if isinstance(value, str):
        yield from (quotation.text for line in value.split("\n") for quotation in find_quotations(line))
    elif isinstance(value, dict) and value.get("signal") in _OUTSIDE_SIGNALS:
        yield from walk_texts(value)
    elif isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from _walk_outside_texts(part)
