"""The browser tests notice each kind of error that nothing handles."""

import pytest
from playwright.sync_api import expect

from tests.e2e.test_pages import alert_body
from tests.running import wait_until

pytestmark = pytest.mark.e2e

KEEP_SOCKET = """() => {
    const send = WebSocket.prototype.send;
    WebSocket.prototype.send = function (data) {
        if (String(data).includes('["event"')) window.sent = { socket: this, data };
        send.call(this, data);
    };
}"""
REPEAT_WITH_WRONG_ARGUMENT = """() => {
    const start = sent.data.indexOf("[");
    const [kind, event] = JSON.parse(sent.data.slice(start));
    sent.socket.send(sent.data.slice(0, start) + JSON.stringify([kind, { ...event, payload: { misspelt: 1 } }]));
}"""


def test_errors_of_scripts_event_handlers_and_rendering_are_noticed(server, viewer, uncaught):
    def notices(text):
        wait_until(lambda: page.title() is not None and text in "".join(uncaught.take()), 45, text)

    page = viewer.open("/ops/system")
    page.evaluate(KEEP_SOCKET)
    page.get_by_role("link", name="Operations").first.click()
    expect(page.locator("#incidents")).to_be_visible()
    page.wait_for_function("window.sent")
    page.evaluate(REPEAT_WITH_WRONG_ARGUMENT)
    notices("[Reflex Backend Exception]")

    page.evaluate("() => { setTimeout(() => { throw new Error('in a timer'); }); }")
    notices("in a timer")
    page.evaluate("() => { Promise.reject(new Error('in a promise')); }")
    notices("in a promise")

    page.evaluate("() => { Array.prototype.flatMap = () => { throw new Error('in the list'); }; }")
    server.post("/api/alerts/alertmanager", alert_body("Redraw", "list")).raise_for_status()
    notices("in the list")
    assert "An error occurred while rendering this page" in page.evaluate("document.body.innerText")
    page.close()
    uncaught.take()  # Reflex reports each of them a second time.
