"""An admin makes a route's step wait, and the pages show the alert that it holds."""

import pytest
from playwright.sync_api import expect

from tests.e2e.operators import press, sign_in
from tests.e2e.test_on_call_editor import own, save, type_into  # noqa: F401
from tests.e2e.test_pages import alert_body

pytestmark = pytest.mark.e2e


@pytest.mark.full
def test_a_step_waits_for_alerts_and_the_list_and_the_incident_say_so(own, axe):  # noqa: F811
    server, viewer, pager = own
    url = pager.url.replace("http", "json")
    page = viewer.open("/ops/on-call?tab=escalation", width=390)
    sign_in(page)
    dialog = press(page, "More", "Import a file")
    dialog.get_by_label("Paste a routes file").fill(f'[people.ana]\nnotify = "{url}"\n[[routes]]\nnotify = "ana"')
    save(page)

    type_into(press(page, "Step options"), {"Wait first (minutes)": "5", "Count alerts within (minutes)": "10"})
    expect(press(page, "Preview")).to_contain_text("Step 1, Wait for this many alerts: enter at least 2")
    type_into(dialog, {"Wait for this many alerts": "3"})
    dialog.get_by_label("Notification rules").select_option("Urgent")
    dialog.get_by_label("Page at any severity").check()
    assert axe(page) == []
    expect(press(page, "Preview")).to_contain_text("would hold the first page of urgent alerts")
    dialog.get_by_label("Save it anyway").check()
    expect(press(page, "Save")).to_have_count(0)
    route = page.locator("#routes [data-route='1']")
    expect(route).to_contain_text("After 5 min or later")
    expect(route.locator(".step-option")).to_have_text(["Waits for 3 alerts within 10 min", "Urgent rules"])
    expect(route).to_contain_text("Alerts of any severity page and escalate.")
    assert (axe(page), page.evaluate("document.documentElement.scrollWidth")) == ([], 390)

    server.post("/api/alerts/alertmanager", alert_body("Broken", "shop"))
    held = "Paging waits. Step 1 (ana) is held until there are 3 alerts within 10 min."
    page = viewer.open("/ops", width=390)
    expect(page.locator(".incident-held")).to_have_text(held)
    assert axe(page) == []
    page.locator(".incident-title").click()
    expect(page.locator("[data-held]")).to_have_text(held)
    expect(page.locator("[data-held]")).to_be_in_viewport()
    assert (pager.requests, viewer.errors) == ([], [])
