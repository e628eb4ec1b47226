"""Finds an alert's service, host and environment in its tags, details and other fields."""

from collections.abc import Iterator, Mapping

from pydantic import JsonValue

from ..fields import as_text, identifying
from ..identity import says_something, says_where
from ..limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS

_DETAILS = ("details", "custom_details", "customdetails", "custom_properties", "result")
_MOST_TAGS = 10 * MAX_LABELS
"""How many tags of a text are searched; a huge text of commas would otherwise take seconds."""


def told_besides(fields: Mapping[str, JsonValue]) -> dict[str, str]:
    """The values that name what is broken or where. A field takes precedence over a detail, and a detail over a tag."""
    details = [value for name in _DETAILS if isinstance(value := fields.get(name), dict)]
    found: dict[str, str] = {}
    for told in (fields, *details, dict(tag_pairs(fields.get("tags")))):
        for name, value in list(told.items())[:MAX_LABELS]:
            if isinstance(value, str) and says_where(name) and says_something(value):
                found.setdefault(
                    identifying(name, MAX_NAME_CHARACTERS), identifying(value.strip(), MAX_LABEL_CHARACTERS)
                )
    return found


def tag_pairs(tags: JsonValue) -> Iterator[tuple[str, JsonValue]]:
    """Tags such as `service:cart` and `env=prod`, from a list, a comma-separated text or an object."""
    if isinstance(tags, dict):
        yield from tags.items()
        return
    for tag in tags if isinstance(tags, list) else as_text(tags).split(",", _MOST_TAGS)[:_MOST_TAGS]:
        if isinstance(tag, list) and len(tag) == 2:
            yield as_text(tag[0]), tag[1]
        elif isinstance(tag, dict):
            pair = {name.lower(): value for name, value in tag.items()}
            yield as_text(pair.get("name", pair.get("key", pair.get("tag")))), pair.get("value")
        else:
            text = as_text(tag)
            name, separator, value = text.partition(":" if ":" in text else "=")
            if separator:
                yield name.strip(), value
