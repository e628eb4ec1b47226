"""Every reader gets the same Insights from the stored totals of days as from the incidents themselves."""

from datetime import UTC, timedelta
from random import Random
from unittest.mock import Mock, patch
from zoneinfo import ZoneInfo

import pytest
from sqlalchemy import text

from incident_commander.core.event import INSTALLATION
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.repositories.milestones import Milestones
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.incidents.impact.facts import IncidentFacts
from incident_commander.incidents.impact.history import FACTS_CHECKPOINT
from incident_commander.incidents.impact.results import LedgerResults
from tests.core.store.databases import Home, opened
from tests.incidents.impact import ledgers
from tests.web.api.operations import MockedOperations

from .month import TASK, Happening, build_routing, on, store
from .test_tables import after_november, read, visit

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["after_november"]

ALL_TIME = "/ops/insights?window=all"
READERS = (
    (ALL_TIME, UTC, {}),
    (f"{ALL_TIME}&team=shop", ZoneInfo("Asia/Kathmandu"), {}),
    (f"{ALL_TIME}&team=west", ZoneInfo("America/New_York"), {}),  # The clocks change there on 1 November.
    ("/ops/insights?window=2026-11-02..2026-11-30", ZoneInfo("Australia/Sydney"), {}),
    ("/ops/insights?window=2026-Q4", ZoneInfo("America/Los_Angeles"), {}),
    (ALL_TIME, UTC, {"within": ("db",), "log_access": ("db",)}),
    ("/ops/insights?window=2026-11-02..2026-11-03&team=west", UTC, {"log_access": ("search", "db")}),
    ("/ops/insights?window=2026-11-01T09:30..2026-11-03T12:00", UTC, {"is_signed_in": False}),
)


def build_varied_days(count: int) -> list[Happening]:
    """Return incidents of four days, in which some look alike and others differ in their alert, pages or ending."""
    random, incidents = Random(1), []
    for number in range(count):
        service = random.choice(("checkout", "db", "search"))
        incident = Happening.open(random.choice(("Errors", f"Slow {service}")), service, on(1, 96 * number / count))
        for name in random.choice(((), ("ops",), ("Ana", "ops"), ("Ana", "Ben"))):
            incident.at(incident.minute + 1).page(name)
        incident.at(random.uniform(2, 8))
        match random.choice(("clears", "clears", "fixed", "dismissed")):
            case "clears":
                incident.stop_firing().clear().write_postmortem(f"Tune the alert of {service}.")
            case "fixed":
                incident.acknowledge("Ana").at(20).roll_back().write_postmortem(TASK)
            case "dismissed":
                incident.acknowledge("Ben").close("Ben", "false_alarm")
        incidents.append(incident)
    return incidents


def build_worker(database, folder) -> Mock:
    operations = MockedOperations(database)
    operations.notifications.routing, operations.teams = build_routing(folder), {"shop": ["Checkout", "search"]}
    return Mock(operations=operations)


async def read_everything(worker: Mock) -> list:
    """Return the tabs of each reader, and the incidents behind the figures of the first rows."""
    views = []
    for href, zone, reader in READERS:
        with use_reader_zone(zone):
            overview, results = (
                await visit(worker, href, **reader),
                await visit(worker, f"{href}&tab=results", **reader),
            )
            rows = [*overview.insight_tables.alerts.rows[:1], *overview.insight_tables.people.rows[:1]]
            links = [row.figures[2].href for row in rows] + [row.href for row in results.figures[:1]]
            views += overview, results, *[await visit(worker, link, **reader) for link in links if link]
    return [*views, await visit(worker, f"{ALL_TIME}&tab=report")]


async def read_from_incidents(database, folder) -> list:
    read_days = Milestones.read_day_totals

    async def hide_totals(*arguments) -> dict:
        return dict.fromkeys(await read_days(*arguments))

    with patch.object(Milestones, "read_day_totals", hide_totals):
        return await read_everything(build_worker(database, folder))


async def store_totals(database) -> None:
    database.now = lambda: on(40, 0)
    await LedgerResults(database).count_all(store=True)


async def change_old_incidents(database, incidents: list[Happening]) -> None:
    """Correct a cause, merge an incident, rename a service and archive an incident."""
    corrected = next(incident for incident in incidents if incident.story.cause.certainty).label("db", "disk_full")
    merged, renamed, archived = (incidents[place].incident for place in (-1, -12, -20))
    gone = Archived(file="a.ndjson.gz", sha256="0" * 64, incidents=(archived.id,), gaps=())
    async with database.write() as unit:
        await unit.incidents.update(renamed.updated({"services": ("orders",), "former_services": renamed.services}))
    await ledgers.write(
        database,
        ledgers.event(corrected.incident.id, "cause.labelled", 9000, corrected.events[-1].payload, "late"),
        ledgers.status(merged.id, "closed", 9000, key="regrouped/1"),
        ledgers.event(renamed.id, "stage.started", 9000, key="late"),
        ledgers.event(INSTALLATION, "incidents.archived", 9000, gone),
    )


async def test_the_totals_give_the_same_pages_as_the_incidents_also_after_late_changes(home: Home, tmp_path) -> None:
    async with opened(home) as database:
        await store(database, *(incidents := build_varied_days(40)))
        await store_totals(database)
        follower, before = build_worker(database, tmp_path), await read_from_incidents(database, tmp_path)
        assert await read_everything(follower) == before

        await change_old_incidents(database, incidents)
        after = await read_from_incidents(database, tmp_path)
        old, new = (views[0].insight_tables for views in (before, after))
        assert sum(int(row["Incidents"]) for row in read(new.alerts).values()) == 38
        assert (read(new.services)["orders"]["Incidents"], read(new.causes) != read(old.causes)) == ("1", True)
        assert await read_everything(follower) == after
        await store_totals(database)
        assert await read_everything(build_worker(database, tmp_path)) == after


async def test_a_role_gets_the_same_pages_as_if_no_other_service_had_incidents(new_home, tmp_path) -> None:
    incidents, pages = build_varied_days(24), []
    for stored in (incidents, [incident for incident in incidents if incident.incident.services == ("db",)]):
        async with opened(new_home()) as database:
            await store(database, *stored)
            await store_totals(database)
            worker, role = build_worker(database, tmp_path), {"within": ("db",), "log_access": ("db",)}
            tabs = "", "&team=west", "&tab=results", "&tab=results&team=shop", "&tab=results&figure=real..mttr"
            with patch.object(Milestones, "read_facts_between", side_effect=AssertionError("a day's facts were read")):
                pages.append([await visit(worker, ALL_TIME + tab, **role) for tab in tabs])
    assert pages[0] == pages[1]
    assert list(read(pages[0][0].insight_tables.services)) == ["db"]


async def test_a_long_list_is_read_page_by_page_and_a_click_ticks_the_oldest(home: Home, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.web.views.insights.listing.MAX_INCIDENTS_PER_PAGE", 4)
    monkeypatch.setattr("incident_commander.incidents.insights.follow_ups.MAX_INCIDENTS_PER_COMMAND", 3)
    monkeypatch.setattr("incident_commander.core.store.repositories.milestones._DAYS_AT_ONCE", 2)
    incidents = [Happening.open("A", ("db", "search")[n % 2], on(2, 0) + timedelta(hours=6 * n)) for n in range(10)]
    ids = [incident.incident.id for incident in incidents]
    async with opened(home) as database:
        await store(database, *(incident.clear().write_postmortem(TASK) for incident in incidents))
        await store_totals(database)
        worker = build_worker(database, tmp_path)
        (row,) = (await visit(worker, ALL_TIME)).insight_tables.follow_ups.rows
        with patch.object(Milestones, "read_facts_of", autospec=True, side_effect=Milestones.read_facts_of) as reading:
            listed = (await visit(worker, f"{row.figures[0].href}&page=2")).counted
    assert (row.incidents.split(), row.detail) == (ids[:3], "A on db, A on search and 7 more")
    assert listed.summary == "10 incidents (page 2 of 3)"
    assert [one.href.split("/")[-1].partition("?")[0] for one in listed.rows] == ids[5:1:-1]
    assert reading.call_args.args[1] == set(ids[2:6])


async def test_the_totals_of_an_earlier_version_are_not_used_and_are_added_up_again(home: Home, tmp_path) -> None:
    async with opened(home) as database:
        await store(database, *build_varied_days(8))
        with patch.object(IncidentFacts, "is_outage", IncidentFacts.is_severe):
            await store_totals(database)
        expected = await read_from_incidents(database, tmp_path)
        assert await read_everything(build_worker(database, tmp_path)) != expected
        async with database.write() as unit:
            checkpoint = await unit.values.get(FACTS_CHECKPOINT)
            await unit.values.put_document(FACTS_CHECKPOINT, checkpoint.model_dump_json(exclude={"totals_version"}))
        results = f"{ALL_TIME}&tab=results"
        assert await visit(build_worker(database, tmp_path), results) == expected[1]
        await store_totals(database)
        with patch.object(Milestones, "read_facts_between", side_effect=AssertionError("a day's facts were read")):
            assert await visit(build_worker(database, tmp_path), results) == expected[1]


async def test_damaged_totals_are_reported_and_the_incidents_are_used(home: Home, tmp_path, caplog) -> None:
    async with opened(home) as database:
        await store(database, *build_varied_days(8))
        await store_totals(database)
        expected = await visit(build_worker(database, tmp_path), ALL_TIME)
        async with database.write() as unit:
            await unit.milestones._session.execute(text("UPDATE day_totals SET responses = 'damaged'"))
        assert await visit(build_worker(database, tmp_path), ALL_TIME) == expected
    assert "totals are damaged" in caplog.text
