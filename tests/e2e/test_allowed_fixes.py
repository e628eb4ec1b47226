"""The table of allowed fixes, with the services of webhooks, which nothing calls."""

from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, expect

from tests.web.setup.allowing import write_webhooks

from .conftest import Server, Viewer
from .operators import sign_in


@pytest.fixture
def admin(tmp_path, browser: Browser) -> Iterator[Viewer]:
    resources = tmp_path / "resources.toml"
    resources.write_text(write_webhooks(*(f"service-{number:02}" for number in range(25)), live='["restart"]'))
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    try:
        server.start(
            IC_RESOURCES_FILE=str(resources), IC_RUNBOOK_SECRETS='{"ops": "a made-up secret for the webhooks"}'
        )
        yield viewer
    finally:
        viewer.close()
        server.stop()


@pytest.mark.full
def test_an_admin_sets_a_cell_by_keyboard_and_then_all_matches_on_a_phone(admin: Viewer, axe) -> None:
    page = admin.open("/ops/settings?tab=trust&service=service-07", width=390)
    sign_in(page)
    table = page.locator("#allowed-fixes")
    expect(table.locator("tbody tr")).to_have_count(1)
    expect(table.get_by_role("button", name="Set all matches to Ask me")).to_be_visible()
    cell = table.locator("[data-fix=restart]")
    cell.press("Enter")
    dialog = page.get_by_role("dialog", name="Restart: service-07")
    expect(dialog.get_by_role("button", name="Automatic This fix cannot be undone")).to_be_disabled()
    assert axe(page) == []
    dialog.get_by_role("button", name="Ask me").press("Enter")
    expect(dialog).to_be_hidden()
    expect(cell).to_have_attribute("data-level", "ask")
    expect(cell).to_be_focused()

    table.get_by_role("searchbox").fill("service-1")
    table.get_by_role("searchbox").press("Enter")
    expect(table.locator("tbody tr")).to_have_count(10)
    table.get_by_role("button", name="Set all matches to Ask me").click()
    expect(table.locator("[data-fix=runbook][data-level=ask]")).to_have_count(10)
    expect(table.locator("[data-fix=runbook]").first).to_contain_text("Dry run")

    table.get_by_role("button", name="Show all").click()
    table.get_by_role("button", name="Next").click()
    expect(table).to_contain_text("21 to 25 of 25")
    expect(table.locator("[data-fix][data-level=ask]")).to_have_count(0)
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert axe(page) == []
    assert not admin.errors
