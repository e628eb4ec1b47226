"""The tables of Insights answer a team lead's questions, and every figure opens exactly its incidents."""

import csv
import io
import re
from dataclasses import replace
from datetime import timedelta
from statistics import fmean, median
from typing import get_args
from unittest.mock import Mock
from urllib.parse import parse_qsl, urlsplit

import pytest
from starlette.requests import HTTPConnection

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.texts.wording import format_duration
from incident_commander.incidents.insights.follow_ups import RESTRICTED
from incident_commander.incidents.insights.tables import TableName
from incident_commander.web.ui.operator import CALLER, build_allowed_address
from incident_commander.web.ui.ops.bulk.commands import run_bulk_command
from incident_commander.web.views.insights.tables import hash_row_key
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.access.team import team_in
from tests.core.story.ledgers import MODEL_TITLE
from tests.incidents.impact import ledgers
from tests.web.api.acting import ACTING
from tests.web.api.conftest import served
from tests.web.api.operations import MockedOperations
from tests.web.api.served import Served

from .month import DISK, TASK, Happening, build_month, build_routing, on, store

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["served"]

NOVEMBER = "/ops/insights?window=2026-11"
TABLES = ("alerts", "people", "services", "hours", "causes", "follow_ups")
CSV = "/api/reports/insights?window=2026-11&table="


@pytest.fixture(autouse=True)
def after_november(monkeypatch) -> None:
    for module in ("web.views.insights.loading", "web.views.insights.results", "web.api.reports.insights"):
        monkeypatch.setattr(f"incident_commander.{module}.datetime", Mock(now=Mock(return_value=on(40, 0))))


@pytest.fixture
async def month(served: Served) -> Served:
    served.operations.notifications.routing = build_routing(served.folder)
    served.operations.teams = {"shop": ["Checkout", "search"]}
    await store(served.database, *build_month())
    return served


async def visit(served: Served, href: str = NOVEMBER, **reader):
    url = urlsplit(href)
    address = replace(PageAddress.of(url.path, dict(parse_qsl(url.query))), **{"is_signed_in": True} | reader)
    assert address.is_allowed
    return await Pages(served.operations, Mock()).page(address)


def read(table) -> dict[str, dict[str, str]]:
    return {row.name: {figure.label: figure.text for figure in row.figures} for row in table.rows}


def count_seconds(duration: str) -> int:
    words = duration.split()
    return sum(int(n) * {"h": 3600, "min": 60, "s": 1}[unit] for n, unit in zip(words[::2], words[1::2], strict=True))


async def test_the_noisy_alert_comes_first_with_a_change_that_would_have_avoided_its_pages(month: Served) -> None:
    tables = (await visit(month)).insight_tables
    disk, errors = tables.alerts.rows[:2]
    assert (disk.name, disk.detail, tables.unpaged.href) == (DISK, "db", "")
    assert read(tables.alerts)[DISK] == {"Incidents": "9", "Pages": "9", "Night pages": "6", "Cleared by itself": "9"}
    assert disk.remark == (
        "Add 10 min to the rule's “for:” duration. That would have avoided 9 of 9 pages, and delays real alerts by "
        "10 min."
    )
    assert (await visit(month, disk.remark_href)).counted.summary == "9 pages in 9 incidents"
    assert (errors.name, errors.remark, errors.figures[-1].text) == ("HighErrorRatio", "", "0")
    report = (await month.client.get("/api/reports/executive?window=2026-11")).text
    assert f"The noisiest alert was **{DISK}**. It opened 9 of 20 incidents, and sent 9 pages." in report


async def test_without_routes_the_page_says_that_nobody_was_paged_and_counts_the_nights(served: Served) -> None:
    await store(served.database, *build_month(is_paged=False))
    await ledgers.write(served.database, *ledgers.incident("drill", 0, 7))
    tables = (await visit(served)).insight_tables
    assert (tables.unpaged.text, tables.has_channels) == ("Nobody was paged for 20 urgent incidents.", False)
    assert (await visit(served, tables.unpaged.href)).counted.summary == "20 incidents"
    assert read(tables.alerts)[DISK] == {"Incidents": "9", "Opened at night": "9", "Cleared by itself": "9"}
    assert "would have avoided 9 of 9 incidents" in tables.alerts.rows[0].remark
    assert list(read(tables.services)) == ["checkout", "db", "search"]


@pytest.mark.parametrize(
    ("ends", "suggestion"),
    [
        ([lambda one: one.at(1.5).stop_firing().clear()] * 3, "Add 2 min to the rule's"),
        ([lambda one: one.at(1.5).stop_firing().clear()] * 2, ""),
        ([lambda one: one.at(4).stop_firing().clear(), lambda one: one.at(4).roll_back()] * 3, ""),
        ([lambda one: one.at(50).stop_firing().clear()] * 3, "Lower the severity to medium."),
        ([lambda one: one.acknowledge("Ana").at(50).stop_firing().clear()] * 3, ""),
        ([lambda one: one.close("Ana", "false_alarm")] * 3, "Raise the threshold, or remove the rule."),
    ],
)
async def test_a_change_is_suggested_only_if_most_incidents_support_it(served: Served, ends, suggestion) -> None:
    await store(served.database, *(end(Happening.open("A", "db", on(2, n)).page("Ana")) for n, end in enumerate(ends)))
    (row,) = (await visit(served)).insight_tables.alerts.rows
    assert row.remark.startswith(suggestion) if suggestion else row.remark == ""


async def test_an_alert_pages_once_each_time_that_it_fires_and_updates_are_no_pages(served: Served) -> None:
    flapping = Happening.open("A", "db", on(2, 1)).page("Ana").at(5).page("Ana").stop_firing().clear()
    flapping.page("Ben", audience="stakeholders").at(20).reopen().page("Ana").at(24).stop_firing().clear()
    await store(served.database, flapping, Happening.open("Warning", "db", on(3, 1), "medium").page("Ana"))
    tables = (await visit(served)).insight_tables
    assert {name: row["Pages"] for name, row in read(tables.alerts).items()} == {"A": "2", "Warning": "0"}
    assert {name: row["Night pages"] for name, row in read(tables.people).items()} == {"Ana": "2"}


async def test_people_have_their_own_nights_and_are_timed_from_their_own_page(month: Served) -> None:
    tables = (await visit(month)).insight_tables
    assert [(row.name, row.detail) for row in tables.people.rows] == [
        ("Ben", "America/Los_Angeles"),
        ("Ana", "Europe/Berlin"),
    ]
    assert [[figure.text for figure in row.figures] for row in tables.people.rows] == [
        ["360 (estimated)", "11", "8", "8", "1 min"],
        ["360 (estimated)", "17", "6", "3", "3 min"],
    ]
    assert read(tables.services)["search"] == {"Incidents": "8", "Acknowledged": "8", "Time to acknowledge": "11 min"}
    assert read(tables.hours)["01:00 to 01:59"]["Time to acknowledge"] == "\u2013"
    hours, _, nights = [(await visit(month, figure.href)).counted for figure in tables.people.rows[0].figures[:3]]
    assert hours.summary == "11 incidents opened during 360 hours on call (estimated)"
    assert {row.detail for row in nights.rows} == {"Ben was paged at 02:10 local time (America/Los_Angeles)."}


async def test_a_repeated_cause_is_told_as_its_incidents_tell_it(month: Served) -> None:
    story = build_month()[9].story
    (row,) = (await visit(month)).insight_tables.causes.rows
    assert (row.name, row.detail, row.remark) == (story.cause.title, "Confirmed", f"{story.fix.description}.")
    assert {listed.detail for listed in (await visit(month, row.figures[1].href)).counted.rows} == {
        story.cause.headline
    }


async def test_every_figure_equals_the_list_that_it_opens(month: Served) -> None:
    tables, opened = (await visit(month, f"{NOVEMBER}&more=alerts")).insight_tables, 0
    for name in TABLES:
        for row in getattr(tables, name).rows:
            for figure in (figure for figure in row.figures if figure.label != "Age"):
                assert bool(figure.href) == (figure.text not in ("0", "\u2013"))
                if not figure.href or figure.label == "Hours on call":
                    continue
                listed, opened = (await visit(month, figure.href)).counted.rows, opened + 1
                assert len({incident.href for incident in listed}) == len(listed)
                if figure.label == "Time to acknowledge":
                    assert figure.text == format_duration(median(count_seconds(one.part) for one in listed))
                else:
                    assert figure.text == str(sum(int(one.part or 1) for one in listed))
                assert name != "alerts" or all(one.title.startswith(row.name) for one in listed)
    assert opened > 50
    shifts = [(await visit(month, row.figures[0].href)).counted.rows for row in tables.people.rows]
    assert [{int(one.opened.split()[1]) % 2 for one in listed} for listed in shifts] == [{0}, {1}]
    assert sum(map(len, shifts)) == 20


async def test_the_results_name_each_duration_once_and_open_their_incidents(month: Served) -> None:
    figures = {row.key: row for row in (await visit(month, f"{NOVEMBER}&tab=results")).figures}
    assert figures.keys().isdisjoint({"mtbf", "noise_reduction"})
    lists = {key: (await visit(month, row.href)).counted.rows for key, row in figures.items() if row.href}
    for key in ("recovery", "mtta", "mttr"):
        assert figures[key].text == format_duration(fmean(count_seconds(one.part) for one in lists[key]))
    assert (figures["efficiency"].text, len(lists["efficiency"]), len(lists["handled"])) == ("15%", 3, 20)

    outages = (await visit(month, "/ops/insights?tab=results&from=2026-11-12&to=2026-11-30")).figures
    assert [row.key for row in outages if row.key.startswith("mttr")] == ["mttr"]
    disks = (await visit(month, "/ops/insights?tab=results&from=2026-11-01&to=2026-11-11")).figures
    assert [row.key for row in disks if row.text == "9 min"] == ["mttr"]
    assert [(row.known, row.note) for row in disks if row.key == "efficiency"] == [
        (False, "No fix has run in this period.")
    ]


async def test_a_team_a_role_and_a_visitor_get_only_their_part(month: Served) -> None:
    shop = await visit(month, f"{NOVEMBER}&team=shop")
    assert (shop.period.teams, sorted(read(shop.insight_tables.services))) == (("shop", "west"), ["checkout", "search"])
    assert "team=shop" in shop.insight_tables.alerts.rows[0].figures[0].href
    west = (await visit(month, f"{NOVEMBER}&team=west")).insight_tables
    assert (list(read(west.people)), read(west.alerts)[DISK]["Incidents"]) == (["Ben"], "3")

    everything = (await visit(month)).insight_tables
    limited = (await visit(month, within=("checkout",))).insight_tables
    assert (list(read(limited.alerts)), list(read(limited.people))) == (["HighErrorRatio"], ["Ana"])
    assert (await visit(month, everything.alerts.rows[0].figures[0].href, within=("checkout",))).counted.rows == ()
    assert not PageAddress("insights", tab="report", within=("checkout",)).is_allowed

    visitor = await visit(month, is_signed_in=False)
    assert (visitor.insight_tables.has_people, "Ben" in visitor.model_dump_json()) == (False, False)
    refused = (await visit(month, everything.people.rows[0].figures[1].href, is_signed_in=False)).counted
    assert (refused.rows, refused.summary, refused.needs_sign_in) == ((), "", True)
    assert "sign-in" in (await visit(month, f"{NOVEMBER}&team=west", is_signed_in=False)).period.problem


@pytest.mark.parametrize("anonymous", ["none", "viewer"])
async def test_what_visitors_may_read_never_shows_a_role_the_pages_of_other_services(tmp_path, anonymous) -> None:
    async with team_in(tmp_path, anonymous=anonymous) as team:
        commander = team.commander
        operations = MockedOperations(commander.database)
        operations.notifications.routing = commander.operations.notifications.routing = build_routing(tmp_path)
        await store(commander.database, *build_month()[7:14])
        pat = await team.member("viewer:checkout", "Pat")
        cookie = "; ".join(f"{name}={value}" for name, value in pat.cookies.items())
        headers = [(b"host", b"127.0.0.1:8000"), (b"cookie", cookie.encode())]
        CALLER.set(await commander.permission.identity.of(HTTPConnection({"type": "http", "headers": headers})))

        async def open_page(**query):
            address = build_allowed_address("/ops/insights", {"window": "2026-11", **query})
            return address and await Pages(operations, Mock()).page(address)

        tables, people = (await open_page()).insight_tables, (await pat.get(f"{CSV}people")).text
        assert {name: row["Pages"] for name, row in read(tables.people).items()} == {"Ana": "3"}
        assert ("Ana" in people, "Ben" in people) == (True, False)
        assert (await open_page(figure=f"people.{hash_row_key('Ben')}.pages")).counted.rows == ()
        assert (await open_page(team="west")).insight_tables.alerts.rows == ()
        assert (await open_page(team="west", tab="results")).figures == ()
        assert DISK not in (await pat.get(f"{CSV}alerts&team=west")).text
        if anonymous == "viewer":
            assert list(read(tables.services)) == ["search", "checkout", "db"]
            assert "only the services of your role" in tables.people_note
            return
        sheets = [(await pat.get(CSV + name)).raise_for_status().text for name in get_args(TableName)]
        handled = await open_page(tab="results", figure="real..handled")
        assert not re.search(f"{DISK}|Slow|search|Ben", "".join([*sheets, tables.model_dump_json()]))
        assert [row.title for row in handled.counted.rows] == ["HighErrorRatio on checkout"] * 3
        assert handled.counted.title == "Incidents handled: 3"
        assert await open_page(tab="report") is None
        for path in ("/api/reports/executive", "/api/results"):
            assert (await pat.get(path)).status_code == 403


async def test_the_report_drops_the_team_and_reversed_dates_are_swapped(month: Served) -> None:
    shop = (await visit(month, "/ops/insights?window=2026-11-30..2026-11-01&team=shop")).period
    assert (shop.problem, shop.report_href) == ("", "/ops/insights?tab=report&window=2026-11-01..2026-11-30")
    report = (await visit(month, f"{shop.report_href}&team=shop")).period
    assert (report.team, report.teams, report.note) == ("", (), "The report covers all teams.")


async def test_figures_say_which_incidents_they_leave_out_or_include(served: Served) -> None:
    false_alarm = Happening.open("A", "db", on(2, 1)).at(3).acknowledge("Ana").close("Ana", "false_alarm")
    cleared = Happening.open("B", "db", on(3, 1)).at(1).acknowledge("Ana").at(40).stop_firing().clear()
    await store(served.database, false_alarm, cleared)
    figures = (await served.client.get("/api/results?window=2026-11")).json()["live"]["figures"]
    for key in ("mtta", "mttr"):
        assert figures[key]["detail"].endswith("(1 incident of any severity). 1 false alarm or duplicate is left out.")
    assert figures["mttr_all"]["detail"].endswith("This includes 1 that cleared without a fix.")
    report = (await served.client.get("/api/reports/executive?window=2026-11")).text
    assert "**2 incidents, including 1 outage**." in report
    assert "MTTR counts 1 ended incident of any severity. 1 false alarm or duplicate is left out." in report


async def test_log_lines_and_the_words_of_a_model_stay_hidden_from_limited_readers(served: Served) -> None:
    quoting = 'Find out why checkout logged "invalid card 4711 of the user".'
    incidents = (Happening.open("A", "checkout", on(2, hour)).start_model().finish_model() for hour in (1, 2))
    await store(served.database, *(incident.clear().write_postmortem(quoting) for incident in incidents))
    limited = (await visit(served, within=("checkout",), log_access=())).insight_tables
    whole = (await visit(served)).insight_tables
    assert [(row.name, row.detail) for row in whole.causes.rows] == [(MODEL_TITLE, "Likely, found by the model")]
    assert (whole.follow_ups.rows[0].name, limited.follow_ups.rows[0].name) == (quoting, RESTRICTED)
    assert len(limited.causes.rows) == 1
    assert MODEL_TITLE not in limited.model_dump_json() + (await served.client.get(f"{CSV}causes")).text


async def test_a_spreadsheet_has_all_rows_as_text_and_people_only_after_a_sign_in(month: Served) -> None:
    await store(month.database, Happening.open("=1+1", "db", on(28, 12)))
    answer = await month.client.get(f"{CSV}alerts")
    rows = list(csv.DictReader(io.StringIO(answer.content.decode("utf-8-sig"))))
    assert (len(rows), rows[0]["Alert"], rows[0]["Night pages"], rows[-1]["Alert"]) == (11, DISK, "6", "'=1+1")
    assert answer.headers["content-disposition"] == 'attachment; filename="alerts-2026-11.csv"'
    refused = [await month.client.get(CSV + query) for query in ("people", "alerts&team=west", "nothing")]
    assert [answer.status_code for answer in refused] == [401, 422, 422]
    people = (await month.client.get(f"{CSV}people", headers=ACTING)).text
    assert '"Ana","Europe/Berlin",360.0,17,6,3,180.0,360.0' in people


async def test_a_follow_up_is_closed_by_ticking_it_in_its_postmortems(month: Served, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.incidents.insights.follow_ups.MAX_DONE_AGE", timedelta.max)
    (row,) = (await visit(month)).insight_tables.follow_ups.rows
    assert (row.name, [figure.text for figure in row.figures]) == (TASK, ["3", "27 days"])
    assert read((await visit(month, "/ops/insights?window=month")).insight_tables.follow_ups)[TASK]["Incidents"] == "3"
    form = {"do": "complete-item", "item": row.item, "text": row.name, "incidents": row.incidents}
    with pytest.raises(NotPossible, match="responder role"):
        await run_bulk_command(month.operations, Operator("Eve", "", Rights.of(["viewer"], {})), form)

    done = await run_bulk_command(month.operations, Operator("Ana", ""), form)
    assert (done.notice, done.about) == ("Marked the follow-up as done in 3 incidents.", TASK)
    tables = (await visit(month)).insight_tables
    assert tables.follow_ups.rows == ()
    assert [(ticked.item, ticked.incidents) for ticked in tables.done_follow_ups.rows] == [(row.item, row.incidents)]
    postmortem = await month.client.get(f"/api/incidents/{done.done[0]}/postmortem/file", headers=ACTING)
    assert f"- [x] {TASK}" in postmortem.text

    assert (await run_bulk_command(month.operations, Operator("Ana", ""), done.undo)).about == TASK
    assert (await visit(month)).insight_tables.follow_ups.rows == (row,)
