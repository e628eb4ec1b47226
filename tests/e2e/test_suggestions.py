"""From a scripted model's investigation on the dashboard to a person's order, with Prometheus and a runbook."""

import json
import threading
import time
from dataclasses import dataclass, field

import pytest
from playwright.sync_api import expect

from incident_commander.llm.chat import ANSWER, ToolUse
from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.http_server import QuietHandler, http_server
from tests.llm.model_server import model_server
from tests.llm.scripted import Sent, answer
from tests.loopback.monitoring import prometheus
from tests.running import wait_until
from tests.web.api.served import webhook

pytestmark = [pytest.mark.e2e, pytest.mark.loopback, pytest.mark.full]

HOSTILE = "<img src=x onerror=document.title=name> [a link](javascript:alert) **bold** " + "wide" * 30
STEPS = ["Compared the metrics of orders", "Made a claim that was rejected"]
POLICY = 'name = "team"\n[[rules]]\nid = "ask"\nactions = ["restart"]\ndecision = "needs_approval"\n'


@dataclass
class Model:
    """Calls a tool, invents a quotation, waits for `may_answer`, cites a real line, and chooses no fix."""

    may_answer: threading.Event = field(default_factory=threading.Event)
    turns: int = 0

    def __call__(self, sent: Sent) -> ToolUse:
        if sent.lines("possible actions"):
            return ToolUse(name=ANSWER, input={"reason": "A restart may only hide the problem.", "action": "none"})
        self.turns += 1
        if self.turns == 1:
            return ToolUse(name="list_metrics", input={"component": "orders"})
        if self.turns == 2:
            return answer("cause", f"FATAL {HOSTILE}", component="orders")
        self.may_answer.wait(120)
        return answer("cause", sent.lines("changed metrics")[0], explanation=HOSTILE, check_next="Read its log.")


def history() -> str:
    """An hour of requests to orders, of which a third have failed for the last five minutes.

    Its connection pool has been full all along. That is no cause for the agents, but is evidence for a restart.
    """
    now = int(time.time())
    lines = ["# TYPE http_requests counter"]
    for status, counted in (("200", lambda at: 10 * (at - now + 3600)), ("500", lambda at: 5 * max(0, at - now + 300))):
        labels = f'job="orders",instance="127.0.0.1:1",status="{status}"'
        lines += [f"http_requests_total{{{labels}}} {counted(at)} {at}" for at in range(now - 3600, now, 15)]
    for gauge in ("hikaricp_connections_active", "hikaricp_connections_max"):
        lines.append(f"# TYPE {gauge} gauge")
        lines += [f'{gauge}{{job="orders",instance="127.0.0.1:1"}} 10 {at}' for at in range(now - 3600, now, 15)]
    return "\n".join([*lines, "# EOF", ""])


@pytest.fixture
def installation(tmp_path):
    """A server of its own, its model, and the bodies that its runbook endpoint has received."""
    model, received, server = Model(), [], Server(tmp_path)

    class Runbook(QuietHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            received.extend([json.loads(body)] if self.command == "POST" else [])
            done = json.dumps({"status": "succeeded" if received else "unknown", "detail": ""}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(done)))
            self.end_headers()
            self.wfile.write(done)

        do_GET = do_POST

    with (
        prometheus(tmp_path / "prometheus", history=history()) as metrics,
        http_server(Runbook) as runbook,
        model_server(model) as served,
    ):
        (tmp_path / "policy.toml").write_text(POLICY)
        (tmp_path / "resources.toml").write_text(
            'live = ["restart"]\n[[resources]]\nservice = "orders"\ntype = "webhook"\n'
            f'url = "{runbook}/"\nsecret = "ops"\nactions = ["restart"]\n'
        )
        try:
            server.start(
                IC_PROMETHEUS_URL=metrics.url,
                IC_POLICY_FILE=str(tmp_path / "policy.toml"),
                IC_RESOURCES_FILE=str(tmp_path / "resources.toml"),
                IC_RUNBOOK_SECRETS=json.dumps({"ops": "a-runbook-secret-of-this-test-only-0123"}),
                **served.variables,
            )
            yield server, model, received
        finally:
            model.may_answer.set()
            server.stop()


def test_a_suggestion_is_followed_live_and_its_action_runs_as_a_persons_order(installation, browser, axe, request):
    server, model, received = installation
    viewer = Viewer(browser, server.url)
    request.addfinalizer(viewer.close)
    page = viewer.open("/ops")
    alert = webhook({"alertname": "HighErrorRate", "service": "orders", "severity": "critical"})
    incident = server.post("/api/alerts/alertmanager", alert).json()["outcomes"][0]["incident_id"]

    card = page.locator(".agent-cards [data-agent=diagnosis]")
    expect(card.locator(".agent-steps li")).to_contain_text(STEPS[-1:])
    expect(card).to_contain_text("The model is investigating.")
    page.goto(f"{server.url}/ops/incidents/{incident}?tab=now")
    expect(page.locator("#fix .model-steps li")).to_contain_text(STEPS)
    page.get_by_role("link", name="Investigate", exact=True).first.click()
    work = page.locator("#model-at-work")
    expect(work.get_by_role("log").locator("li")).to_contain_text(STEPS)
    expect(page.locator("#board")).to_contain_text("http_requests_total")  # the summary has arrived
    place = work.bounding_box()
    model.may_answer.set()
    expect(work.locator(".model-status")).to_contain_text("The model suggests a problem in orders")
    assert work.bounding_box() == place

    sign_in(page, remember=True)
    work.get_by_text("Show all steps and the cited lines").click()
    work.get_by_role("link", name="Open in Investigate").click()
    item = page.locator(".item[aria-current=true]")
    expect(item.locator(".opened-citation")).to_be_in_viewport()
    expect(item.get_by_role("img", name="Plot.")).to_be_in_viewport()
    item.get_by_role("button", name="Pin to the timeline").click()
    expect(item.get_by_role("button", name="Unpin")).to_be_focused()
    assert axe(page) == []
    page.get_by_role("link", name="Timeline", exact=True).click()
    pin = page.locator(".timeline [data-kind=pin]")
    expect(pin).to_contain_text("Pinned by Ada Lovelace")
    pin.get_by_role("link", name="Metric in orders").click()
    item.get_by_role("button", name="Unpin").click()
    expect(item.get_by_role("button", name="Pin to the timeline")).to_be_visible()

    page.goto(f"{server.url}/transparency")
    page.locator("#recordings summary").click()
    page.locator(f"[data-incident='{incident}']").get_by_role("link", name="Investigation by the model").click()
    trace = page.locator("#model-trace")
    expect(trace.locator("[data-step=rejected]")).to_contain_text("This is not in the data that was read")
    expect(trace).to_contain_text("unpriced")
    trace.get_by_text("Show the steps").click()
    trace.get_by_text("Show the data that was sent").first.click()
    expect(trace.get_by_text("refer to the estimated onset")).to_be_visible()
    assert axe(page) == []

    page.get_by_role("link", name="Overview", exact=True).click()
    expect(page.locator("#cause")).to_contain_text("Found by the model.")
    page.goto(f"{server.url}/ops/incidents/{incident}?tab=model")
    suggested = page.locator("#model-trace")
    expect(suggested).to_contain_text(HOSTILE)
    expect(suggested.locator("img, .suggested-causes a:not([href*='tab=investigate&cite='])")).to_have_count(0)
    expect(suggested.locator(".cited").first).to_contain_text("From the changed metrics")
    assert axe(page) == []
    page.set_viewport_size({"width": 390, "height": 900})
    assert page.evaluate("document.documentElement.scrollWidth") <= 390

    stop = {"on": True, "reason": "a drill"}
    server.act("PUT", "/api/kill-switch", stop).raise_for_status()
    dialog = press(page, "Restart orders")
    expect(dialog.get_by_label("Reason")).to_have_value("The model suggested an unknown fault in orders.")
    press(page, "Review fix")
    expect(dialog.get_by_role("alert")).to_contain_text("kill switch")
    assert received == []
    server.act("PUT", "/api/kill-switch", stop | {"on": False}).raise_for_status()
    press(page, "Review fix")
    page.get_by_label("I have read what this fix will do").check()
    press(page, "Run fix")
    expect(dialog).to_have_count(0)
    expect(suggested.get_by_role("button", name="Restart orders")).to_have_count(0)
    assert [each["service"] for each in wait_until(lambda: received, 120, "the restart")] == ["orders"]
    events = server.get(f"/api/incidents/{incident}/timeline").json()["events"]
    assert [each["actor"] for each in events if each["kind"] == "order.given"] == ["Ada Lovelace"]
    assert not [each for each in events if each["kind"] == "approval.answered"]
    assert viewer.errors == []


def test_a_low_incident_offers_the_models_investigation(installation, browser, request):
    server, model, _ = installation
    viewer = Viewer(browser, server.url)
    request.addfinalizer(viewer.close)
    alert = webhook({"alertname": "HighErrorRate", "service": "orders", "severity": "info"})
    incident = server.post("/api/alerts/alertmanager", alert).json()["outcomes"][0]["incident_id"]
    page = viewer.open("/ops")
    sign_in(page)
    page.goto(f"{server.url}/ops/incidents/{incident}?tab=now")
    offer = page.locator("#model-offer")
    expect(offer).to_contain_text("only on request")
    assert model.turns == 0

    offer.get_by_role("button", name="Investigate with the model").click()
    expect(offer).to_be_hidden()
    wait_until(lambda: model.turns, 120, "a question to the model")
