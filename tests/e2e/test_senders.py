"""An admin chooses who may send alerts in Setup, whose timers wait for the server's answers."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import sign_in
from tests.e2e.test_setup import open_step
from tests.loopback.receiver import receiving
from tests.running import wait_until

pytestmark = pytest.mark.e2e

ALERTS = [{"labels": {"alertname": "Slow", "service": "till", "severity": "info"}}]


@pytest.fixture
def installation(browser, tmp_path):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    with receiving() as receiver:
        try:
            server.start(IC_ALERT_ACCESS="", IC_NOTIFY_URLS=f'["{receiver.url.replace("http", "json")}/pages"]')
            yield server, viewer, receiver
        finally:
            viewer.close()
            server.stop()


def test_requiring_the_secret_lists_the_senders_and_reports_a_refused_one(installation, axe):
    server, viewer, receiver = installation
    page = viewer.open("/ops/setup")
    sign_in(page)
    snippet, part = page.get_by_role("region", name="Configuration for alertmanager.yml"), page.locator("#senders")
    expect(snippet).to_contain_text(re.compile(r"credentials: [0-9a-f]{48}"))
    secret = snippet.inner_text().split()[-1]
    assert server.post("/api/v2/alerts", ALERTS).status_code == 401
    open_step(page, "senders")
    part.get_by_text("Accept alerts without a secret").click()
    part.get_by_role("button", name="Let anybody start alerts").click()
    expect(part).to_contain_text("Only known senders can end one.")
    assert server.post("/api/v2/alerts", ALERTS).status_code == 200
    expect(part).to_contain_text("Not known, so it can only start alerts")
    assert axe(page) == []
    part.get_by_role("button", name="Mark as known").click()
    expect(part).to_contain_text("Known, but has no valid secret")
    part.get_by_role("button", name="Require a secret").click()
    expect(part).to_contain_text("Senders need a secret.")

    assert server.post("/api/v2/alerts", ALERTS).status_code == 401
    wait_until(lambda: "CRITICAL: Alerts are being refused" in str(receiver.posted("/pages")), 60, "the notice")
    expect(page.locator("#alerts")).to_contain_text("used to be accepted and are now refused")
    assert server.post(f"/api/v2/alerts?token={secret}", ALERTS).status_code == 200
    expect(part).to_contain_text("Has valid credentials")

    frames = []
    page.context.clear_cookies()
    page.on("websocket", lambda socket: socket.on("framereceived", lambda frame: frames.append(str(frame))))
    page.reload()
    expect(page.locator("#alerts")).to_contain_text("with the secret that admins see here")
    assert frames
    assert secret not in "".join(frames) + page.content()
    assert viewer.errors == []


def test_a_timer_polls_again_only_after_an_answer(viewer):
    page, sent, is_answering = viewer.open("/ops/setup"), [], True

    def relay(socket):
        upstream = socket.connect_to_server()

        def forward(frame):
            sent.append(frame)
            if is_answering or "event" not in frame:
                upstream.send(frame)

        socket.on_message(forward)

    def count(event):
        page.evaluate("0")  # Playwright delivers frames only during a call.
        return sum(event in frame for frame in sent)

    page.route_web_socket(re.compile("_event"), relay)
    page.reload()
    wait_until(lambda: count("setup_state.look") >= 2, 60, "two polls")
    is_answering = False
    sent.clear()
    expect(page.locator("#connection")).to_have_attribute("data-state", "stale", timeout=60_000)
    assert count("setup_state.look") <= 1
    is_answering = True
    wait_until(lambda: count("setup_state.look") >= 2, 60, "a poll after the lost one")
    expect(page.locator("#connection")).to_have_attribute("data-state", "live")
