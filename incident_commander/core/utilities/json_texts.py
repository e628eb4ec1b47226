"""Reads and changes the texts inside a JSON value, and skips the white space between values."""

import json
import re
from collections.abc import Callable, Iterator

from pydantic import JsonValue

_SPACE = re.compile(r"[ \t\n\r]*")
_MAX_DEPTH = 900


def parse_shallow_json(text: str, parse: Callable[[str], JsonValue] = json.loads) -> JsonValue:
    """Parse JSON, and raise RecursionError if it is nested too deeply.

    Python's parser accepts tens of thousands of levels, which no recursive function could then process.
    """
    value = parse(text)
    if text.count("[") + text.count("{") < _MAX_DEPTH:
        return value
    level = [value]
    for _ in range(_MAX_DEPTH):
        containers = (
            item.values() if isinstance(item, dict) else item for item in level if isinstance(item, dict | list)
        )
        if not (level := [item for container in containers for item in container]):
            return value
    raise RecursionError(f"the JSON is nested more than {_MAX_DEPTH} levels deep")


def map_json_texts(value: JsonValue, change: Callable[[str], JsonValue], *, in_keys: bool = False) -> JsonValue:
    """Return a copy in which each string is replaced by the result of `change`.

    Args:
        in_keys: Whether the keys of objects are replaced too.
    """
    if isinstance(value, dict):
        return {
            str(change(key)) if in_keys else key: map_json_texts(item, change, in_keys=in_keys)
            for key, item in value.items()
        }
    if isinstance(value, list):
        return [map_json_texts(item, change, in_keys=in_keys) for item in value]
    return change(value) if isinstance(value, str) else value


def list_json_texts(value: JsonValue) -> Iterator[str]:
    """Yield every value that is not an object or a list, converted with `str`. The keys of objects are left out."""
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from list_json_texts(item)
    else:
        yield str(value)


def skip_json_space(text: str, at: int) -> int:
    """Return the position of the next character that is not white space."""
    space = _SPACE.match(text, at)
    return space.end() if space else at
