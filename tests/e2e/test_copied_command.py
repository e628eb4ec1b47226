"""A person reviews a command on a phone, copies it, and reports having run it."""

from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import sign_in
from tests.hosts.command_host import start_shop
from tests.hosts.private_host import private_host
from tests.llm.model_server import model_server
from tests.llm.scripted import answer, writing
from tests.platforms.hosts.actions.test_real_probe import write_hosts_file
from tests.running import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.usefixtures("external_programs")]

SCRIPT = "sudo rm -f /var/lib/shop/queue.lock\nsudo systemctl restart shop"
SERVICE = "[service shop]\npidfile = /run/shop.pid\n"


def blame_the_stop(sent):
    return answer("cause", sent.lines("events on hosts, oldest first")[-1], kind="service_down")


def test_a_signed_in_person_reviews_a_command_and_reports_having_run_it(browser, tmp_path):
    def list_events(kind):
        events = server.act("GET", f"/api/incidents/{incident}/timeline", None).json()["events"]
        return [event for event in events if event["kind"] == kind]

    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    script = writing(blame_the_stop, SCRIPT)
    with private_host() as host, host.sshd() as sshd, model_server(script) as model, ExitStack() as stack:
        stack.callback(server.stop)
        stack.callback(viewer.close)
        start_shop(host, SERVICE)
        host.sample()
        host.run("kill -9 -$(cat /run/shop.pid)")
        host.sample()
        write_hosts_file(tmp_path, sshd)
        server.start(IC_HOSTS_FILE=str(tmp_path / "hosts.toml"), **model.variables)
        labels = {"alertname": "ShopDown", "service": "shop"}
        alert = {"status": "firing", "labels": labels, "startsAt": datetime.now(UTC).isoformat()}
        incident = server.post("/api/alerts/alertmanager", {"alerts": [alert]}).json()["outcomes"][0]["incident_id"]
        wait_until(lambda: list_events("model.finished"), 300, "the model's command")

        page = viewer.open(f"/ops/incidents/{incident}")
        card = page.locator("#fix")
        expect(card).to_contain_text("A model wrote this fix.")
        expect(card).not_to_contain_text("queue.lock")
        expect(card.get_by_role("button", name="I did this")).to_have_count(0)
        sign_in(page)
        page.set_viewport_size({"width": 390, "height": 844})
        expect(card).to_contain_text("No limits apply when you run it.")
        expect(card).to_contain_text("rm -f /var/lib/shop/queue.lock")
        card.get_by_role("button", name="I did this").click()
        expect(card).to_have_attribute("data-state", "recovering")
        expect(card).to_contain_text("Run a command for shop by hand")
        expect(card.get_by_role("button", name="I did this")).to_have_count(0)
        wait_until(lambda: list_events("incident.taken"), 120, "the acknowledgement")
        assert len(list_events("order.given")) == 1
