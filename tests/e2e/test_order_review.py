"""A person sees all that an order will touch on a real host, and signs exactly what they saw."""

from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.hosts.runaway_host import FILE, fill_disk, runaway_host, share_release
from tests.platforms.hosts.actions.test_real_probe import write_hosts_file
from tests.running import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.usefixtures("external_programs")]

POLICY = """
name = "shop"

[[rules]]
id = "hosts"
decision = "needs_approval"
actions = ["restore_release", "truncate_file"]
"""


@pytest.fixture
def site(browser, tmp_path):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    with runaway_host() as host, host.sshd() as sshd, ExitStack() as stack:
        stack.callback(server.stop)
        stack.callback(viewer.close)
        write_hosts_file(tmp_path, sshd, live=["restore_release", "truncate_file"])
        (tmp_path / "policy.toml").write_text(POLICY)
        server.start(IC_HOSTS_FILE=str(tmp_path / "hosts.toml"), IC_POLICY_FILE=str(tmp_path / "policy.toml"))
        share_release(host, "raise SystemExit('ERROR No module named prices')")
        fill_disk(host, f"yes >{FILE}")
        yield host, server, viewer


def test_an_order_is_reviewed_with_all_that_it_touches_before_it_is_signed(site, axe):
    host, server, viewer = site
    alert = {
        "status": "firing",
        "labels": {"alertname": "ShopDown", "service": "shop"},
        "startsAt": datetime.now(UTC).isoformat(),
    }
    server.post("/api/alerts/alertmanager", {"alerts": [alert]}).raise_for_status()
    (incident,) = wait_until(lambda: server.get("/api/incidents").json()["incidents"], 60, "the incident")
    path = f"/api/incidents/{incident['id']}"

    def list_payloads(kind):
        events = server.act("GET", f"{path}/timeline", None).json()["events"]
        return [event["payload"] for event in events if event["kind"] == kind]

    wait_until(lambda: list_payloads("incident.status_changed"), 240, "the end of the investigation")
    refused = server.act("POST", f"{path}/orders", {"action": "truncate_file", "target": "web-1", "reason": "full"})
    assert (refused.status_code, FILE in refused.text) == (409, True)

    page = viewer.open(f"/ops/incidents/{incident['id']}")
    sign_in(page)
    press(page, "More", "Run a fix")
    form, review = page.locator("[data-dialog=order]"), page.locator("[data-dialog=review-order]")
    confirmation = review.get_by_label("I have read what this fix will do")

    def open_review(action, target, warning):
        form.locator(f"[value={action}]").check()
        form.get_by_label("Service", exact=True).fill(target)
        form.get_by_label("Reason").fill("The shop is down.")
        form.get_by_role("button", name="Review fix").click()
        expect(review.get_by_text(warning)).to_be_visible()
        expect(confirmation).not_to_be_checked()
        for width in (1440, 390):
            page.set_viewport_size({"width": width, "height": 844})
            assert review.evaluate("dialog => dialog.scrollWidth <= dialog.clientWidth")
        confirmation.check()

    open_review("truncate_file", "web-1", f"This is irreversible. The content of {FILE}")
    assert axe(page) == []
    review.get_by_role("button", name="Cancel").click()
    open_review("restore_release", "shop", "This fix can also restart payments on web-1")
    shown = review.locator(".callout").all_inner_texts()
    assert list_payloads("order.given") == []
    review.get_by_role("button", name="Run fix").click()

    expect(page.locator("dialog[open]")).to_have_count(0)
    assert [order["plan"]["warnings"] for order in list_payloads("order.given")] == [shown]
    (receipt,) = wait_until(lambda: list_payloads("action.received"), 120, "the fix")
    assert "shop and payments were restarted" in receipt["detail"]
    assert int(host.run(f"stat -c %s {FILE}")) > 0
    assert viewer.errors == []
