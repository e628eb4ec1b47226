"""An admin sets up and edits on-call in the browser."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.e2e.test_pages import alert_body
from tests.oncall.duty.rotations import with_two_rotations
from tests.oncall.mail_server import mail_server
from tests.running import wait_until
from tests.telemetry.json_server import Reply, json_server
from tests.web.api.acting import TOKEN

pytestmark = pytest.mark.e2e
ROUTES = "/api/on-call/routes"
COUNT_CLICKS = "window.clicks = 0; addEventListener('click', (e) => (clicks += e.detail > 0), true)"


@pytest.fixture
def own(browser, tmp_path):
    """A new installation, a viewer of it, and a pager that accepts every page."""
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    with json_server() as pager:
        pager.answer = lambda _: Reply({})
        try:
            server.start()
            yield server, viewer, pager
        finally:
            viewer.close()
            server.stop()


def type_into(scope, fields):
    for label, text in fields.items():
        scope.get_by_label(label, exact=True).click()
        scope.get_by_label(label, exact=True).fill(text)


def save(page):
    press(page, "Preview", "Save")
    expect(page.locator("dialog[open]")).to_have_count(0)


@pytest.mark.parametrize("width", [390, pytest.param(1440, marks=pytest.mark.full)])
def test_a_new_admin_creates_a_rotation_with_a_backup_and_is_paged_within_20_clicks(own, axe, width):
    server, viewer, pager = own
    url = pager.url.replace("http", "json")
    page = viewer.open("/ops/on-call", width=width)
    page.evaluate(COUNT_CLICKS)
    setup = page.locator("#first-setup")
    setup.get_by_role("button", name="Sign in").click()
    type_into(page.locator("#operator"), {"Name": "Ada", "Operator token": TOKEN})
    press(page, "Sign in")
    for row, name in enumerate(("ana", "ben", "cleo"), 1):
        type_into(setup, {f"Person {row}": name, f"Channel URL {row} (optional)": f"{url}/s3cret-{name}"})
    type_into(setup, {"Backup (default: next person in the rotation)": "dev"})
    type_into(setup, {"Backup's URL (if not listed above)": f"{url}/dev"})
    assert axe(page) == []
    press(page, "Preview")
    expect(setup.locator(".escalation-steps li")).to_have_text(["ana (for primary)At once", "devAfter 10 min"])
    press(page, "Save")
    expect(page.locator("[data-turn] strong")).to_have_text(["ana", "ben"])
    assert (axe(page), page.evaluate("document.documentElement.scrollWidth")) == ([], width)
    page.get_by_role("link", name="People", exact=True).click()
    page.locator("[data-recipient=ana]").get_by_role("button", name="Send a test page").click()
    expect(page.locator("[data-recipient=ana]")).to_contain_text("accepted the test page")
    assert [each.path for each in pager.requests] == ["/s3cret-ana"]
    assert page.evaluate("clicks") == 16  # signing in and every field included
    server.post("/api/alerts/alertmanager", alert_body("Broken", "shop"))
    wait_until(lambda: any("Broken" in str(each.body) for each in pager.requests), 60, "the page for a real alert")
    assert ("s3cret" in page.content(), viewer.errors) == (False, [])


@pytest.mark.full
def test_an_admin_connects_a_mail_server_confirms_an_address_and_disconnects(own, axe):
    server, viewer, _ = own
    page = viewer.open("/ops/on-call?tab=people", width=390)
    sign_in(page)
    person = {"Person 1": "ana", "Phone number 1": "+1 (415) 555-0123", "Email address 1": "ana@example.com"}
    type_into(page.locator("#first-setup"), person)
    press(page, "Preview")
    expect(page.locator("#first-setup .review")).to_contain_text("Twilio is not connected")
    page.get_by_label("Save it anyway").check()
    press(page, "Save")
    expect(page.locator("#unconnected")).to_contain_text("ana cannot be paged at all")

    with mail_server("pager", "s3cret %41&ü") as smtp:
        page.locator("#unconnected").get_by_role("button", name="Connect a mail server").click()
        dialog = page.locator("dialog[open]")
        login = {"User": "pager", "Password": "s3cret %41&ü", "Sender": "pager@example.com"}
        type_into(dialog, {"Host": "127.0.0.1", "Port (optional)": smtp.port, **login})
        dialog.get_by_label("Encryption").select_option("None")
        assert axe(page) == []
        press(page, "Save")
        expect(dialog).to_have_count(0)
        press(page, "Send a test page")
        expect(page.locator(".addresses li").first).to_have_text("Email ana@example.com Test page sent")
        assert smtp.recipients == ["ana@example.com"]
    expect(page.locator("[data-dialog=connect-mail] [name=password]")).to_have_value("")
    assert (axe(page), page.evaluate("document.documentElement.scrollWidth")) == ([], 390)
    assert "ana@example.com" not in server.get("/api/on-call").text + server.get("/health").text

    expect(press(page, "Disconnect")).to_contain_text("ana would have no channel left")
    dialog.get_by_label("Disconnect it anyway").check()
    press(page, "Disconnect")
    expect(page.locator("[data-provider=mail]")).to_contain_text("Not connected")
    assert ("s3cret" in page.content(), viewer.errors) == (False, [])


@pytest.mark.full
def test_people_and_routes_are_edited_confirmed_undone_and_exported(own, axe):
    server, viewer, pager = own
    url = pager.url.replace("http", "json")
    page = viewer.open("/ops/on-call?tab=people")
    sign_in(page)
    dialog = press(page, "More", "Import a file")
    dialog.get_by_label("Paste a routes file").fill(
        f'[people.ana]\nnotify = "{url}/s3cret"\n[[routes]]\nnotify = "ana"'
    )
    save(page)

    type_into(press(page, "Add a person"), {"Name": "ben", "Channel URL (optional)": "nosuch://s3cret"})
    expect(press(page, "Preview")).to_contain_text("not a supported notification URL")
    type_into(dialog, {"Channel URL (optional)": f"{url}/s3cret-ben"})
    assert axe(page) == []
    save(page)
    expect(page.locator("[data-recipient=ben]")).to_contain_text("account: ben")
    expect(page.locator("#invitations")).to_contain_text("#invitation=ici_")
    press(page, "Done")

    press(page, "Edit").get_by_label("Remove channel 1 (json)").check()
    expect(press(page, "Preview")).to_contain_text("ana would have no channel left")
    assert axe(page) == []
    dialog.get_by_label("Save it anyway").check()
    press(page, "Save")
    expect(page.locator("[data-recipient=ana]")).to_contain_text("No channel")
    press(page, "More", "Undo the last change", "Undo")
    expect(page.locator("[data-recipient=ana]")).to_contain_text("json")

    page.set_viewport_size({"width": 390, "height": 900})
    assert axe(page) == []
    page.get_by_role("link", name="Schedules").click()
    type_into(press(page, "Add a schedule"), {"Name": "shop"})
    dialog.get_by_label("People in order").fill("ana, ben")
    assert axe(page) == []
    save(page)
    press(page, "Edit").get_by_label("People in order").fill("ben, ana")
    press(page, "Preview", "Back")
    expect(press(page, "Preview")).to_contain_text("ben would be on call for shop immediately, instead of ana.")
    expect(dialog.locator("[data-shift-changes]")).to_contain_text("shop: ben instead of ana")
    assert axe(page) == []
    dialog.get_by_label("Save it anyway").check()
    press(page, "Save")
    expect(page.locator("[data-turn] strong")).to_have_text(["ben", "ana"])
    page.locator(".shift-bars button").first.click()
    dialog.get_by_label("Who is on call instead").select_option("ana")
    press(page, "Add the override")
    expect(page.locator("[data-turn=now] strong")).to_have_text("ana")

    page.get_by_role("link", name="Escalation").click()
    type_into(press(page, "Add a route"), {"Label matchers": "team=data"})
    dialog.locator("[name=notify-0]").select_option("ben")
    assert axe(page) == []
    save(page)
    type_into(page, {"Labels of an alert": "team=data"})
    press(page, "Find out")
    expect(page.locator("#finder .escalation-steps strong")).to_have_text("ben")
    assert axe(page) == []

    expect(press(page, "Edit").locator("[name=notify-0]")).to_have_value("ben")
    theirs = server.act("GET", ROUTES, None).json()
    theirs["routes"]["routes"][0]["then"] = ["ana"]
    server.act("PUT", ROUTES, {key: theirs[key] for key in ("revision", "routes")}).raise_for_status()
    expect(press(page, "Preview")).to_contain_text("Somebody else has changed the routes")
    expect(press(page, "Remove")).to_contain_text("Removes route 1")
    press(page, "Save")
    expect(page.locator("#routes [data-route]")).to_have_count(1)
    press(page, "More")
    with page.expect_download() as download:
        page.get_by_role("link", name="Export").click()
    exported = download.value.path().read_text()
    assert ("[people.ben]" in exported, "s3cret" in exported + page.content(), viewer.errors) == (True, False, [])


@pytest.mark.full
@pytest.mark.parametrize("width", [390, 1440])
def test_a_spoilt_backup_is_confirmed_and_converted_and_a_long_list_has_pages(own, axe, width):
    server, viewer, _ = own
    routes = with_two_rotations()
    routes["people"] |= {f"colleague {number}": {"notify": "json://127.0.0.1:9"} for number in range(30)}
    server.act("PUT", ROUTES, {"revision": 0, "routes": routes}).raise_for_status()
    page = viewer.open("/ops/on-call", width=width)
    sign_in(page)
    dialog = press(page, "Add an override")
    dialog.get_by_label("Who is on call instead").select_option("dev")
    expect(press(page, "Add the override")).to_contain_text("dev would be both on call and the backup")
    assert axe(page) == []
    dialog.get_by_label("Add it anyway").check()
    press(page, "Add the override")
    expect(page.get_by_role("alert").filter(has_text="dev will be both on call and the backup")).to_be_visible()

    expect(press(page, "Use the next person as the backup")).to_contain_text("secondary: ana instead of dev")
    assert (axe(page), page.evaluate("document.documentElement.scrollWidth")) == ([], width)
    dialog.get_by_label("Save it anyway").check()
    press(page, "Save")
    expect(page.locator("[data-turn=now] strong")).to_have_text(["dev", "ana"])

    page.get_by_role("link", name="People", exact=True).click()
    page.get_by_role("link", name="Next page").click()
    expect(page.locator("[data-recipient]").first).to_contain_text("colleague 5")
    page.get_by_role("searchbox", name="Search people").fill("colleague 29")
    page.keyboard.press("Enter")
    expect(page.locator("[data-recipient] strong")).to_have_text(["colleague 29"])
    page.reload()
    expect(page.locator("[data-recipient] strong")).to_have_text(["colleague 29"])
    assert axe(page) == []
    assert viewer.errors == []
