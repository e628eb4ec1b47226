"""A real process leaks file descriptors: from the scan of a real Prometheus to a verified restart, with no alert."""

import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from incident_commander.core.incident import Incident

from .. import http_client
from ..running import REPOSITORY, ProcessGroup, free_port, wait_until
from .installation import installation
from .monitoring import prometheus
from .test_real_service import TOKEN, Team, approve, question, runbook, settings, timeline

pytestmark = [pytest.mark.loopback, pytest.mark.full]

OPERATOR = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": "Grace"}


class Replicas(Team):
    """Two instances of orders. The first one leaks until it is restarted."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.ports = {"orders": free_port(), "spare": free_port()}

    def start(self, name: str) -> None:
        mode = "leak" if name == "orders" and not self.restarts else "healthy"
        command = [sys.executable, "-m", "tests.loopback.leaking_service", str(self.ports[name]), mode]
        self.processes[name] = ProcessGroup(command, log=self.folder / f"{name}.log", cwd=REPOSITORY)


def ended(url: str, fix: Incident) -> dict | None:
    events = timeline(url, fix)
    changes = [each.payload for each in events if each.kind == "incident.status_changed"]
    return changes[-1] if changes and changes[-1]["to"] not in ("open", "awaiting_approval") else None


def test_a_leak_is_found_by_the_scan_and_fixed_after_approval_without_an_alert(tmp_path: Path) -> None:
    running = Replicas(tmp_path / "team")
    job = {"job_name": "orders", "static_configs": [{"targets": [f"127.0.0.1:{at}" for at in running.ports.values()]}]}
    with ExitStack() as stack:
        stack.callback(lambda: [each.stop() for each in running.processes.values()])
        for name in running.ports:
            running.start(name)
        metrics = stack.enter_context(prometheus(tmp_path / "prometheus", scrape_configs=[job]))
        told = settings(tmp_path / "team", metrics.url, stack.enter_context(runbook(running)))
        url = stack.enter_context(installation(tmp_path / "commander", **told, IC_RISK_SCAN_MINUTES="0.25"))

        def leaks() -> list[dict]:
            return [
                each for each in http_client.get(f"{url}/api/risks").json()["risks"] if each["kind"] == "descriptors"
            ]

        (risk,) = wait_until(leaks, 150, "the risk")
        started = [http_client.post(f"{url}/api/risks/{risk['id']}/fix", headers=OPERATOR) for _ in range(2)]
        fix, again = (Incident.model_validate(each.raise_for_status().json()) for each in started)
        asked = wait_until(lambda: question(url) or ended(url, fix), 60, "the approval request")
        assert (asked.get("action"), asked.get("target"), again.id) == ("restart", "orders", fix.id), asked
        assert running.restarts == []
        approve(url, asked)
        end = wait_until(lambda: ended(url, fix), 400, "the end of the verification")
        happened, incidents = timeline(url, fix), http_client.get(f"{url}/api/incidents").json()["incidents"]
    assert (end["to"], len(running.restarts), incidents) == ("resolved", 1, []), end
    judged = [event.payload for event in happened if event.kind == "check.judged"]
    assert [(each["check"].get("risk"), each["met"]) for each in judged] == [("forecast", True), (None, True)]
    assert not [event for event in happened if event.kind.startswith(("alert.", "update.", "postmortem."))]
