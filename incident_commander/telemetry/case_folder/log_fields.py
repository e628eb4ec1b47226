"""Turns the fields that a structured logger wrote into a log record, for case folders and all live sources."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import JsonValue

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from ..stack_traces import cause_first, root_causes, shortened
from .fields import Fields, name_of, others, pick, text
from .log_levels import LEVELS, level_in, stated_level

MESSAGES = (
    "msg", "message", "body", "log", "text", "event", "Message", "Body", "body.stringValue", "RenderedMessage", "@m",
    "@message", "formattedMessage", "short_message", "MESSAGE", "textPayload", "fields.message",
    "MessageTemplate", "@mt",
)  # fmt: skip
_ERROR = re.compile(
    r"(?:(?:attributes|fields|context|extra)\.)?"
    r"(?:(?:err|error|exception|thrown|throwable)(?P<inner>(?:\.(?:cause|innerexception))*)"
    r"(?:[._]?(?:(?P<type>type|name|kind|class|classname)|message|msg|(?P<trace>stack(?:_?trace)?)))?"
    r"|@x|exc_info|exc_text|(?P<bare_trace>stack(?:_?trace)?|traceback))",
    re.IGNORECASE,
)
"""The names of the fields that describe an error, such as `err`, `error.message` or `exception.stacktrace`."""
_NO_ERROR = frozenset(("", "-", "0", "false", "true", "none", "null", "nil", "<nil>", "nonetype: none"))
_DEEPEST, _MOST_WRAPPED, _MOST_PAIRS = 8, 3, 100
_LONGEST_PREFIX = 120
"""The most characters before the JSON of a line, such as the time and stream that a container runtime adds."""
# Possessive, because lines are untrusted and may be long.
_PAIR = re.compile(r'([\w.@/-]++)=("(?:[^"\\]++|\\.)*+"|[^\s"]*+)(?:\s++|$)')


def read_fields(
    fields: Fields, at: datetime, service: ServiceName, source: str = "", used: Sequence[str] = ()
) -> LogRecord:
    """The record of a line's fields. Its message includes the error beside it, and begins with a trace's root cause.

    Args:
        used: The fields that the caller has read, which do not become attributes.
    """
    level, said = None, ""
    errors: dict[str, None] = {}
    attributes: list[tuple[str, str]] = []
    # The program's own line is the innermost. A collector around it can only guess the level.
    for layer, named in layers(fields):
        message = name_of(named, MESSAGES) or name_of(layer, ("msg", "message", "body"))
        level = stated_level(named) or level
        said = _whole(named.get(message, layer.get(message))) if message else said
        errors.update(dict.fromkeys(_errors(named)))
        known = set(attributes)
        attributes += [each for each in others(layer, (message, name_of(named, LEVELS), *used)) if each not in known]
    level = level or ("ERROR" if errors else level_in(text(said)))
    return LogRecord(at, service, level, text(_with_errors(said, tuple(errors))), tuple(attributes), source)


def layers(fields: Fields) -> Iterator[tuple[Fields, Fields]]:
    """A line's fields, then those of the line that its message contains; each as written and with dotted names."""
    for _ in range(_MOST_WRAPPED):
        named = dict(flat(fields)) if any(isinstance(value, dict) for value in fields.values()) else fields
        yield fields, named
        message = pick(named, MESSAGES) or pick(fields, (*MESSAGES, "jsonPayload"))
        inner = fields_in(message) if isinstance(message, str) else message
        if not isinstance(inner, dict) or not _is_line(inner):
            return
        fields = inner


def fields_in(line: str) -> Fields | None:
    """The fields of a line in JSON or logfmt; None for plain text."""
    start = line.find("{", 0, _LONGEST_PREFIX)
    if start < 0 or not line.rstrip().endswith("}"):
        return _logfmt(line)
    try:
        read: Fields = json.loads(line[start:])
    except (ValueError, RecursionError):
        return _logfmt(line)
    # After other text, an object is more often data that the line quotes.
    return read if not line[:start].strip() or (name_of(read, MESSAGES) and name_of(read, LEVELS)) else None


def flat(document: Mapping[str, JsonValue], before: str = "", depth: int = 0) -> Iterator[tuple[str, JsonValue]]:
    """The fields with dotted names: collectors write both `log.level` and an object `log`."""
    for name, value in document.items():
        if isinstance(value, dict) and value and depth < _DEEPEST:
            yield from flat(value, f"{before}{name}.", depth + 1)
        elif value is not None and value != {}:
            yield f"{before}{name}", value


def _is_line(fields: Fields) -> bool:
    """Whether an object is a log line of its own, and not other data."""
    return any(name in MESSAGES or name in LEVELS or _ERROR.fullmatch(name) for name in fields)


def _with_errors(said: str, errors: tuple[str, ...]) -> str:
    """The message with the errors that it does not contain yet after its first line."""
    if not errors:
        return cause_first(said)
    first, newline, rest = cause_first(said).partition("\n")
    parts = [first.rstrip()] if first else []
    for error in errors:
        if error not in rest and not any(error in part for part in parts):
            parts.append(error)
    return ": ".join(parts) + newline + rest


def _errors(named: Fields) -> Iterator[str]:
    """What the error fields say, without the frames of their stack traces: types first, then messages, then traces."""
    found = [(match, value) for name, value in named.items() if value and (match := _ERROR.fullmatch(name))]
    found.sort(key=lambda each: (len(each[0]["inner"] or ""), not each[0]["type"], bool(each[0]["trace"])))
    for match, value in found:
        for written in _texts(value):
            if written.strip().lower() in _NO_ERROR:
                continue
            # A trace repeats the message in its first line, or has only frames (zap), unless it is the only field.
            is_trace = match["trace"] or match["bare_trace"]
            first = written.strip().partition("\n")[0]
            if not first.startswith("Traceback ") and (not is_trace or (len(found) == 1 and ": " in first)):
                yield shortened(first)
            yield from root_causes(written)


def _texts(value: JsonValue) -> list[str]:
    """The texts in an error field. Structlog writes a list of exceptions."""
    if isinstance(value, list):
        raised = [each for each in value[:_DEEPEST] if isinstance(each, dict) and "exc_type" in each]
        return [f"{text(each['exc_type'])}: {text(each.get('exc_value'))}" for each in raised]
    # An exported record has the error in its message already, and the error's object as JSON in an attribute.
    return [value] if isinstance(value, str) and not value.startswith(('{"', '[{"')) else []


def _whole(value: JsonValue) -> str:
    """A value as text. A text is not shortened yet, since the cause is at the end of a trace."""
    return value if isinstance(value, str) else text(value)


def _logfmt(line: str) -> Fields | None:
    fields: Fields = {}
    end = 0
    for _ in range(_MOST_PAIRS):
        pair = _PAIR.match(line, end)
        if pair is None:
            break
        fields[pair[1]] = _unquoted(pair[2])
        end = pair.end()
    return fields if end == len(line) and name_of(fields, MESSAGES) else None


def _unquoted(value: str) -> str:
    if not value.startswith('"'):
        return value
    try:
        return str(json.loads(value, strict=False))
    except ValueError:  # an escape that JSON does not have
        return value[1:-1]
