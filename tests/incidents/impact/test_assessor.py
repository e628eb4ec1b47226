"""Prices and the cost of real incidents reach the ledger, and stay as they are when the file changes."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.base import IncidentId
from incident_commander.core.event import NewEvent
from incident_commander.core.health import HealthRow
from incident_commander.core.impact import NOTHING, Assessment, Costs, Range
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.telemetry import MetricSeries
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.impact.assessor import Assessor
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.core.store.databases import opened, sqlite_home

from ..serving import commander, ended, first, handed_over, post
from .ledgers import COST_FILE, COSTS, at, event, series, status, write

METRICS = (
    series("checkout", "error_ratio", 0, (0, 4, 0.5), (20, 22, 1)),
    series("checkout", "latency_p99_ms", 100),
    series("search", "error_ratio", 0),
)


def assessor(database: Database, folder: Path, metrics: tuple[MetricSeries, ...], rows=None) -> Assessor:
    (folder / "costs.csv").write_text(COST_FILE)
    live = replace(build_live_environment(DenyAll()), metrics=AsyncMock(**{"metrics.return_value": metrics}))
    return Assessor(database, live, folder / "costs.csv", (), {} if rows is None else rows)


async def assessed(database: Database, by: Assessor, *events: NewEvent, **fields: object) -> Assessment | None:
    known = {"status": "closed", "severity": "high", "services": ("checkout",), "sources": (), "clock": "wall"}
    name = events[0].incident_id
    incident = Incident.model_validate(
        known | {"id": name, "title": "", "began_at": at(0), "opened_at": at(0)} | fields
    )

    async def record() -> IncidentRecord:
        async with database.read() as unit:
            return IncidentRecord(incident, await unit.ledger.of_incident(IncidentId(name)))

    await write(database, *events)
    for _ in range(2):  # a stage may be repeated after a crash
        await by.assess(await record())
    return (await record()).assessment


async def recorded(database: Database) -> list[Costs]:
    async with database.read() as unit:
        return [Costs.model_validate(each.payload) for each in await unit.ledger.of_kinds(("costs.set",))]


async def test_the_file_is_recorded_when_it_changes_and_a_wrong_one_changes_nothing(tmp_path: Path) -> None:
    rows: dict[str, HealthRow] = {}
    async with opened(tmp_path) as database:
        reader = assessor(database, tmp_path, METRICS, rows)
        for added, said in (("", "6 prices"), ("", "6 prices"), ("cart,users,1,2,,x", "line 8: service 'cart' is not")):
            (tmp_path / "costs.csv").write_text(COST_FILE + added)
            await reader.read_prices()
            await reader.read_prices()
            assert said in rows["costs"].detail
        assert (await recorded(database), rows["costs"].state) == ([COSTS], "degraded")
        await Assessor(database, build_live_environment(DenyAll()), None, (), {}).read_prices()
        assert await recorded(database) == [COSTS, Costs()]


async def test_a_resolved_incident_is_priced_and_again_after_it_was_reopened(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        by = assessor(database, tmp_path, METRICS)
        await by.read_prices()
        fixed = event("a", "action.received", 4), status("a", "resolved", 10)
        found = await assessed(database, by, *fixed, status="resolved")
        assert found is not None
        assert (found.services[0].lost_minutes, found.avoided_usd) == (Range.of(2, 2), Range.of(2400, 16900))
        assert set(found.services[0].prices) <= set(COSTS.prices)

        assert (await assessed(database, by, status("same", "closed", 10))).services[0].lost_minutes == NOTHING
        again = status("a", "open", 21, began_at=at(20).isoformat()), status("a", "closed", 25)
        found = await assessed(database, by, *again)
        assert (len(found.spans), found.services[0].lost_minutes, found.avoided_usd) == (2, Range.of(4, 4), None)


async def test_a_broken_file_without_earlier_prices_gives_no_cost(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        reader = assessor(database, tmp_path, METRICS)
        (tmp_path / "costs.csv").write_text("not a cost file")
        await reader.read_prices()
        assert await assessed(database, reader, status("a", "closed", 5)) is None


async def test_false_alarms_and_other_environments_cost_nothing(tmp_path: Path) -> None:
    async with opened(tmp_path) as database:
        by = assessor(database, tmp_path, METRICS)
        assert await assessed(database, by, status("a", "closed", 10, closure="false_alarm")) is None
        assert (await assessed(database, by, status("b", "closed", 10), environment="staging")).cost_usd == NOTHING


@pytest.mark.usefixtures("processes")
async def test_a_server_prices_an_incident_when_its_alert_ends(tmp_path: Path) -> None:
    (tmp_path / "costs.csv").write_text(COST_FILE)
    labels = {"alertname": "HighErrorRatio", "service": "checkout", "severity": "critical"}
    async with commander(sqlite_home(tmp_path), cost_file=tmp_path / "costs.csv") as serving:

        async def prices() -> list[Costs] | None:
            return await recorded(serving.database) or None

        await first(serving, prices)
        (incident_id,) = await post(serving, labels)
        await handed_over(serving, incident_id)
        await post(serving, labels, status="resolved")
        record = await ended(serving, incident_id)
    found = record.assessment
    assert (found.provenance.source, found.cost_usd.low, found.services[0].measured_share) == ("cost file", 0, 0)
    assert found.cost_usd.high > 0
    assert "Metrics could not be read: no source of metrics is configured." in found.notes
