"""An admin follows Setup, including its advice for production, and then has a bad night on a phone of 390 px.

The host, Prometheus, Alertmanager and the HTTPS proxy are real. Twilio and the push service are stand-ins. Ben is on
call and answers no call, so every page must find Ada, who is his backup.
"""

import json
import re
from contextlib import ExitStack
from pathlib import Path

import pytest
from playwright.sync_api import expect

from incident_commander.core.settings import Settings
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder
from tests import http_client
from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.e2e.test_first_fix import Admin, allow_restart_and_drill
from tests.e2e.test_on_call import do
from tests.e2e.test_setup import open_step
from tests.e2e.two_services import FATAL, Services
from tests.hosts.private_host import require_programs
from tests.hosts.reaching_out import forwarded_port, run_at_terminal
from tests.hosts.systemd_host import systemd_host
from tests.loopback.monitoring import alertmanager
from tests.loopback.secure_doors import write_certificate
from tests.mock_twilio import PUBLIC_URL, deliver, mock_twilio, twilio_url
from tests.oncall.push_service import push_service
from tests.running import REPOSITORY, ProcessGroup, free_port, require_program, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.usefixtures("external_programs")]

PASSWORD = "four unrelated words here"
BEN = "+14155550123"
PATIENCE_SECONDS = 240
PATIENCE_MS = PATIENCE_SECONDS * 1000
GOOD, BAD = ("releases/1", 200), ("releases/2", 500)
STORM = ("billing", "mailer", "ledger", "reports")


class Night:
    """The installation, and everything around it. Whatever is added to `stack` ends with the test."""

    def __init__(self, stack: ExitStack, folder: Path, browser, axe) -> None:
        self.stack, self.folder = stack, folder
        self.services = Services(stack.enter_context(systemd_host()))
        self.twilio = stack.enter_context(mock_twilio(folder))
        self.push = stack.enter_context(push_service())
        self.server = Server(folder, "tests.e2e.impatient_server")
        self.settings = {
            "IC_PUSH_SERVICES": json.dumps([self.push.url]),
            "IC_ALERT_ACCESS": "",
            **self.twilio.environment,
        }
        stack.callback(self.server.stop)
        self.server.start(**self.settings)
        viewer = Viewer(browser, self.server.url)
        stack.callback(viewer.close)
        self.admin = Admin(self.server, viewer, self.push, axe)
        self.laptop, self.phone = self.admin.laptop, self.admin.phone
        self.proxy_port = free_port()
        self.public_url = f"{PUBLIC_URL}:{self.proxy_port}"
        self.missed_calls = []
        self.alertmanager = self.prometheus = None

    def read(self, path: str) -> dict:
        return self.server.act("GET", path, None).raise_for_status().json()

    def find_incident(self, service: str) -> dict:
        (incident,) = [found for found in self.read("/api/incidents")["incidents"] if service in found["services"]]
        return incident

    def count_events(self, service: str, kind: str) -> int:
        events = self.read(f"/api/incidents/{self.find_incident(service)['id']}/timeline")["events"]
        return sum(event["kind"] == kind for event in events)

    def open_incident(self, service: str) -> None:
        self.open(f"/ops/incidents/{self.find_incident(service)['id']}")

    def open(self, path: str) -> None:
        self.phone.goto(self.public_url + path)
        self.phone.wait_for_selector("[data-ready]")

    def send_alerts(self, *labels: dict[str, str]) -> None:
        alerts = [{"labels": of_alert} for of_alert in labels]
        http_client.post(f"{self.alertmanager.url}/api/v2/alerts", json=alerts).raise_for_status()

    def wait_for_push(self, title: str) -> dict:
        """Let Ben's phone ring out until Ada has a notification whose title matches, and return it."""

        def find() -> dict | None:
            for call in self.twilio.sent:
                if call not in self.missed_calls and "StatusCallback" in call.fields:
                    deliver(call.report("no-answer"), self.server.url)
                    self.missed_calls.append(call)
            return next((message for message in self.push.messages if re.search(title, message["title"])), None)

        return wait_until(find, PATIENCE_SECONDS, f"a notification with the title {title}")

    def approve(self, service: str, fix: str) -> None:
        self.phone.goto(self.wait_for_push(f"(?i)^CRITICAL.*{service}")["url"])
        self.phone.get_by_role("link", name="Review fix").click(timeout=PATIENCE_MS)
        expect(self.phone.locator(".step")).to_contain_text(fix)
        press(self.phone, "Approve as Ada")
        expect(self.phone.locator("#approved")).to_be_visible()


@pytest.fixture
def night(browser, axe, tmp_path):
    require_programs("ssh", "ssh-keyscan", "sudo", "useradd", "curl", "setsid")
    ensure_pages_built(get_cache_folder(Settings()))  # The server cannot, because its proxy leads only to Twilio.
    with ExitStack() as stack:
        night = Night(stack, tmp_path, browser, axe)
        yield night
        print(*night.push.messages, *(call.words for call in night.twilio.sent), sep="\n")  # Shown after a failure.


@pytest.mark.timeout(1800)
def test_after_following_setup_a_bad_night_loses_no_page_and_no_good_fix(night):
    connect_alertmanager(night)
    put_ben_and_ada_on_call(night)
    connect_host_and_metrics(night)
    allow_fixes(night)
    follow_advice_for_production(night)

    begin_two_faults_and_miss_the_call(night)
    approve_a_restart_that_fails(night)
    roll_back_while_metrics_and_server_fail(night)
    undo_the_rollback(night)
    run_the_rollback_again(night)
    acknowledge_a_storm(night)
    check_that_the_faults_stayed_apart(night)


def connect_alertmanager(night: Night) -> None:
    sign_in(night.laptop, "Ada")
    step = night.laptop.locator("#alerts")
    expect(step).to_contain_text(re.compile("credentials: [0-9a-f]{48}"))
    snippet = night.admin.copy(step, "Copy: Configuration for alertmanager.yml")
    night.alertmanager = night.stack.enter_context(alertmanager(night.folder / "alertmanager", text=snippet))
    night.prometheus = night.stack.enter_context(night.services.monitored(night.folder, night.alertmanager.url))
    night.send_alerts({"alertname": "BackupSlow", "service": "backup", "severity": "info"})
    night.admin.finishes("alerts", 1)


def put_ben_and_ada_on_call(night: Night) -> None:
    admin, step = night.admin, night.laptop.locator("#team")
    admin.press(night.laptop, "Next: Team and phone")
    admin.fill(step, "New password (12 characters or more)", PASSWORD)
    admin.press(step, "Create my account")
    admin.press(step, "Show a QR code")
    night.phone.goto(step.get_by_role("button", name="Copy the link").get_attribute("data-copy"))
    admin.press(night.phone, "Sign in as Ada")
    admin.press(night.phone, "Add this device")
    expect(step.locator("#phone")).to_contain_text("You get pages on")
    admin.fill(step, "Person 1", "Ben")
    admin.fill(step, "Channel URL 1 (optional)", twilio_url(BEN, "?method=call"))
    step.get_by_text("More people, handover and backup").click()
    admin.fill(step, "Backup (default: next person in the rotation)", "Ada")
    admin.press(step, "Preview")
    admin.press(step.locator(".review"), "Save")
    admin.press(step, "Send a test page to Ada")
    admin.finishes("team", 2)


def connect_host_and_metrics(night: Night) -> None:
    admin, host = night.admin, night.services.host
    hosts, metrics = night.laptop.locator("[data-platform=hosts]"), night.laptop.locator("#metrics")
    sshd = night.stack.enter_context(host.sshd("UsePAM no\n"))
    admin.press(night.laptop, "Next: Your systems")
    admin.press(hosts, "Connect Linux host")
    with forwarded_port(host, night.server.port):
        run_at_terminal(host, admin.copy(hosts, "Copy"), "y\n")
    admin.fill(hosts, "Address", f"127.0.0.1:{sshd.port}")
    admin.press(hosts, "Test and connect")
    hosts.get_by_label("The fingerprints match").check()
    admin.press(hosts, "Test and connect")
    expect(hosts.locator("[data-system=web-1]")).to_contain_text("Passed its last test")
    open_step(night.laptop, "metrics")
    metrics.get_by_label("Prometheus URL").fill(night.prometheus.url)
    admin.press(metrics, "Test and save")
    expect(metrics).to_contain_text("Prometheus is saved.")


def allow_fixes(night: Night) -> None:
    allow_restart_and_drill(night.admin, night.services.host)
    rollback = night.laptop.locator("#fixes [data-service=search] [data-fix=restore_release]")
    rollback.click()
    night.laptop.locator("dialog[open] [data-level=ask]").click()
    expect(rollback).to_contain_text("Ask me")


def follow_advice_for_production(night: Night) -> None:
    page = night.laptop
    open_step(page, "team")
    page.get_by_text("How to get an HTTPS address").click()
    variables = night.admin.copy(page.locator("#team"), "Copy: Variables for a public address")
    page.close()

    variables = variables.replace("https://incidents.example.com", night.public_url)
    night.settings |= dict(line.split("=", 1) for line in variables.splitlines())
    night.settings["IC_ANONYMOUS"] = ""  # the default
    night.server.stop()
    night.server.start(**night.settings)
    start_https_proxy(night)
    assert night.server.get("/api/incidents").status_code == 401
    assert night.server.post("/api/v2/alerts", [{"labels": {"alertname": "Stranger"}}]).status_code == 401

    night.phone.goto(f"{night.public_url}/ops/setup")
    form = press(night.phone, "Sign in")
    form.get_by_label("Name").fill("Ada")
    form.get_by_label("Password").fill(PASSWORD)
    form.get_by_role("button", name="Sign in", exact=True).click()
    expect(night.phone.locator("#setup-progress")).to_have_text("Steps completed: 4 of 4.", timeout=PATIENCE_MS)


def start_https_proxy(night: Night) -> None:
    certificate = night.folder / "proxy.pem"
    certificate.write_bytes(b"".join(part.read_bytes() for part in write_certificate(night.folder)))
    variables = {
        "CERTIFICATE": str(certificate),
        "LISTEN_ADDRESS": "127.0.0.1",
        "HTTP_PORT": str(free_port()),
        "HTTPS_PORT": str(night.proxy_port),
        **dict.fromkeys(("WORKER_1", "WORKER_2"), f"127.0.0.1:{night.server.port}"),
    }
    command = [require_program("haproxy"), "-f", REPOSITORY / "packaging/haproxy.cfg"]
    night.stack.enter_context(ProcessGroup(command, log=night.folder / "proxy.log", cwd=night.folder, env=variables))
    ready = f"https://127.0.0.1:{night.proxy_port}/health/ready"
    wait_until(lambda: http_client.get(ready, verify=False).is_success, 60, "the proxy")


def begin_two_faults_and_miss_the_call(night: Night) -> None:
    night.push.requests.clear()
    night.twilio.sent.clear()
    night.services.break_both()
    wait_until(lambda: night.twilio.sent, PATIENCE_SECONDS, "the call to Ben")
    assert (night.twilio.sent[0].to, night.twilio.sent[0].is_call) == (BEN, True)
    night.wait_for_push("(?i)^CRITICAL.*shop")
    night.wait_for_push("(?i)^CRITICAL.*search")
    assert [night.find_incident(name)["services"] for name in ("shop", "search")] == [["shop"], ["search"]]


def approve_a_restart_that_fails(night: Night) -> None:
    night.approve("shop", "Restart shop")
    message = night.wait_for_push("^CRITICAL, the fix failed")
    assert message["urgent"]
    assert FATAL in message["body"]
    expect(night.phone.locator("#news [data-tone=bad]")).to_contain_text(FATAL)
    expect(night.phone.locator(".primary")).to_have_text("Acknowledge as Ada")
    night.admin.sees(night.phone, "failed")
    night.open("/ops")
    shop = night.find_incident("shop")["id"]
    expect(night.phone.locator(f"[data-group=needs_you] [data-incident='{shop}']")).to_be_visible()


def roll_back_while_metrics_and_server_fail(night: Night) -> None:
    night.approve("search", "releases/1")
    wait_until(lambda: night.count_events("search", "action.requested"), PATIENCE_SECONDS, "the rollback")
    night.prometheus.group.stop()
    night.open_incident("search")
    expect(night.phone.locator("#fix")).to_have_attribute("data-state", "recovering", timeout=PATIENCE_MS)
    do(night.phone, ["More", "Close without a fix"], {"Details": "It looks fine"}, "Closed", choose="Another reason")
    night.server.kill()
    night.server.start(**night.settings, SHORTEN_WAITS="1")

    message = night.wait_for_push("the fix could not be verified")
    assert "You can undo it" in message["body"]
    assert night.services.read_search() == GOOD
    assert night.count_events("search", "action.requested") == 1
    assert night.count_events("search", "rollback.requested") == 0
    assert night.find_incident("search")["ended_at"] is not None


def undo_the_rollback(night: Night) -> None:
    stopped = night.prometheus.group
    night.stack.enter_context(ProcessGroup(stopped.command, log=stopped.log, cwd=night.folder))
    night.open_incident("search")
    expect(night.phone.locator("#fix")).to_contain_text("could not be verified")
    night.admin.sees(night.phone, "unverified")
    dialog = press(night.phone, "Undo the last fix")
    expect(dialog.get_by_label("What will run")).to_have_value(re.compile("releases/2"))
    dialog.get_by_label("Reason").fill("We need the new ranking")
    night.admin.sees(night.phone, "undo dialog")
    press(night.phone, "Undo the fix")

    message = night.wait_for_push("^CRITICAL, .*the fix was undone")
    assert "Ada asked to undo the fix: We need the new ranking." in message["body"]
    assert night.services.read_search() == BAD
    assert night.find_incident("search")["ended_at"] is None


def run_the_rollback_again(night: Night) -> None:
    expect(night.phone.get_by_role("button", name="Run the last fix again")).to_be_visible()
    night.admin.sees(night.phone, "undone")
    press(night.phone, "Run the last fix again").get_by_label("Reason").fill("The errors are back")
    press(night.phone, "Review fix")
    night.phone.get_by_label("I have read what this fix will do").check()
    night.admin.sees(night.phone, "review")
    press(night.phone, "Run fix")
    wait_until(lambda: night.services.read_search() == GOOD, PATIENCE_SECONDS, "the second rollback")


def acknowledge_a_storm(night: Night) -> None:
    night.send_alerts(*({"alertname": f"{name.title()}Stuck", "service": name, "severity": "high"} for name in STORM))
    night.open("/ops")
    for name in ("shop", *STORM):  # The first is the large card.
        night.phone.get_by_role("checkbox", name=re.compile(f"^Select .* on {name}$")).check()
    expect(night.phone.locator("#selection")).to_contain_text(f"{len(STORM) + 1} selected")
    night.admin.sees(night.phone, "storm")
    night.admin.press(night.phone.locator("#selection"), "Acknowledge")
    expect(night.phone.locator("#notice")).to_contain_text("Acknowledged")
    assert {night.find_incident(name)["taken_by"] for name in (*STORM, "shop")} == {"Ada"}


def check_that_the_faults_stayed_apart(night: Night) -> None:
    assert night.find_incident("shop")["services"] == ["shop"]
    assert night.find_incident("shop")["ended_at"] is None
    assert "search" not in str([message["body"] for message in night.push.messages if "ShopDown" in message["title"]])
