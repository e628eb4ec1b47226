"""An admin moves an organisation over from another on-call tool in the browser."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.operators import press, sign_in
from tests.e2e.test_on_call_editor import COUNT_CLICKS, ROUTES, own, type_into  # noqa: F401
from tests.oncall.importing.mock_api import KEY, MockApi, serving
from tests.oncall.importing.mock_opsgenie import opsgenie
from tests.oncall.importing.test_route_proof import grafana
from tests.oncall.mail_server import mail_server
from tests.web.api.acting import TOKEN

pytestmark = pytest.mark.e2e
MAX_CLICKS = 15


def fill_in(page, first, *texts):
    """Click into a field unless it has the focus, and type the texts with the Tab key between them."""
    if not first.evaluate("field => field === document.activeElement"):
        first.click()
    for place, text in enumerate(texts):
        if place:
            page.keyboard.press("Tab")
        page.keyboard.type(text)


def test_an_empty_installation_imports_an_organisation_and_sends_a_test_page_within_15_clicks(own, axe):  # noqa: F811
    server, viewer, _ = own
    page = viewer.open("/ops/on-call")
    page.evaluate(COUNT_CLICKS)
    with serving(opsgenie(40)) as api, mail_server("pager", "s3cret") as smtp:
        page.locator("#import-offer").get_by_role("button", name="Sign in").click()
        fill_in(page, page.locator("#operator").get_by_label("Name", exact=True), "Ada")
        fill_in(page, page.get_by_label("Operator token", exact=True), TOKEN)
        press(page, "Sign in")
        expect(page.locator("dialog[open]")).to_have_count(0)

        dialog = press(page, "Connect a mail server")
        fill_in(
            page, dialog.get_by_label("Host"), "127.0.0.1", smtp.port, "None", "pager", "s3cret", "pager@example.com"
        )
        expect(press(page, "Save")).to_have_count(0)

        fill_in(page, press(page, "Import from another tool").get_by_label("API key"), KEY, api.address)
        assert axe(page) == []
        expect(press(page, "Preview")).to_contain_text("shifts of the next 90 days are identical")
        expect(dialog.locator(".import-counts dd")).to_have_text(["40", "1", "2", "2", "0", "1"])
        assert (axe(page), smtp.recipients) == ([], [])
        expect(press(page, "Save")).to_have_count(0)

        page.get_by_role("link", name="People", exact=True).click()
        person = page.locator("[data-recipient='Person 0']")
        person.get_by_role("button", name="Send a test page").click()
        expect(person).to_contain_text("accepted the test page")
        assert smtp.recipients == ["person0@example.com"]
    assert page.evaluate("clicks") <= MAX_CLICKS

    with page.expect_download() as download:
        press(page, "Download the report")
    assert "/v2/heartbeats/backup/ping" in download.value.path().read_text()
    stored = b"".join(each.read_bytes() for each in server.data.parent.rglob("*") if each.is_file())
    assert (KEY.encode() in stored, KEY in page.content(), viewer.errors) == (False, False, [])


def serve_grafana():
    """Serve an organisation in which Ana is paged by a route whose labels the API hides."""
    empty = ("teams", "personal_notification_rules", "webhooks", "schedules", "on_call_shifts", "shift_swaps")
    lists = {name: [] for name in empty} | grafana().lists
    return serving(MockApi(KEY, {f"/api/v1/{name}/": {"results": results} for name, results in lists.items()}))


@pytest.mark.full
def test_the_preview_asks_for_a_matcher_and_saves_the_answer(own, axe):  # noqa: F811
    server, viewer, _ = own
    page = viewer.open("/ops/on-call", width=390, height=844)
    sign_in(page)
    with serve_grafana() as api:
        dialog = press(page, "Import from another tool")
        dialog.get_by_label("Tool").select_option("Grafana OnCall")
        type_into(dialog, {"API key": KEY, "API address": api.address})
        press(page, "Preview")
        matcher, verdict = dialog.get_by_label("Which matcher replaces"), dialog.locator("[data-lost-pages]")
        expect(matcher).to_have_value('owner="payments"')
    expect(matcher).to_have_accessible_description(re.compile("is not used yet"))
    expect(verdict).to_have_attribute("data-proven", "no")
    expect(dialog.locator(".import-points")).to_be_in_viewport(ratio=1)

    matcher.fill('owner=="')
    expect(press(page, "Use these matchers").locator(".problem", has_text="is not valid")).to_be_in_viewport()
    matcher.fill('owner="nobody"')
    press(page, "Use these matchers")
    expect(verdict).to_have_attribute("data-lost-pages", "true")
    expect(verdict).to_contain_text("“Ledger” would not page ana")
    assert axe(page) == []
    matcher.fill('owner="payments"')
    matcher.press("Enter")
    expect(verdict).to_have_attribute("data-proven", "yes")
    expect(matcher).to_be_focused()

    dialog.get_by_label("Save it anyway").check()  # no mail server is connected
    expect(press(page, "Save")).to_have_count(0)
    assert 'owner="payments"' in server.act("GET", ROUTES, None).json()["routes"]["routes"][0]["matchers"]
    assert viewer.errors == []
