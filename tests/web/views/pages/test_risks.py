"""The list of risks, the prediction agent's card and the count of prevented outages, over a real database."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from unittest.mock import AsyncMock, patch

import pytest

from incident_commander.core.diagnosis.risk import TrackedRisk
from incident_commander.core.fixes.plan import Action
from incident_commander.core.store.repositories.risks import add_outcome, put_risk
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.risks.fix_ahead import FixAhead
from incident_commander.incidents.risks.service import ScanSource
from incident_commander.web.views.dashboard.cards import IncidentLink, add_risk_to_card, build_agent_cards
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.pages.risks import risk_plot
from incident_commander.web.views.reports.executive import load_executive_report
from tests.core.access.team import team_in
from tests.incidents.impact import ledgers


def filling_disk(service, hours, **fields):
    now = datetime.now(UTC)
    return TrackedRisk(
        id=f"risk-{service}", service=service, metric="disk_used", kind="disk", subject="/var/lib/data",
        what=f"{service}'s disk will be full.", evidence="It has grown by 1.2 GB an hour since Tuesday's release.",
        advice="Free some space, or enlarge the volume.", probability=0.93, at=now, found_at=now, source="Prometheus",
        earliest=now + timedelta(hours=0.85 * hours), expected_at=now + timedelta(hours=hours),
        latest=now + timedelta(hours=1.15 * hours), unit="bytes", limit=200e9,
        points=tuple((now.timestamp() - 3600 * ago, 2e11 - 12e8 * (hours + min(ago, 40))) for ago in range(72, -1, -1)),
    ).updated(fields)  # fmt: skip


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        yield team


async def pages_with(team, *risks):
    async with team.commander.database.write() as unit:
        for risk in risks:
            await put_risk(unit.values, risk)
    return Pages(team.commander.operations, None)


def prediction(view):
    return next(card for card in view.cards if card.name == "prediction")


async def test_the_soonest_risks_are_listed_and_viewers_see_only_their_services(team):
    assert (await (await pages_with(team)).page(PageAddress("list"))).risk_list.summary == ""
    now = datetime.now(UTC)
    pages = await pages_with(
        team,
        *(filling_disk(f"db{number}", 30 + number) for number in range(5)),
        filling_disk("snoozed", 1, snoozed_until=now + timedelta(hours=1)),
        filling_disk("dismissed", 2, dismissed_by="Ada"),
        filling_disk("fixed", 3, fixed_at=now, fixed_by="Ada"),
        filling_disk("woken", 4, snoozed_until=now),
    )
    first = await pages.page(PageAddress("list"))
    assert [row.service for row in first.risks] == ["woken", "db0", "db1"]
    assert [row.service for row in first.folded_risks] == ["snoozed", "dismissed"]
    assert (first.risk_list.summary, first.risk_list.more_href) == ("The soonest 3 of 7", "/ops?risks=20")
    assert prediction(await pages.dashboard()).finding == first.risks[0].headline

    every = await pages.page(PageAddress.of("/ops", {"risks": "20"}))
    assert (len(every.risks), every.risks[-1].is_fixed, every.risk_list.more_href) == (7, True, "")
    assert every.listing == first.listing

    limited = await pages.page(PageAddress("list", within=("db3",))) | await pages.dashboard(("db3",))
    assert ([row.service for row in limited.risks], limited.folded_risks) == (["db3"], ())
    assert "db3" in prediction(limited).finding
    assert prediction(await pages.dashboard(("search",))).state == "idle"


async def test_the_tab_counts_the_risks_and_the_band_shows_those_that_are_due_within_a_day(team):
    pages = await pages_with(team, filling_disk("later", 60), filling_disk("dismissed", 2, dismissed_by="Ada"))
    band = (await pages.dashboard()).band
    assert (band.tone, band.risk) == ("calm", "")

    pages = await pages_with(team, filling_disk("db", 7))
    band, tab = (await pages.dashboard()).band, await pages.page(PageAddress.of("/ops", {"risks": "20"}))
    assert (band.tone, band.risk) == ("warning", f"Urgent risk: {tab.risks[0].headline}")
    assert (tab.risk_list.total, tab.risk_list.is_tab) == (2, True)
    assert (await pages.dashboard(("later",))).band.risk == ""


async def test_only_snoozes_that_end_before_the_outage_are_offered_and_a_longer_one_is_shortened(team):
    risk = filling_disk("db", 7)
    pages = await pages_with(team, filling_disk("now", -0.1), risk, filling_disk("later", 300))
    offered = [(row.snoozes.chosen, row.snoozes.options[-1:]) for row in (await pages.page(PageAddress("list"))).risks]
    assert offered == [("", ()), ("4 hours", ("4 hours",)), ("1 day", ("1 week",))]

    async def snooze(name):
        until = (risk.at + timedelta(days=1)).isoformat()
        return (await team.operator.post(f"/api/risks/risk-{name}/snooze", json={"until": until})).json()

    shortened = await snooze("db")
    assert datetime.fromisoformat(shortened["snoozed_until"]) == risk.earliest - timedelta(hours=1)
    assert "was shortened" in shortened["notice"]
    assert "shortened" not in (await snooze("later"))["notice"]
    assert "was not snoozed" in (await snooze("now"))["notice"]


async def test_sources_are_shown_with_their_cost_and_a_slow_one_holds_up_no_page(team):
    pages, answer = await pages_with(team), asyncio.Event()

    async def sources():
        await answer.wait()
        return [ScanSource(name="CloudWatch", monthly_usd=Decimal("4.32"), is_on=False, scanned_at=None, problem="")]

    team.commander.operations.risks.sources = AsyncMock(side_effect=sources)
    assert (await pages.page(PageAddress("list"))).risk_list.sources == ()
    answer.set()
    await asyncio.sleep(0.01)
    shown = (await pages.page(PageAddress("list"))).risk_list
    assert (shown.summary, shown.sources_note) == ("No source has been scanned", "Sources: 1, 1 switched off")
    assert "$4.32 a month" in shown.sources[0].cost
    assert (await pages.page(replace(PageAddress("list"), within=("cart",)))).risk_list.sources == ()


async def test_an_offered_fix_is_replaced_by_its_state_once_it_is_started(team):
    pages = await pages_with(team, filling_disk("db", 30))
    with patch.object(FixAhead, "find_action", AsyncMock(return_value=Action(name="restart", target="db"))):
        (offered,) = (await pages.page(PageAddress("list"))).risks
        fix = await team.commander.operations.fix_ahead.start("risk-db", "Ada")
        pages.risks.expire()
        (started,) = (await pages.page(PageAddress("list"))).risks
    assert (offered.offer, offered.fix_href) == ("Restart db", "")
    assert (started.offer, started.fix_state, started.fix_href) == ("", "Open", f"/ops/incidents/{fix}")


async def test_only_a_verified_or_confirmed_fix_shows_as_fixed_and_only_a_confirmation_can_be_undone(team):
    risk, operations = filling_disk("db", 30), team.commander.operations
    await pages_with(team, risk)
    with patch.object(FixAhead, "find_action", AsyncMock(return_value=Action(name="restart", target="db"))):
        risk = risk.updated({"fix": await operations.fix_ahead.start(risk.id, "Ada")})
    for result, shown, stays in (
        ("verifying", ("Being verified", False, False), True),
        ("verified", ("Verified", True, False), True),
        ("failed", ("Failed or not verified", True, True), False),  # a person has confirmed a fix since
    ):
        pages = await pages_with(team, risk.updated({"fix_result": result, "fixed_at": risk.at, "fixed_by": "Ada"}))
        (row,) = (await pages.page(PageAddress("list"))).risks
        assert (row.fix_state, row.is_fixed, row.can_undo) == shown
        await operations.risks.dismiss(risk.id, "Ada")
        assert (await operations.risks.restore(risk.id, "Ada")).fixed_by == "Ada"
        assert bool((await operations.risks.restore(risk.id, "Ada")).fixed_at) == stays


async def test_a_fix_that_cannot_start_is_refused_in_terms_of_risks(team):
    await pages_with(team, filling_disk("db", 30))
    answer = await team.operator.post("/api/risks/risk-db/fix")
    assert (answer.status_code, answer.json()["error"]["field"], "incident" in answer.text) == (409, "risk_id", False)


def test_the_card_keeps_the_incident_that_the_agent_works_on():
    card, risk = build_agent_cards(())[2], filling_disk("db", 30)
    done = card.updated({"state": "done", "incident": IncidentLink(id="inc-1")})
    cases = ((card.updated({"state": "working"}), ()), (done, ("inc-1",)), (done, ()))
    assert [add_risk_to_card(each, risk, risk.at, busy).state for each, busy in cases] == ["working", "done", "warning"]


def test_the_plot_shades_the_expected_range_and_leaves_it_open_if_the_limit_may_never_be_reached():
    risk = filling_disk("db", 40)
    assert risk_plot(risk).bands[-1].area == "M856 0H952V400H856Z"
    assert "H1000V" in risk_plot(risk.updated({"latest": None})).bands[-1].area
    assert risk_plot(risk.updated({"points": ()})).curves == ()


async def test_the_dashboard_the_api_and_the_report_show_the_same_estimate_without_practice(team):
    operations, now = team.commander.operations, datetime.now(UTC)
    await ledgers.write(operations.database, *ledgers.incident("drill", 0, 7))
    before = (await team.operator.get("/api/results?window=7d")).json()
    async with operations.database.write() as unit:
        for number, outcome in enumerate(["prevented"] * 2 + ["came_true"] * 3 + ["false_warning"]):
            await add_outcome(unit.values, f"risk-{number}", outcome, now - timedelta(minutes=1))
        await add_outcome(unit.values, "risk-old", "prevented", now - timedelta(days=60))

    results = (await team.operator.get("/api/results?window=7d")).json()
    assert [results["live"]["figures"][key]["value"] for key in ("prevented", "came_true")] == [2, 0.75]
    assert results["practice"] == before["practice"]
    pages = Pages(operations, None)
    figure = next(each for each in (await pages.dashboard()).key_figures if each.key == "prevented")
    assert (figure.label, figure.value, figure.practice) == ("Prevented", "2 (estimated)", False)
    assert "75%" in figure.note
    tab = await pages.page(PageAddress.of("/ops/insights", {"tab": "results"}))
    assert [row.text for row in tab.figures] == ["3", "75%"]
    report = await load_executive_report(operations.database, operations.results, parse_reporting_period("7d", now))
    assert "Outages prevented (estimated): **2**." in report.markdown
    assert "3 of 4 warnings came true" in report.markdown
