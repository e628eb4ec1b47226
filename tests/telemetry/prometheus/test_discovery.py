"""All series of a suspect are found in a real Prometheus, and a failure to read them loses nothing else."""

import json
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.alerts.sources.prometheus import parse_prometheus
from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Details, Gap, MetricSeries, Suspect, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource, discovery
from incident_commander.telemetry.prometheus.readings import VERSION_LABELS
from incident_commander.telemetry.sources import Sources, add_prometheus_source

from ..json_server import Reply, Request, json_server
from .past import Past, remembering
from .replies import scalar

ONSET = 1800.0
"""When things change, in seconds since the past began."""


def step(before: float, after: float):
    return lambda seconds: before if seconds < ONSET else after


def rising(before: float, after: float):
    return lambda seconds: before * min(seconds, ONSET) + after * max(0.0, seconds - ONSET)


def write(past: Past) -> None:
    for instance, slow in (("a:80", 0.1), ("b:80", 2.0)):
        cart = {"job": "cart", "instance": instance, "zone": "west"}
        past.gauge("up", "shop", 1, **cart)
        past.counter("http_request_duration_seconds_count", "shop", 10, route="/buy", **cart)
        past.gauge("http_request_duration_seconds_sum", "shop", rising(1, 10 * slow), route="/buy", **cart)
    cart = {"job": "cart", "instance": "a:80", "zone": "west"}
    past.gauge("jobs_waiting", "shop", step(2, 90), lane="mail", **cart)
    past.gauge("jobs_waiting", "shop", 3, lane="print", **cart)
    past.gauge("jobs_waiting", "elsewhere", step(1, 5), lane="other", **cart)
    past.gauge("sent_bytes_total", "shop", lambda at: 100 * at if at < ONSET else 500 * (at - ONSET + 15), **cart)
    past.gauge("refusals_total", "shop", lambda at: 2 * (at - ONSET + 15) if at >= ONSET else "", **cart)
    past.gauge("statements", "shop", rising(5, 50), **cart)
    past.gauge("uptime_seconds", "shop", lambda at: at, **cart)
    past.gauge("wait_seconds_bucket", "shop", rising(1, 9), le="+Inf", **cart)
    past.gauge("refusals_created", "shop", step(1, 2), **cart)
    past.gauge("balancer_retries", "shop", step(0, 7), job="balancer", instance="c:1", proxy="cart")
    past.gauge("balancer_retries", "shop", step(0, 7), job="balancer", instance="c:1", proxy="search")
    past.gauge("container_threads", "shop", step(9, 70), job="kubelet", pod="cart-6d9f7c8b5d-x2x7k", container="app")
    past.gauge("container_threads", "shop", step(9, 70), job="kubelet", pod="cart-db-0", container="db")
    past.gauge("not_of_cart", "shop", step(1, 2), job="cart", instance="d:1", service="search")
    ledger = {"job": "ledger", "instance": "e:9187"}
    past.gauge("postgres_exporter_build_info", "shop", 1, **ledger)
    past.gauge("go_threads", "shop", step(5, 9), **ledger)
    past.gauge("pg_locks", "shop", step(1, 40), **ledger)
    for number in range(6):
        past.gauge("pg_table_rows", "shop", step(1, 2), table=f"t{number}", **ledger)
    for label in VERSION_LABELS:
        for pod, version, since, failing in (("a", "1.0", 0, 0), ("b", "1.0", 0, 0), ("c", "2.0", ONSET, 3)):
            for code, rate in (("200", 10 - failing), ("500", failing)):
                labels = {"job": "offers", "pod": f"offers-{pod}", "code": code, label: version}
                past.gauge("http_requests_total", label, counting(rate, since), **labels)


def counting(per_second: float, since: float):
    return lambda seconds: per_second * (seconds - since) if seconds >= since else ""


@pytest.fixture(scope="module")
def server(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Past, str]]:
    with remembering(tmp_path_factory.mktemp("discovery"), write) as found:
        yield found


async def details(url: str, window: Window, service: str, **labels: str) -> Details:
    source = PrometheusSource(PrometheusAt(url, match='world="shop"'))
    try:
        return await source.details([Suspect(ServiceName(service), tuple(labels.items()))], window)
    finally:
        await source.close()


def ends(found: Sequence[MetricSeries]) -> dict[tuple[str, str], tuple[str, float, float]]:
    return {(s.metric, s.instance): (s.unit, round(s.values[0], 6), round(s.values[-1], 6)) for s in found}


def alert_of(past: Past, job: str) -> Sequence[Alert]:
    began = past.window.end - timedelta(minutes=9)
    return parse_prometheus([{"labels": {"alertname": "Slow", "job": job}}], began).alerts


async def test_every_series_of_a_suspect_that_changes_is_read_as_a_rate_a_mean_or_a_gauge(server) -> None:
    past, url = server
    found = await details(url, past.window, "cart", proxy="cart")
    assert ends(found.discovered) == {
        ('jobs_waiting{lane="mail"}', "a:80"): ("count", 2, 90),
        ("sent_bytes_total", "a:80"): ("bytes_per_second", 100, 500),
        ("refusals_total", "a:80"): ("per_second", 0, 2),
        ("statements", "a:80"): ("per_second", 5, 50),
        ('http_request_duration_seconds_mean{route="/buy"}', "b:80"): ("seconds", 0.1, 2),
        ("balancer_retries", "c:1"): ("count", 0, 7),
        ("container_threads", "cart-6d9f7c8b5d-x2x7k"): ("count", 9, 70),
    }
    assert {series.service for series in found.discovered} == {"cart"}
    assert found.gaps == ()


async def test_constant_series_are_read_only_on_request_and_only_in_this_environment(server) -> None:
    past, url = server
    assert (await details(url, past.window, "cart")).constant == ()
    source = PrometheusSource(PrometheusAt(url, match='world="shop"'))
    try:
        found = await source.details([Suspect(ServiceName("cart"), wants_constants=True)], past.window)
    finally:
        await source.close()
    assert ends(found.constant) == {
        ('jobs_waiting{lane="print"}', "a:80"): ("count", 3, 3),
        ("up", "a:80"): ("count", 1, 1),
        ("up", "b:80"): ("count", 1, 1),
    }


async def test_a_counter_reset_is_not_a_spike(server) -> None:
    past, url = server
    [sent] = [s for s in (await details(url, past.window, "cart")).discovered if s.metric == "sent_bytes_total"]
    assert 100 <= sent.values.min() <= sent.values.max() <= 500


async def test_an_incident_has_the_catalogue_for_each_instance_of_its_suspects(server) -> None:
    past, url = server
    source = PrometheusSource(PrometheusAt(url, match='world="shop"'))
    alerts = alert_of(past, "cart")
    environment = add_prometheus_source(Sources(), source).live(DenyAll())
    seen, _ = await collect_telemetry(environment, alerts[0].starts_at, past.window.end, alerts)
    await source.close()
    assert ends(seen.instances)["latency_mean_ms", "a:80"] == ("ms", 100, 100)
    assert ends(seen.instances)["latency_mean_ms", "b:80"] == ("ms", 100, 2000)
    assert ("refusals_total", "a:80") in ends(seen.discovered)


@pytest.mark.parametrize("label", VERSION_LABELS)
async def test_a_bad_release_is_found_from_the_version_labels_of_its_pods(server, label) -> None:
    past, url = server
    source = PrometheusSource(PrometheusAt(url, match=f'world="{label}"'))
    alerts = alert_of(past, "offers")
    seen, _ = await collect_telemetry(
        add_prometheus_source(Sources(), source).live(DenyAll()), alerts[0].starts_at, past.window.end, alerts
    )
    await source.close()
    first = diagnose_from_telemetry(seen, {"offers": alerts[0].starts_at}).diagnosis.hypotheses[0]
    assert (first.service, first.fault, first.change) == ("offers", "bad_deploy", "2.0")
    compared = "30% of requests fail on the new instance of offers, compared with 0% on the 2 old ones."
    assert first.evidence[0].what == compared


async def test_the_process_of_an_exporter_is_not_taken_for_the_database(server) -> None:
    past, url = server
    names = {series.metric.partition("{")[0] for series in (await details(url, past.window, "ledger")).discovered}
    assert names == {"pg_locks", "pg_table_rows"}


async def test_with_too_many_series_the_largest_metrics_are_left_out_and_reported(server, monkeypatch) -> None:
    past, url = server
    monkeypatch.setattr(discovery, "MAX_SERIES_PER_SERVICE", 5)
    found = await details(url, past.window, "ledger")
    assert [series.metric for series in found.discovered] == ["pg_locks"]
    assert [(gap.signal, "pg_table_rows" in gap.reason) for gap in found.gaps] == [("details", True)]


async def test_a_server_that_an_alert_names_by_its_address_has_the_series_of_that_target(server) -> None:
    past, url = server
    assert (await details(url, past.window, "e")).discovered == ()
    assert "pg_locks" in {s.metric for s in (await details(url, past.window, "e", instance="e:9187")).discovered}


@pytest.mark.parametrize("name", ['a"b', "a b", "c++ (old)", "\\", "é$1", ".*"])
async def test_the_name_of_a_service_is_only_text_in_a_query(server, name: str) -> None:
    past, url = server
    assert await details(url, past.window, name, team=name) == Details()


async def test_types_and_help_come_from_the_metadata_also_if_the_server_cannot_leave_out_constants(server) -> None:
    past, _ = server
    labels = {"__name__": "handles_total", "job": "cart"}
    times = np.arange(past.end - 600, past.end, 15.0)
    matrix = [
        {"metric": labels, "values": [[at, "3" if at < past.end - 300 else "8"] for at in times]},
        {"metric": {"__name__": "limit", "job": "cart"}, "values": [[at, "1"] for at in times]},
    ]
    data = {
        "series": [labels],
        "metadata": {"handles_total": [{"type": "gauge", "help": "Open handles.", "unit": ""}]},
        "values": [],
        "query_range": {"resultType": "matrix", "result": matrix},
    }

    def answer(asked: Request) -> Reply:
        if "@" in asked.parameters.get("query", ""):
            return Reply('{"status":"error","errorType":"bad_data","error":"@ modifier is disabled"}', 400)
        found = data.get(asked.path.rpartition("/")[2])
        return scalar("15", time.time()) if found is None else Reply(json.dumps({"status": "success", "data": found}))

    with json_server() as posing:
        posing.answer = answer
        [series] = (await details(posing.url, past.window, "cart")).discovered
    assert (series.metric, series.help, series.values[0], series.values[-1]) == ("handles_total", "Open handles.", 3, 8)


@pytest.mark.parametrize("error", [SourceUnavailable(Gap(signal="metrics", reason="down", remedy="-")), KeyError()])
async def test_a_failed_read_of_details_is_a_separate_gap_and_loses_no_metrics(server, error: Exception) -> None:
    class Failing:
        async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
            raise error

    past, url = server
    source = PrometheusSource(PrometheusAt(url, match='world="shop"'))
    alerts = alert_of(past, "cart")
    environment = replace(add_prometheus_source(Sources(), source).live(DenyAll()), details=(Failing(), source))
    seen, _ = await collect_telemetry(environment, alerts[0].starts_at, past.window.end, alerts)
    await source.close()
    assert seen.metrics
    assert seen.discovered
    assert [gap.signal for gap in seen.gaps if gap.signal in ("metrics", "details")] == ["details"]
