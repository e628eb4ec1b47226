"""The product with a Tempo and a Jaeger that are set by IC_ variables."""

import json
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest
from typer.testing import CliRunner

from incident_commander.core.settings import read_settings
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.server.cli import build_command_line
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..json_server import JsonServer, json_server
from .shop import hour, jaeger, tempo


@pytest.fixture
def servers(monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[JsonServer, JsonServer]]:
    made = hour(time.time())
    with json_server() as first, json_server() as second:
        first.answer, second.answer = tempo(made), jaeger(made)
        monkeypatch.setenv("IC_TEMPO_URL", first.url)
        monkeypatch.setenv("IC_TEMPO_TOKEN", "hidden")
        monkeypatch.setenv("IC_TEMPO_HEADERS", '{"X-Scope-OrgID": "shop"}')
        monkeypatch.setenv("IC_JAEGER_URL", second.url)
        monkeypatch.setenv("IC_JAEGER_BASIC_AUTH", "me:hidden")
        yield first, second


async def test_an_incident_is_observed_through_both_and_no_span_counts_twice(
    servers: tuple[JsonServer, JsonServer],
) -> None:
    sources = create_telemetry_sources(read_settings(), NoTelemetry())
    now = datetime.now(UTC)
    seen, _ = await collect_telemetry(sources.live(DenyAll()), now - timedelta(minutes=5), now)
    await sources.close()
    assert {gap.signal for gap in seen.gaps} == {"metrics", "logs", "changes", "impact"}
    assert len(seen.traces) == len({(span.trace_id, span.span_id) for span in seen.traces})
    assert {each.name for each in seen.topology.services} == {"gateway", "checkout", "orders-db"}
    assert all(source.state == "ok" for source in sources.list_states())
    assert {asked.headers.get("x-scope-orgid") for asked in servers[0].requests} == {"shop"}


async def test_one_that_is_down_is_a_gap_next_to_the_traces_of_the_other(
    servers: tuple[JsonServer, JsonServer], monkeypatch: pytest.MonkeyPatch, port: int
) -> None:
    monkeypatch.setenv("IC_JAEGER_URL", f"http://127.0.0.1:{port}")
    sources = create_telemetry_sources(read_settings(), NoTelemetry())
    now = datetime.now(UTC)
    seen, _ = await collect_telemetry(sources.live(DenyAll()), now - timedelta(minutes=5), now)
    await sources.close()
    assert len(seen.traces) > 100
    assert {gap.signal for gap in seen.gaps if "Jaeger" in gap.reason} == {"traces", "topology"}


@pytest.mark.usefixtures("processes")
def test_doctor_shows_both_and_no_secret(servers: tuple[JsonServer, JsonServer]) -> None:
    result = CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--json"])
    rows = {row["name"]: row for row in json.loads(result.stdout)["checks"]}
    for name, server in zip(("Tempo", "Jaeger"), servers, strict=True):
        row = rows[f"{name} {server.url.removeprefix('http://')}"]
        assert row["result"] == "ok", row
        assert "gateway" in row["detail"]
    assert "hidden" not in result.output
