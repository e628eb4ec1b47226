"""Hides the secrets that the product needs again, such as a silence's matchers, a call's link and a fix's arguments.

Each function returns the form of a document that is stored in plain text. The store encrypts the fields that differ.
Without the installation's key, only this form can be read, so it must be valid and must do no harm.
"""

from collections.abc import Callable

from pydantic import JsonValue

from ..base import JsonObject
from ..event import EventKind
from .masking import KINDS_OF_SETTINGS, mask_json
from .redaction import redact_field, redact_text

Hide = Callable[[JsonObject], JsonObject]

ENCRYPTED = "[encrypted]"
UNREADABLE_MATCHER = f'conditions="{ENCRYPTED}"'
"""Replaces a silence's matchers. No alert has this label, so the silence matches nothing until it is decrypted."""
UNREADABLE_STATE: JsonObject = {"state": ENCRYPTED}
"""Replaces what an execution has recorded of its resource."""


def hide_in_event(kind: EventKind, payload: JsonObject) -> JsonObject:
    """Hide what `mask_payload` has left in an event's payload."""
    if kind == "call.set":  # A passcode can have any form, such as the digits after a phone number.
        return payload | {"link": ENCRYPTED} if payload.get("link") else payload
    if kind.startswith("silence."):
        return hide_silence(payload)
    if kind == "incident.taken" and isinstance(silences := payload.get("silences"), list):
        return payload | {"silences": [hide_silence(silence) for silence in silences if isinstance(silence, dict)]}
    if kind.startswith(KINDS_OF_SETTINGS) and kind != "incidents.archived":
        return hide_texts(payload)
    return hide_arguments(payload)


def hide_silences(silences: JsonObject) -> JsonObject:
    """Hide the conditions of silences that are stored by their IDs."""
    return {key: hide_silence(silence) if isinstance(silence, dict) else silence for key, silence in silences.items()}


def hide_silence(silence: JsonObject) -> JsonObject:
    """Hide all matchers, because a pattern can hold a part of a secret, which cannot be recognised."""
    names = {name: redact_text(str(silence[name])) for name in ("alert", "service", "environment") if name in silence}
    if silence.get("matchers") or not names.items() <= silence.items():
        return silence | names | {"matchers": [UNREADABLE_MATCHER]}
    return silence


def hide_execution(execution: JsonObject) -> JsonObject:
    """Hide the whole state of the resource, which can be any parameter or environment variable."""
    return hide_arguments(hide_texts(execution | {"start": UNREADABLE_STATE, "goal": UNREADABLE_STATE}))


def hide_message(message: JsonObject) -> JsonObject:
    """Keep only what the timeline will show of a message. The rest can have the link to a call or an invitation."""
    if body := message.get("timeline_body"):
        message = message | {"body": body, "line": message["subject"], "note": "", "link": ""}
    return hide_texts(message)


def hide_texts(document: JsonObject) -> JsonObject:
    """Hide the secrets that can be recognised in any text."""
    return {name: mask_json(value, name) for name, value in document.items()}


def hide_arguments(document: JsonObject) -> JsonObject:
    """Hide the secrets that can be recognised in the arguments of actions, wherever a document has some."""
    hidden = {name: _hide_nested_arguments(value) for name, value in document.items()}
    if isinstance(arguments := document.get("arguments"), dict):
        hidden["arguments"] = {
            name: redact_field(name, value) if isinstance(value, str) else value for name, value in arguments.items()
        }
    return hidden


def _hide_nested_arguments(value: JsonValue) -> JsonValue:
    if isinstance(value, list):
        return [_hide_nested_arguments(item) for item in value]
    return hide_arguments(value) if isinstance(value, dict) else value
