"""Reads spans from OTLP JSON (OpenTelemetry protocol 1.x), as Tempo and Jaeger's API v3 write it.

https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding

The specification requires hex IDs and numeric enums. Both servers also write base64 IDs and enum names.
"""

import base64
from collections.abc import Iterable, Iterator
from typing import Annotated, TypeVar

from pydantic import AliasChoices, BaseModel, BeforeValidator, ConfigDict, Field, JsonValue, ValidationError
from pydantic.alias_generators import to_camel

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import convert_epoch_to_utc

from .spans import ReportedSpan, select_known_attributes

T = TypeVar("T")

Several = Annotated[tuple[T, ...], BeforeValidator(lambda value: () if value is None else value)]
"""A list that may be null in JSON, in which case it is parsed as empty."""

_BASE64_LENGTHS = (11, 12, 22, 24)
"""The lengths of 8-byte and 16-byte IDs in base64, without and with padding. In hex, the lengths are 16 and 32."""
_CALLING = (3, 4, "3", "4", "SPAN_KIND_CLIENT", "SPAN_KIND_PRODUCER")
_FAILED = (2, "2", "STATUS_CODE_ERROR")


class _Otlp(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel, populate_by_name=True)


class _Attribute(_Otlp):
    key: str = ""
    value: JsonValue = None


class _Resource(_Otlp):
    attributes: Several[_Attribute] = ()


class _ScopeSpans(_Otlp):
    spans: Several[JsonValue] = ()


class _ResourceSpans(_Otlp):
    resource: _Resource | None = None
    scope_spans: Several[_ScopeSpans] = Field(
        default=(), validation_alias=AliasChoices("scopeSpans", "scope_spans", "instrumentationLibrarySpans")
    )


class OtlpTraces(_Otlp):
    """The spans of one or more traces. In version 1 of Tempo's API, the list is called `batches`."""

    resource_spans: Several[_ResourceSpans] = Field(
        default=(), validation_alias=AliasChoices("resourceSpans", "resource_spans", "batches")
    )


class _Event(_Otlp):
    name: str = ""
    attributes: Several[_Attribute] = ()


class _Status(_Otlp):
    code: int | str = 0
    message: str = ""


class _Span(_Otlp):
    trace_id: str
    span_id: str
    parent_span_id: str | None = None
    name: str = ""
    kind: int | str = 0
    start_time_unix_nano: int
    end_time_unix_nano: int = 0
    attributes: Several[_Attribute] = ()
    events: Several[_Event] = ()
    status: _Status | None = None


def read_otlp(traces: OtlpTraces) -> tuple[list[ReportedSpan], int]:
    """Return the spans of the traces, and the number of spans that could not be parsed."""
    found: list[ReportedSpan] = []
    unreadable = 0
    for group in traces.resource_spans:
        resource = dict(_pairs(group.resource.attributes)) if group.resource else {}
        service = ServiceName(resource.get("service.name", ""))
        for document in (each for scope in group.scope_spans for each in scope.spans):
            span = _parse_span(document, service) if service else None
            if span is None:
                unreadable += 1
            else:
                found.append(span)
    return found, unreadable


def _parse_span(document: JsonValue, service: ServiceName) -> ReportedSpan | None:
    """Parse one span. Return None if it is invalid."""
    try:
        span = _Span.model_validate(document)
        trace_id, span_id = _hex(span.trace_id).zfill(32), _hex(span.span_id)
        parent_id = _hex(span.parent_span_id or "")
        start = convert_epoch_to_utc(span.start_time_unix_nano / 1e9)
    except ValidationError, ValueError, OverflowError, OSError:
        return None
    if not span_id.strip("0"):
        return None
    status = span.status or _Status()
    return ReportedSpan(
        trace_id=trace_id,
        span_id=span_id,
        parent_id=parent_id if parent_id.strip("0") else None,
        service=service,
        name=span.name,
        start=start,
        duration_ms=max(0, span.end_time_unix_nano - span.start_time_unix_nano) / 1e6,
        error=status.code in _FAILED,
        calls=span.kind in _CALLING,
        attributes=select_known_attributes(
            (
                *_pairs(span.attributes),
                *(pair for event in span.events if event.name == "exception" for pair in _pairs(event.attributes)),
                ("error.message", status.message),
            )
        ),
    )


def _hex(text: str) -> str:
    """Convert a hex or base64 ID to lowercase hex.

    Raises:
        ValueError: The ID is neither hex nor base64.
    """
    if len(text) in _BASE64_LENGTHS:
        bare = text.rstrip("=").replace("-", "+").replace("_", "/")
        return base64.b64decode(bare + "=" * (-len(bare) % 4), validate=True).hex()
    return bytes.fromhex(text).hex()


def _pairs(attributes: Iterable[_Attribute]) -> Iterator[tuple[str, str]]:
    for each in attributes:
        yield each.key, _text(each.value)


def _text(value: JsonValue) -> str:
    """Return an attribute value such as `{"stringValue": "..."}` as text. Lists and bytes give an empty string."""
    if not isinstance(value, dict):
        return ""
    plain = next((value[kind] for kind in ("stringValue", "intValue", "doubleValue", "boolValue") if kind in value), "")
    return str(plain) if isinstance(plain, str | int | float) else ""
