import asyncio
from dataclasses import replace
from datetime import timedelta
from decimal import Decimal
from unittest.mock import AsyncMock
from urllib.parse import urlencode

import numpy as np
import pytest

from incident_commander.alerts import Intake
from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.store.repositories.risks import put_risk
from incident_commander.core.telemetry import Window
from incident_commander.incidents.risks.assessing import assess_capacities
from tests.alerts.worlds import Worlds

from .installation import START, filling, freed_at

DEFECT = Defect(
    service="cart", fault="unknown", check="selector", object="Service cart", what="No pod.", fix="Fix it.", since=START
)


def flat(hours):
    return np.full_like(hours, 30)


async def stored(site):
    async with site.database.read() as unit:
        return sorted(await unit.values.names("risk")), len(await unit.ledger.recent(None, 100))


async def test_an_unchanged_risk_adds_no_row_and_no_event(site):
    (risk,) = await site.scan(0)
    before = await stored(site)
    (later,) = await site.scan(*np.arange(0.5, 6, 0.5))
    assert (later.id, later.found_at, later.due_at) == (risk.id, START, risk.latest)
    assert await stored(site) == before
    site.after_scan.assert_awaited_with([later])


async def test_the_cursor_survives_restarts_and_open_risks_are_read_in_every_scan(site):
    site.disks.used |= {"cart": flat, "search": flat}
    (risk,) = await site.scan(0, 0.1, 0.5, 1)
    assert (site.disks.cursors, risk.at) == (["", "1", "2"], site.now)


async def test_a_source_with_a_cost_is_scanned_only_after_it_is_switched_on(site):
    site.disks.cost = Decimal("0.01")
    assert (await site.scan(0), site.disks.cursors) == ([], [])
    assert not (await site.service.sources())[0].is_on
    await site.service.switch("Disks", True, "ana")
    assert len(await site.scan(0.01)) == 1
    assert await site.events("scan.switched") == [{"source": "Disks", "on": True, "monthly_usd": "28.80"}]


async def test_a_failing_source_keeps_its_risks_and_shows_in_the_health(site):
    before = await site.scan(0)
    site.disks.is_down = True
    assert await site.scan(1, 2, 3, 200) == before
    assert [row.detail for row in await site.service.health()] == ["The last scan failed: it does not answer; start it"]
    site.disks.is_down = False
    await site.scan(201)
    assert await site.service.health() == []


async def test_a_defect_needs_two_sightings_and_is_never_counted(site):
    site.disks.used, site.disks.defects = dict.fromkeys("abcd", flat), (DEFECT,)
    assert await site.scan(0, 1, 2, 3) == []
    (risk,) = await site.scan(*range(4, 12))
    await site.service.confirm_fix(risk.id, "ana")
    site.disks.defects = ()
    assert (await site.scan(*range(12, 24)), await site.score()) == ([], {})
    assert len(await site.events("risk.found")) == 1


@pytest.mark.parametrize(
    ("alert", "labels", "query", "listed"),
    [
        ("DiskAlmostFull", {}, "", 0),
        ("HighLatency", {}, "", 1),
        ("DiskAlmostFull", {}, "not (PromQL", 0),
        ("DiskAlmostFull", {}, "orders:worry > 1", 0),
        ("Rule17", {}, "node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1", 0),
        ("Rule17", {}, "kubelet_volume_stats_available_bytes < 1e9", 0),
        ("orders-alarm", {"metric": "FreeStorageSpace"}, "", 0),
        ("DiskSlow", {}, "rate(node_disk_read_time_seconds_total[5m]) > 0.5", 1),
        ("StorageNodeBusy", {}, "process_resident_memory_bytes > 1e9", 1),
        ("FilesystemOutOfFiles", {}, "node_filesystem_files_free < 100 and node_filesystem_readonly == 0", 1),
    ],
)
async def test_an_incident_about_the_same_resource_covers_its_risk(site, alert, labels, query, listed):
    firing = Alert(
        fingerprint="f", name=alert, service="orders", severity="high", status="firing", labels=labels, annotations={},
        source="alertmanager", starts_at=START, ends_at=None, received_at=START,
        generator_url=f"/graph?{urlencode({'g0.expr': query})}",
    )  # fmt: skip
    await Intake(site.database, Worlds(), AsyncMock()).accept([firing])
    assert len(await site.scan(0)) == listed


async def test_the_scan_waits_for_investigations_but_not_for_ever(site):
    waits = asyncio.Event()
    scan = asyncio.create_task(site.scanner(is_busy=lambda: not waits.set()).scan())
    await waits.wait()
    assert site.disks.cursors == []
    scan.cancel()
    await site.scanner(timedelta(seconds=0.01), lambda: True).scan()
    assert len(await site.scan()) == 1


async def test_switching_the_scan_off_empties_the_list(site):
    await site.scan(0)
    await site.scanner(timedelta()).run()
    assert await site.scan() == []


async def test_a_dismissed_risk_that_reaches_its_limit_came_true(site):
    (risk,) = await site.scan(0)
    await site.service.dismiss(risk.id, "ana")
    assert (await site.scan(21, 22), await site.score()) == ([], {"unattended": 1, "came_true": 1})


async def test_a_fix_counts_as_prevented_only_when_the_deadline_has_passed(site):
    (risk,) = await site.scan(0)
    await site.service.confirm_fix(risk.id, "ana")
    site.disks.used["orders"] = freed_at(1)
    assert (await site.scan(12), await site.score()) == ([], {})
    await site.scan(30, 31)
    assert await site.score() == {"prevented": 1}
    await site.scan(402 * 24)
    assert (await stored(site))[0] == ["risk/progress/Disks"]


async def test_an_action_is_not_counted_before_its_checks_have_passed(site):
    (risk,) = await site.scan(0)
    site.disks.used["orders"] = freed_at(1)
    for hour, result, score in ((30, "verifying", {}), (31, "verified", {"prevented": 1})):
        async with site.database.write() as unit:
            await put_risk(unit.values, risk.updated({"fixed_at": START, "fix_result": result}))
        await site.scan(hour)
        assert await site.score() == score


async def test_a_fix_after_an_unlikely_forecast_is_not_counted(site, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.risks.tracking.PREVENTED_PROBABILITY", 1.01)
    await site.service.confirm_fix((await site.scan(0))[0].id, "ana")
    site.disks.used["orders"] = freed_at(1)
    await site.scan(30)
    assert (await site.score(), (await site.events("risk.scored"))[0]["status"]) == ({}, "passed")


async def test_a_risk_leaves_the_list_after_three_misses_and_is_still_scored(site):
    await site.scan(0)
    site.disks.used["orders"] = freed_at(1)
    assert [len(await site.scan(hour)) for hour in (10, 11, 12)] == [1, 1, 0]
    await site.scan(30)
    assert await site.score() == {"unattended": 1}


async def test_a_forecast_that_moves_is_scored_at_its_first_deadline_and_stays_dismissed(site):
    await site.service.dismiss((await site.scan(0))[0].id, "ana")
    site.disks.used["orders"] = lambda hours: filling(hours - 20)
    (risk,) = await site.scan(10, 30)
    assert (await site.score(), risk.dismissed_by) == ({"unattended": 1}, "ana")


async def test_a_resource_that_cannot_be_read_is_not_counted(site):
    await site.service.confirm_fix((await site.scan(0))[0].id, "ana")
    site.disks.used = {}
    await site.scan(30, 100)
    assert (await site.score(), (await site.events("risk.scored"))[0]["status"]) == ({}, "unknown")


async def test_a_resource_that_would_run_out_within_an_hour_needs_two_sightings(site):
    assert await site.scan(19.2) == []
    assert len(await site.scan(19.5)) == 1


def expiring(site, seconds_left):
    read = site.disks.capacities_of

    async def certificates(locators, window):
        [disk] = await read(locators, window)
        latest = replace(disk.series, timestamps=disk.series.timestamps[-1:], values=disk.series.values[-1:])
        return (replace(disk, series=latest, kind="expiry", limit=0, direction="below"),)

    site.disks.used, site.disks.capacities_of = {"orders": seconds_left}, certificates


async def test_an_expiry_that_has_passed_is_found_once_and_never_scored(site):
    expiring(site, lambda hours: 3600 * (np.where(hours < 4, -24, 100) - hours))
    assert [each.has_expired for each in await site.scan(0, 1, 2, 3)] == [True]
    assert len(await site.events("risk.found")) == 1
    assert [each.has_expired for each in await site.scan(5, 6, 7)] == [False]
    assert (await site.score(), await site.events("risk.scored")) == ({}, [])


async def test_an_expiry_that_was_forecast_is_scored_once_and_stays_listed(site):
    expiring(site, lambda hours: 3600 * (1.2 - hours))
    assert [each.has_expired for each in await site.scan(0, 1, 2, 3, 4, 5)] == [True]
    assert await site.score() == {"unattended": 1, "came_true": 1}


async def test_a_volume_is_named_after_its_workload_and_keeps_its_id(site):
    site.disks.used = {(claim := "data-orders-db-0"): filling}
    [disk] = await site.disks.capacities_of((claim,), Window(start=START - timedelta(days=4), end=START))
    volume = replace(disk, labels=(("persistentvolumeclaim", claim),))
    risk = assess_capacities([volume], {}, START, ())[volume.id].risk
    assert (risk.id, risk.service, risk.subject) == (volume.id, "orders-db", claim)
