"""The page, the API, /metrics, CloudWatch, the report and /demo show the same figures."""

import asyncio
import re
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from prometheus_client.parser import text_string_to_metric_families

from incident_commander.core.event import NewEvent
from incident_commander.core.impact import Range
from incident_commander.core.texts.wording import format_quantity_range, format_whole_usd
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.impact.results import LedgerResults, Results
from incident_commander.server.operating.cloudwatch.metrics import publish_metrics
from incident_commander.web.api import monitoring
from incident_commander.web.ui.demo.assumptions import resolve_figure_values
from incident_commander.web.ui.demo.frames import Played
from incident_commander.web.views.markdown import convert_markdown_to_html
from incident_commander.web.views.ops import OpsView
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.store.databases import Home, opened, tamper
from tests.web.api.acting import ACTING
from tests.web.api.conftest import served
from tests.web.api.served import Served
from tests.web.ui.recorded import FILES, kept

from .ledgers import START, compared, costs_set, incident, priced, write

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["served"]

HOSTILE = "<img src=x> | **bold** [a](https://example.com) `x`\n# big"
REPORT = "/api/reports/executive"


def month() -> list[NewEvent]:
    return [
        costs_set(),
        *incident("october", -3000, 45, "closed"),
        *incident("a", 0, 10, alerts=6, title=HOSTILE),
        priced("a", -1, 1234.56, 5000, Range.of(700.1, 9000)),
        *incident("b", 100, 33, "closed"),
        priced("b", 100, 0, 12.5),
        *incident("open", 500, None, title=HOSTILE),
        *incident("drill", 0, 7),
        compared("drill", 20, 90),
    ]


async def tab(served: Served, name: str, window: str, **more: str) -> OpsView:
    address = PageAddress.of("/ops/insights", {"tab": name, "window": window, **more})
    return await Pages(served.operations, Mock()).page(address)


def reported(markdown: str, section: str) -> dict[str, str]:
    """The first table of a section, as its first two columns."""
    table = re.search(r"(\|.*\n)+", markdown.split(f"## {section}\n")[1])[0]
    return dict(line.removesuffix(" |").split(" | ")[:2] for line in table.replace("\n| ", "\n").splitlines()[2:])


@pytest.mark.parametrize("window", ["all", "2026-11", "2026-W44"])
async def test_every_place_has_the_same_figures_for_a_window(served: Served, window: str) -> None:
    await write(served.database, *month())
    query = {"window": window}
    api = Results.model_validate((await served.client.get("/api/results", params=query)).json())
    families = text_string_to_metric_families((await served.client.get("/metrics", params=query)).text)
    samples = [each for family in families for each in family.samples if each.labels.get("window") == window]
    report = (await served.client.get(REPORT, params=query)).text
    page = await tab(served, "results", window)
    assert api.live.incidents
    assert (await tab(served, "report", window)).executive.markdown == report

    in_report = reported(report, "Key figures")
    assert set(in_report.values()) <= {row.text for row in page.figures if row.known}
    assert in_report["Mean time to resolve (MTTR)"] == next(row.text for row in page.figures if row.key == "mttr")
    for name, rows in (("live", page.figures), ("practice", page.demo_figures)):
        found = getattr(api, name)
        if not found.incidents:
            continue
        known = {key: each for key, each in found.figures.items() if each.value is not None}
        texts = {
            key: format_whole_usd(f.value, f.high)
            if f.unit == "USD"
            else format_quantity_range(f.value, f.high, f.unit)
            for key, f in known.items()
            if key not in ("mtbf", "noise_reduction")  # Only programs get these.
        }
        if name == "live":
            assert texts.pop("mttr_all") == texts["mttr"]  # All incidents are outages, so the page shows it once.
        if texts["efficiency"] == "0%":
            del texts["efficiency"]  # No fix has run.
        assert {row.key: row.text for row in rows if row.known} == texts
        gauges = [each.value for each in samples if each.labels.get("environment") == name]
        assert sorted(gauges) == sorted(v for each in known.values() for v in (each.value, each.high) if v is not None)

    (budget,) = api.error_budgets
    assert [each.value for each in samples if "service" in each.labels] == [
        float(budget.used.low),
        float(budget.used.high),
    ]
    assert f"| {page.budgets[0].used} |" in report
    assert page.budgets[0].used == budget.used.text("ratio")


async def test_cloudwatch_has_the_figures_of_all_time(served: Served) -> None:
    await write(served.database, *month())
    await publish_metrics(aws := AsyncMock(), served.operations, "ours")
    sent = {(m["MetricName"], m["Dimensions"][0]["Value"]): m["Value"] for m in aws.write.call_args[0][2]["MetricData"]}
    api = (await served.client.get("/api/results")).json()
    for name, key in (("MTTR", "mttr"), ("CostSavings", "cost_avoided")):
        for environment in ("live", "practice"):
            assert sent[name, environment] == api[environment]["figures"][key]["value"]


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
async def test_results_have_the_figures_that_demo_shows_of_a_run(served: Served, file: Path) -> None:
    recording = kept(file.name)
    fields = set(NewEvent.model_fields)
    await write(served.database, *(NewEvent(**each.model_dump(include=fields)) for each in recording.events))
    played = Played(recording, resolve_figure_values(recording.assumptions, {}))
    end = played.frame(played.seconds)
    demo = {"mttd": end.ours.mttd, "mttr": end.ours.mttr, "cost": end.ours.usd}
    if recording.courses.ours.handover is None:  # else /demo adds the simulated engineer
        demo["mtta"] = end.ours.mtta
    ops = {row.key: row.text for row in (await tab(served, "results", "all")).demo_figures}

    assert {key: ops[key] for key in demo} == {
        key: cell.text if cell.state == "reached" else "No data" for key, cell in demo.items()
    }
    assert ops["cost_avoided"] == end.saved


async def test_default_prices_are_shown_only_on_request_and_unmeasured_costs_never(served: Served) -> None:
    await write(
        served.database,
        *incident("measured", 0, 10),
        priced("measured", 0, 137, 427, source="industry default"),
        *incident("unmeasured", 0, 10),
        priced("unmeasured", 0, 0, 548_671, source="industry default", measured=0),
    )
    for asked in ({}, {"estimate": "1"}):
        report = (await served.client.get(REPORT, params={"window": "2026-11", **asked})).text
        page = await tab(served, "results", "2026-11", **asked)
        assert (await tab(served, "report", "2026-11", **asked)).executive.markdown == report
        assert ("an estimated **$137 to $427**" in report, "$137" in report) == (bool(asked), bool(asked))
        assert next(row.text for row in page.figures if row.key == "cost") == ("$137 to $427" if asked else "No data")
        assert ("estimate=1" in page.period.estimate_href) != bool(asked)
    assert (await served.client.get("/api/results")).json()["live"]["figures"]["cost"]["high"] == 549_098


async def test_the_report_draws_its_trend_table_also_after_an_edit(served: Served) -> None:
    await write(served.database, *month())
    generated = (await tab(served, "report", "2026-11")).executive
    counts, mttr = generated.plots
    assert (len(counts.bars), counts.bars[1].text, mttr.bars[1].text) == (
        30,
        "3 incidents (3 outages)",
        "22 min",
    )
    assert "MTTR (min)" not in generated.html + generated.html_below

    for revision, (old, new, plots) in enumerate(
        (("Summary", "Overview", generated.plots), ("| 0 | - |", "| x |", ()))
    ):
        edit = {"markdown": generated.markdown.replace(old, new), "revision": revision}
        await served.client.post(REPORT, params={"window": "2026-11"}, json=edit, headers=ACTING)
        assert (await tab(served, "report", "2026-11")).executive.plots == plots


async def test_the_report_says_what_is_open_and_titles_stay_text(served: Served) -> None:
    await write(served.database, *month())
    report = (await served.client.get(REPORT, params={"window": "2026-11"})).text
    assert "**1 incident is still open.**" in report
    assert reported(report, "Key figures")["Cost of incidents"] == "$1,235 to $5,012"
    assert "| Mean time to resolve (MTTR) | 22 min | 45 min |" in report
    html = convert_markdown_to_html(report)
    assert html.count("&lt;img src=x&gt; | **bold** [a](https://example.com) `x` # big") == 2


async def test_the_same_ledger_gives_the_same_results_however_it_was_read(home: Home, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.incidents.impact.history.EVENTS_AT_ONCE", 4)
    period = parse_reporting_period("2026-11", START)
    async with opened(home) as database:
        running = LedgerResults(database)
        for event in month():
            await write(database, event)
            found = await running.of(period)
        assert found.live.incidents == 3
        assert found == await LedgerResults(database).of(period)


@pytest.mark.usefixtures("processes")
async def test_edited_versions_are_kept_and_the_pdf_is_the_same_each_time(served: Served) -> None:
    await write(served.database, *month())
    query, client = {"window": "2026-11"}, served.client
    generated = (await client.get(REPORT, params=query)).text
    for revision, code in ((0, 200), (0, 409), (1, 200)):
        edit = {"markdown": f"# Edit {revision}", "revision": revision}
        assert (await client.post(REPORT, params=query, json=edit, headers=ACTING)).status_code == code
    texts = [(await client.get(REPORT, params=query | {"version": number})).text for number in range(3)]
    assert texts == [generated, "# Edit 0", "# Edit 1"]
    assert (await client.get(REPORT, params=query | {"version": 3})).status_code == 404
    assert (await client.get(REPORT, params={"window": "2026-10"})).text.startswith("# Executive report: 1 Oct")
    shown = (await tab(served, "report", "2026-11", version="1")).executive
    assert (shown.html, [each.shown for each in shown.versions]) == ("<h3>Edit 0</h3>\n", [False, True, False])

    one, other = [await client.get(REPORT, params=query | {"version": 0, "format": "pdf"}) for _ in range(2)]
    assert one.content.startswith(b"%PDF")
    assert one.content == other.content


@pytest.mark.parametrize("payload", ["{", "{}"])
async def test_a_damaged_event_is_left_out_and_the_others_count(served: Served, payload: str) -> None:
    await write(served.database, *month())
    damage = "UPDATE ledger_events SET payload = ? WHERE kind = 'impact.assessed' AND incident_id = 'a'"
    tamper(served.folder, [(damage, (payload,))])
    cost = (await served.client.get("/api/results")).json()["live"]["figures"]["cost"]
    assert (cost["high"], cost["detail"]) == (12.5, "Covers 1 of 4 incidents.")


async def test_scrapes_of_a_large_installation_reuse_the_results(
    served: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = Mock(monotonic=Mock(return_value=0))
    monkeypatch.setattr(monitoring, "time", clock)

    async def scrape() -> list[str]:
        lines = (await served.client.get("/metrics", params={"window": "all"})).text.splitlines()
        return [line for line in lines if line.startswith("ic_result_")]

    await write(served.database, *(event for number in range(50) for event in incident(f"i{number}", -3000, 5)))
    first = await scrape()
    await write(served.database, *incident("long", -3000, 500))
    assert await scrape() == first != []
    clock.monotonic.return_value = 1
    assert await scrape() != first


async def test_results_that_one_scrape_cannot_wait_for_are_ready_for_the_next(served: Served) -> None:
    await write(served.database, *month())
    scraped, period = monitoring.ScrapedResults(), parse_reporting_period("all", START + timedelta(days=30))
    results = Mock(of=AsyncMock(wraps=LedgerResults(served.database).of))
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await scraped.of(results, period)
    assert (await scraped.of(results, period)).live.incidents == 4
    assert results.of.call_count == 1


async def test_a_wrong_window_is_refused_everywhere(served: Served) -> None:
    for path in ("/api/results", "/metrics", REPORT):
        answer = await served.client.get(path, params={"window": "2026-13"})
        assert (answer.status_code, "2026-Q4" in answer.text) == (422, True)
    assert "'2026-13' is not a period" in (await tab(served, "results", "2026-13")).period.problem
