"""Each model's record is computed from real incidents, and is the same on the page, in the API and in the report."""

from decimal import Decimal

import pytest
from sqlalchemy import Engine
from sqlalchemy import event as engine_events

from incident_commander.core.diagnosis.labels import StatedFault
from incident_commander.core.event import NewEvent
from incident_commander.core.incident import TEST_SOURCE
from incident_commander.incidents.impact.model_record import MAX_CORRECTED_INCIDENTS
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.web.views.model.record import RecordFigure, build_model_record_row
from tests.core.store import databases
from tests.core.store.databases import Home, opened
from tests.web.api.conftest import served
from tests.web.api.served import Served

from .investigated import MODEL_TEXT, call, cause, concluded, investigated, labelled
from .ledgers import START, event, incident, results, write
from .test_same_figures import HOSTILE, REPORT, tab

__all__ = ["served"]

ORDERS = concluded(cause())
TWO_FAULTS = concluded(cause(), cause("search", "memory_leak", is_simultaneous=True))
LINK = concluded(cause(fault="dependency_failure", link_to="db"))
SEARCH_LEAKS = StatedFault(service="search", fault="memory_leak")


def answered(name: str, began: float = 0, **opened_with: str) -> list[NewEvent]:
    done = concluded(cause(), began=began + 2)
    return [*incident(name, began, 10, **opened_with), *investigated(name, done, began + 3)]


def figures(*events: NewEvent) -> dict[str, RecordFigure]:
    (record,) = results(*events).models
    return {each.name: each for each in build_model_record_row(record).figures}


@pytest.mark.parametrize(
    ("done", "label", "counts"),
    [
        (ORDERS, labelled("a", "Orders", "bad_deploy"), (1, 0)),
        (ORDERS, labelled("a", "orders"), (1, 0)),
        (ORDERS, labelled("a", "orders", "overload"), (0, 1)),
        (ORDERS, labelled("a", "web", "bad_deploy", confirms=True), (0, 1)),
        (ORDERS, labelled("a", None), (0, 1)),
        (ORDERS, labelled("a", "orders", other_faults=(SEARCH_LEAKS,)), (0, 1)),
        (concluded(cause(), cause("web")), labelled("a", "web"), (0, 1)),
        (concluded(outcome="nothing_wrong"), labelled("a", None), (1, 0)),
        (concluded(outcome="nothing_wrong"), labelled("a", "web", confirms=True), (0, 1)),
        (concluded(outcome="cannot_tell"), labelled("a", None), (0, 0)),
        (TWO_FAULTS, labelled("a", "orders", other_faults=(SEARCH_LEAKS,)), (1, 0)),
        (TWO_FAULTS, labelled("a", "orders"), (0, 1)),
        (TWO_FAULTS, labelled("a", "search", "memory_leak", confirms=True), (0, 0)),
        (LINK, labelled("a", "db", link_to="orders"), (1, 0)),
        (LINK, labelled("a", "db", confirms=True), (0, 0)),
        (concluded(cause("pay.example", is_monitored=False)), labelled("a", "pay.example"), (1, 0)),
        (concluded(cause("pay.example", is_monitored=False)), labelled("a", "unnamed", model_investigation=1), (1, 0)),
    ],
)
def test_a_label_confirms_or_corrects_a_conclusion(done, label: NewEvent, counts: tuple[int, int]) -> None:
    (record,) = results(*incident("a", 0, 10), *investigated("a", done), label).models
    assert (record.confirmed, record.corrected) == counts


def test_a_label_is_compared_with_the_conclusion_of_its_time_until_it_is_withdrawn() -> None:
    opening, label = incident("a", 0, 10), labelled("a", "orders")
    wrong, right = investigated("a", concluded(cause("web"))), investigated("a", concluded(cause(), number=2))
    for events, counts in (
        ([*wrong, *right, label], (1, 0)),
        ([*wrong, label, *right], (0, 1)),
        ([label, *wrong, *right], (0, 1)),
        ([*wrong, label, event("a", "label.withdrawn", 9, {"incident": "a"})], (0, 0)),
    ):
        (record,) = results(*opening, *events).models
        assert (record.incidents, record.concluded, (record.confirmed, record.corrected)) == (1, 1, counts)


def test_a_conclusion_belongs_to_the_model_that_answered() -> None:
    events = [*incident("a", 0, 10), call("a", "big", error="429"), *investigated("a", ORDERS, model="small")]
    found = [(each.model, each.incidents, each.concluded, each.cost.usd) for each in results(*events).models]
    assert found == [("big", 1, 0, None), ("small", 1, 1, Decimal("0.25"))]


def test_every_figure_states_what_it_was_computed_from() -> None:
    slow = [*incident("slow", 0, 30), *investigated("slow", concluded(cause(), began=10), 21)]
    interrupted = [*incident("interrupted", 0, 30), call("interrupted"), call("interrupted", error="429")]
    shown = figures(*answered("a"), labelled("a"), *answered("b"), labelled("b", "web"), *slow, *interrupted)
    assert {name: each.text for name, each in shown.items()} == {
        "Conclusions": "3 of 4",
        "Confirmed by people": "1 of 2",
        "Fixes that held": "None tried",
        "Time to an answer": "2 min",
        "Cost": "$1.00",
    }
    assert shown["Confirmed by people"].note == "People reviewed 2 of 3 conclusions, and corrected 1."
    assert "median of 3 incidents" in shown["Time to an answer"].note
    assert "percentile is 20 min. The median investigation took 1 min." in shown["Time to an answer"].note
    assert shown["Cost"].note == "This is $0.25 per incident, for 4 calls in 4 incidents."


def test_an_unknown_price_is_never_shown_as_zero() -> None:
    unpriced = [*incident("b", 0, 10), *investigated("b", ORDERS, usd=None)]
    assert (figures(*unpriced)["Cost"].text, results(*unpriced).models[0].cost.usd) == ("Unknown", None)
    partly = figures(*answered("a"), *unpriced)["Cost"]
    assert (partly.text, partly.note) == ("At least $0.25", "The price of 1 of 2 calls in 2 incidents is not known.")


def test_only_the_newest_corrected_incidents_are_listed() -> None:
    names = [f"n{number}" for number in range(MAX_CORRECTED_INCIDENTS + 1)]
    events = (each for began, name in enumerate(names) for each in (*answered(name, began), labelled(name, None)))
    row = build_model_record_row(results(*events).models[0])
    assert [each.title for each in row.corrected] == names[:0:-1]
    assert row.corrected_title == "Corrected incidents (the newest 20 of 21)"


async def test_only_real_incidents_of_the_period_and_of_the_readers_services_count(home: Home) -> None:
    period = parse_reporting_period("2026-11", START)
    async with opened(home) as database:
        async with database.write() as unit:
            await unit.incidents.add(databases.incident("test", sources=(TEST_SOURCE,)))
        running = LedgerResults(database)
        assert (await running.of(period)).models == ()
        await write(database, *answered("test"), *answered("drill"), *answered("october", -5000), call("no-incident"))
        await write(database, *answered("a"), *answered("b", service="search"))
        assert (await running.of(period)).models[0].corrected == 0
        await write(database, labelled("b", "web"))
        (record,) = (await running.of(period)).models
        assert (record.incidents, record.corrected, record.cost.usd) == (2, 1, Decimal("0.50"))
        assert (record,) == (await LedgerResults(database).of(period)).models
        (limited,) = (await running.of(period, within=("checkout",))).models
        assert (limited.incidents, limited.corrected_incidents) == (1, ())


async def test_the_number_of_queries_does_not_depend_on_the_number_of_incidents(tmp_path) -> None:
    statements, counts = [], []

    def note(_connection, _cursor, statement, *_) -> None:
        statements.append(statement)

    async with opened(tmp_path) as database:
        for names in (range(1), range(1, 30)):
            await write(database, *(each for number in names for each in answered(f"n{number}")))
            statements.clear()
            engine_events.listen(Engine, "before_cursor_execute", note)
            try:
                await LedgerResults(database).of(parse_reporting_period("all", START))
            finally:
                engine_events.remove(Engine, "before_cursor_execute", note)
            counts.append(len(statements))
    assert counts[0] == counts[1] > 0


async def test_the_page_the_api_and_the_report_have_the_record_without_the_models_text(served: Served) -> None:
    query = {"window": "2026-11"}
    await write(served.database, *incident("plain", 0, 10))
    assert (await tab(served, "results", "2026-11")).model_records == ()
    assert "Model record" not in (await served.client.get(REPORT, params=query)).text

    unmonitored = investigated("b", concluded(cause("pay.example", is_monitored=False)), model="a|b")
    await write(served.database, *incident("b", 0, 10, title=HOSTILE), *unmonitored, labelled("b"))
    api = await served.client.get("/api/results", params=query)
    report = (await served.client.get(REPORT, params=query)).text
    (row,) = (await tab(served, "results", "2026-11")).model_records
    assert [each["id"] for each in api.json()["models"][0]["corrected_incidents"]] == ["b"]
    assert [each.href for each in row.corrected] == ["/ops/incidents/b"]
    assert all(f"| {each.name} | {each.text} | {each.note} |" in report for each in row.figures)
    assert "### a\\|b (models.example)" in report
    assert "<img" not in report
    for shown in (api.text, report, row.model_dump_json()):
        assert MODEL_TEXT not in shown
        assert "pay.example" not in shown
