"""A server that is killed while it sends a page skips nobody."""

import os
import queue
import threading

import pytest

from .. import http_client
from ..forked import ForkedGroup
from ..http_server import QuietHandler, http_server
from ..running import REPOSITORY, TRUSTED_NETWORK, free_port

pytestmark = pytest.mark.usefixtures("processes")

PEOPLE = ("ana", "ben", "cy")


def test_a_kill_during_each_step_of_an_escalation_skips_nobody(tmp_path):
    """Each person's first page hangs until the kill. Later ones are refused, which brings the next step forward."""
    hanging, answered, released = queue.Queue(), [], threading.Event()

    class Receiver(QuietHandler):
        def do_POST(self):
            person = self.path.strip("/")
            self.rfile.read(int(self.headers["Content-Length"]))
            if person not in seen:
                seen.add(person)
                hanging.put(person)
                released.wait()
                return
            answered.append(person)
            self.send_response(200 if person == "cy" else 500)
            self.end_headers()

    seen, port = set(), free_port()
    env = {"PATH": os.environ["PATH"], "PYTHONPATH": str(REPOSITORY), "IC_NOTIFY_FILE": "notify.toml"}
    env |= TRUSTED_NETWORK
    worker = ["incident_commander", "worker", "--port", port]
    alert = {"name": "Errors", "service": "checkout", "severity": "critical"}
    with http_server(Receiver) as url:
        people = "".join(f'people.{name}.notify = "{url.replace("http", "json")}/{name}?rto=600"\n' for name in PEOPLE)
        (tmp_path / "notify.toml").write_text(people + 'routes = [{ notify = "ana", then = ["ben", "cy"] }]')
        try:
            for person in PEOPLE:
                with ForkedGroup(worker, log=tmp_path / "log", env=env, cwd=tmp_path) as server:
                    if person == "ana":
                        server.wait_until(
                            lambda: http_client.get(f"http://127.0.0.1:{port}/health/ready").is_success, 120, "a start"
                        )
                        http_client.post(
                            f"http://127.0.0.1:{port}/api/alerts/generic", json=alert, timeout=120
                        ).raise_for_status()
                    assert hanging.get(timeout=120) == person
                    server.kill()
            with ForkedGroup(worker, log=tmp_path / "log", env=env, cwd=tmp_path) as server:
                server.wait_until(lambda: "cy" in answered, 120, "the last page")
        finally:
            released.set()
    assert tuple(dict.fromkeys(answered)) == PEOPLE
