"""Traces and calls are read from answers that were recorded from a real Jaeger 1.31.

tests/loopback/test_jaeger.py runs the same tests against the server itself.
"""

from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.diagnosis.root_cause.traces.request_changes import find_request_changes
from incident_commander.telemetry.traces import ServerAt, TracesSource
from incident_commander.telemetry.traces.access import create_traces_client
from incident_commander.telemetry.traces.jaeger import JaegerReader

from ..recorded import replaying
from .origins import error_origins

RECORDING = Path(__file__).with_name("jaeger.json.gz")
NOW = datetime(2026, 5, 1, 12, tzinfo=UTC)
SINCE = NOW - timedelta(minutes=5)


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with replaying(RECORDING) as recorded:
        yield recorded


@pytest.fixture
async def source(url: str) -> AsyncIterator[TracesSource]:
    source = source_at(f"{url}/jaeger", NOW)
    yield source
    await source.close()


def source_at(url: str, now: datetime) -> TracesSource:
    client = create_traces_client("Jaeger", ServerAt(url), 60, None)
    return TracesSource(client, JaegerReader(client), now.timestamp)


async def test_failed_slow_and_ordinary_requests_point_to_the_database(source: TracesSource) -> None:
    spans = await source.traces(Window(start=NOW - timedelta(minutes=65), end=NOW))
    assert getattr(spans, "gaps", ()) == ()
    requests = [span for span in spans if span.parent_id is None]
    assert sum(span.error for span in requests) == sum(span.duration_ms > 3000 for span in requests) == 5
    assert len([span for span in requests if span.start < SINCE - timedelta(minutes=20)]) >= 10
    assert error_origins(spans, SINCE.timestamp()) == {"orders-db": 1.0}
    assert find_request_changes(spans, SINCE.timestamp()).suspects() == ("orders-db",)
    failed = next(span for span in spans if span.service == "orders-db" and span.error)
    assert ("error.message", "connection refused") in failed.attributes


async def test_the_topology_also_has_calls_that_only_the_server_lists(source: TracesSource) -> None:
    found = await source.topology()
    assert set(found.calls) == {("gateway", "checkout"), ("checkout", "orders-db"), ("nightly", "reports")}
    assert found.kind_of("orders-db") == "database"
    assert not found.gaps


async def test_a_check_is_ok_once_it_has_read_a_trace(source: TracesSource) -> None:
    state = await source.check()
    assert state.state == "ok"
    assert "gateway" in state.detail


@pytest.mark.parametrize(
    ("path", "hours", "state", "detail"),
    [("/jaeger", 3, "degraded", "no traces from the last hour"), ("", 0, "down", "IC_JAEGER_URL")],
)
async def test_a_check_is_not_ok_with_only_old_traces_or_a_wrong_path(
    url: str, path: str, hours: int, state: str, detail: str
) -> None:
    source = source_at(f"{url}{path}", NOW + timedelta(hours=hours))
    found = await source.check()
    await source.close()
    assert found.state == state
    assert detail in found.detail
