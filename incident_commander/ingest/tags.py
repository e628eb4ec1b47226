"""Reads tags, in the forms that monitoring tools give them."""

from collections.abc import Iterator

from pydantic import JsonValue

from .fields import as_text
from .limits import MAX_LABELS

_MOST_TAGS = 10 * MAX_LABELS
"""How many tags of a text are searched; a huge text of commas would otherwise take seconds."""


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
