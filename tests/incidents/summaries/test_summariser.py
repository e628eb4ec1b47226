"""Summaries are made in the background, stored with the incident, and filtered for each reader."""

import asyncio
import contextlib
from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.base import IncidentId
from incident_commander.core.telemetry import Gap, LogRecord, Window
from incident_commander.incidents import workers
from incident_commander.incidents.summaries import summariser
from incident_commander.incidents.summaries.making import summarise_case, trim_summary_for_recording
from incident_commander.incidents.summaries.storage import (
    MAX_QUERIED_ITEMS,
    load_summary,
    store_query_result,
    store_summary,
)
from incident_commander.incidents.summaries.summariser import Summariser
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.fixes.agents.shop import BROKE, CALM, CHECKOUT, NOW, SEARCH, Shop, deploy

from ..serving import first

FAULT = Shop(
    broken={(SEARCH, "error_ratio"): 0.4, (CHECKOUT, "latency_p99_ms"): 900.0},
    changes=(deploy(SEARCH, BROKE - timedelta(minutes=1), "Release 2.0"),),
    logs=tuple(
        LogRecord(BROKE + timedelta(seconds=20 * number), service, "ERROR", message)
        for number in range(20)
        for service, message in ((SEARCH, "connection to core-db:5432 refused"), (CHECKOUT, "the cart is broken"))
    ),
)


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as opened:
        yield opened


@pytest.fixture(scope="module")
def summary():
    return summarise_case(FAULT.case(), None)


async def stored(team, incident):
    async with team.commander.database.read() as unit:
        return await load_summary(unit, incident)


async def shown(team, incident, within=None):
    return (await Pages(team.commander.operations, None).incident(incident, within, needs_summary=True)).summary


def case_of(incident, shop=FAULT, severity="high"):
    case = shop.case()
    return replace(case, incident=case.incident.updated({"id": IncidentId(incident), "severity": severity}))


@contextlib.asynccontextmanager
async def summarising(team, monkeypatch, compute):
    """A running summariser that calls `compute` instead of a worker process."""

    async def run(self, function, *arguments):
        return workers.Timed(compute(*arguments), NOW, 0.0)

    monkeypatch.setattr(workers.Workers, "run", run)
    made = Summariser(team.commander.database)
    task = asyncio.create_task(made.run())
    await asyncio.sleep(0)
    try:
        yield made
    finally:
        task.cancel()


async def test_a_storm_keeps_only_the_newest_case_of_the_most_severe_incidents(team, monkeypatch, summary):
    monkeypatch.setattr(summariser, "MAX_WAITING_CASES", 2)
    low, high, critical = [await team.incident(name) for name in ("a", "b", "c")]
    newest, summarised = case_of(high), []
    async with summarising(team, monkeypatch, lambda case, *_: summarised.append(case) or summary) as made:
        for case in (case_of(low, severity="low"), case_of(high), newest, case_of(critical, severity="critical")):
            made.request(case, None)
        await first(team.commander, lambda: stored(team, high))
    assert [each.incident.id for each in summarised] == [critical, high]
    assert summarised[1] is newest
    assert (await shown(team, low)).is_partial


async def test_a_failure_is_a_gap_until_the_next_check_succeeds(team, monkeypatch, summary, caplog):
    incident, results = await team.incident("search"), [summary]

    def compute(*_):
        if not results:
            raise MemoryError
        return results.pop()

    async def with_gaps(count):
        found = await stored(team, incident)
        return found if found and len(found.gaps) == count else None

    async with summarising(team, monkeypatch, compute) as made:
        made.request(case_of(incident), None)
        await first(team.commander, lambda: with_gaps(0))
        made.request(case_of(incident), None)
        failed = await first(team.commander, lambda: with_gaps(1))
        results.append(summary)
        made.request(case_of(incident), None)
        await first(team.commander, lambda: with_gaps(0))
    assert failed.items == summary.items
    assert failed.gaps[0].reason == "the telemetry could not be summarised at the last check (MemoryError)"
    assert "could not be summarised" in caplog.text


@pytest.mark.parametrize("hours_later", [0, 5])
def test_a_later_check_keeps_what_showed_the_fault(summary, hours_later):
    calm, later = CALM.case(), timedelta(hours=hours_later)
    window = Window(start=calm.observations.window.start + later, end=NOW + later)
    metrics = [replace(each, timestamps=each.timestamps + later.total_seconds()) for each in calm.observations.metrics]
    seen = replace(calm.observations, window=window, onset_hint=BROKE + later, metrics=tuple(metrics), traces=())
    after = summary
    for _ in range(2):
        after = summarise_case(replace(calm, observations=seen), None, after)
    assert after.clues == summary.clues
    assert after.window == Window(start=summary.window.start, end=window.end)
    assert {each.name for each in after.services if each.state == "abnormal"} >= {SEARCH, CHECKOUT}


def test_a_recording_keeps_every_clue(summary, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.summaries.making.MAX_RECORDED_ITEMS", 1)
    assert {each.id for each in trim_summary_for_recording(summary).items} == set(summary.clues)


async def test_a_limited_reader_gets_nothing_about_other_services(team, summary):
    incident = await team.incident("search")
    gap = Gap(signal="logs", reason="the logs of checkout could not be read", remedy="fix checkout")
    blaming = {"about": CHECKOUT, "meaning": "checkout does not answer", "link": "http://p/graph?q=a%7Ccheckout"}
    items = tuple(each.updated(blaming) if each.kind == "log" else each for each in summary.items)
    await store_summary(team.commander.database, incident, summary.updated({"gaps": (gap,), "items": items}))
    own = await shown(team, incident, ("search",))
    assert {each.kind for each in own.items} == {"metric", "log", "event"}
    assert {each.about for each in own.items} == {None}
    assert [each.name for each in own.services] == ["search"]
    assert own.clues
    assert all(map(own.item, own.clues))
    assert [each.signal for each in own.gaps] == ["logs"]
    assert "checkout" not in own.model_dump_json()


@pytest.mark.parametrize("within", [(), ("checkout",)])
async def test_a_public_incident_shows_no_log_lines_to_others(team, summary, within):
    incident, database = await team.incident("search"), team.commander.database
    await store_summary(database, incident, summary)
    assert not (await shown(team, incident, within)).items
    async with database.write() as unit:
        await unit.incidents.update((await unit.incidents.get(incident)).updated({"public": True}))
    items = (await shown(team, incident, within)).items
    assert {(each.service, each.kind) for each in items} == {("search", "metric"), ("search", "event")}


async def test_results_of_queries_are_limited_outlast_a_new_summary_and_are_archived(team, summary):
    incident, database = await team.incident("search"), team.commander.database
    for number in range(MAX_QUERIED_ITEMS + 1):
        found = summary.updated({"items": (summary.items[0].updated({"id": f"found-{number}"}),), "is_partial": True})
        await store_query_result(database, incident, found)
    await store_summary(database, incident, summary)
    whole = await stored(team, incident)
    assert whole is await stored(team, incident)
    assert not whole.is_partial
    assert len(whole.items) == len(summary.items) + MAX_QUERIED_ITEMS
    assert whole.item("found-1")
    assert not whole.item("found-0")
    async with database.write() as unit:
        await unit.archive.remove([incident])
        assert await unit.values.names("summary/") == []


async def test_a_summary_is_stored_compressed_beside_the_name_that_an_earlier_version_uses(team, summary):
    incident, database = await team.incident("search"), team.commander.database
    earlier = summary.updated({"lines_read": 123})

    async def store_as_earlier_version():
        async with database.write() as unit:
            await unit.values.put(f"summary/{incident}", earlier.model_dump(mode="json"))

    await store_as_earlier_version()
    assert await stored(team, incident) == earlier
    await store_summary(database, incident, summary)
    assert await stored(team, incident) == summary
    async with database.read() as unit:
        assert await unit.values.names("summary/") == [f"summary/{incident}/compressed"]
        assert len(await unit.values.document(f"summary/{incident}/compressed")) < len(summary.model_dump_json()) / 2
    await store_as_earlier_version()
    assert await stored(team, incident) == earlier
