"""The scan for risks reads OpenTelemetry's dotted names from Prometheus 3 and VictoriaMetrics, up to the present."""

import time
from datetime import timedelta
from typing import get_args

import pytest

from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.diagnosis.risks import assess_capacity_risk

from ..telemetry.prometheus.past import source_at
from .dotted_servers import Pushed, ServerKind, dotted_server

pytestmark = [pytest.mark.loopback, pytest.mark.full]
HOUR = 3600


def pushed(now):
    def series(name, value, sender, attributes):
        points = [(now - age, value(-age / HOUR)) for age in range(72 * HOUR, -1, -60)]
        return Pushed(name, points, sender, attributes, unit="By")

    disk = {"host.name": "files1", "device": "/dev/sdb", "mountpoint": "/data", "type": "ext4"}
    states = {"used": lambda h: 8e10 + 5e8 * h, "free": lambda h: 2e10 - 5e8 * h, "reserved": lambda h: 5e9}
    heap = {"jvm.memory.type": "heap", "jvm.memory.pool.name": "old"}
    java = {"service.name": "billing", "service.instance.id": "b1"}
    return [
        *(series("system.filesystem.usage", value, {}, {**disk, "state": state}) for state, value in states.items()),
        series("jvm.memory.used", lambda h: 8e8 + 1e7 * h, java, heap),
        series("jvm.memory.limit", lambda h: 1e9, java, heap),
    ]


@pytest.mark.parametrize("kind", get_args(ServerKind))
async def test_a_disk_and_a_heap_are_forecast_from_their_newest_values(kind, tmp_path):
    now = int(time.time()) - 60
    end = convert_epoch_to_utc(now)
    with dotted_server(kind, tmp_path, pushed(now)) as url:
        async with source_at(url) as source:
            read = await source.capacities(Window(start=end - timedelta(days=14), end=end), 100)
            again = await source.capacities_of(
                tuple(each.locator for each in read.found), Window(start=end - timedelta(days=14), end=end)
            )
    assert read.gaps == ()
    assert [each.id for each in again] == [each.id for each in read.found]
    assert all(each.series.timestamps[-1] == pytest.approx(now, abs=5) for each in read.found)
    risks = [assess_capacity_risk(each, end + timedelta(seconds=5)) for each in read.found]
    hours = {(each.service, each.name): (each.expected_at - end) / timedelta(hours=1) for each in risks}
    assert hours == pytest.approx({("files1", "/data"): 40, ("billing", ""): 20}, rel=0.05)
