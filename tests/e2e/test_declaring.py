"""On a phone, a person declares an incident and adds a responder, who answers without taking it over."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in

pytestmark = pytest.mark.e2e

ROUTES = """
people.ana.notify = "json://127.0.0.1:9/ana"
people.ben.notify = "json://127.0.0.1:9/ben"
people.dora.notify = "json://127.0.0.1:9/dora"
routes = [{ services = "checkout", notify = "ana" }, { notify = "ben" }]
"""


@pytest.fixture
def viewer(tmp_path, browser):
    (tmp_path / "routes.toml").write_text(ROUTES)
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    try:
        server.start(IC_NOTIFY_FILE=str(tmp_path / "routes.toml"))
        yield viewer
    finally:
        viewer.close()
        server.stop()


def test_declaring_an_incident_and_adding_a_responder(viewer, axe):
    page = viewer.open("/ops", width=390, height=844)
    press(page, "Declare an incident")
    sign_in(page, "ana")
    dialog = page.get_by_role("dialog", name="Declare an incident")
    expect(page.locator("#known-services option")).to_have_attribute("value", "checkout")
    dialog.get_by_label("What is wrong?").fill("Customers cannot pay")
    dialog.get_by_label("Service").fill("checkout")
    dialog.get_by_label("Severity").select_option("low")
    expect(dialog.get_by_role("status")).to_have_text("Nobody is paged, because the severity is low.")
    dialog.get_by_label("Severity").select_option("critical")
    expect(dialog.get_by_role("status")).to_have_text("This pages ana.")
    dialog.get_by_label("Description").fill("Three customers called.")
    assert axe(page) == []
    press(page, "Declare incident")
    expect(page.locator("#incident-title")).to_have_text("Customers cannot pay on checkout")
    expect(page.locator("#declared")).to_contain_text("This pages ana.")
    expect(page.locator("#cause")).to_contain_text("ana: Three customers called.")

    press(page, "Acknowledge")
    expect(page.locator("span.acknowledge")).to_be_visible()
    press(page, "More", "Add a responder").get_by_label("Responder").select_option("dora")
    press(page, "Page responder")
    expect(page.locator("#responders")).to_contain_text("Waiting for an answer")
    assert axe(page) == []

    theirs = viewer.open("/ops/incidents/" + page.url.rpartition("/")[2])
    sign_in(theirs, "dora")
    press(theirs, "Join")
    expect(page.locator("#responders")).to_contain_text("Answered")
    expect(page.locator("#incident .head-marks")).to_contain_text("ana")
    assert viewer.errors == []
