"""The engineer on call finds a real incident, takes it, works on it and closes it."""

import re
from uuid import uuid4

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, sign_in
from tests.e2e.test_pages import alert_body
from tests.e2e.test_why import open_part
from tests.running import wait_until
from tests.telemetry.json_server import Reply, json_server

pytestmark = pytest.mark.e2e


def opened(server):
    """The id and the alert's name of a new incident."""
    name = f"Broken{uuid4().hex}"
    return server.post("/api/alerts/alertmanager", alert_body(name, "shop")).json()["outcomes"][0]["incident_id"], name


def do(page, buttons, fields, said, choose=""):
    """Open a dialog, fill it in, choose an option and send it."""
    dialog = press(page, *buttons)
    for label, text in fields.items():
        dialog.get_by_label(label).fill(text)
    if choose:
        dialog.get_by_role("radio", name=choose).check()
    dialog.locator("[type=submit]").click()
    expect(page.locator("#notice")).to_contain_text(said)
    expect(dialog).to_have_count(0)
    page.wait_for_function("document.activeElement !== document.body")


def test_the_silence_form_shows_the_firing_alerts_that_it_would_cover(server, viewer, axe):
    incident, name = opened(server)
    page = viewer.open(f"/ops/incidents/{incident}?tab=evidence")
    sign_in(page)
    page.locator("li.alert").get_by_role("button", name="Silence").click()
    dialog = page.locator("dialog[open]")
    preview = dialog.get_by_role("status", name="Alerts that the silence covers")
    expect(preview).to_contain_text(f"covers 1 firing alert:{name}")
    for matchers, shown in (("team", "is not a matcher"), ("team=nobody", "covers none"), ("team!=nobody", name)):
        dialog.get_by_label("Labels").fill(matchers)
        expect(preview).to_contain_text(shown)
    assert axe(page) == []
    do(page, [], {"Reason": "work"}, 'with team!="nobody": silenced')
    expect(page.locator("#incident .status")).to_contain_text("Silenced")


def test_from_the_search_to_the_postmortem(server, viewer, axe):
    _, name = opened(server)
    page = viewer.open("/ops")
    sign_in(page)
    page.get_by_label("Search incidents").fill(name.upper())
    page.keyboard.press("Enter")
    expect(page).to_have_url(f"{server.url}/ops?q={name.upper()}")
    expect(page.locator("#incidents li")).to_have_count(1)
    expect(page).to_have_title(re.compile(r"^\(\d+\) Operations"))
    press(page, "Acknowledge")
    page.locator("[data-group=taken]").get_by_role("link").click()
    state = page.locator("#incident .status")
    expect(state).to_have_text("Acknowledged by Ada Lovelace")

    do(page, ["More", "Hand over"], {"To": "Grace"}, "Handed over to Grace")
    expect(page.locator("main")).to_contain_text("to Grace, who has not acknowledged it yet")
    press(page, "Undo")
    expect(state).to_have_text("Acknowledged by Ada Lovelace")
    do(page, ["Add note"], {"Note": "<b>the provider</b> is down"}, "to the timeline")
    expect(page.locator("#latest")).to_contain_text("<b>the provider</b> is down")
    page.get_by_label("Question").fill("what about the provider?")
    press(page, "Ask")
    expect(page.locator("#ask .reasons li")).to_contain_text("Note by Ada Lovelace")
    do(page, ["More", "Change title or severity"], {"Title": f"Cards fail {name}"}, "Saved")
    expect(page.locator("h1")).to_have_text(f"Cards fail {name}")
    expect(page).to_have_title(re.compile(f"Cards fail {name}"))
    expect(page.locator("#firing h3")).to_have_text(name)
    for control, fields, shown in (("Snooze", {}, "Snoozed"), ("Silence", {"Reason": "work"}, "Silenced")):
        do(page, ["More", control], fields, re.compile(shown, re.IGNORECASE))
        expect(state).to_contain_text(shown)
        press(page, "Undo")
        expect(state).to_have_text("Acknowledged by Ada Lovelace")
    expect(press(page, "More", "Run a fix").get_by_role("link")).to_have_attribute("href", "/ops/setup#fixes")
    assert axe(page) == []
    page.keyboard.press("Escape")

    open_part(page, "what-if")
    press(page, "Vote again")
    expect(page.locator("#left-out")).to_contain_text("no vote to repeat")
    closing = press(page, "More", "Close without a fix")
    expect(closing).to_contain_text("1 alert is still firing.")
    expect(closing.locator(":checked")).to_have_count(0)
    do(page, [], {}, "Closed", choose="False alarm")
    expect(page.locator("#notice")).to_contain_text(f"Cards fail {name}")
    page.get_by_role("link", name="Postmortem").click()
    expect(page.locator("#notice")).to_be_empty()
    expect(page.locator(".postmortem")).to_contain_text("false alarm")
    expect(page.locator(".postmortem .lane > span")).to_be_visible()
    written = "# Ours, 100 %\n\n<script>x</script>\n\n- [ ] Call them"
    do(page, ["Edit"], {"Markdown": written}, "Saved")
    expect(page.locator("#action-items li > p")).to_have_text("Call them")
    expect(page.locator(".postmortem")).to_contain_text("<script>x</script>")
    with page.expect_download() as download:
        press(page, "Download")
    assert download.value.path().read_text() == written
    page.get_by_role("link", name="Version 0").click()
    expect(page.locator(".postmortem")).to_contain_text("false alarm")
    expect(page.locator(".postmortem .lane > span")).to_be_visible()
    expect(page.locator(".postmortem .lane > span")).to_be_visible()
    with page.expect_download() as download:
        page.get_by_role("link", name="PDF").click()
    assert download.value.path().read_bytes().startswith(b"%PDF")
    page.get_by_role("link", name="Public", exact=True).click()
    expect(page.locator("#postmortem")).to_contain_text("the status page is off")
    do(page, ["Edit and publish"], {}, "Published the postmortem")
    expect(page.locator("#versions")).to_contain_text("Published by Ada Lovelace")
    expect(page.locator(".postmortem")).to_contain_text("of our service on")
    assert viewer.errors == []


def test_selected_incidents_stay_selected_and_are_silenced_and_closed_together(server, viewer, axe):
    word = f"queue{uuid4().hex}"

    def fire():
        body = alert_body(f"Broken{uuid4().hex}", "shop", f"The {word} is full")
        assert server.post("/api/alerts/alertmanager", body).is_success

    for _ in range(3):
        fire()
    page = viewer.open(f"/ops?q={word}")
    sign_in(page)
    waiting, bar = page.locator("[data-group=needs_you] li"), page.locator("#selection")
    expect(waiting).to_have_count(3)
    expect(waiting.first).to_contain_text(f"The {word} is full")
    waiting.first.get_by_role("checkbox").click()
    waiting.last.get_by_role("checkbox").click(modifiers=["Shift"])
    expect(bar).to_contain_text("3 selected")
    page.keyboard.press("x")
    fire()
    expect(waiting).to_have_count(4)
    # Rows keep their places for a moment after a key was pressed, so wait for the final order.
    for place, ticked in enumerate((False, True, True, False)):
        expect(waiting.nth(place).get_by_role("checkbox")).to_be_checked(checked=ticked)
    assert axe(page) == []

    # A confirmation does not expire in a hidden tab, so its Undo stays however long the next steps take.
    page.evaluate("() => void Object.defineProperty(document, 'hidden', {value: true})")
    do(page, ["Silence"], {"Reason": "planned work"}, "Silenced 2 incidents")
    expect(page.locator("[data-group=quiet] li")).to_have_count(2)
    expect(bar).to_be_hidden()
    press(page, "Undo")
    expect(waiting).to_have_count(4)
    page.get_by_role("checkbox", name="Select all in Needs you").click()
    closing = press(page, "Close")
    expect(closing).to_contain_text("4 alerts are still firing.")
    expect(closing.locator(":checked")).to_have_count(0)
    do(page, [], {}, "Closed 4 incidents", choose="Duplicate")
    expect(page.locator("[data-group=over] li")).to_have_count(4)
    assert viewer.errors == []


def test_a_search_removes_the_incidents_that_it_hides_from_the_selection(server, viewer):
    (_, hidden), (_, shown) = opened(server), opened(server)
    page = viewer.open(f"/ops?q={hidden}")
    sign_in(page)
    page.locator("#incidents li").get_by_role("checkbox").click()
    expect(page.locator("#selection")).to_contain_text("1 selected")
    page.locator(".incident-search [name=q]").fill(shown)
    page.keyboard.press("Enter")
    expect(page.locator("#incidents")).to_contain_text(shown)
    expect(page.locator("#selection")).to_be_hidden()
    page.locator("#incidents li").get_by_role("checkbox").click()
    expect(page.locator("#selection")).to_contain_text("1 selected")


def test_the_focus_goes_to_the_content_when_the_button_that_opened_a_dialog_is_hidden(server, viewer):
    _, name = opened(server)
    page = viewer.open(f"/ops?q={name}")
    sign_in(page)
    # The steps run in one script, so that no update from the server can move the focus in between.
    close_and_deselect = """async (steps) => {
        for (const step of steps) {
            document.querySelector(step).click();
            await new Promise((done) => queueMicrotask(() => queueMicrotask(done)));
        }
        return [document.getElementById("selection").hidden, document.activeElement.id];
    }"""
    steps = ["dialog[open] [data-closes]", "[data-deselects]"]
    for order in (steps, steps[::-1]):
        page.locator("#incidents li").get_by_role("checkbox").click()
        expect(press(page, "Silence")).to_be_visible()
        assert page.evaluate(close_and_deselect, order) == [True, "content"]


def test_a_new_incident_announces_itself_and_can_be_merged_and_split_off_again(server, viewer):
    first, name = opened(server)
    page = viewer.open(f"/ops/incidents/{first}?tab=evidence")
    sign_in(page)
    page.clock.install()
    _, other = opened(server)
    expect(page.locator("#news")).to_contain_text(other)
    expect(page.locator("h1")).to_contain_text(name)
    do(page, ["More", "Merge with another incident"], {"Search": other}, "into this incident", choose=other)
    expect(page.locator("#alerts li")).to_have_count(2)
    do(page, ["Move"], {"Reason": "two after all"}, "to the new incident", choose="A new incident")
    expect(page.locator("#alerts li")).to_have_count(1)
    page.mouse.move(0, 0)
    page.clock.run_for(11_000)
    expect(page.locator("#notice")).to_be_empty()
    assert viewer.errors == []


def test_a_merged_incident_does_not_look_resolved_and_one_tap_undoes_the_merge(server, viewer):
    (first, first_name), (merged, name) = opened(server), opened(server)
    assert server.act("POST", f"/api/incidents/{first}/merge", {"incident_id": merged, "reason": "same"}).is_success
    page = viewer.open(f"/ops?q={name}", width=390)
    sign_in(page)
    page.locator("section[data-group=merged] li").get_by_role("link").click()
    expect(page.locator("#incident .status")).to_have_text("Merged")
    expect(page.get_by_role("link", name="Postmortem")).to_have_count(0)
    page.get_by_role("button", name="Undo the merge").click()
    expect(page.locator("#notice")).to_contain_text("is a separate incident again")
    expect(page.locator("#incident .status")).to_have_text("Needs you")
    do(page, ["More", "Merge with another incident"], {"Search": first_name}, "into this incident", choose=first_name)
    press(page, "Undo")
    expect(page.locator("#notice")).to_contain_text("Undid the merge")
    assert viewer.errors == []


def test_transparency_lists_a_real_incident_for_visitors_only_once_it_is_public(server, viewer):
    (public, _), (private, _) = opened(server), opened(server)
    assert server.act("POST", f"/api/incidents/{public}/edit", {"public": True}).is_success
    page = viewer.open("/transparency")
    page.get_by_text("Incidents and recordings").click()
    expect(page.locator(f"[data-incident='{public}']")).to_be_visible()
    expect(page.locator("[data-incident]")).to_have_count(1)
    sign_in(page)
    expect(page.locator(f"[data-incident='{private}']")).to_be_attached()
    server.act("POST", f"/api/incidents/{public}/edit", {"public": False})


def test_an_unknown_incident_is_said_to_be_unknown(viewer):
    expect(viewer.open("/ops?incident=<b>none").locator("h1")).to_have_text("Incident not found")


def test_the_browser_notifies_of_a_new_incident_while_the_tab_is_in_the_background(server, viewer):
    page = viewer.open("/ops")
    page.context.grant_permissions(["notifications"])
    page.evaluate("""() => {
        document.hasFocus = () => false;
        window.shown = [];
        window.Notification = class extends Notification {
            static permission = "granted";  // the headless shell says "denied" although it grants the request
            constructor(...given) { super(...given); shown.push(this.title); }
        };
    }""")
    press(page, "Notify me in this browser")
    expect(page.locator("#news")).to_contain_text("This browser notifies you")
    page.wait_for_function("name => shown.some(title => title.includes(name))", arg=opened(server)[1])


def test_a_note_costs_a_viewer_of_the_incident_less_than_5_kb(server, viewer):
    incident, _ = opened(server)
    wait_until(lambda: '"communicate"' in server.get(f"/api/incidents/{incident}/timeline").text, 120, "its last stage")
    page, frames = viewer.open("/ops"), []
    page.on("websocket", lambda socket: socket.on("framereceived", lambda frame: frames.append(frame)))
    page.goto(f"{server.url}/ops/incidents/{incident}")
    for text in ("the first note", "the second note"):
        server.act("POST", f"/api/incidents/{incident}/notes", {"text": text}).raise_for_status()
        expect(page.locator("#latest")).to_contain_text(text)
    assert len(next(frame for frame in frames if "the second note" in frame).encode()) < 5000


@pytest.mark.full
def test_an_action_item_becomes_an_issue(browser, tmp_path, request):
    server = Server(tmp_path)
    viewer = Viewer(browser, server.url)
    request.addfinalizer(server.stop)
    request.addfinalizer(viewer.close)
    with json_server() as github:
        url = f"{github.url}/acme/shop/issues/1"
        github.answer = lambda asked: Reply({"html_url": url}, 201) if asked.body else Reply([])
        server.start(IC_GITHUB_URL=github.url, IC_GITHUB_ISSUES_REPOSITORY="acme/shop", IC_GITHUB_TOKEN="hidden")
        page = viewer.open(f"/ops/incidents/{opened(server)[0]}?tab=postmortem")
        sign_in(page)
        do(page, ["More", "Close without a fix"], {}, "Closed", choose="False alarm")
        expect(page.locator(".postmortem")).to_contain_text("false alarm")
        do(page, ["Edit"], {"Markdown": "- [ ] Call them"}, "Saved")
        expect(page.locator("#action-items li")).to_contain_text("Call them")
        press(page, "Create in GitHub")
        expect(page.get_by_role("link", name="Open the issue")).to_have_attribute("href", url)
