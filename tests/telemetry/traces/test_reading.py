"""Spans in every documented spelling, and in none."""

import base64
import json
from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.telemetry.traces.jaeger_spans import JaegerTrace, read_jaeger
from incident_commander.telemetry.traces.otlp import OtlpTraces, read_otlp
from incident_commander.telemetry.traces.spans import build_spans, list_span_services

AT = datetime(2026, 3, 1, 12, 0, 0, 250_000, UTC)
NANO = 1_772_366_400_250_000_000
TRACE, SPAN, PARENT = "5b8efff798038103d269b633813fc60c", "eee19b7ec3c1b174", "eee19b7ec3c1b173"


def in_base64(text: str) -> str:
    return base64.b64encode(bytes.fromhex(text)).decode()


def otlp(span: dict[str, object], service: str = "cart") -> OtlpTraces:
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": service}}]}
    groups = [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]
    return OtlpTraces.model_validate_json(json.dumps({"resourceSpans": groups}))


def jaeger(span: dict[str, object]) -> JaegerTrace:
    processes = {"p1": {"serviceName": "cart"}}
    base = {"traceID": TRACE, "spanID": SPAN, "startTime": NANO // 1000, "duration": 1500, "processID": "p1"}
    return JaegerTrace.model_validate_json(json.dumps({"spans": [{**base, **span}], "processes": processes}))


@pytest.mark.parametrize(
    "span",
    [
        {"traceId": TRACE, "spanId": SPAN, "parentSpanId": PARENT, "startTimeUnixNano": str(NANO)},
        {"traceId": TRACE.upper(), "spanId": SPAN.upper(), "parentSpanId": PARENT, "startTimeUnixNano": NANO},
        {
            "traceId": in_base64(TRACE),
            "spanId": in_base64(SPAN),
            "parentSpanId": in_base64(PARENT),
            "startTimeUnixNano": str(NANO),
        },
        {
            "traceId": in_base64(TRACE).rstrip("=").replace("+", "-").replace("/", "_"),
            "spanId": in_base64(SPAN).rstrip("="),
            "parentSpanId": in_base64(PARENT).rstrip("="),
            "startTimeUnixNano": float(NANO),
        },
        {"trace_id": TRACE, "span_id": SPAN, "parent_span_id": PARENT, "start_time_unix_nano": str(NANO)},
    ],
)
def test_ids_and_times_are_read_in_every_spelling(span: dict[str, object]) -> None:
    found, unreadable = read_otlp(otlp({**span, "endTimeUnixNano": str(NANO + 1_500_000), "events": None}))
    assert unreadable == 0
    assert (found[0].trace_id, found[0].span_id, found[0].parent_id) == (TRACE, SPAN, PARENT)
    assert found[0].start == AT
    assert found[0].duration_ms == pytest.approx(1.5, abs=0.001)


@pytest.mark.parametrize("parent", ["", None, "0000000000000000", "AAAAAAAAAAA="])
def test_a_first_span_has_no_parent(parent: str | None) -> None:
    span = {"traceId": TRACE, "spanId": SPAN, "parentSpanId": parent, "startTimeUnixNano": str(NANO)}
    found, _ = read_otlp(otlp(span))
    assert found[0].parent_id is None


@pytest.mark.parametrize(
    "wrong",
    [
        {"spanId": ""},
        {"spanId": "0000000000000000"},
        {"traceId": "not an id"},
        {"startTimeUnixNano": "yesterday"},
        {"startTimeUnixNano": "9" * 40},
    ],
)
def test_an_invalid_span_is_counted_and_the_others_are_read(wrong: dict[str, object]) -> None:
    right = {"traceId": TRACE, "spanId": SPAN, "startTimeUnixNano": str(NANO)}
    traces = otlp(right)
    found, unreadable = read_otlp(
        OtlpTraces(resource_spans=(*traces.resource_spans, *otlp({**right, **wrong}).resource_spans))
    )
    assert (len(found), unreadable) == (1, 1)
    assert read_otlp(otlp(right, service=""))[1] == 1


def test_the_error_is_that_of_the_exception_and_customers_data_is_left_out() -> None:
    exception = {
        "name": "exception",
        "attributes": [
            {"key": "exception.type", "value": {"stringValue": "TimeoutError"}},
            {"key": "exception.message", "value": {"stringValue": "pool " + "x" * 9000}},
        ],
    }
    card = {"key": "app.card", "value": {"stringValue": "4111 1111 1111 1111"}}
    span = {
        "traceId": TRACE,
        "spanId": SPAN,
        "startTimeUnixNano": str(NANO),
        "status": {"code": 2},
        "events": [exception],
        "attributes": [card, {"key": "http.response.status_code", "value": {"intValue": "503"}}],
    }
    (found,), _ = read_otlp(otlp(span))
    assert found.error
    assert found.attributes["exception.type"] == "TimeoutError"
    assert len(found.attributes["exception.message"]) == 500
    assert found.attributes["http.status_code"] == "503"
    assert "4111" not in str(found.attributes)


@pytest.mark.parametrize(
    ("span", "parent", "error"),
    [
        ({"references": [{"refType": "CHILD_OF", "traceID": TRACE, "spanID": PARENT}]}, PARENT, ""),
        ({"references": [{"refType": "FOLLOWS_FROM", "traceID": TRACE, "spanID": PARENT}]}, PARENT, ""),
        ({"references": [{"refType": "FOLLOWS_FROM", "traceID": "ab", "spanID": PARENT}]}, None, ""),
        ({"parentSpanID": PARENT, "references": None}, PARENT, ""),
        ({"tags": [{"key": "error", "type": "bool", "value": True}]}, None, "failed"),
        (
            {
                "tags": [{"key": "error", "type": "string", "value": "true"}],
                "logs": [{"fields": [{"key": "event", "value": "error"}, {"key": "message", "value": "no route"}]}],
            },
            None,
            "no route",
        ),
    ],
)
def test_a_span_of_jaeger_has_its_parent_and_its_error(span: dict[str, object], parent: str | None, error: str) -> None:
    (found,), _ = read_jaeger(jaeger(span))
    assert (found.start, found.duration_ms) == (AT, 1.5)
    assert found.parent_id == parent
    assert found.error is bool(error)
    assert found.attributes.get("error.message", "failed") == (error or "failed")


@pytest.mark.parametrize(
    ("tags", "callee", "kind"),
    [
        ({"peer.service": "payments"}, "payments", "unknown"),
        ({"db.system": "redis", "net.peer.name": "sessions.abc.0001.euw1.cache.amazonaws.com"}, "sessions", "cache"),
        (
            {"db.system": "postgresql", "server.address": "10.0.0.7", "db.name": "orders"},
            "orders-postgresql",
            "database",
        ),
        ({"db.system": "mysql", "server.address": "localhost"}, "mysql", "database"),
        ({"messaging.system": "kafka", "server.address": "kafka.shop.svc.cluster.local"}, "kafka", "queue"),
        ({"server.address": "api.stripe.com"}, "api.stripe.com", "unknown"),
        ({"server.address": "127.0.0.1"}, None, ""),
        ({}, None, ""),
    ],
)
def test_what_has_no_tracing_gets_a_span_under_the_name_that_callers_use(
    tags: dict[str, str], callee: str | None, kind: str
) -> None:
    written = [{"key": key, "value": value} for key, value in {**tags, "span.kind": "client"}.items()]
    spans = build_spans(read_jaeger(jaeger({"tags": written}))[0], "x")
    called = [each for each in list_span_services(spans) if each.name != "cart"]
    assert [(each.name, each.kind) for each in called] == ([(callee, kind)] if callee else [])


KEYS = (
    *("traceId", "spanId", "traceID", "spanID", "startTimeUnixNano", "startTime", "attributes", "key", "value"),
    *("stringValue", "arrayValue", "values", "status", "events", "logs", "tags", "fields"),
)
anything: st.SearchStrategy[JsonValue] = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=25),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(KEYS), inner, max_size=6),
    max_leaves=20,
)
valid = st.fixed_dictionaries(
    {"traceId": st.just(TRACE), "spanId": st.just(SPAN), "startTimeUnixNano": st.integers()},
    optional=dict.fromkeys(("attributes", "events", "status", "kind", "parentSpanId"), anything),
)


@given(st.lists(anything | valid, max_size=4))
def test_no_span_stops_the_reading(documents: list[JsonValue]) -> None:
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "cart"}}]}
    group = {"resource": resource, "scopeSpans": [{"spans": documents}]}
    found, unreadable = read_otlp(OtlpTraces.model_validate({"resourceSpans": [group]}))
    assert len(found) + unreadable == len(documents)
    found, unreadable = read_jaeger(JaegerTrace.model_validate({"spans": documents}))
    assert len(found) + unreadable == len(documents)
    build_spans(found, "x")
