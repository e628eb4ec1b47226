"""A running server pages through Twilio, and accepts the answer under its public URL after it was killed."""

import os

import pytest

from tests import http_client
from tests.forked import ForkedGroup
from tests.mock_twilio import PUBLIC_URL, deliver, mock_twilio, reply
from tests.running import REPOSITORY, TRUSTED_NETWORK, free_port

from .conftest import ANA, BEN, PEOPLE, ROUTES

pytestmark = pytest.mark.usefixtures("processes")


def test_a_report_a_key_press_and_a_reply_work_behind_a_proxy_and_across_a_kill(tmp_path):
    port, public_url = free_port(), f"{PUBLIC_URL}:8443/incidents"
    address, worker = f"http://127.0.0.1:{port}", ["incident_commander", "worker", "--port", port]
    (tmp_path / "notify.toml").write_text(PEOPLE + ROUTES)
    env = {"PATH": os.environ["PATH"], "PYTHONPATH": str(REPOSITORY), "IC_NOTIFY_FILE": "notify.toml"}
    env |= TRUSTED_NETWORK

    def page(number, *, is_call=False):
        def find():
            return [
                each
                for each in twilio.sent
                if (each.to, each.is_call) == (number, is_call) and "StatusCallback" in each.fields
            ]

        server.wait_until(find, 120, f"a page to {number}")
        return find()[-1]

    def wait_for_start():
        server.wait_until(lambda: http_client.get(f"{address}/health/ready").is_success, 120, "a start")

    with mock_twilio(tmp_path) as twilio:
        env |= {**twilio.environment, "IC_PUBLIC_URL": public_url}
        with ForkedGroup(worker, log=tmp_path / "log", env=env, cwd=tmp_path) as server:
            wait_for_start()
            alert = {"name": "Errors", "service": "checkout", "severity": "critical"}
            http_client.post(f"{address}/api/alerts/generic", json=alert).raise_for_status()
            deliver(page(ANA).report("undelivered"), address)
            assert "escalated the incident to ben" in deliver(page(ANA, is_call=True).press("3"), address)
            code = page(BEN).code
            server.kill()
        with ForkedGroup(worker, log=tmp_path / "log", env=env, cwd=tmp_path) as server:
            wait_for_start()
            assert "You have acknowledged" in deliver(reply(BEN, code, public_url), address)
