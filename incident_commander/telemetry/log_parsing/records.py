"""Converts the fields of a structured log line to a log record. Used for case folders and all live sources."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import JsonValue

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from ..fields import Fields, moment, name_of, others, pick, service, text
from .errors import errors_in, is_error, with_errors
from .field_names import LEVELS, LOG_SERVICES, LOG_TIMES, MESSAGES, PARSED, RAW
from .levels import is_crash, level_in, stated_level

_DEEPEST, _MOST_WRAPPED, _MOST_PAIRS = 8, 3, 100
_LONGEST_PREFIX = 120
"""The maximum length of a prefix before a line's JSON, such as the time and stream added by a container runtime."""
# Possessive, because lines are untrusted and may be long.
_PAIR = re.compile(r'([\w.@/-]++)=("(?:[^"\\]++|\\.)*+"|[^\s"]*+)(?:\s++|$)')
_COLOUR = re.compile(r"\x1b\[[\d;]{0,20}m")
_OF_RUNTIME = re.compile(r"\d{4}-\d\d-\d\dT\S{8,30} std(?:out|err) [FP] ")
"""A pattern for the prefix that containerd and CRI-O add to each log line."""
_PLACEHOLDER = re.compile(
    r"\{[@$]?(\w{0,30}(?:error|exception|reason|cause|message)\w{0,30})(?:[,:][^{}]{0,20})?\}", re.IGNORECASE
)
"""A pattern that selects which message template placeholders to fill in, such as `{Error}` or `{Reason}`.

Other placeholders are not filled in. Secrets are recognized by their field names, so a secret that was copied into the
message would not be redacted.
"""
_MOST_PLACEHOLDERS = 20
_RUNTIME = re.compile(r"(?:java|node|npm|python|gunicorn|uvicorn|celery|ruby|bundle|php|dotnet|env|bash|sh)[\d.]*")
"""A pattern for generic program names such as `java`. In the systemd journal, they do not identify the service."""


def read_fields(
    fields: Fields,
    at: datetime,
    service: ServiceName,
    source: str = "",
    used: Sequence[str] = (),
    around: Mapping[str, JsonValue] | None = None,
) -> LogRecord:
    """Build a log record from a line's fields.

    The message includes any error fields, and begins with the root cause if there is a stack trace.

    Args:
        used: The fields that the caller has already read. They are not added to the record's attributes.
        around: The fields that a collector stored beside the line.
    """
    level, said, beside = None, "", ""
    errors: dict[str, None] = {}
    attributes: list[tuple[str, str]] = []
    # The program's own line is the innermost. A collector around it can only guess the level.
    for layer, named in layers(fields):
        message = _message_in(named) or name_of(layer, ("msg", "message", "body"))
        level = stated_level(named) or level
        if message:
            said = _whole(named.get(message, layer.get(message)))
            said = _rendered(said, named) if message in ("@mt", "MessageTemplate") else said
            # Pino and Bunyan put the fields of an error that was spread into the line beside `msg`.
            beside = _whole(named.get("message")) if message == "msg" else ""
        errors.update(dict.fromkeys(errors_in(named)))
        known = set(attributes)
        attributes += [each for each in others(layer, (message, name_of(named, LEVELS), *used)) if each not in known]
    if around:
        named = dict(flat(around))
        level = level or stated_level(named)
        errors.update(dict.fromkeys(errors_in(named)))
        attributes += others(dict(around), (*LEVELS, *dict(attributes)))
    # A runtime writes its crash past the logger, so a collector gives it the default level.
    if level is None or (level == "INFO" and is_crash(said)):
        level = "ERROR" if errors else level_in(text(said))
    if beside and level not in ("DEBUG", "INFO") and fields_in(beside) is None:
        errors.update(dict.fromkeys(errors_in({"error": beside})))
    return LogRecord(at, service, level, text(with_errors(said, tuple(errors))), tuple(attributes), source)


def time_in(fields: Fields) -> tuple[str, datetime | None]:
    """Return the name and value of the first valid time field.

    If none is valid, return the name of the first time field (if any) and None.
    """
    invalid = ""
    for _, named in layers(fields):
        for name in LOG_TIMES:
            if named.get(name) is not None:
                if at := moment(named[name]):
                    return name, at
                invalid = invalid or name
    return invalid, None


def service_in(fields: Fields, *otherwise: Sequence[str]) -> tuple[str, ServiceName | None]:
    """Return a (field name, service) pair for the field that identifies a log line's service.

    The service is None if there is no such field.

    Args:
        otherwise: Further lists of field names, which are tried if the line has none of the usual fields.
    """
    unnamed: tuple[str, ServiceName | None] = "", None
    for names in (LOG_SERVICES, *otherwise):
        for _, named in layers(fields):
            for name in names:
                if name in named and (found := service(named[name])):
                    if name == "SYSLOG_IDENTIFIER" and _RUNTIME.fullmatch(found) and (unit := _unit_in(named)):
                        return "_SYSTEMD_UNIT", unit
                    if not found.startswith("unknown_service"):  # OpenTelemetry's default
                        return name, ServiceName(found.removeprefix("/") or found)  # Docker's names begin with one
                    unnamed = name, found
    return unnamed


def _unit_in(fields: Fields) -> ServiceName | None:
    """Return the systemd service that wrote a journal line, without its instance name."""
    found = re.fullmatch(r"([^@]+)(?:@.*)?\.service", service(fields.get("_SYSTEMD_UNIT")) or "")
    return ServiceName(found[1]) if found else None


def layers(fields: Fields) -> Iterator[tuple[Fields, Fields]]:
    """Yield the fields of a line, and then those of any line nested in its message.

    Each item has the original fields and a flattened copy with dotted names.
    """
    for _ in range(_MOST_WRAPPED):
        named = dict(flat(fields)) if any(isinstance(value, dict) for value in fields.values()) else fields
        yield fields, named
        message = named.get(_message_in(named))
        inner = fields_in(message) if isinstance(message, str) else None
        if inner is None and named is not fields:
            inner = _parsed(fields, PARSED if message else (*MESSAGES, *PARSED))
        if inner is None or not is_line(inner):
            return
        fields = inner


def fields_in(line: str) -> Fields | None:
    """Parse a JSON or logfmt line into fields. Return None for plain text."""
    start = line.find("{", 0, _LONGEST_PREFIX)
    if start < 0 or not line.rstrip().endswith("}"):
        return _logfmt(line)
    try:
        read: Fields = json.loads(line[start:])
    except (ValueError, RecursionError):
        return _logfmt(line)
    # After other text, an object is more often data that the line quotes.
    is_whole = not line[:start].strip() or _OF_RUNTIME.fullmatch(line[:start])
    return read if is_whole or (name_of(read, MESSAGES) and name_of(read, LEVELS)) else None


def flat(document: Mapping[str, JsonValue], before: str = "", depth: int = 0) -> Iterator[tuple[str, JsonValue]]:
    """Flatten nested fields into dotted names, because collectors write either `log.level` or a `log` object."""
    for name, value in document.items():
        if isinstance(value, dict) and value and depth < _DEEPEST:
            yield from flat(value, f"{before}{name}.", depth + 1)
        elif value is not None and value != {}:
            yield f"{before}{name}", value


def is_line(value: JsonValue) -> bool:
    """Return whether a value is an object that represents a nested log line rather than other data."""
    return isinstance(value, dict) and any(name in MESSAGES or name in LEVELS or is_error(name) for name in value)


def _message_in(named: Fields) -> str:
    """Return the name of the field that contains the message, or an empty string if there is none."""
    return name_of(named, MESSAGES) or next((name for name in RAW if isinstance(named.get(name), str)), "")


def _parsed(fields: Fields, names: Sequence[str]) -> Fields | None:
    """Return the first nested log line that is found in the given fields."""
    return next((each for name in names if isinstance(each := fields.get(name), dict) and is_line(each)), None)


def _whole(value: JsonValue) -> str:
    """Return a value as text without colour codes.

    Strings are not truncated, because the root cause of a stack trace is at its end.
    """
    if not isinstance(value, str):
        return text(value)
    value = (_COLOUR.sub("", value) if "\x1b" in value else value).rstrip("\r\n")
    return value[before.end() :] if (before := _OF_RUNTIME.match(value)) else value


def _rendered(template: str, named: Fields) -> str:
    """Fill in a Serilog message template with the properties that might explain a failure."""

    def value(place: re.Match[str]) -> str:
        return text(pick(named, (place[1], f"Properties.{place[1]}"))) or place[0]

    return _PLACEHOLDER.sub(value, template, _MOST_PLACEHOLDERS)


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
