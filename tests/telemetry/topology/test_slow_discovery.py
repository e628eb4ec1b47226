"""What happens while Prometheus does not answer the queries of discovery."""

import asyncio
import threading
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts import intake
from incident_commander.oncall.decisions.updates import PATIENCE
from incident_commander.telemetry.merging import MergedTopology
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.prometheus.services import inventory
from tests.alerts.worlds import Worlds
from tests.http_server import QuietHandler, http_server
from tests.oncall.team import team

FOREVER = 3600.0


@pytest.fixture
async def hanging(monkeypatch):
    """Yield a source whose server never lists its metrics, and an event that is set when it is asked to."""
    asked, released = threading.Event(), threading.Event()

    class Prometheus(QuietHandler):
        def do_GET(self):
            asked.set()
            released.wait()

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"status": "success", "data": {"resultType": "vector", "result": []}}')

    monkeypatch.setattr(inventory, "SURVEY_SECONDS", FOREVER)
    with http_server(Prometheus) as url:
        source = PrometheusSource(PrometheusAt(url), seconds=FOREVER)
        try:
            yield source, asked
        finally:
            await source.close()
            released.set()


async def test_an_alert_is_accepted_and_paged_while_a_survey_hangs(tmp_path, hanging, monkeypatch):
    source, asked = hanging
    # No time limit ends a wait for the survey, so the page can only be sent if nothing waits for it.
    monkeypatch.setattr(inventory, "WAIT_SECONDS", FOREVER)
    monkeypatch.setattr(intake, "TOPOLOGY_WAIT_SECONDS", FOREVER)
    async with team(tmp_path, 'routes = [{ notify = "ana" }]') as shop, asyncio.timeout(120):
        shop.intake = intake.Intake(shop.database, Worlds(shop.clock, topology=MergedTopology([source])), AsyncMock())
        shop.investigates = False
        await shop.post("Errors")
        assert await asyncio.to_thread(asked.wait, 60), "the alert starts a survey"
        await shop.post("Latency")
        assert await shop.wait(PATIENCE["critical"].total_seconds()) == ["ana: CRITICAL"]


async def test_the_reads_of_an_investigation_share_one_wait_for_a_survey(hanging, monkeypatch):
    source, _ = hanging
    monkeypatch.setattr(inventory, "WAIT_SECONDS", 0.2)
    async with asyncio.timeout(60):  # too short for every read to wait
        for _ in range(1000):
            assert (await source.service_names()).services == ()
