"""Turns the fields that a structured logger wrote into a log record, for case folders and all live sources."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import JsonValue

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord
from .fields import Fields, moment, name_of, others, pick, service, text
from .log_errors import errors_in, is_error, with_errors
from .log_levels import is_crash, level_in, stated_level
from .log_names import LEVELS, LOG_SERVICES, LOG_TIMES, MESSAGES, PARSED, RAW

_DEEPEST, _MOST_WRAPPED, _MOST_PAIRS = 8, 3, 100
_LONGEST_PREFIX = 120
"""The most characters before the JSON of a line, such as the time and stream that a container runtime adds."""
# Possessive, because lines are untrusted and may be long.
_PAIR = re.compile(r'([\w.@/-]++)=("(?:[^"\\]++|\\.)*+"|[^\s"]*+)(?:\s++|$)')
_COLOUR = re.compile(r"\x1b\[[\d;]{0,20}m")
_OF_RUNTIME = re.compile(r"\d{4}-\d\d-\d\dT\S{8,30} std(?:out|err) [FP] ")
"""What containerd and CRI-O write before each line."""
_PLACEHOLDER = re.compile(
    r"\{[@$]?(\w{0,30}(?:error|exception|reason|cause|message)\w{0,30})(?:[,:][^{}]{0,20})?\}", re.IGNORECASE
)
"""Other properties stay out of the message, since a secret is recognised by the name of its field."""
_MOST_PLACEHOLDERS = 20
_RUNTIME = re.compile(r"(?:java|node|npm|python|gunicorn|uvicorn|celery|ruby|bundle|php|dotnet|env|bash|sh)[\d.]*")
"""The journal identifies a line by its program, which for these says nothing about the service."""


def read_fields(
    fields: Fields,
    at: datetime,
    service: ServiceName,
    source: str = "",
    used: Sequence[str] = (),
    around: Mapping[str, JsonValue] | None = None,
) -> LogRecord:
    """The record of a line's fields. Its message includes the error beside it, and begins with a trace's root cause.

    Args:
        used: The fields that the caller has read, which do not become attributes.
        around: The fields that a collector stored beside the line.
    """
    level, said = None, ""
    errors: dict[str, None] = {}
    attributes: list[tuple[str, str]] = []
    # The program's own line is the innermost. A collector around it can only guess the level.
    for layer, named in layers(fields):
        message = _message_in(named) or name_of(layer, ("msg", "message", "body"))
        level = stated_level(named) or level
        if message:
            said = _whole(named.get(message, layer.get(message)))
            said = _rendered(said, named) if message in ("@mt", "MessageTemplate") else said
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
    return LogRecord(at, service, level, text(with_errors(said, tuple(errors))), tuple(attributes), source)


def time_in(fields: Fields) -> tuple[str, datetime | None]:
    """The first field with a valid time, and that time; else the first time field, if there is one, and None."""
    invalid = ""
    for _, named in layers(fields):
        for name in LOG_TIMES:
            if named.get(name) is not None:
                if at := moment(named[name]):
                    return name, at
                invalid = invalid or name
    return invalid, None


def service_in(fields: Fields, *otherwise: Sequence[str]) -> tuple[str, ServiceName | None]:
    """The field that identifies a line's service, and the service; None if there is none.

    Args:
        otherwise: Lists of other fields, for a line that has none of the usual ones.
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
    """The systemd service that wrote a line of the journal, without the name of its instance."""
    found = re.fullmatch(r"([^@]+)(?:@.*)?\.service", service(fields.get("_SYSTEMD_UNIT")) or "")
    return ServiceName(found[1]) if found else None


def layers(fields: Fields) -> Iterator[tuple[Fields, Fields]]:
    """A line's fields, then those of the line that its message contains; each as written and with dotted names."""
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
    """The fields of a line in JSON or logfmt; None for plain text."""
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
    """The fields with dotted names: collectors write both `log.level` and an object `log`."""
    for name, value in document.items():
        if isinstance(value, dict) and value and depth < _DEEPEST:
            yield from flat(value, f"{before}{name}.", depth + 1)
        elif value is not None and value != {}:
            yield f"{before}{name}", value


def is_line(value: JsonValue) -> bool:
    """Whether a value is an object with a log line of its own, and not other data."""
    return isinstance(value, dict) and any(name in MESSAGES or name in LEVELS or is_error(name) for name in value)


def _message_in(named: Fields) -> str:
    """The name of the field with the message; empty if there is none."""
    return name_of(named, MESSAGES) or next((name for name in RAW if isinstance(named.get(name), str)), "")


def _parsed(fields: Fields, names: Sequence[str]) -> Fields | None:
    """The first of these fields that is a log line of its own."""
    return next((each for name in names if isinstance(each := fields.get(name), dict) and is_line(each)), None)


def _whole(value: JsonValue) -> str:
    """A value as text without colours. A text is not shortened yet, since the cause is at the end of a trace."""
    if not isinstance(value, str):
        return text(value)
    value = (_COLOUR.sub("", value) if "\x1b" in value else value).rstrip("\r\n")
    return value[before.end() :] if (before := _OF_RUNTIME.match(value)) else value


def _rendered(template: str, named: Fields) -> str:
    """A message template of Serilog with the values of the properties that may explain a failure."""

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
