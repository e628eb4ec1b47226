"""The navigation bar, Settings, and the addresses that have moved there."""

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.e2e

PARTS = ["Allowed fixes", "Dry runs", "Agents", "Memory", "AI services", "Setup", "System health", "Demo scenarios"]


def test_every_part_of_settings_is_reached_from_the_same_list(viewer, server):
    page = viewer.open("/ops/automation?tab=backtest")
    expect(page).to_have_url(f"{server.url}/ops/settings?tab=dry-runs#backtest")
    expect(page.locator("#backtest")).to_be_in_viewport()
    bar = page.get_by_role("navigation", name="Pages")
    expect(bar.get_by_role("link")).to_contain_text(
        ["Operations", "On call", "Insights", "Demo", "Transparency", "Settings"]
    )
    parts = page.get_by_role("navigation", name="Settings")
    for name in PARTS:
        parts.get_by_role("link", name=name, exact=True).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(name)
        expect(parts.locator("[aria-current=page]")).to_have_text(name)
        expect(bar.locator("[aria-current=page]")).to_have_text("Settings")

    bar.get_by_role("link", name="Operations").click()
    page.get_by_role("link", name="Silences").click()
    expect(page.get_by_role("button", name="New silence")).to_be_visible()

    # As a link in an old note does, this opens a moved address without loading the app again.
    page.evaluate("history.pushState({}, '', '/ops/automation?tab=ai'), dispatchEvent(new PopStateEvent('popstate'))")
    expect(page.get_by_role("heading", level=1)).to_have_text("AI services")
    page.go_back()
    expect(page).to_have_url(f"{server.url}/ops/silences")
    assert viewer.errors == []


def test_the_skip_link_moves_the_focus_and_stays_on_the_same_tab(viewer, server):
    page = viewer.open("/ops/settings?tab=memory")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.get_by_role("main")).to_be_focused()
    expect(page).to_have_url(f"{server.url}/ops/settings?tab=memory#content")
