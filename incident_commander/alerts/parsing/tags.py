"""Parses tags in the various formats that monitoring tools use."""

import re
from collections.abc import Iterator

from pydantic import JsonValue

from .fields import convert_json_to_text
from .limits import MAX_LABELS

_BETWEEN_TAGS = re.compile(r"[,;]|\s(?=[\w./-]{1,64}[:=]\S)")
_MAX_TAGS = 10 * MAX_LABELS
"""The maximum number of tags that are parsed from a string. Without a limit, a huge string of commas would take
seconds.
"""


def parse_tags(tags: JsonValue) -> Iterator[tuple[str, JsonValue]]:
    """Yield (name, value) pairs for tags such as `service:cart` and `env=prod`.

    The tags may be a list, an object, or a string separated by commas or spaces.
    """
    if isinstance(tags, dict):
        yield from tags.items()
        return
    for tag in (
        tags if isinstance(tags, list) else _BETWEEN_TAGS.split(convert_json_to_text(tags), _MAX_TAGS)[:_MAX_TAGS]
    ):
        if isinstance(tag, list) and len(tag) == 2:
            yield convert_json_to_text(tag[0]), tag[1]
        elif isinstance(tag, dict):
            pair = {name.lower(): value for name, value in tag.items()}
            yield convert_json_to_text(pair.get("name", pair.get("key", pair.get("tag")))), pair.get("value")
        else:
            name, *value = re.split("[:=]", convert_json_to_text(tag), maxsplit=1)
            if value:
                yield name.strip(), value[0]
