"""Prometheus provides the history of each resource that has a limit or an expiry."""

import asyncio
import time
from datetime import timedelta

import pytest

from incident_commander.analysis.risks import assess
from incident_commander.domain.ports import SourceUnavailable
from incident_commander.domain.risk import CapacityPort
from incident_commander.domain.telemetry import Window
from incident_commander.telemetry.prometheus import capacities
from tests.running import free_port

from . import past as histories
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
    kubelet("kubelet_volume_stats_capacity_bytes", lambda t: 500 if t < 900 else 800, persistentvolumeclaim="uploads")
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


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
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
        ("uploads", "shop", "disk"): (400, 800, True),
        ("basket", f"{POD} app", "memory"): (70, 128, False),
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


def write_fleet(past):
    def sampled(every, value):
        return lambda seconds: (
            "" if seconds % every else value + (every == 60) * (seconds * 7919 % 1013) * value // 10**5
        )

    pairs = (
        ("process_open_fds", "process_max_fds", 20_000, [{}]),
        ("go_sql_in_use_connections", "go_sql_max_open_connections", 500, [{}]),
        ("app_memory_used_bytes", "app_memory_limit_bytes", 2**32, [{}]),
        ("disk_free_bytes", "disk_total_bytes", 2**37, [{"path": "/"}, {"path": "/data"}]),
    )
    for number in range(1000):
        target = {"job": f"service{number}", "instance": f"10.0.{number // 250}.{number % 250}:8080"}
        past.gauge("up", "shop", sampled(240, 1), **target)
        past.gauge("tls_cert_not_after", "shop", sampled(240, past.end + 60 * DAY), **target)
        for used, limit, size, parts in pairs:
            for labels in parts:
                past.gauge(used, "shop", sampled(60, size // 3), **target, **labels)
                past.gauge(limit, "shop", sampled(240, size), **target, **labels)


@pytest.mark.full
async def test_one_scan_reads_a_thousand_services_with_little_cpu_time(tmp_path, monkeypatch):
    monkeypatch.setattr(histories, "MINUTES", 74.0)
    with remembering(tmp_path, write_fleet) as (past, url):
        window, pauses = Window(start=past.window.end - timedelta(days=14), end=past.window.end), []
        async with source_at(url, "shop") as source:
            started, scan = time.process_time(), asyncio.create_task(source.capacities(window, 100))
            while not scan.done():
                before = time.process_time()
                await asyncio.sleep(0.01)
                pauses.append(time.process_time() - before)
    read, reading = scan.result(), time.process_time() - started
    risks = [risk for each in read.found if (risk := assess(each, window.end))]
    total, points = time.process_time() - started, min(each.series.values.size for each in read.found)
    print(f"{read.queries} queries, {points} points, {reading:.1f} s to read, {total:.1f} s with the forecasts")
    print(f"The longest pause of the event loop took {max(pauses):.2f} s of CPU time.")
    assert (len(read.found), read.cursor, read.gaps, risks) == (6000, "", (), [])
    assert points > 250
    assert reading < 15
