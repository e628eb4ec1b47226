"""HAProxy, with packaging/haproxy.cfg, sends alerts to one worker and spreads the other requests."""

import contextlib
import os
import re
import tomllib
from dataclasses import dataclass

import httpx
import pytest

from incident_commander.core.settings import PACKAGE

from ..http_server import QuietHandler, http_server
from ..loopback.secure_doors import write_certificate
from ..running import REPOSITORY, ProcessGroup, free_port, require_program, wait_until

pytestmark = pytest.mark.usefixtures("external_programs")


@dataclass
class MockWorker:
    """Answers every request with its name."""

    name: str
    running: contextlib.ExitStack
    is_ready: bool = True

    def start(self) -> str:
        worker = self

        class Handler(QuietHandler):
            def do_GET(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"] or 0))
                self.send_response(200 if worker.is_ready or self.path != "/health/ready" else 503)
                self.send_header("Content-Length", str(len(worker.name)))
                self.end_headers()
                self.wfile.write(worker.name.encode())

            do_POST = do_GET

        return self.running.enter_context(http_server(Handler)).removeprefix("http://")


@pytest.fixture
def first():
    with contextlib.ExitStack() as running:
        yield MockWorker("one", running)


@pytest.fixture
def client(first, tmp_path):
    haproxy, port = require_program("haproxy"), free_port()
    (tmp_path / "both.pem").write_bytes(b"".join(part.read_bytes() for part in write_certificate(tmp_path)))
    with contextlib.ExitStack() as stack:
        variables = {
            "LISTEN_ADDRESS": "127.0.0.1",
            "HTTP_PORT": str(free_port()),
            "HTTPS_PORT": str(port),
            "CERTIFICATE": "both.pem",
            "WORKER_1": first.start(),
            "WORKER_2": MockWorker("two", stack).start(),
        }
        command = [haproxy, "-f", str(REPOSITORY / "packaging/haproxy.cfg")]
        proxy = stack.enter_context(
            ProcessGroup(command, log=tmp_path / "log", cwd=tmp_path, env=os.environ | variables)
        )
        client = stack.enter_context(httpx.Client(base_url=f"https://127.0.0.1:{port}", verify=False, timeout=60))
        proxy.wait_until(lambda: client.get("/ops").is_success, 60, "HAProxy")
        yield client


def find_receivers(client: httpx.Client, path: str = "/api/alerts/alertmanager") -> set[str]:
    return {client.post(path, json={}).raise_for_status().text for _ in range(4)}


def test_every_alert_endpoint_goes_to_the_first_worker_and_pages_go_to_both(client):
    rules = tomllib.loads((PACKAGE / "core/access/rights.toml").read_text())["rule"]
    routes = [route for rule in rules if rule["needs"] == "sender" for route in rule["routes"]]
    paths = {re.sub(r"\{\w+\}", "x", route.split()[1]) for route in routes}
    for path in (*paths, "/api/v2/alerts", "/integrations/v1/webhook/token/", "/incidents/api/alerts/generic"):
        assert find_receivers(client, path) == {"one"}, path
    for path in ("/ops", "/api/incidents/x/alerts/x/move"):
        assert find_receivers(client, path) == {"one", "two"}, path


def test_no_alert_is_refused_when_the_first_worker_dies(client, first):
    first.running.close()
    assert find_receivers(client) == {"two"}


def test_alerts_go_to_the_backup_until_the_first_worker_is_ready_again(client, first):
    first.is_ready = False
    wait_until(lambda: find_receivers(client) == {"two"}, 60, "the backup to take over")
    first.is_ready = True
    wait_until(lambda: find_receivers(client) == {"one"}, 60, "the first worker to return")
