"""/demo and /transparency show their first screen before their websocket connects."""

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.e2e

HOLD_SOCKET = """
    window.WebSocket = class extends WebSocket {
        set onmessage(hear) { super.onmessage = (told) => answered.then(() => hear.call(this, told)); }
    };
    const answered = new Promise((resolve) => (window.releaseSocket = resolve));
"""
PARTS = {"/demo": ("#saved", "#running-human", "#play"), "/transparency": ("h1", "#picture", "#contributions")}


def open_without_socket(viewer, path):
    page = viewer.open("/health/live", hydrated=False)
    page.add_init_script(HOLD_SOCKET)
    page.goto(page.url.replace("/health/live", path))
    return page


@pytest.mark.parametrize("path", PARTS)
def test_the_first_screen_needs_no_socket_and_stays_the_same_when_it_connects(viewer, server, path):
    page = open_without_socket(viewer, path)
    expect(page.locator("[data-waiting]")).to_be_attached()
    page.evaluate("document.fonts.ready")
    parts = [page.locator(part) for part in PARTS[path]]
    for part in parts:
        expect(part).to_be_in_viewport()
    before = [(part.inner_text(), part.bounding_box()) for part in parts]
    assert before[0][0] in server.get(path).text
    element = parts[0].element_handle()
    page.evaluate("releaseSocket()")
    expect(page.locator("[data-waiting]")).not_to_be_attached()
    assert [(part.inner_text(), part.bounding_box()) for part in parts] == before
    assert element.evaluate("element => element.isConnected")
    assert viewer.errors == []


def test_another_recording_never_shows_the_first_ones_content(viewer):
    demo = open_without_socket(viewer, "/demo?scenario=memory_leak&case=3")
    expect(demo.locator("#demo-loading")).to_be_visible()
    expect(demo.locator("#saved")).not_to_be_attached()
    page = open_without_socket(viewer, "/transparency")
    expect(page.locator("[data-waiting]")).to_be_attached()
    page.locator("#scenarios").get_by_text("Memory leak").click()
    expect(page.locator("#picture")).not_to_be_attached()
    page.evaluate("releaseSocket()")
    expect(page.locator("#scenarios [aria-current=true]")).to_have_text("Memory leak")
    assert viewer.errors == []
