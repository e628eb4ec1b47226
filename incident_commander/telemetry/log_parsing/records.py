"""Converts the fields of a structured log line to a log record. Used for case folders and all live sources."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from pydantic import JsonValue
from pydantic_core import from_json

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord

from ..fields import (
    Fields,
    coerce_text,
    find_field_name,
    flatten_fields,
    list_unused_fields,
    parse_service_field,
    parse_time_field,
    pick_field,
)
from .access_logs import LoggedRequest, find_request_in_fields, find_request_in_text
from .errors import append_errors, extract_errors, extract_failure_reasons, is_error
from .field_names import LEVELS, LOG_SERVICES, LOG_TIMES, MESSAGES, PARSED, RAW
from .levels import COMPLAINTS, Level, pick_higher_level, read_stated_level
from .long_lines import MAX_PREFIX_CHARACTERS
from .split_lines import CRI_PREFIX
from .stack_traces import decode_syslog_escapes
from .text_levels import infer_text_level, is_crash

MIN_CUT_LINE_CHARACTERS = 1000
"""Incomplete JSON of this length was cut off by a runtime or by syslog, so the fields before the cut are read."""
_MAX_WRAPPING_DEPTH, _MAX_PAIRS = 3, 100
# Possessive, because lines are untrusted and may be long.
_PAIR = re.compile(r'([\w.@/-]++)=("(?:[^"\\]++|\\.)*+"|[^\s"]*+)(?:\s++|$)')
_COLOUR = re.compile(r"\x1b\[[\d;]{0,20}m")
_PLACEHOLDER = re.compile(
    r"\{[@$]?(\w{0,30}(?:error|exception|reason|cause|message)\w{0,30})(?:[,:][^{}]{0,20})?\}", re.IGNORECASE
)
"""A pattern that selects which message template placeholders to fill in, such as `{Error}` or `{Reason}`.

Other placeholders are not filled in. Secrets are recognized by their field names, so a secret that was copied into the
message would not be redacted.
"""
_MAX_PLACEHOLDERS = 20
_RUNTIME = re.compile(r"(?:java|node|npm|python|gunicorn|uvicorn|celery|ruby|bundle|php|dotnet|env|bash|sh)[\d.]*")
"""A pattern for generic program names such as `java`. In the systemd journal, they do not identify the service."""


@dataclass(slots=True)
class _Content:
    """What a line says, collected from the program's own fields and from those of the collectors around it.

    Attributes:
        layers: The original fields, the flattened fields and the name of the message field of each, outermost first.
    """

    layers: list[tuple[Fields, Fields, str]] = field(default_factory=list)
    message: str = ""
    stated_level: Level | None = None
    errors: list[str] = field(default_factory=list)
    request: LoggedRequest | None = None


def read_fields(
    fields: Fields,
    at: datetime,
    service: ServiceName,
    source: str = "",
    used: Sequence[str] = (),
    around: Mapping[str, JsonValue] | None = None,
) -> LogRecord:
    """Build a masked log record from a line's fields.

    The message includes any error fields, and begins with the root cause if there is a stack trace.

    Args:
        used: The fields that the caller has already read. They are not added to the record's attributes.
        around: The fields that a collector stored beside the line.
    """
    content = _content(fields, around)
    level = _level(content)
    errors = [*content.errors, *_reasons(content)] if level in COMPLAINTS else content.errors
    message = append_errors(_message(content), tuple(dict.fromkeys(errors)))
    return LogRecord(at, service, level, coerce_text(message), _attributes(content, used, around), source).masked()


def infer_level_from_fields(fields: Fields, *, warns_of_trouble: bool = False) -> Level:
    """Return the level that `read_fields` gives a line. `infer_text_level` explains the argument."""
    return _level(_content(fields, None), warns_of_trouble=warns_of_trouble)


def find_time_field(fields: Fields) -> tuple[str, datetime | None]:
    """Return the name and value of the first valid time field.

    If none is valid, return the name of the first time field (if any) and None.
    """
    invalid = ""
    for _, named in unwrap_nested_lines(fields):
        for name in LOG_TIMES:
            if named.get(name) is not None:
                if at := parse_time_field(named[name]):
                    return name, at
                invalid = invalid or name
    return invalid, None


def find_service_field(fields: Fields, *otherwise: Sequence[str]) -> tuple[str, ServiceName | None]:
    """Return a (field name, service) pair for the field that identifies a log line's service.

    The service is None if there is no such field.

    Args:
        otherwise: Further lists of field names, which are tried if the line has none of the usual fields.
    """
    fallback: tuple[str, ServiceName | None] = "", None
    for name, found, named in _service_fields(fields, (LOG_SERVICES, *otherwise)):
        if name == "SYSLOG_IDENTIFIER" and _RUNTIME.fullmatch(found) and (unit := _unit_in(named)):
            return "_SYSTEMD_UNIT", unit
        if name == "ServiceName" and "DownstreamStatus" in named:  # This is Traefik's backend, and stays an attribute.
            fallback = "", found
        elif found.startswith("unknown_service"):  # OpenTelemetry's default
            fallback = name, found
        else:
            return name, ServiceName(found.removeprefix("/") or found)  # Docker's names begin with a slash.
    return fallback


def _service_fields(fields: Fields, lists: Sequence[Sequence[str]]) -> Iterator[tuple[str, ServiceName, Fields]]:
    """Yield the name and the value of each field that may identify the service, and the fields beside it."""
    for names in lists:
        for _, named in unwrap_nested_lines(fields):
            yield from (
                (name, found, named) for name in names if name in named and (found := parse_service_field(named[name]))
            )


def _unit_in(fields: Fields) -> ServiceName | None:
    """Return the systemd service that wrote a journal line, without its instance name."""
    found = re.fullmatch(r"([^@]+)(?:@.*)?\.service", parse_service_field(fields.get("_SYSTEMD_UNIT")) or "")
    return ServiceName(found[1]) if found else None


def unwrap_nested_lines(fields: Fields) -> Iterator[tuple[Fields, Fields]]:
    """Yield the fields of a line, and then those of any line nested in its message.

    Each item has the original fields and a flattened copy with dotted names.
    """
    for _ in range(_MAX_WRAPPING_DEPTH):
        named = dict(flatten_fields(fields)) if any(isinstance(value, dict) for value in fields.values()) else fields
        yield fields, named
        message = named.get(_message_in(named))
        inner = parse_line_fields(message) if isinstance(message, str) else None
        if inner is None and named is not fields:
            inner = _parse_nested_line(fields, PARSED if message else (*MESSAGES, *PARSED))
        if inner is None or not (is_line(inner) or _is_request(inner)):
            return
        fields = inner


def parse_line_fields(line: str) -> Fields | None:
    """Parse a JSON or logfmt line into fields. Return None for plain text."""
    start = line.find("{", 0, MAX_PREFIX_CHARACTERS)
    read = _json_object(line[start:]) if start >= 0 else None
    if read is None:
        return _logfmt(line)
    # After other text, an object is more often data that the line quotes.
    is_whole = not line[:start].strip() or CRI_PREFIX.fullmatch(line[:start])
    return read if is_whole or (find_field_name(read, MESSAGES) and find_field_name(read, LEVELS)) else None


def is_line(value: JsonValue) -> bool:
    """Return whether a value is an object that represents a nested log line rather than other data."""
    return isinstance(value, dict) and any(name in MESSAGES or name in LEVELS or is_error(name) for name in value)


def _content(fields: Fields, around: Mapping[str, JsonValue] | None) -> _Content:
    content = _Content()
    # The program's own line is the innermost. A collector around it can only guess the level.
    for layer, named in unwrap_nested_lines(fields):
        name = _message_in(named) or find_field_name(layer, ("msg", "message", "body"))
        content.layers.append((layer, named, name))
        content.stated_level = read_stated_level(named) or content.stated_level
        content.request = find_request_in_fields(named) or content.request
        content.errors += extract_errors(named)
        if name:
            message = _whole(named.get(name, layer.get(name)))
            content.message = _fill_message_template(message, named) if name in ("@mt", "MessageTemplate") else message
        elif content.request and content.request.summary:
            content.message = ""  # The outer message is only this line's JSON.
    if around:
        named = dict(flatten_fields(around))
        content.stated_level = content.stated_level or read_stated_level(named)
        content.request = content.request or find_request_in_fields(named)
        content.errors += extract_errors(named)
    return content


def _level(content: _Content, *, warns_of_trouble: bool = False) -> Level:
    level = content.stated_level
    # A runtime writes its crash past the logger, so a collector gives it the default level.
    if level is None or (level == "INFO" and is_crash(content.message)):
        level = _inferred_level(content, warns_of_trouble=warns_of_trouble)
    # Most servers log every request at the same level.
    request = content.request or find_request_in_text(content.message)
    return pick_higher_level(level, request.level) if request and request.level in COMPLAINTS else level


def _inferred_level(content: _Content, *, warns_of_trouble: bool) -> Level:
    if content.errors:
        return "ERROR"
    _, named, message_field = content.layers[-1]
    is_serilog = "@t" in named and message_field in ("@m", "@mt")  # It leaves out the level of routine lines.
    if is_serilog or (content.request and content.request.summary):
        return "INFO"
    return infer_text_level(coerce_text(content.message), warns_of_trouble=warns_of_trouble)


def _message(content: _Content) -> str:
    """Return the line's message, with the request if the message is empty or does not say that it failed."""
    request = content.request
    if request is None or not request.summary:
        return content.message
    if not content.message:
        return request.summary
    is_unsaid = request.level in COMPLAINTS and find_request_in_text(content.message) is None
    is_complete = not is_unsaid or request.summary in content.message
    first, newline, rest = content.message.partition("\n")
    return content.message if is_complete else f"{first}: {request.summary}{newline}{rest}"


def _reasons(content: _Content) -> Iterator[str]:
    _, named, message_field = content.layers[-1]
    # A `message` beside `msg` may be a collector's copy of the whole line.
    beside = named.get("message")
    if isinstance(beside, str) and parse_line_fields(beside) is not None:
        named = {**named, "message": None}
    return extract_failure_reasons(named, message_field)


def _attributes(
    content: _Content, used: Sequence[str], around: Mapping[str, JsonValue] | None
) -> tuple[tuple[str, str], ...]:
    attributes: list[tuple[str, str]] = []
    for layer, named, message_field in content.layers:
        known = set(attributes)
        own = list_unused_fields(layer, (message_field, find_field_name(named, LEVELS), *used))
        attributes += [each for each in own if each not in known]
    if around:
        attributes += list_unused_fields(dict(around), (*LEVELS, *dict(attributes)))
    return tuple(attributes)


def _message_in(named: Fields) -> str:
    """Return the name of the field that contains the message, or an empty string if there is none."""
    return find_field_name(named, MESSAGES) or next((name for name in RAW if isinstance(named.get(name), str)), "")


def _is_request(fields: Fields) -> bool:
    request = find_request_in_fields(dict(flatten_fields(fields)))
    return request is not None and bool(request.summary)


def _json_object(written: str) -> Fields | None:
    """Parse a JSON object, which may have been cut off. Return None for other text."""
    try:
        if written.rstrip().endswith("}"):
            fields: Fields = json.loads(written)
            return fields
    except ValueError, RecursionError:
        return None
    return _cut_json_object(written) if len(written) >= MIN_CUT_LINE_CHARACTERS else None


def _cut_json_object(written: str) -> Fields | None:
    try:
        # The last word is left out, because half of a secret would not be recognised and redacted.
        fields: Fields = from_json(written.rpartition(" ")[0], allow_partial="trailing-strings")
    except ValueError, TypeError:
        return None
    return fields if is_line(fields) else None


def _parse_nested_line(fields: Fields, names: Sequence[str]) -> Fields | None:
    """Return the first nested log line that is found in the given fields."""
    return next((each for name in names if isinstance(each := fields.get(name), dict) and is_line(each)), None)


def _whole(value: JsonValue) -> str:
    """Return a value as text without colour codes.

    Strings are not truncated, because the root cause of a stack trace is at its end.
    """
    if not isinstance(value, str):
        return coerce_text(value)
    value = (_COLOUR.sub("", value) if "\x1b" in value else value).rstrip("\r\n")
    prefix = CRI_PREFIX.match(value)
    return decode_syslog_escapes(value[prefix.end() :] if prefix else value)


def _fill_message_template(template: str, named: Fields) -> str:
    """Fill in a Serilog message template with the properties that might explain a failure."""

    def value(place: re.Match[str]) -> str:
        return coerce_text(pick_field(named, (place[1], f"Properties.{place[1]}"))) or place[0]

    return _PLACEHOLDER.sub(value, template, _MAX_PLACEHOLDERS)


def _logfmt(line: str) -> Fields | None:
    fields: Fields = {}
    end = 0
    for _ in range(_MAX_PAIRS):
        pair = _PAIR.match(line, end)
        if pair is None:
            break
        fields[pair[1]] = _unquote_value(pair[2])
        end = pair.end()
    return fields if end == len(line) and (find_field_name(fields, MESSAGES) or _is_request(fields)) else None


def _unquote_value(value: str) -> str:
    if not value.startswith('"'):
        return value
    try:
        return str(json.loads(value, strict=False))
    except ValueError:  # an escape that JSON does not have
        return value[1:-1]
