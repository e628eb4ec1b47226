"""Work that takes place at the same time every day is not blamed for an alert that did not fire on those days."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace

import numpy as np
import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import AlertSignal, Gap, MetricSeries
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.incidents.collecting.quiet_days import add_quiet_days
from tests.diagnosis.observations.test_walk import ALERTED, FAILING, TIMES, moved

ERRORS = AlertSignal("HighErrorRate", "proxy", ALERTED, series=FAILING.metrics[0], threshold=0.1, direction="above")
TODAY = replace(
    FAILING, metrics=(*FAILING.metrics, moved("mysql", "cpu_utilization", "percent", 20, 98)), alerts=(ERRORS,)
)


def environment(cpu_by_day, errors_then=0.0, fails=False):
    async def metrics(window):
        if fails:
            raise SourceUnavailable(Gap(signal="metrics", reason="Prometheus does not answer", remedy="start it"))
        days = round((ALERTED - window.start) / timedelta(days=1))
        values = np.full(TIMES.size, cpu_by_day.get(days, 20.0))
        return (MetricSeries("mysql", "cpu_utilization", "percent", TIMES - days * 86400, values),)

    async def signals(alerts, window, metrics):
        return (replace(ERRORS, series=replace(ERRORS.series, values=np.full(TIMES.size, errors_then))),)

    ports = SimpleNamespace(metrics=metrics, signals=signals)
    return SimpleNamespace(metrics=ports, rules=(ports,), details=(), clock=SimpleNamespace(kind="wall"))


async def diagnosed(source):
    return diagnose_from_telemetry(await add_quiet_days(TODAY, source, [object()]), {"proxy": ALERTED}).diagnosis


@pytest.mark.parametrize(("days", "when"), [(1, "yesterday"), (7, "last week")])
async def test_a_load_that_did_no_harm_on_an_earlier_day_is_not_the_cause(days, when):
    found = await diagnosed(environment({days: 97.0}))
    assert found.cause is None
    load = next(each for each in found.hypotheses if each.service == "mysql" and each.fault != "unknown")
    assert f"mysql was just as busy at this time {when}, and no alert fired then." in [e.what for e in load.against]


def test_another_earlier_day_is_named_by_its_distance():
    today = TODAY.metrics[-1]
    earlier = replace(today, timestamps=today.timestamps - 3 * 86400, values=np.full(TIMES.size, 97.0))
    assert IncidentReading(TODAY).period.recurs(today, [earlier]) == "3 days ago"


async def test_a_load_that_is_new_today_is_the_cause():
    assert (await diagnosed(environment({}))).cause.service == "mysql"


async def test_a_load_that_brings_the_same_alert_every_day_is_the_cause():
    assert (await diagnosed(environment({1: 97.0, 7: 97.0}, errors_then=0.5))).cause.service == "mysql"


async def test_an_earlier_day_that_cannot_be_read_is_reported_as_a_gap():
    found = await diagnosed(environment({}, fails=True))
    assert (found.cause.service, [gap.signal for gap in found.gaps]) == ("mysql", ["details"])
