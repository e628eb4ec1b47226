"""The manual, as the server serves it."""

import time

import pytest
from playwright.sync_api import Page, expect

from .conftest import START_SECONDS, Server, Viewer

pytestmark = pytest.mark.e2e


def search_manual(page: Page, address: str) -> None:
    """Open the manual, wait until its site is built, and follow a search result."""
    deadline = time.monotonic() + START_SECONDS
    while "being prepared" in page.request.get(address).text() and time.monotonic() < deadline:
        page.wait_for_timeout(500)
    page.goto(address)
    page.locator(".md-search__button:visible, .md-header__button[for=__search]:visible").first.click()
    page.get_by_placeholder("Search").fill("IC_HEARTBEAT_SECONDS")
    page.locator("a[href*='reference/settings.html'][href*='#notifications']").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("Settings")


@pytest.mark.full  # hosting/test_behind_proxy.py checks the same under a sub-path
def test_help_leads_to_a_searchable_manual_that_asks_no_other_host(viewer: Viewer, server: Server) -> None:
    page, requested = viewer.open("/ops"), []
    page.on("request", lambda request: requested.append(request.url))
    search_manual(page, page.get_by_role("link", name="Help").evaluate("link => link.href"))
    assert [address for address in requested if not address.startswith(f"{server.url}/")] == []
    assert viewer.errors == []
