"""Reads tags, in the forms that monitoring tools give them."""

import re
from collections.abc import Iterator

from pydantic import JsonValue

from .fields import as_text
from .limits import MAX_LABELS

_BETWEEN_TAGS = re.compile(r"[,;]|\s(?=[\w./-]{1,64}[:=]\S)")
_MOST_TAGS = 10 * MAX_LABELS
"""How many tags of a text are searched; a huge text of commas would otherwise take seconds."""


def tag_pairs(tags: JsonValue) -> Iterator[tuple[str, JsonValue]]:
    """Tags such as `service:cart` and `env=prod`, from a list, a text with commas or spaces, or an object."""
    if isinstance(tags, dict):
        yield from tags.items()
        return
    for tag in tags if isinstance(tags, list) else _BETWEEN_TAGS.split(as_text(tags), _MOST_TAGS)[:_MOST_TAGS]:
        if isinstance(tag, list) and len(tag) == 2:
            yield as_text(tag[0]), tag[1]
        elif isinstance(tag, dict):
            pair = {name.lower(): value for name, value in tag.items()}
            yield as_text(pair.get("name", pair.get("key", pair.get("tag")))), pair.get("value")
        else:
            name, *value = re.split("[:=]", as_text(tag), maxsplit=1)
            if value:
                yield name.strip(), value[0]
