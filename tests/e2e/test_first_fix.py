"""From an empty installation to a verified fix on a host, through the pages alone and without a restart.

The host is a private one, with a real systemd and sshd. The phone is a browser of 390 px, whose push service is a
stand-in. The test posts the alerts itself, as Alertmanager would.
"""

import json
import re
from collections import Counter
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.test_push import SUBSCRIBE
from tests.hosts.private_host import PrivateHost, require_programs
from tests.hosts.reaching_out import forwarded_port, run_at_terminal
from tests.hosts.systemd_host import systemd_host
from tests.oncall.push_service import PushService, push_service
from tests.running import wait_until
from tests.web.api.acting import TOKEN

pytestmark = [pytest.mark.e2e, pytest.mark.usefixtures("external_programs")]

MAX_CLICKS, MAX_FIELDS = 28, 4
VERIFIED_MS = 300_000
SHOP = """#!/usr/bin/python3 -IS
import signal, socket
with socket.create_server(("127.0.0.1", 8080)):
    print("listening", flush=True)
    signal.pause()
"""


class Admin:
    """A new admin with a laptop and a phone, who counts every click and every field that they fill in."""

    def __init__(self, server: Server, viewer: Viewer, push: PushService, axe) -> None:
        self.server, self.viewer, self.push, self.axe = server, viewer, push, axe
        self.laptop = viewer.open("/ops/setup")
        self.laptop.context.grant_permissions(["clipboard-read", "clipboard-write"])
        self.phone = viewer.open("/health/live", width=390, height=844, hydrated=False)
        self.phone.context.add_init_script(SUBSCRIBE % json.dumps(push.subscription()))
        self.effort = Counter()

    def click(self, control: Locator) -> None:
        self.effort["clicks"] += 1
        control.click()

    def press(self, within: Page | Locator, name: str) -> None:
        self.click(within.get_by_role("button", name=name).or_(within.get_by_role("link", name=name)))

    def fill(self, within: Page | Locator, label: str, text: str) -> None:
        self.effort["fields"] += 1
        within.get_by_label(label, exact=True).fill(text)

    def copy(self, within: Locator, name: str) -> str:
        self.laptop.evaluate("navigator.clipboard.writeText('')")
        self.click(within.get_by_role("button", name=name).first)
        return wait_until(lambda: self.laptop.evaluate("navigator.clipboard.readText()"), 45, "the copied text")

    def tap_notification(self, title: str) -> None:
        message = wait_until(lambda: [one for one in self.push.messages if title in one["title"]], 120, title)[-1]
        self.effort["clicks"] += 1
        self.phone.goto(message["url"])

    def sees(self, page: Page, stage: str) -> None:
        """Check that a page can be used at this stage."""
        assert self.axe(page) == [], stage
        assert page.evaluate("document.documentElement.scrollWidth") == page.viewport_size["width"], stage

    def finishes(self, step: str, count: int) -> None:
        expect(self.laptop.locator(f"#{step}-title")).to_contain_text("Done:")
        expect(self.laptop.locator("#setup-progress")).to_have_text(f"Steps completed: {count} of 4.")
        self.sees(self.laptop, step)


@pytest.fixture
def host():
    require_programs("ssh", "ssh-keyscan", "sudo", "useradd", "curl", "setsid")
    with systemd_host() as host:
        host.write("/usr/local/bin/shop", SHOP, 0o755)
        host.write("/etc/systemd/system/shop.service", "[Service]\nExecStart=/usr/local/bin/shop\n")
        host.run("systemctl daemon-reload; systemctl start shop")
        wait_until(lambda: "listening" in host.run("journalctl --unit=shop"), 60, "the shop")
        yield host


@pytest.fixture
def admin(browser, axe, tmp_path):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    with push_service() as push, ExitStack() as stack:
        stack.callback(server.stop)
        stack.callback(viewer.close)
        server.start(IC_PUSH_SERVICES=json.dumps([push.url]))
        yield Admin(server, viewer, push, axe)


@pytest.mark.timeout(1500)  # It may have to wait for the pages to be built.
def test_a_new_admin_gets_a_host_fixed_from_the_pages_alone(host, admin):
    with host.sshd("UsePAM no\n") as sshd, forwarded_port(host, admin.server.port):
        alerts_path = connect_alerts(admin)
        get_on_call(admin)
        connect_host(admin, host, f"127.0.0.1:{sshd.port}")
        allow_restart_and_drill(admin, host)
        setup = dict(admin.effort)
        fix_a_crash(admin, host, alerts_path)
        break_and_disconnect(admin.laptop, admin.viewer)
    print(f"\nSetup: {setup}. With the first fix: {dict(admin.effort)}.")
    assert admin.effort["clicks"] <= MAX_CLICKS
    assert admin.effort["fields"] <= MAX_FIELDS
    assert admin.viewer.errors == []


def send_alert(admin: Admin, path: str, status: str, started_at: str, **labels: str) -> None:
    alert = {"status": status, "labels": labels, "startsAt": started_at}
    admin.server.post(path, {"alerts": [alert]}).raise_for_status()


def connect_alerts(admin: Admin) -> str:
    page, dialog = admin.laptop, admin.laptop.locator("#operator")
    admin.sees(page, "start")
    admin.press(page, "Sign in as an admin")
    admin.fill(dialog, "Name", "Ada")
    admin.fill(dialog, "Operator token", TOKEN)
    admin.press(dialog, "Sign in")
    expect(dialog).to_be_hidden()
    snippet = admin.copy(page.locator("#alerts"), "Copy: Configuration for alertmanager.yml")
    path = re.search(f"url: {admin.server.url}(\\S+)", snippet)[1]
    send_alert(admin, path, "firing", datetime.now(UTC).isoformat(), alertname="BackupSlow", severity="info")
    admin.finishes("alerts", 1)
    return path


def get_on_call(admin: Admin) -> None:
    step, phone = admin.laptop.locator("#team"), admin.phone
    admin.press(admin.laptop, "Next: Team and phone")
    expect(step.locator("#phone")).to_contain_text("IC_PUBLIC_URL is not set")
    admin.sees(admin.laptop, "account")
    admin.fill(step, "New password (12 characters or more)", "four unrelated words here")
    admin.press(step, "Create my account")
    admin.press(step, "Show a QR code")
    phone.goto(step.get_by_role("button", name="Copy the link").get_attribute("data-copy"))
    admin.sees(admin.laptop, "code")
    admin.press(phone, "Sign in as Ada")
    admin.press(phone, "Add this device")
    expect(step.locator("#phone")).to_contain_text("You get pages on Chrome on Linux.")
    expect(phone.locator("#device-step")).to_contain_text("This device is added.")
    expect(phone.locator("#session-step")).to_contain_text("This device stays signed in until")
    expect(step.locator("#phone")).not_to_contain_text("None of your devices stays signed in")
    expect(step.locator("#phone h3")).to_contain_text("To do")  # A real phone could not open the local address.
    admin.press(step, "Preview")
    expect(step.locator(".review")).to_contain_text("Ada (for primary)")
    admin.sees(admin.laptop, "preview")
    admin.press(step.locator(".review"), "Save")
    admin.press(step, "Send a test page to Ada")
    admin.finishes("team", 2)
    assert any("test page" in message["title"] for message in admin.push.messages)


def connect_host(admin: Admin, host: PrivateHost, address: str) -> None:
    hosts = admin.laptop.locator("[data-platform=hosts]")
    admin.press(admin.laptop, "Next: Your systems")
    admin.sees(admin.laptop, "kinds")
    admin.press(hosts, "Connect Linux host")
    printed = run_at_terminal(host, admin.copy(hosts, "Copy"), "y\n")
    admin.fill(hosts, "Address", address)
    admin.press(hosts, "Test and connect")
    assert re.search(r"Fingerprint: +(\S+)", printed)[1] == hosts.locator(".compared").inner_text()
    admin.sees(admin.laptop, "fingerprint")
    hosts.get_by_role("button", name="Test and connect").click()  # This mistake is not counted.
    expect(hosts.get_by_role("alert")).to_contain_text("Nothing was saved.")
    admin.click(hosts.get_by_label("The fingerprints match"))
    admin.press(hosts, "Test and connect")
    expect(hosts.locator("#system-result")).to_contain_text("The host probe found shop")
    expect(hosts.locator("[data-system=web-1]")).to_contain_text("Passed its last test")
    admin.finishes("systems", 3)
    expect(admin.laptop.locator("#fixes summary").first).to_contain_text("No fix can run yet.")


def allow_restart_and_drill(admin: Admin, host: PrivateHost) -> None:
    step, process = admin.laptop.locator("#fixes"), host.run("systemctl show --value -p MainPID shop")
    admin.press(admin.laptop, "Next: Fixes")
    expect(step.locator("#refused-fixes [data-fix]").first).to_be_attached()
    expect(step.locator("#refused-fixes [data-fix]").first).to_be_hidden()
    admin.click(step.locator("[data-service=shop] [data-fix=restart]"))
    admin.sees(admin.laptop, "levels")
    admin.click(admin.laptop.locator("dialog[open] [data-level=ask]"))
    expect(step).to_contain_text("A fix is allowed. Run the drill to test it.")
    admin.press(step, "Run a drill")
    approve_on_phone(admin, "DRILL")
    assert not any("more access" in message["title"] for message in admin.push.messages)
    admin.finishes("fixes", 4)
    assert host.run("systemctl show --value -p MainPID shop") == process


def fix_a_crash(admin: Admin, host: PrivateHost, alerts_path: str) -> None:
    def read_state() -> str:
        return host.run("systemctl is-active shop", check=False).strip()

    host.run("kill -9 $(systemctl show --value -p MainPID shop)")
    wait_until(lambda: read_state() == "failed", 60, "the crash")
    began, labels = datetime.now(UTC).isoformat(), {"alertname": "ShopDown", "service": "shop", "severity": "critical"}
    send_alert(admin, alerts_path, "firing", began, **labels)
    wait_until(lambda: any("approval" in message["title"] for message in admin.push.messages), 120, "the request")
    assert read_state() == "failed"
    approve_on_phone(admin, "needs your approval")
    wait_until(lambda: read_state() == "active", 120, "the restart")
    send_alert(admin, alerts_path, "resolved", began, **labels)
    admin.press(admin.phone, "Follow the fix")
    expect(admin.phone.locator("#incident .head-marks .status")).to_have_text("Resolved", timeout=VERIFIED_MS)
    incident = admin.phone.url.rpartition("/")[2]
    events = admin.server.act("GET", f"/api/incidents/{incident}/timeline", None).json()["events"]
    assert {event["payload"]["met"] for event in events if event["kind"] == "check.judged"} == {True}
    admin.sees(admin.phone, "resolved")


def break_and_disconnect(page: Page, viewer: Viewer) -> None:
    """Check that the steps say when they have broken, and that a visitor learns nothing about the host."""
    hosts, dialog = page.locator("[data-platform=hosts]"), page.locator("dialog[open]")
    page.locator("#systems-title").click()
    hosts.get_by_role("button", name="Replace keys").click()
    dialog.get_by_role("button", name="Replace keys").click()
    expect(hosts.locator(".instructions")).to_be_visible()
    hosts.get_by_role("button", name="Test", exact=True).click()
    expect(page.locator("#system-result")).to_have_text("The test of web-1 failed.")
    visitor = viewer.open("/ops/setup#systems")
    expect(visitor.locator("#systems summary").first).to_contain_text("There is a problem with a connected system.")
    assert "127.0.0.1" not in visitor.locator("#systems").inner_text()
    hosts.get_by_role("button", name="Disconnect").click()
    dialog.get_by_role("button", name="Disconnect").click()
    expect(page.locator("#systems summary").first).to_contain_text("No system is connected yet.")
    expect(page.locator("#fixes summary").first).to_contain_text("The drill passed, but no fix can run now.")


def approve_on_phone(admin: Admin, title: str) -> None:
    admin.tap_notification(title)
    admin.sees(admin.phone, f"card of {title}")
    expect(admin.phone.locator("footer .primary")).to_have_text("Review fix")
    admin.press(admin.phone, "Review fix")
    admin.sees(admin.phone, f"approval of {title}")
    admin.press(admin.phone, "Approve as Ada")
    expect(admin.phone.locator("#approved")).to_be_visible()
