"""Parses spans from Jaeger's internal HTTP API, `/api/traces`, which the Jaeger UI uses.

https://www.jaegertracing.io/docs/latest/architecture/apis/ (section Internal HTTP JSON)
"""

from collections.abc import Mapping

from pydantic import BaseModel, Field, JsonValue, ValidationError

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import convert_epoch_to_utc

from .otlp import Several
from .spans import ReportedSpan, select_known_attributes

_CALLING = ("client", "producer")
_FAILURES = ("error", "exception")


class _Tag(BaseModel):
    key: str = ""
    value: JsonValue = None

    @property
    def text(self) -> str:
        return str(self.value).lower() if isinstance(self.value, bool) else str(self.value or "")


class _Reference(BaseModel):
    kind: str = Field(default="", alias="refType")
    trace_id: str = Field(default="", alias="traceID")
    span_id: str = Field(default="", alias="spanID")


class _Log(BaseModel):
    fields: Several[_Tag] = ()


class _Span(BaseModel):
    trace_id: str = Field(alias="traceID", pattern=r"^[0-9a-fA-F]{1,32}$")
    span_id: str = Field(alias="spanID", pattern=r"^[0-9a-fA-F]{1,16}$")
    parent_id: str = Field(default="", alias="parentSpanID")
    name: str = Field(default="", alias="operationName")
    references: Several[_Reference] = ()
    start_us: int = Field(alias="startTime")
    duration_us: int = Field(default=0, alias="duration")
    tags: Several[_Tag] = ()
    logs: Several[_Log] = ()
    process_id: str = Field(default="", alias="processID")
    process: _Process | None = None


class _Process(BaseModel):
    service: str = Field(default="", alias="serviceName")


class JaegerTrace(BaseModel):
    """One trace in a response from Jaeger."""

    spans: Several[JsonValue] = ()
    processes: dict[str, _Process] | None = None


def read_jaeger(trace: JaegerTrace) -> tuple[list[ReportedSpan], int]:
    """Return the spans of a trace, and the number of spans that could not be parsed."""
    processes = trace.processes or {}
    read = [_parse_span(document, processes) for document in trace.spans]
    found = [span for span in read if span is not None]
    return found, len(read) - len(found)


def _parse_span(document: JsonValue, processes: Mapping[str, _Process]) -> ReportedSpan | None:
    """Parse one span. Return None if it is invalid."""
    try:
        span = _Span.model_validate(document)
        start = convert_epoch_to_utc(span.start_us / 1e6)
    except ValidationError, ValueError, OverflowError, OSError:
        return None
    process = span.process or processes.get(span.process_id)
    if process is None or not process.service:
        return None
    tags = {tag.key: tag.text for tag in span.tags}
    said: list[tuple[str, str]] = []
    for log in span.logs:
        fields = {field.key: field.text for field in log.fields}
        if fields.get("event") in _FAILURES:
            # Of OpenTelemetry, and of the older OpenTracing.
            said += [*fields.items(), ("error.message", fields.get("message") or fields.get("error.object", ""))]
    return ReportedSpan(
        trace_id=span.trace_id.lower().zfill(32),
        span_id=span.span_id.lower().zfill(16),
        parent_id=_parent(span),
        service=ServiceName(process.service),
        name=span.name,
        start=start,
        duration_ms=max(0, span.duration_us) / 1000,
        error=tags.get("error") == "true" or tags.get("otel.status_code") == "ERROR",
        calls=tags.get("span.kind") in _CALLING,
        attributes=select_known_attributes((*tags.items(), *said)),
    )


def _parent(span: _Span) -> str | None:
    """Return the ID of a span's parent in the same trace. A CHILD_OF reference is preferred to other references."""
    own = span.trace_id.lower().zfill(32)
    inside = [each for each in span.references if each.trace_id.lower().zfill(32) == own]
    first = next((each for each in inside if each.kind == "CHILD_OF"), inside[0] if inside else None)
    parent = (first.span_id if first else span.parent_id).lower().zfill(16)
    return parent if parent.strip("0") else None
