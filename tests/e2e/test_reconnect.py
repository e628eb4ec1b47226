"""A server that dies and comes back: an open page says so, and goes on by itself."""

import socket
from uuid import uuid4

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.test_pages import alert_body

pytestmark = pytest.mark.e2e


def test_a_page_says_that_its_server_is_gone_and_goes_on_when_it_is_back(viewer: Viewer, server: Server) -> None:
    before, after = f"Before{uuid4()}", f"After{uuid4()}"
    page = viewer.open("/ops")
    server.post("/api/alerts/alertmanager", alert_body(before, "crash-service"))
    expect(page.locator("#incidents li").filter(has_text=before).first).to_be_visible()
    server.kill()
    connection = page.locator("#connection")
    expect(connection).to_have_attribute("data-state", "error")
    expect(connection).to_contain_text("what is shown may be old")
    expect(page.locator("#latency")).to_have_count(0)
    expect(page.locator("#incidents li").filter(has_text=before).first).to_be_visible()
    server.start()
    expect(connection).to_have_attribute("data-state", "live")
    expect(page.locator("#incidents li").filter(has_text=before).first).to_be_visible()
    server.post("/api/alerts/alertmanager", alert_body(after, "another-service"))
    expect(page.locator("#incidents li").filter(has_text=after).first).to_be_visible()


def test_the_server_can_be_started_again_after_only_its_launcher_was_killed(server: Server) -> None:
    server.stop()
    server.start_with_launcher()
    server.kill_launcher()
    server.start()
    assert server.get("/health").status_code == 200


def test_ctrl_c_ends_every_process_although_a_client_never_finishes_its_request(server: Server) -> None:
    with socket.create_connection(("127.0.0.1", server.port), 120) as client:
        headers = "Host: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: 100\r\nExpect: 100-continue"
        client.sendall(f"POST /api/alerts/alertmanager HTTP/1.1\r\n{headers}\r\n\r\n".encode())
        assert client.recv(100).startswith(b"HTTP/1.1 100 Continue")
        server.interrupt()
        server.wait_until_ended()
    server.start()
    assert server.get("/health").status_code == 200
