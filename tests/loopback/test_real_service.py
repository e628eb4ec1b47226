"""A real service is killed, and a runbook of its team restarts it: from the alert of a real Prometheus to its end.

Nothing here is simulated but the hour of metrics before, which lets the test end within minutes.
"""

import hashlib
import hmac
import json
import sys
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from pydantic import JsonValue

from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.web.api.incidents.routes import IncidentPage, Timeline

from .. import http_client
from ..http_server import QuietHandler, http_server
from ..running import REPOSITORY, ProcessGroup, free_port, wait_until
from .installation import installation
from .monitoring import Rule, alertmanager, prometheus

pytestmark = [pytest.mark.loopback, pytest.mark.full]

TOKEN = "an-operator-token-of-this-test-only"
SECRET = "a-runbook-secret-of-this-test-only-0123"
SERVICES = {"front": "edge", "orders": "api"}
DOWN = Rule("ServiceDown", "up == 0", "2s", {"severity": "critical"}, {"summary": "{{ $labels.job }} is gone"})
POLICY = 'name = "team"\n[[rules]]\nid = "ask"\nactions = ["restart"]\ndecision = "needs_approval"\n'


class Team:
    """Two services, their customers, and the runbook endpoint that restarts one."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self.folder = folder
        self.ports = {name: free_port() for name in SERVICES}
        self.processes: dict[str, ProcessGroup] = {}
        self.restarts: list[str] = []
        self.done = threading.Event()

    def start(self, name: str) -> None:
        """Start a service's process."""
        after = f"http://127.0.0.1:{self.ports['orders']}/work" if name == "front" else ""
        command = [sys.executable, "-m", "tests.loopback.real_service", str(self.ports[name]), after]
        self.processes[name] = ProcessGroup(command, log=self.folder / f"{name}.log", cwd=REPOSITORY)

    def restart(self, key: str, name: str) -> None:
        """Restart a service, once for each key."""
        if key not in self.restarts:
            self.restarts.append(key)
            self.processes[name].stop()
            self.start(name)

    def visit(self) -> None:
        """Send requests as customers do, until the test is done."""
        while not self.done.wait(0.1):
            try:
                urllib.request.urlopen(f"http://127.0.0.1:{self.ports['front']}/work", timeout=2).close()
            except urllib.error.HTTPError as answer:
                answer.close()
            except OSError:
                continue

    def past(self) -> str:
        """An hour of healthy metrics, as Prometheus would have kept them."""
        now = int(time.time())
        moments = range(now - 3600, now - 10, 15)
        of = {name: f'job="{name}",instance="127.0.0.1:{port}"' for name, port in self.ports.items()}
        lines = ["# TYPE up gauge"]
        lines += [f"up{{{labels}}} 1 {at}" for labels in of.values() for at in moments]
        lines.append("# TYPE spindles_wedged gauge")
        lines += [f"spindles_wedged{{{labels}}} 0 {at}" for labels in of.values() for at in moments]
        lines.append("# TYPE http_requests counter")
        lines += [
            f'http_requests_total{{{labels},status="200"}} {10 * (at - moments[0])} {at}'
            for labels in of.values()
            for at in moments
        ]
        return "\n".join([*lines, "# EOF", ""])


@contextmanager
def team(folder: Path) -> Iterator[Team]:
    """A healthy team's services, visited by customers."""
    running = Team(folder)
    visitors = threading.Thread(target=running.visit)
    try:
        for name in SERVICES:
            running.start(name)
            url = f"http://127.0.0.1:{running.ports[name]}/metrics"
            running.processes[name].wait_until(lambda url=url: http_client.get(url).is_success, 30, name)
        visitors.start()
        yield running
    finally:
        running.done.set()
        if visitors.ident is not None:
            visitors.join()
        for process in running.processes.values():
            process.stop()


@contextmanager
def runbook(running: Team) -> Iterator[str]:
    """The URL of the endpoint that restarts a service, as docs/how-to/actions.md describes it."""

    class Endpoint(QuietHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            key = self.headers["Idempotency-Key"]
            parts = dict(part.split("=", 1) for part in self.headers["Incident-Commander-Signature"].split(","))
            signed = f"{parts['t']}.{self.command}.{key}.".encode() + body
            if parts["v1"] != hmac.new(SECRET.encode(), signed, hashlib.sha256).hexdigest():
                self.send_error(403)
                return
            if self.command == "POST":
                running.restart(key, json.loads(body)["service"])
            answer = json.dumps({"status": "succeeded" if key in running.restarts else "unknown", "detail": ""})
            self.send_response(200)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer.encode())

        do_GET = do_POST

    with http_server(Endpoint) as url:
        yield f"{url}/"


def settings(folder: Path, metrics: str, endpoint: str) -> dict[str, str]:
    """What a team tells its installation, and no more."""
    files = {
        "policy.toml": POLICY,
        # The killed process counts nothing, so the loss shows only in the errors of its caller.
        "costs.csv": "service,item,low,high,currency,source\nfront,revenue,400,600,USD,the team's estimate\n",
        "resources.toml": 'live = ["restart"]\n[[resources]]\nservice = "orders"\ntype = "webhook"\n'
        f'url = "{endpoint}"\nsecret = "ops"\nactions = ["restart"]\n',
        "queries.toml": "".join(f'[services."{name}"]\nkind = "{kind}"\ntier = 1\n' for name, kind in SERVICES.items())
        + '[[calls]]\nexporter = "stated"\ncaller = { label = "from" }\ncallee = { label = "to" }\n'
        'expr = \'label_replace(label_replace(sum(up{$match}), "from", "front", "", ""), "to", "orders", "", "")\'\n',
    }
    for name, text in files.items():
        (folder / name).write_text(text)
    return {
        "IC_PROMETHEUS_URL": metrics,
        "IC_PROMETHEUS_QUERIES": str(folder / "queries.toml"),
        "IC_POLICY_FILE": str(folder / "policy.toml"),
        "IC_COST_FILE": str(folder / "costs.csv"),
        "IC_RESOURCES_FILE": str(folder / "resources.toml"),
        "IC_RUNBOOK_SECRETS": json.dumps({"ops": SECRET}),
        "IC_OPERATOR_TOKEN": TOKEN,
    }


def test_a_killed_service_is_restarted_after_approval_and_the_incident_is_over(tmp_path: Path) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    with ExitStack() as stack:
        running = stack.enter_context(team(tmp_path / "team"))
        notifier = stack.enter_context(alertmanager(tmp_path / "alertmanager", f"{url}/api/alerts/alertmanager"))
        metrics = stack.enter_context(
            prometheus(
                tmp_path / "prometheus",
                jobs={name: f"127.0.0.1:{each}" for name, each in running.ports.items()},
                rules=[DOWN],
                alertmanagers=[notifier.url],
                history=running.past(),
            )
        )
        endpoint = stack.enter_context(runbook(running))
        told = settings(tmp_path / "team", metrics.url, endpoint)
        stack.enter_context(installation(tmp_path / "commander", port=port, **told))
        running.processes["orders"].stop()
        asked = wait_until(lambda: question(url), 240, "a question about a fix")
        assert (asked["action"], asked["target"]) == ("restart", "orders")
        approve(url, asked)
        over = wait_until(lambda: the_incident(url, "resolved"), 400, "the end of the incident")
        happened = timeline(url, over)
        figures = wait_until(lambda: priced(url), 120, "the cost of the incident")
    assert 0 < figures["cost"]["value"] <= figures["cost"]["high"]
    assert figures["cost_avoided"]["value"] is not None
    assert figures["mttr"]["value"] >= figures["mttd"]["value"]
    assert over.services == ("orders",)
    assert len(running.restarts) == 1
    judged = [event.payload for event in happened if event.kind == "check.judged"]
    assert judged
    assert all(check["met"] for check in judged)
    assert [event.kind for event in happened].count("action.received") == 1


def question(url: str) -> dict[str, JsonValue] | None:
    """What waits for an approval."""
    waiting = http_client.get(f"{url}/api/approvals").json()["approvals"]
    return waiting[0] if waiting else None


def priced(url: str) -> dict[str, dict[str, float]] | None:
    """The figures of real incidents, once one is priced."""
    figures = http_client.get(f"{url}/api/results").json()["live"]["figures"]
    return figures if figures["cost"]["value"] is not None else None


def approve(url: str, asked: dict[str, JsonValue]) -> None:
    """Answer as the one on call."""
    answer = http_client.post(
        f"{url}/api/incidents/{asked['incident_id']}/approval",
        json={"plan": asked["plan"], "answer": "approved"},
        headers={"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": "Ada"},
    )
    assert answer.is_success, answer.text


def the_incident(url: str, status: str) -> Incident | None:
    """The only incident there is, once it has a status."""
    page = IncidentPage.model_validate(http_client.get(f"{url}/api/incidents").json())
    assert page.total == 1, [incident.title for incident in page.incidents]
    return page.incidents[0] if page.incidents[0].status == status else None


def timeline(url: str, incident: Incident) -> tuple[Event, ...]:
    """The incident's timeline."""
    return Timeline.model_validate(http_client.get(f"{url}/api/incidents/{incident.id}/timeline").json()).events
