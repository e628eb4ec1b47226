"""The facts of incidents are stored, so that a restart reads no event again and an upgrade reads each one once."""

from datetime import timedelta
from itertools import product
from unittest.mock import Mock, patch

from incident_commander.core.base import get_utc_now
from incident_commander.core.event import INSTALLATION
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.repositories.milestones import Milestones
from incident_commander.incidents.impact import history
from incident_commander.incidents.impact.groups import BY_FIGURES
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.incidents.insights.tallies import count_incidents
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.results import COUNTING, build_trend_rows
from tests.core.store.databases import Home, copy_database, opened, url_of
from tests.incidents.insights.month import build_month, store
from tests.web.api.operations import MockedOperations

from .ledgers import START, event, incident, status, write
from .test_model_record import answered
from .test_same_figures import month

NOVEMBER = parse_reporting_period("2026-11", START)


async def list_facts(results: LedgerResults) -> list:
    tally = await results.summarise("facts", BY_FIGURES, count_incidents, NOVEMBER)
    return list((await results.load_facts([member.id for member, _ in tally.list_incidents()])).values())


async def test_after_a_restart_the_facts_are_the_same_and_no_old_event_is_read(home: Home, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.core.store.repositories.milestones._ROWS_AT_ONCE", 2)
    async with opened(home) as database:
        await write(database, *month(), *answered("with-a-model"))
        await store(database, *build_month()[8:13])
        leader = LedgerResults(database)
        await leader.count_all(store=True)
        with patch.object(Milestones, "between", side_effect=AssertionError("an old event was read")):
            restarted = LedgerResults(database)
            assert await list_facts(restarted) == await list_facts(leader)
            assert await restarted.of(NOVEMBER) == await leader.of(NOVEMBER)

        await write(database, status("open", "closed", 600))
        assert (await LedgerResults(database).of(NOVEMBER)).live.open == 0


async def test_the_facts_of_new_incidents_do_not_pile_up_in_memory(home: Home, monkeypatch) -> None:
    monkeypatch.setattr(history, "MAX_FOLLOWED_INCIDENTS", 2)
    async with opened(home) as database:
        leader, follower = history.StoredHistory(database), LedgerResults(database)
        for number in range(7):
            await write(database, *incident(f"incident-{number}", number, None))
            await leader.advance()
            await leader.store()
            assert len(leader.history.incidents) <= 2
            assert (await follower.of(NOVEMBER)).live.open == number + 1


def pretend_that_november_is_over(database) -> None:
    later = max(get_utc_now(), START) + timedelta(days=60)  # A demo incident counts when it was recorded.
    database.now = lambda: later


async def test_the_totals_of_days_give_the_same_figures_as_the_facts(home: Home) -> None:
    async with opened(home) as database:
        await write(database, *month(), *answered("with-a-model"))
        await store(database, *build_month())
        pretend_that_november_is_over(database)
        now, from_facts = database.now(), LedgerResults(database)
        asked = list(product(("all", "2026-11", "2026-11-02", "2026-W46"), ("measured", "all")))

        async def list_trends(results: LedgerResults) -> list:
            return [
                await results.trend(parse_reporting_period(window, now), now, amounts=amounts)
                for window, amounts in asked
            ]

        expected = await list_trends(from_facts)
        await from_facts.count_all(store=True)
        with patch.object(Milestones, "read_facts_between", side_effect=AssertionError("a day's facts were read")):
            assert await LedgerResults(database).of(parse_reporting_period("all", now)) == expected[0].results
        assert await list_trends(LedgerResults(database)) == expected


async def test_a_later_change_to_an_old_day_is_counted_before_and_after_it_is_stored(home: Home) -> None:
    async with opened(home) as database:
        await write(database, *incident("open", 0, None), *incident("old", 1, 5), *incident("other", 3000, 5))
        pretend_that_november_is_over(database)
        leader, follower = LedgerResults(database), LedgerResults(database)
        await leader.count_all(store=True)

        async def count_everywhere() -> set[tuple[int, int]]:
            results = [await worker.of(NOVEMBER) for worker in (follower, LedgerResults(database))]
            await leader.count_all(store=True)
            results += [await worker.of(NOVEMBER) for worker in (leader, follower, LedgerResults(database))]
            return {(result.live.incidents, result.live.open) for result in results}

        assert await count_everywhere() == {(3, 1)}
        await write(database, status("open", "closed", 600))
        assert await count_everywhere() == {(3, 0)}
        archived = Archived(file="a.ndjson.gz", sha256="0" * 64, incidents=("other",), gaps=())
        await write(database, event(INSTALLATION, "incidents.archived", 4000, archived))
        async with database.write() as unit:
            await unit.milestones.replace_facts(archived.incidents, ())
        assert await count_everywhere() == {(2, 0)}


async def test_a_restored_backup_has_the_facts_and_reads_no_old_event(home: Home, tmp_path) -> None:
    async with opened(home) as database:
        await store(database, *build_month()[8:11])
        pretend_that_november_is_over(database)
        leader = LedgerResults(database)
        await leader.count_all(store=True)
        facts, results = await list_facts(leader), await leader.of(NOVEMBER)
    restored = Home(url_of(tmp_path / "restored.db"), home.key)
    copy_database(home.url, restored.url)
    async with opened(restored) as database:
        with patch.object(Milestones, "between", side_effect=AssertionError("an old event was read")):
            assert await list_facts(LedgerResults(database)) == facts
        with patch.object(Milestones, "read_facts_between", side_effect=AssertionError("a day's facts were read")):
            assert await LedgerResults(database).of(NOVEMBER) == results
        async with database.read() as unit:
            assert await unit.incidents.count() == len(await unit.incidents.recent(100)) > 0


async def test_a_worker_counts_no_event_twice_when_it_loads_facts_that_are_newer_than_its_own(home: Home) -> None:
    async with opened(home) as database:
        await write(database, *incident("a", 0, None))
        leader, follower = LedgerResults(database), LedgerResults(database)
        await leader.count_all(store=True)
        await follower.measure_progress()
        await write(database, event("a", "alert.grouped", 2))
        await leader.count_all(store=True)
        assert [facts.alerts for facts in await list_facts(follower)] == [2]


async def test_archived_incidents_leave_the_stored_facts(home: Home) -> None:
    async with opened(home) as database:
        await write(database, *incident("old", 0, 5), *incident("new", 10, 5))
        await LedgerResults(database).count_all(store=True)
        archived = Archived(file="a.ndjson.gz", sha256="0" * 64, incidents=("old",), gaps=())
        await write(database, event(INSTALLATION, "incidents.archived", 20, archived))
        assert [facts.id for facts in await list_facts(LedgerResults(database))] == ["new"]
        await LedgerResults(database).count_all(store=True)
        assert [facts.id for facts in await list_facts(LedgerResults(database))] == ["new"]


async def test_pages_say_that_old_data_is_being_counted_and_the_counting_resumes(home: Home, monkeypatch) -> None:
    monkeypatch.setattr(history, "EVENTS_AT_ONCE", 10)
    monkeypatch.setattr(history, "MAX_EVENTS_BEHIND", 10)
    address = PageAddress.of("/ops/insights", {"window": "2026-11"})
    async with opened(home) as database:
        await write(database, *(written for number in range(10) for written in incident(f"i{number}", number, 5)))
        interrupted = history.StoredHistory(database)
        await interrupted.advance()
        await interrupted.store()

        operations = MockedOperations(database)
        page = await Pages(operations, Mock()).page(address)
        assert page.period.progress == "Earlier incidents are still being counted: 25% of the history is done."
        handled = build_trend_rows(await operations.results.trend(NOVEMBER, START))["handled"]
        assert (handled.known, handled.note) == (False, COUNTING)

        await LedgerResults(database).count_all(store=True)
        page = await Pages(operations, Mock()).page(address)
        assert (page.period.progress, page.insight_tables.services.rows[0].figures[0].text) == ("", "10")
