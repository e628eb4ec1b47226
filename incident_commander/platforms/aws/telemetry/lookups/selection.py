"""Selects the allowed fields of a document, and writes them as text."""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime
from urllib.parse import unquote

from .redaction import redact_lookup_text

Shown = str | list["Shown"] | dict[str, "Shown"]
"""The part of a value that may be shown. It is empty if there is none."""
Read = Callable[[object], Shown]
Allowed = dict[str, "Allowed | Read"]
"""The allowed fields of an object, each with its own allowed fields or with the function that reads its value."""


def build_allowed_tree(readers: Iterable[tuple[str, Read]]) -> Allowed:
    """Arrange paths such as `State.Name`, each with the function that reads its value, as a tree."""
    tree: Allowed = {}
    for path, read in readers:
        *parents, name = path.split(".")
        node = tree
        for parent in parents:
            child = node.setdefault(parent, {})
            assert isinstance(child, dict), f"{path} lies within another field"
            node = child
        node[name] = read
    return tree


def select_allowed_fields(value: object, allowed: Allowed | Read) -> Shown:
    """Return the allowed fields of a value, in the order in which they are allowed."""
    if not isinstance(allowed, dict):
        return allowed(value)
    value = parse_embedded_json(value)
    if isinstance(value, list):
        return [shown for item in value if (shown := select_allowed_fields(item, allowed))]
    if not isinstance(value, Mapping):
        return ""
    fields = {name: select_allowed_fields(value[name], inner) for name, inner in allowed.items() if name in value}
    return {name: shown for name, shown in fields.items() if shown}


def read_plain_value(value: object) -> Shown:
    """Read a text, a number, a switch, a time or a list of those. An object is never shown as a whole."""
    match value:
        case bool():
            return str(value).lower()
        case int() | float():
            return str(value).removesuffix(".0")
        case datetime():
            return f"{value.astimezone(UTC):%Y-%m-%d %H:%M:%S}"
        case str():
            return redact_lookup_text(value)
        case list():
            return [shown for item in value if (shown := read_plain_value(item))]
        case _:
            return ""


def parse_embedded_json(value: object) -> object:
    """Return the document in a text that holds JSON, or None for another text. Other values are returned unchanged."""
    if not isinstance(value, str):
        return value
    try:
        return json.loads(unquote(value) if value.startswith("%") else value)
    except ValueError, RecursionError:
        return None


def format_shown_fields(shown: Shown) -> str:
    """Write fields as in `State.Name=stopped, Volumes=[{Id=vol-1, Size=8}]`, which is easier to quote than JSON."""
    if isinstance(shown, str):
        return shown
    if isinstance(shown, dict):
        return ", ".join(_pairs(shown, ""))
    items = (
        f"{{{format_shown_fields(item)}}}" if isinstance(item, dict) else format_shown_fields(item) for item in shown
    )
    return f"[{', '.join(items)}]"


def _pairs(fields: dict[str, Shown], prefix: str) -> Iterator[str]:
    for name, shown in fields.items():
        if not isinstance(shown, dict):
            yield f"{prefix}{name}={format_shown_fields(shown)}"
        elif len(shown) == 1:
            yield from _pairs(shown, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}={{{format_shown_fields(shown)}}}"
