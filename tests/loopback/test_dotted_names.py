"""OpenTelemetry's dotted names are read from real servers, however each of them stores those names."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from urllib.parse import urlencode

import pytest

from incident_commander.alerts.naming.identity import find_service_in_labels
from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Incomplete, Suspect, Window

from ..telemetry.prometheus.past import source_at
from .dotted_servers import Pushed, dotted_server

pytestmark = pytest.mark.loopback

SECONDS = range(0, 1200, 15)
SERVERS = [
    "prometheus-3",
    pytest.param("prometheus-3-without-suffixes", marks=pytest.mark.full),
    pytest.param("victoria-metrics", marks=pytest.mark.full),
    pytest.param("victoria-metrics-stable", marks=pytest.mark.full),
]


def pushed(start: float) -> Iterator[Pushed]:
    def rising(per_second: float) -> list[tuple[float, float]]:
        return [(start + at, per_second * at) for at in SECONDS]

    def sender(name: str, replica: int = 1, namespace: str = "fleet") -> dict[str, str]:
        return {
            "service.name": name,
            "service.namespace": namespace,
            "service.instance.id": f"{namespace}{name}{replica}",
        }

    senders = (sender("rides"), sender("rides", 2), sender("fares"), sender("api"), sender("api", namespace="tolls"))
    for each in senders:
        for status, per_second in (("200", 3), ("500", 1)):
            attributes = {"http.response.status_code": status}
            yield Pushed("http.server.request.duration", rising(per_second), each, attributes, "histogram", "s")
    for host in ("fares.fleet.svc.cluster.local", "api.tolls"):
        yield Pushed(
            "http.client.request.duration", rising(1), sender("rides"), {"server.address": host}, "histogram", "s"
        )
    for name, size in (("jvm.memory.used", 250.0), ("jvm.memory.limit", 1000.0)):
        yield Pushed(
            name, [(start + at, size) for at in SECONDS], sender("fares"), {"jvm.memory.type": "heap"}, unit="By"
        )
    waiting = [(start + at, float(at % 7)) for at in SECONDS]
    yield Pushed("fares.quotes.pending", waiting, sender("fares"), {"quote.kind": "night"})


@pytest.mark.parametrize("kind", SERVERS)
async def test_services_calls_metrics_details_rules_and_queries_are_read(kind, tmp_path) -> None:
    start = time.time() // 15 * 15 - SECONDS[-1]
    end = datetime.fromtimestamp(start + SECONDS[-1] - 60, UTC)
    window, query = Window(start=end - timedelta(minutes=10), end=end), '{"fares.quotes.pending","quote.kind"="night"}'
    link = f"http://127.0.0.1/graph?{urlencode({'g0.expr': f'{query} > 2'})}"
    fields = {"fingerprint": "f", "name": "Waiting", "severity": "high", "status": "firing", "source": "prometheus"}
    times = {"starts_at": end, "received_at": end, "ends_at": None}
    labels = {"service.name": "fares", "quote.kind": "night"}
    alert = Alert(
        **fields, **times, service=find_service_in_labels(labels), labels=labels, annotations={}, generator_url=link
    )

    with dotted_server(kind, tmp_path, list(pushed(start))) as url:
        async with source_at(url) as source:
            topology, metrics = await source.topology(), await source.metrics(window)
            details = await source.details([Suspect(ServiceName(name), ()) for name in ("fares", "rides")], window)
            (signal,) = await source.signals([alert], window, metrics)
            queried = await source.query(f'max by ("quote.kind") ({query})', window)

    assert {each.name for each in topology.services} == {"rides", "fares", "api-fleet", "api-tolls"}
    assert set(topology.calls) == {("rides", "fares"), ("rides", "api-tolls")}
    assert not isinstance(metrics, Incomplete), metrics.gaps
    last = {(each.service, each.metric): each.values[-1] for each in metrics}
    expected = {
        ("rides", "request_rate"): 8,
        ("api-tolls", "request_rate"): 4,
        ("fares", "error_ratio"): 0.25,
        ("fares", "latency_p50_ms"): 50,
        ("fares", "heap_utilization"): 25,
    }
    assert {key: last.get(key) for key in expected} == pytest.approx(expected, rel=0.01)
    assert details.gaps == ()
    assert 'fares.quotes.pending{"quote.kind"="night"}' in {each.metric for each in details.discovered}
    assert {each.instance for each in details.instances} == {"fleetrides1", "fleetrides2"}
    assert (signal.service, signal.threshold, signal.series.values.max()) == ("fares", 2, 6)
    assert [each.labels for each in queried.series] == [{"quote.kind": "night"}]
