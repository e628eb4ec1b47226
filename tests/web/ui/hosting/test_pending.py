"""The server accepts alerts and sends notifications while its pages are being built, and after the build has failed."""

import contextlib
import json
import os

import pytest
from starlette.staticfiles import StaticFiles
from starlette.testclient import TestClient

from incident_commander.web.ui.hosting.build import BASE_PLACEHOLDER, locate_pages_folder
from incident_commander.web.ui.hosting.cache import hold_file_lock
from incident_commander.web.ui.hosting.pending import PendingPages
from tests import http_client
from tests.forked import ForkedGroup
from tests.http_server import QuietHandler, http_server
from tests.running import TRUSTED_NETWORK, free_port, wait_until


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_alerts_are_paged_during_the_build_and_after_it_fails(tmp_path):
    received = []

    class Channel(QuietHandler):
        def do_POST(self):
            received.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(200)
            self.end_headers()

    def assert_paged(name):
        labels = {"alertname": name, "service": name, "severity": "critical"}
        http_client.post(f"{url}/api/v2/alerts", json=[{"labels": labels}]).raise_for_status()
        server.wait_until(lambda: any(name in each for each in received), 120, "the notification")

    cache, port = tmp_path / "cache", free_port()
    url = f"http://127.0.0.1:{port}"
    env = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))}
    env |= {"IC_HOST": "127.0.0.1", "IC_PORT": str(port), "IC_CACHE_DIR": str(cache), "IC_DATA_DIR": str(tmp_path)}
    env |= TRUSTED_NETWORK
    with http_server(Channel) as channel, contextlib.ExitStack() as stack:
        env["IC_NOTIFY_URLS"] = json.dumps([channel.replace("http", "json")])
        with hold_file_lock(cache / "tools/build.lock"):  # the build waits for this lock
            (cache / "tools/project").write_text("A file in place of this folder makes the build fail.")
            server = stack.enter_context(
                ForkedGroup(["incident_commander.server.cli.server"], log=tmp_path / "log", env=env)
            )
            server.wait_until(lambda: http_client.get(f"{url}/health/ready").is_success, 120, "the server")
            assert_paged("checkout")
            notice = http_client.get(f"{url}/ops")
            assert notice.status_code == 503
            assert 'http-equiv="refresh"' in notice.text
        server.wait_until(lambda: http_client.get(f"{url}/ops").status_code == 500, 120, "the build to fail")
        server.wait_until(lambda: "tools/project" in server.log.read_text(), 120, "the cause in the log")
        assert_paged("billing")


def test_the_pages_replace_the_notice_when_they_are_built(tmp_path):
    with hold_file_lock(tmp_path / "tools/build.lock"):
        browser = TestClient(PendingPages(tmp_path).serve_with(lambda folder: StaticFiles(directory=folder, html=True)))
        assert browser.get("/").status_code == 503
        client = locate_pages_folder(tmp_path, os.environ) / f"build/client{BASE_PLACEHOLDER}"
        client.mkdir(parents=True)
        (client / "index.html").write_text("The dashboard")
    wait_until(lambda: browser.get("/").status_code != 503, 60, "the pages")
    assert browser.get("/").text == "The dashboard"
