"""An old, less severe alert never makes an outage look longer, however the two come together."""

import pytest

from incident_commander.alerts import merge_into_incident, move_to_incident, split_off_incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.times import compute_incident_times
from incident_commander.incidents.impact.facts import ImpactHistory
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.web.views.pages.incident_row import build_incident_rows
from incident_commander.web.views.reports.public_incident import build_public_incident
from tests.core.store.databases import opened

from ..intake_bench import IntakeBench, at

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
    figures = ImpactHistory()
    async with bench.database.read() as unit:
        record = IncidentRecord(await unit.incidents.get(incident_id), await unit.ledger.of_incident(incident_id))
        for event in await unit.milestones.between(0, await unit.ledger.find_last_sequence()):
            figures.add(event)
    shown = (compute_incident_times(record).started_at, build_public_incident(record, ()).began_at)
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
    await merge_into_incident(
        bench.database, await bench.intake.live_context(), into.id, other.id, "Ada", "same problem"
    )
    await bench.resolve({**THROTTLED, "severity": severity}, minute=DAY + 38)
    assert await starts(bench, into.id) == {at(DAY)}


async def merged(bench, stays, by="Ada"):
    """Merge a day-old low alert with an outage, and return the incident that stays and the other one."""
    await bench.fire(THROTTLED)
    await bench.fire(ERRORS, minute=DAY)
    old, outage = await bench.incidents()
    bench.worlds.live.at = at(DAY + 5)
    into, other = (outage, old) if stays == "outage" else (old, outage)
    context = await bench.intake.live_context()
    return await merge_into_incident(bench.database, context, into.id, other.id, by, "same problem", learn=True), other


async def firing(bench):
    """The names of the firing alerts by the id of their incident."""
    async with bench.database.read() as unit:
        alerts = {each.id: await unit.alerts.firing_of(each.id) for each in await unit.incidents.all()}
    return {key: {each.alert.name for each in own} for key, own in alerts.items() if own}


@pytest.mark.parametrize("stays", ["outage", "old"])
async def test_a_merged_incident_is_described_as_the_outage_and_the_other_as_merged(bench, stays):
    incident, other = await merged(bench, stays)
    assert (incident.title.startswith("ManyErrors on seats"), incident.opened_at) == (True, at(DAY))
    written = write_postmortem(incident, await bench.events(incident))
    assert f"The first alert was ManyErrors. CPUThrottlingHigh had begun earlier, at {at(0).day} " in written
    assert "more alert" not in written
    async with bench.database.read() as unit:
        (row,) = await build_incident_rows(unit, [await unit.incidents.get(other.id)], "over")
    assert (row.state, "lasted" in row.when) == ("Merged", False)


@pytest.mark.parametrize("stays", ["outage", "old"])
async def test_an_old_alert_that_outlasts_a_merged_outage_gets_its_own_incident(bench, stays):
    incident, _ = await merged(bench, stays)
    for minute in (DAY + 10, DAY + 20):
        await bench.resolve(ERRORS, began=minute - 10, minute=minute)
        ((key, names),) = (await firing(bench)).items()
        new = next(each for each in await bench.incidents() if each.id == key)
        assert (names, new.severity, new.status) == ({"CPUThrottlingHigh"}, "low", "open")
        outage = next(each for each in await bench.incidents() if each.id == incident.id)
        assert (key != incident.id, outage.began_at) == (True, at(DAY))
        (resent,) = await bench.fire(THROTTLED)
        assert (resent.became, resent.incident_id) == ("resent", key)
        await bench.end(outage, minute)
        (back,) = await bench.fire(ERRORS, minute=minute)
        assert "ManyErrors" in (await firing(bench))[back.incident_id]


async def test_an_outage_whose_alert_expires_also_ends_without_the_old_alert(bench):
    incident, _ = await merged(bench, "outage")
    async with bench.database.write() as unit:
        _, errors = await unit.alerts.stored_of_incident(incident.id)
        await unit.alerts.save(errors.alert.updated({"ends_at": at(DAY + 9)}), incident.id, errors.doors)
    bench.worlds.live.at = at(DAY + 10)
    await bench.fire(THROTTLED)
    await bench.intake.expire()
    ((key, names),) = (await firing(bench)).items()
    assert (key != incident.id, names) == (True, {"CPUThrottlingHigh"})


async def test_an_old_alert_stays_while_any_alert_of_the_outage_fires(bench):
    incident, _ = await merged(bench, "outage")
    await bench.fire(FILLING, minute=DAY + 6)
    await bench.resolve(ERRORS, began=DAY, minute=DAY + 10)
    assert await firing(bench) == {incident.id: {"CPUThrottlingHigh", "VolumeFillingUp"}}


async def test_an_old_alert_with_the_same_diagnosed_cause_stays(bench):
    incident, _ = await merged(bench, "outage", by="response")
    await bench.resolve(ERRORS, began=DAY, minute=DAY + 10)
    assert await firing(bench) == {incident.id: {"CPUThrottlingHigh"}}


@pytest.mark.parametrize("moves", ["old", "outage"])
async def test_a_moved_alert_keeps_the_start_of_the_outage(bench, moves):
    (old,), (outage,) = await bench.fire(THROTTLED), await bench.fire(ERRORS, minute=DAY)
    alert, to = (old, outage.incident_id) if moves == "old" else (outage, old.incident_id)
    await move_to_incident(
        bench.database, await bench.intake.live_context(), alert.incident_id, alert.fingerprint, to, "Ada", "x"
    )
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
    await split_off_incident(
        bench.database, await bench.intake.live_context(), first.incident_id, [first.fingerprint], "Ada", "x"
    )
    assert await starts(bench, first.incident_id) == {at(10)}
