"""The whole product reads a real incident's metrics from Datadog and its logs from a real OpenSearch."""

import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import httpx
import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.telemetry import FloatArray, MetricSeries, Window
from incident_commander.demo.simulator.signals.logs import generate_log_lines
from incident_commander.demo.simulator.world import DAY_SECONDS, World
from incident_commander.web.api.incidents.routes import Timeline

from .. import http_client
from ..running import wait_until
from ..telemetry.datadog.organisation import QUERY, SECOND
from ..telemetry.json_server import Reply, Request, json_server
from .installation import installation
from .opensearch import opensearch, store
from .test_prometheus import BROKE_AFTER, ended_incident, one, posted, report, whole, world_of

KNOWN = {
    "request_rate": "sum:trace.web.request.hits",
    "latency_p50_ms": "p50:trace.web.request",
    "latency_p99_ms": "p99:trace.web.request",
}
"""What Datadog's tracer reports; everything else is a metric of the shop's own."""


class Monitored:
    """A world's telemetry as Datadog and OpenSearch have it, with its times moved by so many seconds."""

    def __init__(self, world: World, since: float, until: float, moved: float) -> None:
        window = Window(start=datetime.fromtimestamp(since, UTC), end=datetime.fromtimestamp(until, UTC))
        self._moved = moved
        self._lines = [line for scrape in generate_log_lines(world.archive, window) for line in scrape]
        self._series: dict[str, list[MetricSeries]] = defaultdict(list)
        self.own = ""
        for series in world.archive.series(window):
            name = KNOWN.get(series.metric, f"avg:shop.{series.metric}")
            if name not in self._series and name.startswith("avg:shop."):
                self.own += f'[[readings]]\nmetric = "{series.metric}"\nunit = "{series.unit}"\nby = "avg"\n'
                self.own += f'name = "shop.{series.metric}"\n'
            self._series[name].append(series)

    def answer(self, request: Request) -> Reply:
        """The answer of Datadog."""
        if request.path == "/api/v1/metrics":
            return Reply({"metrics": [name.partition(":")[2] for name in self._series]})
        if request.path == "/api/v2/query/timeseries":
            return self._timeseries(request.body["data"]["attributes"])
        return Reply({"data": [], "meta": {"status": "done"}})

    def _timeseries(self, asked: Mapping[str, Any]) -> Reply:
        times = np.arange(asked["from"], asked["to"], asked["interval"]) / 1000
        series, values = [], []
        for index, query in enumerate(asked["queries"]):
            parts = QUERY.match(query["query"])
            assert parts is not None
            for each in self._series.get(f"{parts['by']}:{parts['name']}", []):
                unit = SECOND if each.unit == "ms" and parts["name"].startswith("trace.") else None
                series.append({"group_tags": [f"service:{each.service}"], "query_index": index, "unit": [unit, None]})
                values.append(self._binned(each, times, asked["interval"] / 1000, 0.001 if unit else 1.0))
        return Reply({"data": {"attributes": {"series": series, "times": (times * 1000).tolist(), "values": values}}})

    def _binned(self, series: MetricSeries, times: FloatArray, interval: float, factor: float) -> list[float | None]:
        at = series.timestamps + self._moved
        inside = [series.values[(at >= start) & (at < start + interval)] for start in times]
        return [float(each.mean()) * factor if each.size else None for each in inside]

    def documents(self) -> list[dict[str, object]]:
        """The warnings and errors, as Filebeat stores them."""
        return [
            {
                "@timestamp": (line.at + timedelta(seconds=self._moved)).isoformat(timespec="milliseconds"),
                "message": line.message,
                "log": {"level": line.level},
                "service": {"name": line.service},
            }
            for line in self._lines
            if line.level != "INFO"
        ]


@pytest.fixture
def logs() -> Iterator[httpx.Client]:
    with opensearch() as client:
        yield client


@pytest.mark.full
def test_a_real_incident_is_diagnosed_from_datadog_and_opensearch(logs: httpx.Client, tmp_path: Path) -> None:
    world = world_of(DAY_SECONDS)
    of_checkout = next(
        each
        for each in world.archive.series(whole(world))
        if (each.service, each.metric) == ("checkout", "error_ratio")
    )
    alerted = float(of_checkout.timestamps[np.flatnonzero(of_checkout.values > 0.1)[0]])
    moved = time.time() - BROKE_AFTER - alerted
    monitored = Monitored(world, alerted - 65 * 60, alerted + BROKE_AFTER + 1200, moved)
    (tmp_path / "own.toml").write_text(monitored.own)
    store(logs, "logs-shop", monitored.documents())
    with json_server() as server:
        server.answer = monitored.answer
        settings = {
            "IC_DATADOG_API_KEY": "key",
            "IC_DATADOG_APP_KEY": "app",
            "IC_DATADOG_URL": server.url,
            "IC_DATADOG_METRICS": str(tmp_path / "own.toml"),
            "IC_OPENSEARCH_URL": str(logs.base_url),
        }
        with installation(tmp_path / "app", **settings) as url:
            for change in world.archive.changes:
                report(url, change, moved)
            alert = {
                "labels": {"alertname": "HighErrorRatio", "service": "checkout", "severity": "critical"},
                "annotations": {"summary": "checkout fails"},
                "startsAt": datetime.fromtimestamp(alerted + moved, UTC).isoformat(),
            }
            posted(f"{url}/api/v2/alerts", [alert])
            ended = wait_until(lambda: ended_incident(url), 300, "the end of the incident")
            events = Timeline.model_validate(http_client.get(f"{url}/api/incidents/{ended.id}/timeline").json()).events
            health = http_client.get(f"{url}/health").raise_for_status().json()["dependencies"]

    diagnosis = Diagnosis.model_validate(one(events, "diagnosis.made").payload)
    assert diagnosis.cause is not None, diagnosis.next_question
    assert diagnosis.cause.service == "accounts"
    place = server.url.removeprefix("http://")
    cited = {(each.signal, each.provenance.source) for each in diagnosis.cause.evidence}
    assert ("metrics", f"Datadog {place}") in cited
    assert {gap.signal for gap in diagnosis.gaps} == {"traces", "topology", "impact"}
    states = {row["name"]: row["state"] for row in health}
    assert states[f"Datadog {place}"] == states[f"OpenSearch 127.0.0.1:{logs.base_url.port}"] == "ok"
