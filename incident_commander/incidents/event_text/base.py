"""Defines the description of an event, and reads the fields of an event's payload."""

from typing import Literal, NamedTuple

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

Tone = Literal["quiet", "plain", "good", "warn", "bad", "mark"]


class EventText(NamedTuple):
    """The title and details of an event, as text.

    `tone` selects the colour in which the event is shown. The title must make sense without that colour.
    """

    title: str
    detail: str = ""
    tone: Tone = "plain"

    @property
    def line(self) -> str:
        """The title and the details in one line."""
        return ". ".join(part for part in (self.title, self.detail.removesuffix(".")) if part)


def capitalise_prose(words: str) -> str:
    """Capitalise the text, unless it begins with an identifier such as `core-db` or `error_ratio`."""
    return words[:1].upper() + words[1:] if words.partition(" ")[0].rstrip(",;:").isalpha() else words


def get_payload_text(payload: JsonValue, *keys: str) -> str:
    """Return the first of the given fields that contains text, or an empty string."""
    values = (payload.get(key) for key in keys) if isinstance(payload, dict) else ()
    return next((value for value in values if isinstance(value, str) and value), "")


def list_field(payload: JsonObject, key: str) -> list[JsonValue]:
    """Return a field that contains a list, or an empty list."""
    value = payload.get(key)
    return value if isinstance(value, list) else []
