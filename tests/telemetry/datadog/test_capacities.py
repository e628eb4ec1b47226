"""Datadog provides the history of its utilisation metrics, and the scan leaves half of the rate limit to incidents."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.diagnosis.risk import CapacityPort
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window
from incident_commander.diagnosis.risks import assess_capacity_risk

from .organisation import Reported

END = datetime(2025, 6, 15, 0, 30, tzinfo=UTC)
WINDOW, POINTS = Window(start=END - timedelta(days=14), end=END), 168


@pytest.fixture(autouse=True)
def resources(organisation):
    filling = [0.2 + 0.004 * number for number in range(POINTS)]
    pod = ["kube_deployment:N/A", "kube_stateful_set:N/A", "kube_namespace:shop"]
    organisation.metrics = {
        "max:system.disk.in_use": [
            Reported(["host:db1", "device:/dev/sdb"], filling),
            Reported(["host:db1", "device:/dev/loop0"], 1.0),
            Reported(["host:gone", "device:/dev/sdb"], [*filling[:-5], *[None] * 5]),
        ],
        "max:kubernetes.memory.usage_pct": [Reported(["service:cart", *pod], 0.4)],
        "max:aws.elasticache.database_memory_usage_percentage": [
            Reported(["cacheclusterid:pages"], [100 * each for each in filling])
        ],
        "avg:aws.rds.cpuutilization": [Reported(["dbinstanceidentifier:orders"], 50)],
    }


async def test_a_filling_disk_is_a_risk_and_can_be_read_again(source, server):
    read = await source.capacities(WINDOW, 100)
    found = {(each.series.service, each.subject): each for each in read.found}
    assert isinstance(source, CapacityPort)
    assert found.keys() == {("db1", "/dev/sdb"), ("db1", "/dev/loop0"), ("cart", "shop"), ("pages", "")}
    assert dict(found["cart", "shop"].labels) == {"environment": "prod", "namespace": "shop"}
    assert (read.queries, len(server.requests), read.cursor, await source.scan_cost(100)) == (4, 4, "", None)
    [query] = server.requests[-1].body["data"]["attributes"]["queries"]
    assert query["query"] == "max:system.disk.in_use{env:prod} by {host,device}.rollup(max)"
    [risk] = filter(None, (assess_capacity_risk(each, END) for each in read.found))
    assert (risk.service, risk.kind, (risk.expected_at - END).days) == ("db1", "disk", 2)
    assert risk.id in {each.id for each in await source.capacities_of((risk.locator,), WINDOW)}


async def test_a_scan_with_a_small_budget_is_continued_by_the_next(source):
    first = await source.capacities(WINDOW, 3)
    second = await source.capacities(WINDOW, 3, first.cursor)
    assert (first.queries, len(first.found), len(second.found), second.cursor) == (3, 2, 2, "")


async def test_the_scan_leaves_half_of_the_rate_limit_to_incidents(source, server, organisation):
    def answer(request):
        left = str(52 - len(server.requests))
        headers = {"X-RateLimit-Limit": "100", "X-RateLimit-Remaining": left, "X-RateLimit-Reset": "900"}
        return replace(organisation.answer(request), headers=headers)

    server.answer = answer
    read = await source.capacities(WINDOW, 100)
    with pytest.raises(SourceUnavailable, match="kept for incidents"):
        await source.capacities_of(("system.disk.in_use",), WINDOW)
    assert (len(server.requests), len(read.found), len(read.gaps)) == (2, 1, 2)
    organisation.metrics = {"avg:aws.rds.cpuutilization": organisation.metrics["avg:aws.rds.cpuutilization"]}
    assert [each.service for each in await source.metrics(WINDOW)] == ["orders"]
