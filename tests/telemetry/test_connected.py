"""Datadog and OpenSearch as they are connected by settings: `doctor` checks them, and incidents are read from both."""

import json
import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from typer.testing import CliRunner

from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Window
from incident_commander.server.cli import build_command_line
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.datadog.readings import load_readings
from incident_commander.telemetry.unconfigured import NoTelemetry

from .datadog.organisation import Organisation, Reported, event
from .json_server import JsonServer, Reply, Request, json_server

DOCUMENT = Path(__file__).parents[2] / "docs" / "integrations/datadog.md"


@pytest.fixture
def server() -> Iterator[JsonServer]:
    organisation = Organisation(
        metrics={"avg:aws.rds.cpuutilization": [Reported(("dbinstanceidentifier:core-db",), 97.0)]},
        events=[event("no connection to core-db")],
    )

    def answer(request: Request) -> Reply:
        if not request.path.endswith("/_search"):
            return organisation.answer(request)
        at = int(time.time() * 1000) - 30_000
        source = {"@timestamp": at, "message": "too many connections", "log.level": "error", "service.name": "core-db"}
        hit = {"_index": "logs", "_id": "1", "_source": source, "sort": [at]}
        return Reply({"_shards": {"total": 1}, "hits": {"total": {"value": 1}, "hits": [hit]}})

    with json_server() as listening:
        listening.answer = answer
        yield listening


@pytest.mark.usefixtures("processes")
def test_doctor_has_a_row_for_each(server: JsonServer, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for name, value in {
        "IC_DATA_DIR": str(tmp_path),
        "IC_DATADOG_API_KEY": "hidden-key",
        "IC_DATADOG_APP_KEY": "hidden-app",
        "IC_DATADOG_URL": server.url,
        "IC_OPENSEARCH_URL": server.url,
        "IC_OPENSEARCH_BASIC_AUTH": "ada:hidden",
    }.items():
        monkeypatch.setenv(name, value)
    said = CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--json"]).output
    place = server.url.removeprefix("http://")
    rows = {row["name"]: row for row in json.loads(said)["checks"]}
    assert rows[f"Datadog {place}"]["result"] == "ok"
    assert rows[f"OpenSearch {place}"]["result"] == "ok"
    assert "hidden" not in said


async def test_an_incident_is_read_from_both(server: JsonServer) -> None:
    settings = Settings(datadog_api_key="key", datadog_app_key="app", datadog_url=server.url, opensearch_url=server.url)  # type: ignore[arg-type]
    sources = create_telemetry_sources(settings, NoTelemetry())
    now = datetime.now(UTC)
    window = Window(start=now - timedelta(hours=1), end=now)
    (metrics,), (logs,) = sources.metrics, [sources.live(None).logs]  # type: ignore[arg-type]
    assert [(each.service, each.metric) for each in await metrics.metrics(window)] == [("core-db", "cpu_utilization")]
    assert [(each.service, each.message) for each in await logs.logs(window)] == [
        ("checkout", "no connection to core-db"),
        ("core-db", "too many connections"),
    ]
    assert [state.state for state in sources.list_states()] == ["ok", "ok"]
    await sources.close()


def test_the_file_shown_in_the_documentation_is_valid(tmp_path: Path) -> None:
    (tmp_path / "shown.toml").write_text(re.findall(r"```toml\n(.*?)```", DOCUMENT.read_text(), flags=re.DOTALL)[0])
    first, second = load_readings(tmp_path / "shown.toml").readings[:2]
    assert first.queries("env:prod") == ("max:shop.orders.waiting{env:prod} by {queue}",)
    assert second.queries("*") == (
        "sum:shop.checkouts.failed{*} by {service}.as_rate()",
        "sum:shop.checkouts{*} by {service}.as_rate()",
    )
