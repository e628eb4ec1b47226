"""From a fresh installation to a real notification, with only what the Setup page shows and the real programs."""

import re
import time

import pytest
from playwright.sync_api import expect

from incident_commander.core.access import KeptToken
from tests.e2e.conftest import Server, Viewer
from tests.llm.model_server import model_server
from tests.llm.scripted import reading_the_changes
from tests.loopback.monitoring import Rule, alertmanager, prometheus
from tests.loopback.receiver import receiving
from tests.running import wait_until

pytestmark = pytest.mark.e2e

MEMORY = 'process_resident_memory_bytes{service="checkout"} 9e8'
RULE = Rule("MemoryHigh", "process_resident_memory_bytes > 5e8", "0s", {"severity": "critical"}, {"summary": "Full."})


@pytest.fixture
def fresh(browser, tmp_path):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    try:
        server.start_with_launcher(IC_OPERATOR_TOKEN="")
        yield viewer
    finally:
        viewer.close()
        server.stop()


def connect_a_model(page):
    step = page.locator("#ai")
    form = step.locator("[data-provider=openai]")
    open_step(page, "ai")
    expect(step).to_contain_text("Nothing is sent until an admin connects a model.")
    with model_server(reading_the_changes()) as model:
        form.locator("summary").click()
        form.get_by_label("API URL").fill(model.url)
        form.get_by_label("Model", exact=True).fill("scripted")
        form.get_by_label("API key").fill("s3cret-key")
        form.get_by_label("May notifications").select_option("yes")
        form.get_by_role("button", name="Test and save").click()
        expect(step).to_contain_text("The model is saved. scripted got it right", timeout=90_000)
    expect(step.get_by_role("status")).to_be_in_viewport(ratio=1)
    expect(step.get_by_role("log")).to_contain_text("It called read_changes")
    expect(form.get_by_label("API key")).to_be_empty()
    assert "s3cret-key" not in page.content()
    step.get_by_role("button", name="Disconnect").click()
    page.get_by_role("dialog").get_by_role("button", name="Disconnect").click()
    expect(step).to_contain_text("No language model is connected.")


def paste_a_wrong_kubeconfig(page, axe):
    open_step(page, "systems")
    form = page.locator("[data-platform=kubernetes]")
    form.get_by_role("button", name="Connect").click()
    form.get_by_label("Namespaces", exact=True).fill("shop")
    form.get_by_role("button", name="Show the instructions").click()
    with page.expect_download() as download:
        form.get_by_role("button", name="Download").first.click()
    assert "namespace: shop" in download.value.path().read_text()
    form.get_by_role("textbox", name="Kubeconfig").fill("s3cret")
    form.get_by_role("button", name="Test and connect").click()
    expect(form.get_by_role("alert")).to_contain_text("kubeconfig")
    expect(form.get_by_role("textbox", name="Kubeconfig")).to_have_value("s3cret")
    assert axe(page) == []
    form.get_by_role("button", name="Change the options").click()
    expect(form.get_by_label("Namespaces", exact=True)).to_have_value("shop")
    form.get_by_role("button", name="Cancel").click()


def open_step(page, name):
    """Go to a step or to a part of one, as a link from another page does."""
    page.evaluate("name => location.hash = name", name)
    expect(page.locator(f"#{name} .step-body").first).to_be_visible()
    expect(page.locator(".step > details[open]")).to_have_count(1)


def correct_a_service(page):
    open_step(page, "services")
    checkout, dialog = page.locator('#services [data-service="checkout"]'), page.locator("dialog[open]")
    expect(checkout).to_contain_text("Measured: memory.")
    checkout.get_by_role("button", name="Edit").click()
    dialog.get_by_role("button", name="Save").click()
    expect(dialog).to_contain_text("Fill in every field.")
    dialog.get_by_label("Other service, machine or kind").fill("orders-db")
    dialog.get_by_role("button", name="Save").click()
    expect(checkout).to_contain_text("Calls: orders-db.")
    expect(page.locator("#services .graph li")).to_have_count(2)
    page.get_by_text("Saved corrections and confirmed items").click()


def test_a_newcomer_gets_a_first_real_notification(fresh, axe, tmp_path):
    page, frames = fresh.open("/ops/setup"), []
    page.on("websocket", lambda socket: socket.on("framereceived", lambda frame: frames.append(str(frame))))
    page.reload()
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    expect(page.locator("#setup-progress")).to_have_text("Steps completed: 0 of 4.")

    expect(page.locator("#become-admin")).to_contain_text("incident-commander sign-in")
    log = (tmp_path / "server.log").read_text()
    assert not re.search("Operator token:|#sign-in=", log), "the server's log has no secret"
    token = KeptToken(tmp_path / "data" / "keys").make()
    page.get_by_role("button", name="Sign in as an admin").click()
    page.locator("#operator").get_by_label("Name").fill("Ada")
    page.get_by_label("Operator token", exact=True).fill(token)
    page.keyboard.press("Enter")
    alerts, metrics, notifications = map(page.locator, ("#alerts", "#metrics", "#notifications"))
    alerts.get_by_role("button", name="Send a test alert").click()
    expect(alerts.get_by_role("link", name="View the incident")).to_be_visible()
    expect(alerts).to_contain_text("No alert has arrived")

    for released, step in {"infrastructure": "systems", "actions": "fixes"}.items():
        page.evaluate("name => location.hash = name", released)
        expect(page.locator(f"#{step} #{released}")).to_be_visible()

    connect_a_model(page)
    paste_a_wrong_kubeconfig(page, axe)

    with receiving() as receiver:
        open_step(page, "notifications")
        notifications.get_by_label("Webhook").check()
        expect(notifications.get_by_text("Paste any HTTP or HTTPS address")).to_be_visible()
        notifications.get_by_label("Notification URL").fill(f"{receiver.url}/s3cret")
        notifications.get_by_role("button", name="Test and save").click()
        expect(notifications).to_contain_text("Webhook accepted a test notification and is saved.")
        expect(notifications.get_by_label("Notification URL")).to_be_empty()

        open_step(page, "alerts")
        alerts.get_by_role("button", name="Copy: Configuration for alertmanager.yml").click()
        copied = wait_until(lambda: page.evaluate("navigator.clipboard.readText()"), 45, "the copied snippet")
        receiver.exposition, now = f"{MEMORY}\n", int(time.time())
        history = "".join(f"{MEMORY} {at}\n" for at in range(now - 600, now, 15)) + "# EOF\n"
        with (
            alertmanager(tmp_path / "alertmanager", text=copied) as notifier,
            prometheus(
                tmp_path / "prometheus",
                scrape=f"{receiver.url}/metrics",
                rules=[RULE],
                alertmanagers=[notifier.url],
                history=history,
            ) as monitoring,
        ):
            expect(alerts).to_contain_text(re.compile(r"Last alert \d+ s ago, from Alertmanager\."))
            open_step(page, "senders")
            expect(page.locator(".senders")).to_contain_text(re.compile("Alertmanager at .*Has valid credentials"))
            open_step(page, "metrics")
            metrics.get_by_label("Prometheus URL").fill(monitoring.url.replace("//", "//ada:s3cret@"))
            metrics.get_by_role("button", name="Test and save").click()
            expect(metrics).to_contain_text(re.compile(r"Prometheus is saved\. Found \d services?: checkout"))
            expect(metrics.get_by_label("Prometheus URL")).to_have_value(monitoring.url)
            wait_until(lambda: "MemoryHigh" in str(receiver.posted("/s3cret")), 60, "the first real notification")
            expect(page.locator("#setup-progress")).to_have_text("Steps completed: 2 of 4.")
            correct_a_service(page)
            assert axe(page) == []
            page.get_by_role("button", name="Undo: checkout calls orders-db").click()
            expect(page.locator('[data-service="orders-db"]')).to_have_count(0)

    open_step(page, "notifications")
    notifications.get_by_role("button", name="Remove").click()
    page.locator("dialog[open]").get_by_role("button", name="Remove").click()
    expect(notifications).to_contain_text("No channel is connected")
    assert any("Webhook" in frame for frame in frames)
    assert "s3cret" not in "".join(frames) + (tmp_path / "server.log").read_text()
    assert fresh.errors == []
