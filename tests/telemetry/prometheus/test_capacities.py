"""Prometheus provides the history of each resource that has a limit or an expiry."""

from datetime import timedelta

import pytest

from incident_commander.core.diagnosis.risk import CapacityPort
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window
from incident_commander.diagnosis.risks import assess_capacity_risk, is_clear
from incident_commander.telemetry.prometheus.capacity import capacities
from tests.running import free_port

from .past import remembering, source_at

DAY = 86400
POD = "basket-5c7b9d6f44-q8w2z"


def write(past):
    def target(job, instance, **more):
        past.gauge("up", "shop", 1, job=job, instance=instance, **more)
        return lambda metric, value, **own: past.gauge(metric, "shop", value, job=job, instance=instance, **more, **own)

    node = target("node", "db1:9100")
    for mount, fstype in (("/data", "ext4"), ("/snap/core", "squashfs")):
        node("node_filesystem_size_bytes", 1000, mountpoint=mount, fstype=fstype)
        node("node_filesystem_free_bytes", 350, mountpoint=mount, fstype=fstype)
        node("node_filesystem_avail_bytes", 300, mountpoint=mount, fstype=fstype)
    node("node_filesystem_files", 90, mountpoint="/data")
    node("node_filesystem_files_free", 80, mountpoint="/data")
    node("node_memory_SwapTotal_bytes", 10)
    node("node_memory_SwapFree_bytes", 1)
    kubelet, state = target("kubelet", "n1:10250", namespace="shop"), target("kube-state-metrics", "ksm:8080")
    kubelet("kubelet_volume_stats_capacity_bytes", lambda t: 600 + t // 900 * 100, persistentvolumeclaim="uploads")
    kubelet("kubelet_volume_stats_used_bytes", 400, persistentvolumeclaim="uploads")
    kubelet("container_memory_working_set_bytes", lambda t: 70 if t > 2250 else "", pod=POD, container="app", id="/a")
    state("kube_pod_container_resource_limits", 128, namespace="shop", pod=POD, container="app", resource="memory")
    postgres = target("orders-db", "orders-db:9187")
    postgres("pg_settings_max_connections", 100)
    postgres("pg_stat_activity_count", 30, state="idle")
    postgres("pg_stat_activity_count", 5, state="active")
    postgres("postgres_exporter_build_info", 1)
    for program in (postgres, *(target("api", f"api{number}:80") for number in range(5))):
        program("process_open_fds", 12)
        program("process_max_fds", 1024)
    for job, policy, most in (("pages", "allkeys-lru", 64), ("jobs", "noeviction", 64), ("free", "noeviction", 0)):
        redis = target(job, f"{job}:9121")
        redis("redis_memory_used_bytes", 60)
        redis("redis_memory_max_bytes", most)
        redis("redis_instance_info", 1, maxmemory_policy=policy)
    certificates = target("certificates", "c:9402")
    certificates("certmanager_certificate_expiration_timestamp_seconds", past.end + 3 * DAY, name="shop-tls")
    certificates("certmanager_certificate_expiration_timestamp_seconds", 0, name="not-issued")
    certificates("licence_days_left", 9)
    certificates("session_expiry_seconds", 3600)
    write_restart(past)
    write_imported(past)


def write_imported(past):
    """The series are much older than `up`, and have a `service` label."""
    node = {"job": "node", "instance": "orders-db-1:9100", "service": "orders-db"}
    past.gauge("up", "imported", lambda t: 1 if t > 2250 else "", **node)
    past.gauge("node_filesystem_size_bytes", "imported", 1000, mountpoint="/", **node)
    past.gauge("node_filesystem_avail_bytes", "imported", 300, mountpoint="/", **node)
    for host, service in (("shop", "shop"), ("blog", "blackbox-exporter")):
        probe = {"job": "blackbox", "instance": f"https://{host}.example.com", "service": service}
        past.gauge("probe_ssl_earliest_cert_expiry", "imported", past.end + DAY, **probe)


def write_restart(past):
    """The leaking pods of `cart` are replaced after 30 minutes. The pod of `gone` is only deleted."""

    def pod(name, address, used, limit, start=0, end=DAY):
        labels = {"job": name.partition("-")[0], "namespace": "shop", "pod": name, "instance": address}
        for metric, value in (("up", lambda t: 1), ("process_open_fds", used), ("process_max_fds", limit)):
            past.gauge(metric, "pods", lambda t, value=value: value(t) if start <= t < end else "", **labels)

    pod("cart-5c7b9d6f44-q8w2z", "10.0.0.1:80", lambda t: 100 + t / 3, lambda t: 1000, end=1800)
    pod("cart-5c7b9d6f44-b4x7k", "10.0.0.2:80", lambda t: 100 + t / 4, lambda t: 1000, end=1800)
    pod("cart-7d8f6b5c99-m2n4p", "10.0.0.3:80", lambda t: 100, lambda t: 1000, start=1800)
    pod("cart-worker-7d8f6b5c99-m2n4p", "10.0.0.4:80", lambda t: 900, lambda t: 4000)
    pod("cart-worker-5c7b9d6f44-q8w2z", "10.0.0.5:80", lambda t: 500, lambda t: 1000)
    pod("gone-5c7b9d6f44-q8w2z", "10.0.0.6:80", lambda t: 100 + t / 3, lambda t: 1000, end=1800)
    pod("db-0", "10.0.0.7:80", lambda t: 50, lambda t: 1000, end=1800)
    pod("db-0", "10.0.0.8:80", lambda t: 60, lambda t: 1000, start=1800)
    pod("db-1", "10.0.0.9:80", lambda t: 100 + t / 3, lambda t: 800 if t < 600 else 1000)
    past.gauge("process_open_fds", "pods", 7, job="legacy", instance="vm:80")
    past.gauge("process_max_fds", "pods", 1000, job="legacy", instance="vm:80")


@pytest.fixture(scope="module")
def shop(external_programs, tmp_path_factory):
    with remembering(tmp_path_factory.mktemp("capacities"), write) as (past, url):
        yield url, Window(start=past.window.end - timedelta(days=14), end=past.window.end)


def summary(found):
    return {
        (each.series.service, each.subject.removesuffix(" shop"), each.kind): (
            each.series.values[-1],
            each.limit,
            each.is_elastic,
        )
        for each in found
    }


async def test_resources_are_found_by_what_their_metrics_measure_and_can_be_read_again(shop):
    url, window = shop
    async with source_at(url, "shop") as source:
        assert isinstance(source, CapacityPort)
        assert await source.scan_cost(100) is None
        read = await source.capacities(window, 100)
        again = await source.capacities_of(tuple(each.locator for each in read.found), window)
        removed = await source.capacities_of((read.found[0].locator.replace("c:9402", "gone:9402"),), window)
    assert summary(read.found) == {
        ("db1", "db1:9100 /data", "disk"): (700, 1000, False),
        ("db1", "db1:9100 /data", "inodes"): (10, 90, False),
        ("uploads", "shop", "disk"): (400, 800, False),
        ("basket", "app", "memory"): (70, 128, False),
        ("orders-db", "orders-db:9187", "connections"): (35, 100, False),
        **{("api", f"api{number}:80", "descriptors"): (12, 1024, False) for number in range(5)},
        ("pages", "pages:9121", "memory"): (60, 64, True),
        ("jobs", "jobs:9121", "memory"): (60, 64, False),
        ("certificates", "c:9402 shop-tls", "expiry"): (3 * DAY, 0, False),
        ("certificates", "c:9402", "expiry"): (9 * DAY, 0, False),
    }
    assert (read.cursor, read.gaps, removed) == ("", (), ())
    assert summary(again) == summary(read.found)
    assert all(each.series.values.size > 100 for each in read.found if each.series.service != "basket")


async def test_the_pods_of_a_workload_are_one_resource_that_outlives_a_restart(shop):
    url, window = shop
    restart = window.end - timedelta(minutes=10, seconds=15)
    async with source_at(url, "pods") as source:
        before = (await source.capacities(Window(start=window.start, end=restart), 100)).found
        after = await source.capacities_of(tuple(each.locator for each in before), window)
    [cart] = [each for each in before if each.series.instance == "cart-xxxxx"]
    assert assess_capacity_risk(cart, restart) is not None
    replaced = restart + timedelta(minutes=5)  # this history has no staleness markers, so the old pods linger
    assert is_clear(next(each for each in after if each.id == cart.id), replaced, window.end)
    assert (len(before), {each.id for each in after} < {each.id for each in before}) == (6, True)
    assert {each.series.instance: round(each.series.values[-1] / each.limit, 1) for each in after} == {
        "cart-xxxxx": 0.1,
        "cart-worker-xxxxx": 0.5,
        "db-0": 0.1,
        "db-1": 0.9,
        "vm:80": 0.0,
    }


async def test_history_that_is_older_than_the_up_metric_is_read(shop):
    async with source_at(shop[0], "imported") as source:
        found = (await source.capacities(shop[1], 100)).found
    assert min(each.series.timestamps[-1] - each.series.timestamps[0] for each in found) > 2000


async def test_a_service_label_names_the_service_unless_it_names_the_exporter(shop):
    async with source_at(shop[0], "imported") as source:
        found = (await source.capacities(shop[1], 100)).found
    assert {each.series.service for each in found} == {"orders-db", "shop", "https://blog.example.com"}


async def test_a_limit_that_was_raised_once_does_not_hide_a_risk(shop):
    url, window = shop
    async with source_at(url, "pods") as source:
        [raised] = [each for each in (await source.capacities(window, 100)).found if each.series.instance == "db-1"]
    assert assess_capacity_risk(raised, window.end).limit == 1000


async def test_scans_with_a_small_budget_continue_until_every_resource_is_read(shop, monkeypatch):
    url, window = shop
    monkeypatch.setattr(capacities, "PAGE", 1)
    async with source_at(url, "shop") as source:
        scans = [await source.capacities(window, 10)]
        while scans[-1].cursor and len(scans) < 30:
            scans.append(await source.capacities(window, 10, scans[-1].cursor))
    ids = [each.id for scan in scans for each in scan.found]
    assert (len(ids), len(set(ids)), scans[-1].cursor) == (14, 14, "")
    assert len(scans) > 3
    assert max(scan.queries for scan in scans) == 10


async def test_a_failed_scan_does_not_open_the_circuit_breaker_of_incidents(shop):
    async with source_at(f"http://127.0.0.1:{free_port()}") as source:
        with pytest.raises(SourceUnavailable):
            await source.capacities(shop[1], 100)
        with pytest.raises(SourceUnavailable) as failure:
            await source.metrics(shop[1])
    assert "asked again" not in failure.value.gap.reason
