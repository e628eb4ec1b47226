"""A responder searches a service's logs at their source from the Investigate tab."""

import time

from playwright.sync_api import expect

from ..telemetry.loki.server import fake_loki
from ..web.api.served import webhook
from .conftest import Server, Viewer
from .operators import sign_in


def test_a_search_of_the_source_leads_to_its_lines_and_its_address_can_be_shared(tmp_path, browser, axe):
    server, now = Server(tmp_path), time.time()
    viewer = Viewer(browser, server.url)
    with fake_loki() as loki:
        for number in range(10):
            loki.push(now - 60 - number, f"ERROR the batch {number} was not accepted", service="cart")
        loki.push(now - 2 * 3600, "INFO the <b>nightly</b> import has begun, password=hunter2x", service="cart")
        try:
            server.start(IC_LOKI_URL=loki.url)
            alert = webhook({"alertname": "CartErrors", "service": "cart", "severity": "critical"})
            incident = server.post("/api/alerts/alertmanager", alert).json()["outcomes"][0]["incident_id"]
            page = viewer.open(f"/ops/incidents/{incident}?tab=investigate")
            logs, form = page.locator("#lane-logs"), page.locator("#source-query")
            expect(logs).to_contain_text("was not accepted")
            logs.get_by_role("button", name="Query the log source").click()
            expect(form).to_have_text("Sign in to query the source.")
            sign_in(page)
            expect(form.get_by_label("Service")).to_have_value("cart")
            form.get_by_label("Lines that contain").fill("nightly")
            page.keyboard.press("Enter")
            expect(form.get_by_role("status")).to_contain_text("Nothing matches “nightly”.")
            expect(logs).not_to_contain_text("was not accepted")
            form.get_by_label("From").select_option(label="3 hours before the alert")
            form.get_by_role("button", name="Search").click()
            expect(form.get_by_role("status")).to_contain_text("found 1 with “nightly”")
            expect(logs.locator("details[open]")).to_contain_text("the <b>nightly</b> import has begun")
            assert axe(page) == []

            other = viewer.open(page.url.removeprefix(server.url))
            expect(other.locator("#lane-logs details[open]")).to_contain_text("import has begun, password=[")
            expect(other.locator("#source-query")).to_have_count(0)
            assert viewer.errors == []
        finally:
            viewer.close()
            server.stop()
