"""The node exporter's series about systemd units are attributed to the services that the units are."""

import numpy as np
import pytest

from incident_commander.core.telemetry import AlertSignal, MetricSeries, Observations, Window
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident

from .test_hosts import ALERT, NOW, TOPOLOGY, at

TIMES = np.arange(at(-1800).timestamp(), NOW.timestamp() + 1, 15.0)


def series(machine, metric, before, after, seconds=-60):
    values = np.where(at(seconds).timestamp() > TIMES, float(before), float(after))
    return MetricSeries(machine, f"node_systemd_{metric}", "count", TIMES, values)


def stopped(machine, unit, state="failed", type="simple", seconds=-60):
    name = 'unit_state{{name="{}",state="{}",type="{}"}}'.format
    return [
        series(machine, name(unit, each, type), each == "active", each == state, seconds) for each in ("active", state)
    ]


def telemetry(discovered):
    alerts = (AlertSignal("SiteErrors", "proxy", ALERT),)
    window = Window(start=at(-1800), end=NOW)
    return Observations(window, ALERT, topology=TOPOLOGY, alerts=alerts, discovered=tuple(discovered))


def observed(discovered):
    return [(each.kind, each.about) for each in IncidentReading(telemetry(discovered)).observations]


@pytest.mark.parametrize(
    ("machine", "unit", "state", "service"),
    [("app1", "worker.service", "failed", "worker"), ("db1", "postgresql@15-main.service", "inactive", "postgres")],
)
def test_a_stopped_unit_is_a_stopped_service(machine, unit, state, service):
    found = analyse_incident(telemetry(stopped(machine, unit, state)), {"proxy": ALERT}).diagnosis
    assert (found.cause.service, found.cause.fault) == (service, "service_down")
    assert found.quotations[0].endswith(
        f"{unit} on {machine} was active until 12:03:00 UTC, and its state is now {state}"
    )


@pytest.mark.parametrize(
    "discovered",
    [
        stopped("app1", "worker.service", type="oneshot"),
        stopped("app1", "worker.timer"),
        stopped("app1", "packagekit.service"),
        stopped("db1", "worker.service"),
        stopped("db1", "postgres-exporter.service"),
        stopped("app1", "worker.service", seconds=-1500),
    ],
)
def test_other_units_and_old_stops_are_ignored(discovered):
    assert observed(discovered) == []


def test_a_unit_that_keeps_restarting_or_has_used_up_its_tasks_is_observed():
    unit = '{name="worker.service"}'
    assert observed([series("app1", f"service_restart_total{unit}", 0, 0.1)]) == [("crashed", "worker")]
    tasks = [series("app1", f"unit_tasks_current{unit}", 9, 512), series("app1", f"unit_tasks_max{unit}", 512, 512)]
    assert observed(tasks) == [("out_of_files", "worker")]
