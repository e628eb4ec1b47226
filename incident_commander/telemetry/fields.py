"""Parses individual fields leniently as text, numbers or times. Invalid values are returned as None."""

import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime

from pydantic import JsonValue

from incident_commander.core.base import ServiceName, assume_utc

Fields = dict[str, JsonValue]

TIMES = ("timestamp", "time", "at", "ts", "@timestamp", "created_at", "date", "datetime")
SERVICES = ("service", "service_name", "service.name", "serviceName", "app", "component", "container")
_MIN_EPOCH_SECONDS, _MAX_EPOCH_SECONDS = 86400.0, 7258118400.0
"""The range of valid times. It excludes the first day of 1970, because an unset clock reports that date."""
_MAX_TIMESTAMP_IN_SECONDS = 1e11
"""Timestamps above this value are assumed to be in milliseconds or a smaller unit."""
_MAX_VALUE_LENGTH = 20_000
_MAX_DEPTH = 8
"""Objects that are nested more deeply are not flattened."""
_NESTED = frozenset(("attributes", "tags", "resource", "labels", "fields"))


def pick_field(fields: Fields, names: Iterable[str]) -> JsonValue:
    """Return the value of the first of the given fields that is present and not null."""
    name = find_field_name(fields, names)
    return fields[name] if name else None


def find_field_name(fields: Fields, names: Iterable[str]) -> str:
    """Return the name of the first given field that is present and not null, or an empty string."""
    for name in names:
        if fields.get(name) is not None:
            return name
    return ""


def coerce_text(value: JsonValue) -> str:
    """Convert a value to text of at most 20,000 characters, replacing invalid Unicode."""
    if value is None:
        return ""
    if not isinstance(value, str):
        value = json.dumps(value, ensure_ascii=False, sort_keys=True)
    value = value[:_MAX_VALUE_LENGTH]
    return value if value.isascii() else value.encode("utf-8", "replace").decode()


def parse_service_field(value: JsonValue) -> ServiceName | None:
    """Return a value as a service name, or None if it is not a non-empty string."""
    name = coerce_text(value).strip()[:256] if isinstance(value, str) else ""
    return ServiceName(name) if name else None


def coerce_number(value: JsonValue) -> float | None:
    """Convert a number or a numeric string to a finite float. Return None for any other value."""
    if isinstance(value, bool) or not isinstance(value, (int, float, str)):
        return None
    try:
        read = float(value)
    except ValueError, OverflowError:
        return None
    return read if math.isfinite(read) else None


def parse_unix_seconds(value: JsonValue) -> float | None:
    """Convert a time to Unix seconds. Return None if the value is not a time between 1970 and 2199.

    The value may be in ISO 8601 (UTC if it has no offset), or a Unix timestamp in seconds, milliseconds, microseconds
    or nanoseconds. The unit is inferred from the magnitude.
    """
    # Most times are ISO texts, and a failed conversion to a number is slow.
    count = None if isinstance(value, str) and value[4:5] == "-" else coerce_number(value)
    if count is None:
        return _iso_seconds(value) if isinstance(value, str) else None
    for _ in range(3):
        count = count / 1000.0 if abs(count) >= _MAX_TIMESTAMP_IN_SECONDS else count
    return count if _MIN_EPOCH_SECONDS <= count <= _MAX_EPOCH_SECONDS else None


def parse_time_field(value: JsonValue) -> datetime | None:
    """Parse a time as `seconds` does, and return it as a UTC datetime."""
    since = parse_unix_seconds(value)
    return None if since is None else datetime.fromtimestamp(since, UTC)


def list_unused_fields(fields: Fields, used: Sequence[str]) -> tuple[tuple[str, str], ...]:
    """Return the fields that are not in `used` as (name, text) pairs, with nested attributes unpacked."""
    found: list[tuple[str, str]] = []
    for name, value in fields.items():
        if name in used:
            continue
        if name in _NESTED and isinstance(value, dict):
            found.extend((coerce_text(inner), coerce_text(each)) for inner, each in value.items())
        else:
            found.append((coerce_text(name), coerce_text(value)))
    return tuple(found)


def flatten_fields(
    document: Mapping[str, JsonValue], before: str = "", depth: int = 0
) -> Iterator[tuple[str, JsonValue]]:
    """Flatten nested fields into dotted names, because collectors write either `log.level` or a `log` object."""
    for name, value in document.items():
        if isinstance(value, dict) and value and depth < _MAX_DEPTH:
            yield from flatten_fields(value, f"{before}{name}.", depth + 1)
        elif value is not None and value != {}:
            yield f"{before}{name}", value


def format_field_value(value: JsonValue) -> str:
    """Format a value for an error message, shortened and with control characters escaped."""
    return ascii(coerce_text(value)[:40]) if value is not None else "nothing"


def _iso_seconds(value: str) -> float | None:
    written = value.strip().removesuffix("UTC").rstrip()
    try:
        since = assume_utc(datetime.fromisoformat(written)).timestamp()
    except ValueError, OverflowError:
        return None
    return since if _MIN_EPOCH_SECONDS <= since <= _MAX_EPOCH_SECONDS else None
