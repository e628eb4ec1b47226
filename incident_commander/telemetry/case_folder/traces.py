"""Reads the traces of a case from traces.json, which contains a list of OpenTelemetry-style spans."""

from collections.abc import Iterator
from pathlib import Path

from pydantic import JsonValue

from incident_commander.core.telemetry import Span

from ..fields import (
    SERVICES,
    coerce_number,
    coerce_text,
    format_field_value,
    list_unused_fields,
    parse_service_field,
    parse_time_field,
    pick_field,
)
from .documents import CaseFileEntry, Skipped, read_entries

_TRACES = ("trace_id", "traceId", "traceID")
_SPANS = ("span_id", "spanId", "spanID", "id")
_PARENTS = ("parent_id", "parent_span_id", "parentId", "parentSpanId", "parent")
_NAMES = ("name", "operation", "operationName", "span_name")
_STARTS = ("start", "start_time", "startTime", "startTimeUnixNano", "start_time_unix_nano", "timestamp", "time")
_DURATIONS = (("duration_ms", 1.0), ("durationMs", 1.0), ("duration_us", 1e-3), ("duration_ns", 1e-6))
_STATUS = ("status", "status_code", "statusCode")
_FAILED = frozenset(("error", "status_code_error", "failed", "2"))


def read_traces(path: Path, skipped: Skipped) -> Iterator[Span]:
    """Yield the spans of a file."""
    for entry in read_entries(path, skipped):
        if (span := _span(entry, skipped)) is not None:
            yield span


def _span(entry: CaseFileEntry, skipped: Skipped) -> Span | None:
    fields = entry.fields
    named, start = parse_service_field(pick_field(fields, SERVICES)), parse_time_field(pick_field(fields, _STARTS))
    span_id = coerce_text(pick_field(fields, _SPANS))
    duration = next((ms * unit for key, unit in _DURATIONS if (ms := coerce_number(fields.get(key))) is not None), None)
    if named is None or not span_id:
        skipped.skip(entry.place, "the span names no service, or has no id")
    elif start is None:
        skipped.skip(entry.place, f"the start {format_field_value(pick_field(fields, _STARTS))} cannot be read")
    elif duration is None or duration < 0:
        skipped.skip(
            entry.place, f"the duration {format_field_value(fields.get('duration_ms'))} is not a number of milliseconds"
        )
    else:
        parent = coerce_text(pick_field(fields, _PARENTS))
        read = (*_TRACES, *_SPANS, *_PARENTS, *_NAMES, *_STARTS, *(key for key, _ in _DURATIONS), "service", "status")
        return Span(
            trace_id=coerce_text(pick_field(fields, _TRACES)),
            span_id=span_id,
            parent_id=parent or None,
            service=named,
            name=coerce_text(pick_field(fields, _NAMES)),
            start=start,
            duration_ms=duration,
            error=_has_failed(pick_field(fields, _STATUS), fields.get("error")),
            attributes=list_unused_fields(fields, read),
        ).masked()
    return None


def _has_failed(status: JsonValue, error: JsonValue) -> bool:
    if isinstance(status, dict):
        status = pick_field(status, ("code", "status_code"))
    return coerce_text(status).strip().lower() in _FAILED or (status is None and error not in (None, False, "", 0))
