"""Parses large JSON documents in small steps.

`json.loads` holds the GIL until the whole document is parsed, so it blocks the event loop even from another thread.
This module parses one list entry at a time, which lets the event loop run between entries.
"""

from json import JSONDecodeError, JSONDecoder

from pydantic import JsonValue

from incident_commander.core.utilities.json_texts import skip_json_space

_MAX_DEPTH = 3
"""The maximum nesting depth at which to search for the first list, parsing one entry at a time.

Three levels are enough to reach the list at `data.alerts` in a CloudEvent.
"""
_read_value = JSONDecoder().raw_decode


def parse_json_in_steps(text: str) -> JsonValue:
    """Parse JSON with the same result as `json.loads`.

    Raises:
        JSONDecodeError: The text is not valid JSON.
        ValueError, RecursionError: A number is too long, or the nesting is too deep.
    """
    value, end = _read(text, skip_json_space(text, 0), _MAX_DEPTH)
    if (end := skip_json_space(text, end)) != len(text):
        raise JSONDecodeError("Extra data", text, end)
    return value


def _read(text: str, at: int, depth: int) -> tuple[JsonValue, int]:
    if depth and text.startswith("[", at):
        return _read_list(text, skip_json_space(text, at + 1))
    if depth and text.startswith("{", at):
        return _read_object(text, skip_json_space(text, at + 1), depth - 1)
    return _read_value(text, at)


def _read_list(text: str, at: int) -> tuple[JsonValue, int]:
    entries: list[JsonValue] = []
    if text.startswith("]", at):
        return entries, at + 1
    while True:
        entry, at = _read(text, at, 0)
        entries.append(entry)
        at, more = _after_entry(text, at, "]")
        if not more:
            return entries, at


def _read_object(text: str, at: int, depth: int) -> tuple[JsonValue, int]:
    entries: dict[str, JsonValue] = {}
    if text.startswith("}", at):
        return entries, at + 1
    while True:
        if not text.startswith('"', at):
            raise JSONDecodeError("Expecting property name enclosed in double quotes", text, at)
        name, at = _read_value(text, at)
        at = skip_json_space(text, at)
        if not text.startswith(":", at):
            raise JSONDecodeError("Expecting ':' delimiter", text, at)
        entries[name], at = _read(text, skip_json_space(text, at + 1), depth)
        at, more = _after_entry(text, at, "}")
        if not more:
            return entries, at


def _after_entry(text: str, at: int, closing: str) -> tuple[int, bool]:
    """Return the position after an entry and its separator, and whether another entry follows."""
    at = skip_json_space(text, at)
    if text.startswith(closing, at):
        return at + 1, False
    if not text.startswith(",", at):
        raise JSONDecodeError("Expecting ',' delimiter", text, at)
    return skip_json_space(text, at + 1), True
