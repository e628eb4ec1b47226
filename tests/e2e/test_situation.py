"""The dashboard during an outage: the band, the large card, folded warnings, Mine, the wall layout and the commands."""

from datetime import UTC, datetime, timedelta
from uuid import uuid4

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import sign_in
from tests.e2e.test_pages import alert_body

pytestmark = pytest.mark.e2e


def test_the_command_menu_leads_to_the_wall_layout_and_lists_the_shortcuts(viewer: Viewer, axe) -> None:
    page = viewer.open("/ops/system")
    page.keyboard.press("?")
    expect(page.get_by_role("dialog", name="Keyboard shortcuts")).to_contain_text("Ctrl-K")
    page.keyboard.press("Control+k")
    page.get_by_role("combobox", name="Command").fill("wall")
    expect(page.get_by_role("option")).to_have_text(["Wall layout", "Search incidents for “wall”"])
    assert axe(page) == []
    page.keyboard.press("Enter")
    expect(page.locator("html[data-wall] #status-band")).to_be_visible()
    expect(page.get_by_role("navigation", name="Pages", exact=True)).to_be_hidden()
    for panel in ("#connection", "#agents", "#vote", "#key-figures", "#tiles"):
        expect(page.locator(panel)).to_be_visible()
    page.get_by_role("link", name="Leave the wall layout").click()
    expect(page.get_by_role("navigation", name="Pages", exact=True)).to_be_visible()
    assert viewer.errors == []


@pytest.mark.full
@pytest.mark.parametrize("width", [390, 1440])
def test_an_outage_stands_out_from_old_warnings(browser, tmp_path, request, axe, width) -> None:
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    request.addfinalizer(server.stop)
    request.addfinalizer(viewer.close)
    server.start()
    page = viewer.open("/ops", width=width)
    warning = alert_body(f"Old{uuid4().hex}", "reports")
    warning["alerts"][0]["labels"]["severity"] = "warning"
    warning["alerts"][0]["startsAt"] = (datetime.now(UTC) - timedelta(hours=17)).isoformat()
    server.post("/api/alerts/alertmanager", warning).raise_for_status()
    expect(page.locator(".older-warnings summary")).to_have_text("1 older warning")
    expect(page.locator("#status-band")).to_have_attribute("data-tone", "calm")

    server.post("/api/alerts/alertmanager", alert_body("CheckoutDown", "checkout")).raise_for_status()
    expect(page.locator("#status-band[data-tone=critical]")).to_contain_text("not acknowledged")
    card = page.locator("[data-large=true]")
    expect(card).to_contain_text("CheckoutDown")
    expect(page.locator("#agents > header")).to_contain_text("CheckoutDown")
    expect(page.locator(".introduction")).to_have_count(0)
    assert axe(page) == []

    sign_in(page)
    page.get_by_role("link", name="Skip to content").press("Enter")
    for key in ("Tab", "Enter"):
        page.keyboard.press(key)
    expect(card.get_by_role("link")).to_be_focused()
    page.keyboard.press("a")
    expect(page.locator("#status-band")).to_contain_text("acknowledged by Ada Lovelace")
    page.get_by_role("link", name="Mine").click()
    expect(page.locator("#incidents li")).to_have_count(1)
    expect(page.locator("#incidents li")).to_contain_text("CheckoutDown")
    expect(card).to_be_visible()
    page.get_by_text("Filters", exact=True).click()
    page.get_by_label("Status").select_option(label="Acknowledged (1)")
    page.get_by_role("button", name="Apply").click()
    expect(page.get_by_role("link", name="Remove the filter Status: Acknowledged")).to_be_visible()
    wall = viewer.open("/ops?view=wall")
    expect(wall.locator("html[data-wall] [data-large=true]")).to_be_visible()
    assert wall.evaluate("document.documentElement.scrollHeight") <= 900
    assert viewer.errors == []


def test_the_large_card_can_be_selected_in_every_way(server: Server, viewer: Viewer) -> None:
    server.post("/api/alerts/alertmanager", alert_body("CheckoutDown", "checkout")).raise_for_status()
    page = viewer.open("/ops")
    card = page.locator("[data-large=true]")
    box = card.get_by_role("checkbox")
    select_all = page.locator(".incident-rows section", has=card).get_by_role("checkbox").first
    for select in (box.click, lambda: box.press("x"), select_all.click):
        select()
        expect(box).to_be_checked()
        expect(page.locator("#selection")).to_be_visible()
        page.keyboard.press("Escape")
        expect(box).not_to_be_checked()
