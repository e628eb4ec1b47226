"""A fix that causes an alert is undone as soon as that is clear, and no other alert undoes a good fix."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from pathlib import Path

import numpy as np
import pytest

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.telemetry import AlertSignal, Firing, MetricSeries, Topology, Window
from tests.core.store.databases import alert, incident
from tests.fixes.consensus.ballot_box import INCIDENT, NOW

from ..scripted import GATEWAY, LASTS, ORDERS, ScriptedIncident, scripted_incident
from .test_acting import reason

pytestmark = pytest.mark.usefixtures("long_computation")

Course = Callable[[float], float]


def breaks(since: float) -> float:
    return 1.0 if since > 0 else 0.0


@dataclass
class Monitoring:
    """One rule, whose signal is a function of the seconds since the action ended, and the calls."""

    course: Course
    fires_at_zero: bool = False
    is_trusted: bool = True
    listed: dict[str, str] | None = None

    async def firings(self, window: Window) -> tuple[Firing, ...]:
        return (Firing(labels=self.listed, start=window.start, end=window.end),) if self.listed else ()

    async def signals(self, alerts: Sequence[Alert], window: Window, metrics: object) -> tuple[AlertSignal, ...]:
        times = np.arange(window.start.timestamp(), window.end.timestamp() + 1, 15.0)
        values = np.array([self.course(at - (NOW + LASTS).timestamp()) for at in times])
        return tuple(
            replace(
                AlertSignal.of(fired),
                series=MetricSeries(fired.service, fired.name, "ratio", times, values),
                threshold=0.0 if self.fires_at_zero else 0.1,
                direction="below" if self.fires_at_zero else "above",
                is_trusted=self.is_trusted,
            )
            for fired in alerts
        )

    async def topology(self) -> Topology:
        return Topology(calls=((GATEWAY, ORDERS),))


async def act_and_fire(world: ScriptedIncident, monitoring: Monitoring, **changes: object) -> None:
    """Run the fix. The original alert then clears, and a new one opens another incident."""
    world.rules, world.topology = (monitoring,), monitoring
    await world.run("execute")
    other = IncidentId("inc-other")
    new = {"service": ORDERS, "starts_at": NOW + LASTS + timedelta(seconds=30), **changes}
    async with world.database.write() as unit:
        await unit.incidents.add(incident(other))
        await unit.alerts.save(alert("f1", status="resolved").updated({"starts_at": NOW}), INCIDENT)
        await unit.alerts.save(alert("f2").updated(new), other)


@pytest.mark.parametrize(
    ("monitoring", "service", "latency"),
    [
        (Monitoring(breaks), ORDERS, 400.0),
        (Monitoring(breaks), GATEWAY, 50.0),
        (Monitoring(lambda since: 1 - breaks(since), fires_at_zero=True), ORDERS, 400.0),
        (Monitoring(lambda since: breaks(since - 120)), ORDERS, 50.0),
    ],
    ids=["target", "caller", "traffic stops", "after the checks have passed"],
)
async def test_a_fix_that_causes_an_alert_is_undone_early(
    tmp_path: Path, monitoring: Monitoring, service: ServiceName, latency: float
) -> None:
    async with scripted_incident(tmp_path) as world:
        world.gauges.latency = (400.0, lambda _: latency)
        await act_and_fire(world, monitoring, service=service)
        record = await world.run("verify")
        assert (await reason(world)).startswith("A safety check failed. The signal of alert HighErrorRate got worse")
        assert record.latest("rollback.requested").occurred_at - record.receipt.completed_at < timedelta(minutes=4)
        assert all(outcome.check in record.checks for outcome in record.check_outcomes)
        assert await world.timeline()


@pytest.mark.parametrize(
    ("monitoring", "changes"),
    [
        (Monitoring(lambda since: breaks(since + 120)), {}),
        (Monitoring(lambda since: max(0.0, (since + 200) / 2000)), {}),
        (Monitoring(lambda since: float(0 < since < 100)), {}),
        (Monitoring(lambda since: breaks(since) * max(0.0, 1 - since / 500)), {}),
        (Monitoring(breaks), {"service": "billing"}),
        (Monitoring(breaks), {"source": "grafana"}),
        (Monitoring(breaks), {"severity": "low"}),
        (Monitoring(breaks, is_trusted=False), {}),
    ],
    ids=["late", "already rising", "blip", "draining", "unrelated", "unauthenticated", "milder", "unknown rule"],
)
async def test_other_alerts_leave_a_good_fix_in_place(
    tmp_path: Path, monitoring: Monitoring, changes: dict[str, object]
) -> None:
    async with scripted_incident(tmp_path) as world:
        await act_and_fire(world, monitoring, **changes)
        record = await world.run("verify")
        assert (record.incident.status, record.latest("rollback.requested")) == ("resolved", None)


async def test_the_verdict_survives_a_crash_even_if_the_signal_has_recovered_since(tmp_path: Path) -> None:
    async with scripted_incident(tmp_path) as world:
        await act_and_fire(world, monitoring := Monitoring(breaks))
        world.hands.undos = [ConnectionError("the process died")]
        with pytest.raises(ConnectionError):
            await world.run("verify")
        world.hands.undos, monitoring.course = ["applied"], lambda _: 0.0
        record = await world.run("verify")
        assert "got worse" in await reason(world)
        assert len(record.of_kind("rollback.received")) == 1
        assert [outcome.met for outcome in record.check_outcomes].count(False) == 1


@pytest.mark.parametrize(("job", "status"), [("orders", "escalated"), ("billing", "resolved")])
async def test_an_unauthenticated_alert_counts_only_as_the_monitoring_system_lists_it(
    tmp_path: Path, job: str, status: str
) -> None:
    listed = {"alertname": "HighErrorRate", "job": job}
    async with scripted_incident(tmp_path) as world:
        labels = {**listed, "service": "orders"}
        await act_and_fire(world, Monitoring(breaks, listed=listed), source="grafana", labels=labels)
        assert (await world.run("verify")).incident.status == status
