"""The list of risks on /ops: its plots and its controls."""

import contextlib
import sqlite3

import pytest
from playwright.sync_api import expect

from incident_commander.incidents.risks.scan_progress import ScanProgress
from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.web.views.pages.test_risks import filling_disk

pytestmark = pytest.mark.e2e


@pytest.fixture
def server(tmp_path, port):
    """A server that has the source of the risks. Without it, the scanner would take them off the list."""
    server = Server(tmp_path)
    try:
        server.start(IC_PROMETHEUS_URL=f"http://127.0.0.1:{port}")
        yield server
    finally:
        server.stop()


@pytest.fixture
def risks(server):
    """Four risks, stored as a scan stores them. The next scan is not due during the test."""
    found = [
        filling_disk(name, 35 + 20 * place) for place, name in enumerate(("orders-db", "search", "cart", "billing"))
    ]
    with contextlib.closing(
        sqlite3.connect(server.data / "incident-commander.db", timeout=20, isolation_level=None)
    ) as data:
        rows = [(f"risk/open/{each.id}", each.model_dump_json()) for each in found]
        scan = ScanProgress(tried_at=found[0].at, scanned_at=found[0].at)
        rows.append((f"risk/progress/{found[0].source}", scan.model_dump_json()))
        data.executemany("INSERT INTO named_values (name, document) VALUES (?, ?)", rows)


@pytest.mark.parametrize("width", [390, pytest.param(1440, marks=pytest.mark.full)])
def test_a_risk_is_snoozed_after_a_sign_in_restored_dismissed_and_fixed(risks, viewer: Viewer, axe, width) -> None:
    page = viewer.open("/ops", width=width)
    rows, first = page.locator("[data-risk]"), page.locator("[data-risk=risk-orders-db]")
    expect(rows).to_have_count(3)
    expect(first).to_contain_text("orders-db's disk will be full in 30 to 40 hours.")
    expect(first.get_by_role("img")).to_be_visible()
    assert axe(page) == []
    assert page.evaluate("document.documentElement.scrollWidth") <= width

    first.get_by_role("button", name="Snooze").click()
    sign_in(page)
    expect(page.get_by_role("dialog", name="Snooze")).to_contain_text("orders-db's disk")
    expect(page.locator("dialog[open] option")).to_have_text(["15 minutes", "1 hour", "4 hours", "1 day"])
    expect(page.locator("dialog[open] select")).to_have_value("1 day")
    press(page, "Snooze")
    expect(first).to_have_count(0)
    page.get_by_text("Snoozed and dismissed: 1").click()
    press(page, "Restore")
    page.get_by_role("link", name="Risks 4").click()
    expect(page.get_by_role("link", name="Incidents", exact=True)).to_be_in_viewport(ratio=1)
    expect(rows).to_have_count(4)

    first.get_by_role("button", name="I fixed it").click()
    press(page, "Record your fix")
    expect(first).to_contain_text("Fixed by Ada Lovelace")
    page.locator("[data-risk=risk-search]").get_by_role("button", name="Dismiss").click()
    expect(rows).to_have_count(3)
    expect(rows.first).to_have_attribute("data-risk", "risk-cart")
    assert viewer.errors == []
