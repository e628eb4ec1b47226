"""Datadog's metrics become the product's: names, units, ratios, times, and the best of several definitions."""

import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Incomplete, MetricSeries, Window
from incident_commander.telemetry.datadog import DatadogAt, DatadogSource
from incident_commander.telemetry.datadog.client import DatadogQueryResult, DatadogSeries
from incident_commander.telemetry.datadog.readings import DatadogMetricDefinition
from incident_commander.telemetry.datadog.series import convert_to_service_series

from ..json_server import JsonServer, Reply
from .organisation import NANOSECOND, SECOND, Organisation, Reported

WORKLOAD = ("service:checkout", "kube_deployment:checkout-api", "kube_stateful_set:N/A")


def window(minutes: int = 30, ago: int = 0) -> Window:
    end = datetime.now(UTC) - timedelta(minutes=ago)
    return Window(start=end - timedelta(minutes=minutes), end=end)


def steady(found: tuple[MetricSeries, ...]) -> dict[tuple[str, str], tuple[float, str]]:
    """The constant value of each metric of each service, and its unit."""
    for each in found:
        assert np.ptp(each.values) < 1e-9, each
    return {(each.service, each.metric): (round(float(each.values[0]), 6), each.unit) for each in found}


async def test_traced_requests_become_rate_errors_and_latency(
    organisation: Organisation, source: DatadogSource
) -> None:
    tags = ("service:checkout",)
    organisation.metrics = {
        "sum:trace.flask.request.hits": [Reported(tags, 20.0), Reported(("service:cart",), 5.0)],
        "sum:trace.flask.request.errors": [Reported(tags, 5.0)],
        "sum:trace.flask.request.duration": [Reported(tags, 4e9, NANOSECOND)],
        "p50:trace.flask.request": [Reported(tags, 0.05, SECOND)],
        "p99:trace.flask.request": [Reported(tags, 0.9)],
    }
    assert steady(await source.metrics(window())) == {
        ("checkout", "request_rate"): (20.0, "per_second"),
        ("cart", "request_rate"): (5.0, "per_second"),
        ("checkout", "error_ratio"): (0.25, "ratio"),
        ("cart", "error_ratio"): (0.0, "ratio"),
        ("checkout", "latency_mean_ms"): (200.0, "ms"),
        ("checkout", "latency_p50_ms"): (50.0, "ms"),
        ("checkout", "latency_p99_ms"): (900.0, "ms"),
    }


async def test_what_a_service_answers_counts_before_what_it_asks_of_others(
    organisation: Organisation, source: DatadogSource
) -> None:
    organisation.metrics = {
        "sum:trace.postgres.query.hits": [Reported(("service:checkout",), 300.0), Reported(("service:db",), 300.0)],
        "sum:trace.web.request.hits": [Reported(("service:checkout",), 20.0)],
        "sum:trace.template.render.hits": [Reported(("service:views",), 7.0)],
    }
    rates = {key: value for key, value in steady(await source.metrics(window())).items() if key[1] == "request_rate"}
    assert rates == {
        ("checkout", "request_rate"): (20.0, "per_second"),
        ("db", "request_rate"): (300.0, "per_second"),
    }


async def test_containers_machines_and_aws_resources_are_read_in_the_products_units(
    organisation: Organisation, source: DatadogSource
) -> None:
    sidecar = ("service:N/A", "kube_deployment:search", "kube_stateful_set:N/A")
    organisation.metrics = {
        "sum:kubernetes.cpu.usage.total": [Reported(WORKLOAD, 5e8), Reported(sidecar, 1e9)],
        "sum:kubernetes.cpu.limits": [Reported(WORKLOAD, 2.0)],
        "max:kubernetes.memory.usage_pct": [Reported(WORKLOAD, 0.8)],
        "max:docker.mem.in_use": [Reported(("service:N/A", "container_name:cache"), 0.5)],
        "avg:system.cpu.idle": [Reported(("host:i-1",), 90.0)],
        "min:system.mem.pct_usable": [Reported(("host:i-1",), 0.25)],
        "min:aws.rds.free_storage_space": [Reported(("dbinstanceidentifier:core-db",), 10.0)],
        "min:aws.rds.total_storage_space": [Reported(("dbinstanceidentifier:core-db",), 100.0)],
        "max:aws.sqs.approximate_number_of_messages_visible": [Reported(("queuename:orders",), 12.0)],
        "sum:aws.applicationelb.request_count": [
            Reported(("targetgroup:targetgroup/shop/0123456789abcdef", "loadbalancer:app/edge/0123456789abcdef"), 3.0)
        ],
    }
    assert steady(await source.metrics(window())) == {
        ("checkout", "cpu_utilization"): (25.0, "percent"),
        ("checkout", "cpu_cores"): (0.5, "count"),
        ("search", "cpu_cores"): (1.0, "count"),
        ("checkout", "memory_utilization"): (80.0, "percent"),
        ("cache", "memory_utilization"): (50.0, "percent"),
        ("i-1", "node_cpu_utilization"): (10.0, "percent"),
        ("i-1", "node_memory_utilization"): (75.0, "percent"),
        ("core-db", "disk_utilization"): (90.0, "percent"),
        ("orders", "queue_depth"): (12.0, "count"),
        ("shop", "request_rate"): (3.0, "per_second"),
        ("shop", "error_ratio"): (0.0, "ratio"),
    }


async def test_samples_have_the_end_of_their_interval_and_missing_ones_are_left_out(
    organisation: Organisation, server: JsonServer, source: DatadogSource
) -> None:
    asked = window(10)
    tags = ("servicename:cart",)
    points = [1.0, None, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0]

    def answer(request: object) -> Reply:
        reply = organisation.answer(request)  # type: ignore[arg-type]
        if isinstance(reply.body, dict) and reply.body.get("data"):
            attributes = reply.body["data"]["attributes"]
            attributes["values"] = [points[: len(attributes["times"])]]
        return reply

    organisation.metrics = {"avg:aws.ecs.service.cpuutilization": [Reported(tags, 1.0)]}
    server.answer = answer
    (series,) = await source.metrics(asked)
    assert 2.0 not in series.values
    assert series.values[:2].tolist() == [1.0, 3.0]
    assert series.reach == 60.0
    assert np.all(series.timestamps % 60 == 0)
    assert asked.start.timestamp() < series.timestamps[0] <= asked.start.timestamp() + 60
    assert series.timestamps[-1] < time.time() - 30


@pytest.mark.parametrize(("minutes", "reach"), [((0, 40), 60), ((0, 7, 31), 60), (range(0, 45, 5), 300)])
def test_intervals_without_data_do_not_move_the_samples(minutes: list[int], reach: float) -> None:
    reading = DatadogMetricDefinition(metric="queue_depth", unit="count", by="max", name="waiting")
    times = 60.0 * np.array(minutes)
    answer = DatadogQueryResult(times, (DatadogSeries(0, {"service": "mail"}, np.ones(times.size)),))
    ends, _, interval = convert_to_service_series([reading], answer, 60)["mail"]
    assert (ends.tolist(), interval) == ((times + reach).tolist(), reach)


async def test_a_service_is_measured_by_what_it_answers_and_not_by_its_calls(
    organisation: Organisation, source: DatadogSource
) -> None:
    rates = {
        "gate": {"netty.request": 1, "netty.client.request": 9, "http.request": 9},
        "stock": {"undertow_http.request": 2, "okhttp.request": 9, "http.request": 9},
        "mailer": {"kafka.consume": 3, "http.request": 9, "requests.request": 9},
        "search": {"tornado.request": 4, "aiohttp_client.request": 9},
        "in-go": {"http.request": 5},
        "script": {f"library{number}.client.request": 9 for number in range(12)},
    }
    organisation.metrics = {}
    for service, operations in rates.items():
        for operation, rate in operations.items():
            reported = Reported((f"service:{service}",), float(rate))
            organisation.metrics.setdefault(f"sum:trace.{operation}.hits", []).append(reported)
    found = await source.metrics(window())
    read = {each.service: each.values[0] for each in found if each.metric == "request_rate"}
    assert read == {"gate": 1, "stock": 2, "mailer": 3, "search": 4, "in-go": 5}
    assert not isinstance(found, Incomplete)


async def test_restarts_are_counted_from_a_total_that_begins_again_with_each_pod(
    organisation: Organisation, server: JsonServer, source: DatadogSource
) -> None:
    organisation.metrics = {"sum:kubernetes.containers.restarts": [Reported(WORKLOAD, 4.0)]}
    (series,) = await source.metrics(window())
    assert set(series.values) == {0.0}


async def test_only_the_chosen_environment_is_asked_for(
    organisation: Organisation, server: JsonServer, source: DatadogSource
) -> None:
    organisation.metrics = {"avg:system.cpu.idle": [Reported(("host:i-1",), 90.0)]}
    await source.metrics(window())
    (query,) = server.requests[-1].body["data"]["attributes"]["queries"]
    assert query["query"] == "avg:system.cpu.idle{env:prod} by {host}"
    assert server.requests[-1].headers["dd-api-key"] == "key"
    assert server.requests[-1].headers["dd-application-key"] == "app"


async def test_the_same_window_is_read_once(
    organisation: Organisation, server: JsonServer, source: DatadogSource
) -> None:
    organisation.metrics = {"avg:system.cpu.idle": [Reported(("host:i-1",), 90.0)]}
    seen = window(ago=5)
    await source.metrics(seen)
    asked = len(server.requests)
    assert len(await source.metrics(seen)) == 1
    assert len(server.requests) == asked


async def test_an_organisation_without_known_metrics_is_a_gap(
    organisation: Organisation, source: DatadogSource
) -> None:
    organisation.metrics = {"sum:shop.orders": [Reported(("service:shop",), 1.0)]}
    with pytest.raises(SourceUnavailable) as caught:
        await source.metrics(window())
    assert "none of the expected metrics" in caught.value.gap.reason
    assert "IC_DATADOG_METRICS" in caught.value.gap.remedy


async def test_too_many_traced_operations_are_a_gap_that_names_some(
    organisation: Organisation, source: DatadogSource
) -> None:
    organisation.metrics = {
        f"sum:trace.app{number:02}.request.hits": [Reported((f"service:s{number}",), 1.0)] for number in range(15)
    }
    found = await source.metrics(window())
    assert isinstance(found, Incomplete)
    assert "app12.request, app13.request, app14.request are left out" in found.gaps[0].reason


async def test_a_metric_of_ones_own_counts_before_the_shipped_ones(
    organisation: Organisation, server: JsonServer, tmp_path: Path
) -> None:
    (tmp_path / "own.toml").write_text(
        '[[readings]]\nmetric = "queue_depth"\nunit = "count"\nby = "max"\nname = "shop.waiting"\ntags = ["queue"]\n'
    )
    organisation.metrics = {"max:shop.waiting": [Reported(("queue:orders",), 9.0)]}
    source = DatadogSource(DatadogAt("key", "app", url=server.url, metrics=tmp_path / "own.toml"))
    assert steady(await source.metrics(window())) == {("orders", "queue_depth"): (9.0, "count")}
    await source.close()
