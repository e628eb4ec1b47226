"""Shortens a very long line or entry, and keeps the parts that say what went wrong."""

import json

from pydantic import JsonValue

from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.diagnosis.meaning.exception_lines import is_exception_line
from incident_commander.diagnosis.meaning.stack_frames import list_application_frames

from .stack_traces import TRACEBACK, unescape_line_breaks

MAX_VALUE_CHARACTERS = 16_000
"""The length to which a text in a long JSON line is shortened. A line has room for a message and a few traces."""
MAX_PREFIX_CHARACTERS = 120
"""The length of the text before a line's JSON, such as the time and stream that a container runtime adds."""
MAX_APPLICATION_FRAMES = 3
"""How many of the application's own frames are kept from the middle of a stack trace."""
_MAX_DEPTH = 8


def shorten_log_text(text: str, max_characters: int) -> str:
    """Return at most `max_characters` of a text.

    JSON stays valid if shortening its texts is enough. Other text keeps its beginning, its end, and the exceptions and
    the application's innermost frames in between.
    """
    if len(text) <= max_characters:
        return text
    text = _shortened_json(text) or text
    return text if len(text) <= max_characters else _shortened_text(text, max_characters)


def _shortened_json(line: str, depth: int = 0) -> str | None:
    start = line.find("{", 0, MAX_PREFIX_CHARACTERS)
    if start < 0:
        return None
    try:
        return line[:start] + json.dumps(_shortened_value(json.loads(line[start:]), depth), ensure_ascii=False)
    except ValueError, RecursionError:  # It is text that contains a brace.
        return None


def _shortened_value(value: JsonValue, depth: int) -> JsonValue:
    if depth >= _MAX_DEPTH:
        return value
    if isinstance(value, dict):
        return {name: _shortened_value(each, depth + 1) for name, each in value.items()}
    if isinstance(value, list):
        return [_shortened_value(each, depth + 1) for each in value]
    if isinstance(value, str) and len(value) > MAX_VALUE_CHARACTERS:
        return _shortened_json(value, depth + 1) or _shortened_text(value, MAX_VALUE_CHARACTERS)
    return value


def _shortened_text(text: str, max_characters: int) -> str:
    """Give a third of the room each to the beginning, the exceptions and the end.

    Text is cut between words if possible, because half of a secret would not be recognised and redacted.
    """
    text = unescape_line_breaks(text)
    if len(text) <= max_characters:
        return text
    third = max_characters // 3 - 1
    beginning = text[:third].rpartition("\n")[0] or text[:third].rpartition(" ")[0] or text[:third]
    end = text[-third:].partition("\n")[2] or text[-third:].partition(" ")[2]
    between = text[len(beginning) : len(text) - len(end)].split("\n")[1:]
    own_frames = {frame.text for frame in list_application_frames(text)[:MAX_APPLICATION_FRAMES]}
    kept = []
    for line in between:
        if is_exception_line(line) or TRACEBACK in line or line in own_frames:
            kept.append(shorten_text(line, third // 4, "", at_word=True))
            own_frames.discard(line)  # A recursion repeats its frames, which must not displace the exceptions.
    return "\n".join(filter(None, (beginning, _first_and_last(kept, third), end)))


def _first_and_last(lines: list[str], max_characters: int) -> str:
    """Join the first line and as many of the last lines as fit."""
    joined = "\n".join(lines)
    if len(joined) <= max_characters:
        return joined
    last_lines = joined[len(lines[0]) - max_characters :].partition("\n")[2]
    return f"{lines[0]}\n{last_lines}"
