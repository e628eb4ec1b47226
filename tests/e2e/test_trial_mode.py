"""An admin starts trial mode, every page says that paging is off, and an incident shows who would have been paged."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.e2e.test_pages import alert_body
from tests.telemetry.json_server import json_server

pytestmark = pytest.mark.e2e


@pytest.fixture
def paging(tmp_path):
    """A server whose routes file pages Ana."""
    with json_server() as receiver:
        routes = tmp_path / "routes.toml"
        routes.write_text(f'people.ana.notify = "{receiver.url.replace("http", "json")}"\n[[routes]]\nnotify = "ana"\n')
        server = Server(tmp_path)
        try:
            server.start(IC_NOTIFY_FILE=str(routes))
            yield server
        finally:
            server.stop()


def test_a_trial_from_its_start_to_its_end(paging, browser, axe):
    viewer = Viewer(browser, paging.url)
    page = viewer.open("/ops/on-call")
    sign_in(page)
    dialog = press(page, "More", "Trial mode")
    assert axe(page) == []
    dialog.locator("[type=submit]").click()
    expect(page.locator("#trial-mode")).to_be_visible()
    assert "paging is off until" in paging.get("/health").text

    alert = paging.post("/api/alerts/alertmanager", alert_body("Errors", "shop"))
    other = viewer.open(f"/ops/incidents/{alert.json()['outcomes'][0]['incident_id']}", width=390, dark=True)
    expect(other.locator("#withheld")).to_contain_text("ana by json")
    assert axe(other) == []
    for path in ("/", "/demo", "/transparency", "/ops"):
        other.goto(paging.url + path)
        expect(other.locator("#trial-banner")).to_contain_text("paging is off until")

    press(page, "End trial mode").locator("[type=submit]").click()
    expect(other.locator("#trial-banner")).to_have_count(0)
    assert viewer.errors == []
    viewer.close()
