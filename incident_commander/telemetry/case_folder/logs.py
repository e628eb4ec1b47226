"""Reads a case's log lines from logs.ndjson, and its message template counts from patterns.json."""

import re
from collections.abc import Iterator
from pathlib import Path

from pydantic import JsonValue

from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import LogRecord, LogSummary

from ..fields import SERVICES, Fields, coerce_number, coerce_text, format_field_value, parse_service_field, pick_field
from ..log_parsing.field_names import LOGGERS
from ..log_parsing.records import find_service_field, find_time_field, read_fields, unwrap_nested_lines
from ..log_parsing.split_lines import join_split_documents
from .documents import Skipped, read_entries, read_lines
from .exact_export import VERBATIM, restore_log_record

_TEMPLATES = ("signature", "template", "pattern", "message")
_NEGATIVE = frozenset(("negative", "bad", "error", "warn", "warning", "critical"))
_DELTA = re.compile(r"^\s*([+-]?)\s*([0-9][0-9,_]*\.?[0-9]*)\s*(%|x)?\s*$")


def read_logs(path: Path, skipped: Skipped) -> Iterator[LogRecord]:
    """Yield the log lines of a file."""
    lines = ((entry.place, fields) for entry in read_lines(path, skipped) for fields in _unpack_batch(entry.fields))
    for place, fields in join_split_documents(lines):
        (clock, at), (owner, named) = find_time_field(fields), find_service_field(fields, LOGGERS)
        if at is None:
            written = next((each[clock] for _, each in unwrap_nested_lines(fields) if clock in each), None)
            skipped.skip(place, f"the time {format_field_value(written)} cannot be read")
        elif named is None:
            skipped.skip(place, "the line names no service")
        elif fields.get(VERBATIM) is True:
            yield restore_log_record(fields, at, named)
        else:
            yield read_fields(fields, at, named, used=(owner, clock))


def read_patterns(path: Path, skipped: Skipped) -> Iterator[LogSummary]:
    """Yield the message templates that the log source counted."""
    for entry in read_entries(path, skipped):
        named, count = parse_service_field(pick_field(entry.fields, SERVICES)), coerce_number(entry.fields.get("count"))
        template = coerce_text(pick_field(entry.fields, _TEMPLATES))
        if named is None or not template:
            skipped.skip(entry.place, "it names no service, or no template")
        elif count is None or count < 0:
            skipped.skip(entry.place, f"its count is {format_field_value(entry.fields.get('count'))}")
        else:
            mood = coerce_text(pick_field(entry.fields, ("sentiment", "severity", "level"))).lower()
            usual = _usual(count, entry.fields.get("delta_vs_baseline"), coerce_number(entry.fields.get("baseline")))
            yield LogSummary(named, redact_text(template), round(count), round(usual), mood in _NEGATIVE)


def _unpack_batch(fields: Fields) -> Iterator[Fields]:
    """Yield the log lines in an entry, which may be a single line, an OpenSearch hit or an OTLP/JSON batch."""
    if "resourceLogs" not in fields:
        yield document if isinstance(document := fields.get("_source"), dict) else fields
    for batch in _objects(fields.get("resourceLogs")):
        resource = batch.get("resource")
        owner = _attributes(resource).get("service.name") if isinstance(resource, dict) else None
        for scope in _objects(batch.get("scopeLogs")):
            for record in _objects(scope.get("logRecords")):
                body = _plain(record.get("body"))
                yield {**record, "service": owner, "body": body, "attributes": _attributes(record)}


def _attributes(owner: Fields) -> Fields:
    return {coerce_text(each.get("key")): _plain(each.get("value")) for each in _objects(owner.get("attributes"))}


def _plain(value: JsonValue) -> JsonValue:
    """Unwrap an OTLP value such as `{"stringValue": "..."}`."""
    content = next(iter(value.values()), None) if isinstance(value, dict) else value
    if isinstance(value, dict) and "kvlistValue" in value and isinstance(content, dict):
        return _attributes({"attributes": content.get("values")})
    return content


def _objects(value: JsonValue) -> list[Fields]:
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []


def _usual(count: float, delta: JsonValue, baseline: float | None) -> float:
    """Return the baseline count. If it is not given, compute it from a delta such as `+610`, `-40%` or `new`."""
    if baseline is not None:
        return max(0.0, baseline)
    if isinstance(delta, (int, float)) and not isinstance(delta, bool):
        return max(0.0, count - (coerce_number(delta) or 0.0))
    written = coerce_text(delta)
    found = _DELTA.match(written)
    if found is None:
        return 0.0 if "new" in written.lower() else count
    sign, size, kind = found.groups()
    amount = (coerce_number(size.replace(",", "").replace("_", "")) or 0.0) * (-1.0 if sign == "-" else 1.0)
    if kind == "%":
        return count / (1.0 + amount / 100.0) if amount > -100.0 else count
    if kind == "x":
        return count / amount if amount > 0 else count
    return max(0.0, count - amount)
