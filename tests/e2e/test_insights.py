"""A team lead finds the noisiest alert, opens its incidents, exports a table and closes a follow-up."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.server.operating.data_folder import prepare_data_folder
from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.incidents.insights.month import DISK, TASK, Happening, store

pytestmark = pytest.mark.e2e


async def store_nights(server: Server) -> None:
    first = datetime(2019, 3, 4, 2, tzinfo=UTC)
    nights = (Happening.open(DISK, "db", first + timedelta(days)).page("Ana").at(9) for days in range(3))
    settings = Settings(data_dir=server.data, database_url="")
    prepare_data_folder(settings)
    upgrade_schema(settings.resolved_database_url())
    database = build_database(settings)
    await database.open()
    await store(database, *(night.stop_firing().clear().write_postmortem(TASK) for night in nights))
    await database.close()


@pytest.fixture
def own_server(tmp_path):
    """A server of its own, because other tests count the real incidents of the shared one."""
    server = Server(tmp_path)
    try:
        with ThreadPoolExecutor(1) as thread:  # Playwright runs an event loop in this one.
            thread.submit(asyncio.run, store_nights(server)).result()
        server.start()
        yield server
    finally:
        server.stop()


@pytest.mark.full
def test_a_team_lead_gets_from_a_figure_to_its_incidents_and_closes_a_follow_up(own_server, browser, axe) -> None:
    viewer = Viewer(browser, own_server.url)
    page = viewer.open("/ops/insights", width=390)
    page.get_by_role("link", name="All time").click()
    alert = page.locator("#noisy-alerts tbody tr")
    expect(alert).to_contain_text("That would have avoided 3 of 3 pages")
    expect(page.locator("#people-load")).not_to_contain_text("Ana")
    sign_in(page)
    expect(page.locator("#people-load")).to_contain_text("Ana")
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert axe(page) == []

    with page.expect_download() as download:
        page.locator("#people-load").get_by_role("link", name="Export CSV").click()
    assert '"Ana"' in download.value.path().read_text("utf-8-sig")
    alert.locator("[data-label='Night pages'] a").click()
    expect(page.locator("#counted tbody tr")).to_have_count(3)
    page.get_by_role("link", name="Back to all figures").click()

    press(page, "Mark done")
    expect(page.locator("#follow-ups")).to_contain_text("no open follow-ups")
    press(page, "Undo")
    expect(page.locator("#done-follow-ups")).to_have_count(0)
    press(page, "Mark done")
    page.get_by_text("Recently done").click()
    expect(page.locator("#done-follow-ups")).to_contain_text(TASK)
    assert axe(page) == []
    press(page, "Reopen")
    expect(page.locator("#follow-ups").get_by_role("button", name="Mark done")).to_be_visible()
    assert viewer.errors == []
    viewer.close()
