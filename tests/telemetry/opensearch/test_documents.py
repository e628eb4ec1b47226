"""Log documents of common collectors become log lines."""

from datetime import UTC, datetime

import pytest
from pydantic import JsonValue

from incident_commander.telemetry.opensearch.documents import convert_log_document

AT = datetime(2026, 5, 1, 12, 0, 0, 250_000, tzinfo=UTC)
WRITTEN = "2026-05-01T12:00:00.250Z"


@pytest.mark.parametrize(
    ("document", "service", "level", "message"),
    [
        (
            {
                "message": "no answer",
                "log": {"level": "error", "file": {"path": "/x"}},
                "service": {"name": "checkout"},
            },
            "checkout",
            "ERROR",
            "no answer",
        ),
        ({"message": "slow", "log.level": "WARN", "service.name": "cart"}, "cart", "WARN", "slow"),
        (
            {"log": "ERROR refused\n", "kubernetes": {"labels": {"app": "search"}, "container_name": "app"}},
            "search",
            "ERROR",
            "ERROR refused",
        ),
        (
            {"message": "x", "level": "fatal", "kubernetes": {"labels": {"app_kubernetes_io/name": "edge"}}},
            "edge",
            "FATAL",
            "x",
        ),
        ({"message": "x", "level": "info", "container": {"name": "cache", "id": "1"}}, "cache", "INFO", "x"),
        (
            {
                "body": {"text": "late"},
                "severity_text": "Error",
                "resource": {"attributes": {"service.name": "orders"}},
            },
            "orders",
            "ERROR",
            "late",
        ),
        (
            {"body": "late", "severity.text": "WARNING", "resource.attributes.service@name": "orders"},
            "orders",
            "WARN",
            "late",
        ),
        ({"msg": "broken", "level": 50, "name": "x", "app": "web"}, "web", "ERROR", "broken"),
        ({"message": '{"level": "error", "msg": "inner"}', "app": "web"}, "web", "ERROR", "inner"),
        ({"error": {"message": "broken"}, "level": "error", "host": {"name": "i-1"}}, "i-1", "ERROR", "broken"),
    ],
)
def test_common_fields_are_known(document: dict[str, JsonValue], service: str, level: str, message: str) -> None:
    record = convert_log_document({"@timestamp": WRITTEN, **document}, None, "OpenSearch")
    assert record is not None
    assert (record.service, record.level, record.message, record.at) == (service, level, message, AT)


@pytest.mark.parametrize(
    ("written", "indexed"),
    [
        (WRITTEN, None),
        ("2026-05-01T12:00:00.250000000Z", None),
        ("2026-05-01T14:00:00,250+02:00", None),
        ("2026-05-01 12:00:00.250", None),
        (AT.timestamp() * 1000, None),
        (str(int(AT.timestamp() * 1000)), None),
        ("01/May/2026:12:00:00", int(AT.timestamp() * 1000)),
        ("01/May/2026:12:00:00", int(AT.timestamp() * 1000) * 1_000_000),
    ],
)
def test_a_time_is_read_in_every_spelling(written: JsonValue, indexed: JsonValue) -> None:
    record = convert_log_document({"@timestamp": written, "message": "x", "service": "a"}, indexed, "OpenSearch")
    assert record is not None
    assert record.at == AT


@pytest.mark.parametrize("document", [{"message": "x"}, {"service": "a", "@timestamp": "yesterday"}, {}])
def test_a_document_without_time_or_service_is_no_line(document: dict[str, JsonValue]) -> None:
    assert convert_log_document(document, None, "OpenSearch") is None


def test_other_fields_are_attributes() -> None:
    document: dict[str, JsonValue] = {"service": "a", "message": "x", "http": {"response": {"status_code": 503}}}
    record = convert_log_document(document, AT.timestamp(), "OpenSearch")
    assert record is not None
    assert record.attributes == (("http.response.status_code", "503"),)
