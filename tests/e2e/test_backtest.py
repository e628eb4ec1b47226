"""A backtest on /ops/settings: started, followed to its end, opened as an incident, filled in and confirmed."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in

pytestmark = [pytest.mark.e2e, pytest.mark.full]

END_MS = 1_800_000


def incident_ids(server):
    """Only the ids: a practice incident of an earlier test may still change."""
    return {each["id"] for each in server.get("/api/incidents").json()["incidents"]}


def test_from_the_start_of_a_backtest_to_its_confirmation(server: Server, viewer: Viewer, axe) -> None:
    incidents = incident_ids(server)
    page = viewer.open("/ops/settings?tab=dry-runs")
    sign_in(page)
    press(page, "Start")
    expect(page.locator("#run-backtest")).to_contain_text("no history of alerts", timeout=END_MS)
    page.get_by_label("Incidents to replay").select_option("practice")
    expect(page.get_by_role("button", name="Start", exact=True)).to_be_enabled()
    press(page, "Start")
    expect(page.locator("#run-backtest progress")).to_be_visible(timeout=END_MS)
    expect(page.locator("#would-have")).to_contain_text("simulated", timeout=END_MS)
    assert incident_ids(server) == incidents

    with page.expect_download() as download:
        press(page, "Download the sheet")
    page.get_by_label("Completed sheet").fill(download.value.path().read_text("utf-8-sig"))
    press(page, "Use it")
    expect(page.locator("[data-control=sheet]")).to_contain_text("Read 0 filled-in rows.")
    page.locator("#confirm-backtest").get_by_label("Reason").fill("a trial")
    press(page, "Confirm")
    expect(page.locator("#confirm-backtest")).to_contain_text("Confirmed by Ada Lovelace: a trial")

    for width in (1440, 390):
        seen = viewer.open("/ops/settings?tab=dry-runs", width=width)
        assert axe(seen) == []
        assert seen.evaluate("document.documentElement.scrollWidth <= document.documentElement.clientWidth")
    page.locator("#episodes a").first.click()
    expect(page.locator("#incident")).to_contain_text("Backtest (no action ran)")
    assert axe(page) == []
    assert viewer.errors == []
