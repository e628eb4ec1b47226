"""An old, less severe alert never makes an outage look longer, however the two come together."""

import pytest

from incident_commander.business.facts import History
from incident_commander.domain.record import IncidentRecord
from incident_commander.domain.times import incident_times
from incident_commander.ingest import merge, move, split
from incident_commander.views.reports.public_incident import public_incident

from ..store.databases import opened
from .intake_bench import IntakeBench, at

DAY = 1440
THROTTLED = {"alertname": "CPUThrottlingHigh", "service": "archive", "severity": "info"}
FILLING = {"alertname": "VolumeFillingUp", "service": "seats", "severity": "warning"}
ERRORS = {"alertname": "ManyErrors", "service": "seats", "severity": "critical"}


@pytest.fixture
async def bench(tmp_path):
    async with opened(tmp_path) as database:
        yield IntakeBench(database)


async def starts(bench, incident_id):
    """The start as the incident, its pages and postmortem, the status page and the figures have it."""
    figures = History()
    async with bench.database.read() as unit:
        record = IncidentRecord(await unit.incidents.get(incident_id), await unit.ledger.of_incident(incident_id))
        for event in await unit.milestones.between(0, await unit.milestones.newest()):
            figures.add(event)
    shown = (incident_times(record).started_at, public_incident(record, ()).began_at)
    return {record.began_at, record.incident.began_at, *shown, figures.incidents[incident_id].began_at}


@pytest.mark.parametrize("severity", ["info", "warning"])
@pytest.mark.parametrize("stays", ["outage", "old"])
async def test_a_merge_in_either_direction_keeps_the_start_of_the_outage(bench, stays, severity):
    await bench.fire({**THROTTLED, "severity": severity})
    await bench.fire(FILLING, minute=DAY)
    await bench.fire(ERRORS, minute=DAY + 5)
    old, outage = await bench.incidents()
    bench.worlds.live.at = at(DAY + 37)
    into, other = (outage, old) if stays == "outage" else (old, outage)
    await merge(bench.database, await bench.intake.live_context(), into.id, other.id, "Ada", "same problem")
    await bench.resolve({**THROTTLED, "severity": severity}, minute=DAY + 38)
    assert await starts(bench, into.id) == {at(DAY)}


@pytest.mark.parametrize("moves", ["old", "outage"])
async def test_a_moved_alert_keeps_the_start_of_the_outage(bench, moves):
    (old,), (outage,) = await bench.fire(THROTTLED), await bench.fire(ERRORS, minute=DAY)
    alert, to = (old, outage.incident_id) if moves == "old" else (outage, old.incident_id)
    await move(bench.database, await bench.intake.live_context(), alert.incident_id, alert.fingerprint, to, "Ada", "x")
    assert await starts(bench, to) == {at(DAY)}


async def test_an_old_low_alert_that_arrives_late_does_not_move_the_start(bench):
    (outage,) = await bench.fire(ERRORS, minute=DAY)
    (late,) = await bench.fire({**THROTTLED, "service": "seats"}, minute=DAY - 50)
    assert (late.incident_id, await starts(bench, outage.incident_id)) == (outage.incident_id, {at(DAY)})


async def test_an_outage_that_becomes_critical_keeps_its_start(bench):
    (first,) = await bench.fire({**FILLING, "severity": "high"})
    (worse,) = await bench.fire(ERRORS, minute=50)
    assert (worse.incident_id, await starts(bench, first.incident_id)) == (first.incident_id, {at(0)})


async def test_splitting_off_the_first_alert_moves_the_start_to_the_next(bench):
    (first,) = await bench.fire(FILLING)
    await bench.fire(ERRORS, minute=10)
    await split(bench.database, await bench.intake.live_context(), first.incident_id, [first.fingerprint], "Ada", "x")
    assert await starts(bench, first.incident_id) == {at(10)}
