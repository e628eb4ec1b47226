"""An incident without a cause opens with the Investigate tab, whose selection is in the address."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

import pytest
from playwright.sync_api import expect

from incident_commander.incidents.summaries.storage import store_summary
from tests.core.store.databases import Home, opened, url_of
from tests.e2e.test_pages import alert_body
from tests.running import wait_until
from tests.web.views.investigate.sample import FULL_DISK, SUMMARY, period

pytestmark = pytest.mark.e2e


def store(server, incident, summary):
    async def run():
        home = Home(url_of(server.data / "incident-commander.db"), server.data / "keys" / "ledger.pem")
        async with opened(home) as database:
            await store_summary(database, incident, summary)

    with ThreadPoolExecutor(1) as thread:  # Playwright has an event loop running in this one
        thread.submit(asyncio.run, run()).result()


def unexplained_incident(server) -> str:
    """Send an alert, wait until the agents have given up, and store the sample summary. Return the incident's ID."""
    # The rule is unique, because a merge teaches the server to group later alerts of the merged incidents' rules.
    alert = alert_body(f"HighErrorRate{uuid4().hex}", "web")
    (outcome,) = server.post("/api/alerts/alertmanager", alert).json()["outcomes"]
    assert outcome["became"] == "opened", outcome["reason"]
    path = f"/api/incidents/{outcome['incident_id']}"
    wait_until(lambda: server.get(path).json()["incident"]["status"] == "escalated", 120, "the investigation to end")
    store(server, outcome["incident_id"], SUMMARY)
    return outcome["incident_id"]


def test_a_person_follows_a_clue_filters_and_goes_back(server, viewer, axe):
    incident = unexplained_incident(server)
    page = viewer.open(f"/ops/incidents/{incident}")
    expect(page.locator(".tabs a")).to_have_text(["Overview", "Investigate", "Timeline"])
    page.get_by_role("link", name="Investigate", exact=True).click()
    expect(page.locator(".clues a").last).to_be_in_viewport(ratio=1)
    assert axe(page) == []

    page.locator(".clues a").first.click()
    expect(page.locator("#item-disk summary")).to_be_focused()
    expect(page.locator("#item-disk .item-lines code")).to_have_text(FULL_DISK)
    page.locator("#item-disk summary").click()

    db = page.locator("#service-map a", has_text="db")
    db.click()
    expect(page.locator("#item-latency")).to_have_count(0)
    expect(db).to_be_focused()
    page.go_back()

    plot = page.locator("#item-latency .lane-plot")
    plot.scroll_into_view_if_needed()
    box = plot.bounding_box()
    page.mouse.move(box["x"] + 0.8 * box["width"], box["y"] + 10)
    expect(page.locator("#item-errors .lane-reading")).to_have_text("30")
    expect(page.locator("#time-axis .lane-reading")).to_have_text(re.compile("12:0[01]:"))
    page.mouse.down()
    page.mouse.move(box["x"] + 0.62 * box["width"], box["y"] + 10)
    page.mouse.up()
    expect(page.locator("#item-disk .item-figures")).to_contain_text("in this range")
    expect(page.locator("#item-release")).to_have_count(0)

    page.locator("#time-axis").press("Escape")
    expect(page.locator("#item-release")).to_be_visible()
    for key in ("Home", "Shift+PageUp", "Shift+PageUp", "Shift+PageUp", "Enter"):
        page.keyboard.press(key)
    expect(page).to_have_url(re.compile("from={from}&to={to}$".format(**period(0, 6))))
    page.get_by_label("Remove the filter").click()
    expect(page.locator("#item-disk")).to_be_visible()

    page.get_by_label("Search the logs").fill("served")
    page.locator("#item-served summary").click()
    expect(page).to_have_url(re.compile("open=served"))
    store(server, incident, SUMMARY.updated({"series_read": 901}))
    server.act("POST", f"/api/incidents/{incident}/take", {}).raise_for_status()
    expect(page.locator("#coverage")).to_contain_text("901")
    expect(page.get_by_label("Search the logs")).to_have_value("served")
    expect(page.locator("#item-served .item-lines")).to_be_visible()

    page.emulate_media(color_scheme="dark")
    page.wait_for_selector("html.dark")
    page.set_viewport_size({"width": 390, "height": 844})
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert axe(page) == []
    assert viewer.errors == []
