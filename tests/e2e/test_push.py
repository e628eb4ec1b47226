"""A page reaches the service worker as a push message, and one tap acknowledges the incident.

The push service is on the loopback interface. Chromium's headless shell cannot display notifications, so there the test
sees only what the service worker asks it to display. Set CHROMIUM to a full Chromium to check the display too.
"""

import json

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, question_of, start_for_a_person
from tests.e2e.test_approvals import SCENARIO, SEED, waiting
from tests.e2e.test_pages import alert_body
from tests.oncall.push_service import push_service
from tests.running import wait_until

pytestmark = pytest.mark.e2e

SUBSCRIBE = """
    const { endpoint, ...keys } = %s;
    const subscription = () => localStorage.subscription && {
        options: { applicationServerKey: Uint8Array.from(JSON.parse(localStorage.serverKey)) },
        toJSON: () => ({ endpoint: endpoint + localStorage.subscription, keys }),
        unsubscribe: async () => localStorage.removeItem("subscription"),
    };
    Object.defineProperty(Notification, "permission", { get: () => localStorage.permission ?? "default" });
    Notification.requestPermission = async () => (localStorage.permission = "granted");
    PushManager.prototype.getSubscription = async () => subscription() ?? null;
    PushManager.prototype.subscribe = async ({ applicationServerKey }) => {
        localStorage.serverKey = JSON.stringify([...applicationServerKey]);
        localStorage.subscription ??= `/${crypto.randomUUID()}`;
        return subscription();
    };
"""
"""A browser's subscription and permission. They are in localStorage, so that a test can take them away."""
WITHOUT_RENOTIFY = """async () => {
    delete Notification.prototype.renotify;
    const open = new Map(), sounds = [];
    registration.getNotifications = async () => [...open.values()];
    registration.showNotification = async (title, { tag, data }) => {
        if (!open.has(tag)) sounds.push(title);
        open.set(tag, { title, tag, data, close: () => open.delete(tag) });
    };
    for (const [title, urgent] of [["Page", true], ["Repeat", true], ["Update", false]]) {
        const data = { json: () => ({ title, urgent, body: "", url: "", tag: "inc-1" }) };
        await new Promise((waitUntil) => dispatchEvent(Object.assign(new Event("push"), { data, waitUntil })));
    }
    return [sounds, [...open.values()].map(({ title }) => title)];
}"""
"""Sends three messages to a service worker whose browser, like Firefox, makes a sound only for a new tag."""
WATCH = """() => {
    const show = registration.showNotification.bind(registration);
    self.shown = [];
    self.opened = [];
    clients.openWindow = async (url) => opened.push(url);
    registration.showNotification = async (title, options) => {
        if (Notification.permission !== "granted") return shown.push({ title, ...options, close() {} });
        await show(title, options);
        shown.push(...(await registration.getNotifications({ tag: options.tag })));
    };
}"""
SHOWN = "shown.map(({ title, tag, actions }) => [title, tag, (actions ?? []).map((each) => each.title)])"
TAP = """(action) => new Promise((waitUntil) => {
    dispatchEvent(Object.assign(new Event("notificationclick"), { action, notification: shown[0], waitUntil }));
})"""


@pytest.fixture(scope="module")
def push():
    with push_service() as service:
        yield service


@pytest.fixture(scope="module")
def paging(push, tmp_path_factory):
    folder = tmp_path_factory.mktemp("push")
    chat = push.url.replace("http", "json")
    (folder / "routes.toml").write_text(
        f'people.ana = {{notify = "{chat}", account = "Ana"}}\n[[routes]]\nnotify = "ana"'
    )
    server = Server(folder)
    try:
        server.start(IC_NOTIFY_FILE=str(folder / "routes.toml"), IC_PUSH_SERVICES=json.dumps([push.url]))
        # With another admin, the tests can reset their own admin accounts.
        link = server.act("POST", "/api/people", {"name": "Owner", "roles": ["admin"]}).json()["url"]
        accepted = {"invitation": link.split("=")[-1], "password": "a long enough password"}
        server.act("POST", "/api/session/invitation", accepted).raise_for_status()
        yield server
    finally:
        server.stop()


@pytest.fixture
def viewer(paging, browser):
    viewer = Viewer(browser, paging.url)
    yield viewer
    viewer.close()


def account_page(server, viewer, push, name, width, role="admin"):
    """Sign in to a new account, in a browser whose push service is the one on the loopback interface."""
    invited = server.act("POST", "/api/people", {"name": name, "roles": [role], "reset": True})
    invitation = invited.json()["url"].split("=")[-1]
    page = viewer.open("/ops/account", width=width, hydrated=False)
    page.context.grant_permissions(["notifications"])
    page.add_init_script(SUBSCRIBE % json.dumps(push.subscription()))
    accepted = {"invitation": invitation, "password": "a long enough password"}
    assert page.request.post(f"{server.url}/api/session/invitation", data=accepted).ok
    page.reload()
    return page


@pytest.mark.parametrize("width", [390, pytest.param(1440, marks=pytest.mark.full)])
def test_one_tap_on_a_push_notification_acknowledges_the_incident(paging, viewer, push, axe, width):
    page = account_page(paging, viewer, push, "Ana", width)
    devtools, registrations = page.context.new_cdp_session(page), []
    devtools.on("ServiceWorker.workerRegistrationUpdated", lambda event: registrations.extend(event["registrations"]))
    devtools.send("ServiceWorker.enable")
    panel = page.locator("#personal-channels")
    expect(panel).to_contain_text("You are paged as ana")
    press(page, "Add this device")
    expect(panel.locator("li")).to_contain_text("Chrome on Linux")
    expect(panel).to_contain_text("This device is added.")
    expect(panel.get_by_role("button", name="Add this device")).to_have_count(0)
    expect(panel.locator(".caution")).to_contain_text("cannot override Do Not Disturb")
    assert axe(page) == []
    manifest = devtools.send("Page.getAppManifest")
    assert manifest["errors"] == []
    icons = json.loads(manifest["data"])["icons"]
    assert {paging.get(f"/{each['src']}").headers["content-type"] for each in icons} == {"image/png"}

    alert = alert_body(f"Down{width}", f"shop{width}")
    incident = paging.post("/api/alerts/alertmanager", alert).json()["outcomes"][0]["incident_id"]
    wait_until(lambda: any(each["tag"] == incident for each in push.messages), 60, "the push message")
    message = next(each for each in push.messages if each["tag"] == incident)
    (worker,) = page.context.service_workers
    worker.evaluate(WATCH)
    delivery = {"origin": paging.url, "registrationId": registrations[0]["registrationId"], "data": json.dumps(message)}
    devtools.send("ServiceWorker.deliverPushMessage", delivery)
    wait_until(lambda: worker.evaluate(SHOWN), 60, "the notification")
    assert worker.evaluate(SHOWN) == [[message["title"], incident, ["Acknowledge"]]]

    def holder():
        return paging.act("GET", f"/api/incidents/{incident}", None).json()["incident"]["taken_by"]

    worker.evaluate(TAP, "")
    assert worker.evaluate("opened") == [message["url"]]
    assert not holder()
    worker.evaluate(TAP, "acknowledge")
    assert holder().lower() == "ana"
    assert worker.evaluate(SHOWN)[-1] == ["Acknowledged", incident, []]
    assert worker.evaluate("caches.keys()") == []

    worker.evaluate("shown[0] = { title: 'Old', tag: 'old', data: { url: `${shown[0].data.url}x` }, close() {} }")
    worker.evaluate(TAP, "acknowledge")
    assert "was not confirmed" in worker.evaluate("shown.at(-1).body")
    assert worker.evaluate(WITHOUT_RENOTIFY) == [["Page", "Repeat"], ["Update"]]
    assert viewer.errors == []


@pytest.mark.parametrize("width", [390, pytest.param(1440, marks=pytest.mark.full)])
def test_an_invited_person_gets_ready_and_the_app_notices_a_lost_subscription(paging, viewer, push, axe, width):
    def gets_a_test_page():
        sent = len(push.requests)
        press(page, "Send a test")
        wait_until(lambda: push.requests[sent:], 60, "the test page")
        return push.requests[-1][0].endswith(page.evaluate("localStorage.subscription"))

    def remembered():
        return page.evaluate("localStorage['push-device']")

    link = paging.act("POST", "/api/people", {"name": f"Cy {width}", "roles": ["responder"]}).json()["url"]
    page = viewer.open(link.removeprefix(paging.url), width=width, hydrated=False)
    page.add_init_script(SUBSCRIBE % json.dumps(push.subscription()))
    page.get_by_label("New password").fill("a long enough password")
    press(page, "Create my account")
    expect(page.locator("#approval-step")).to_contain_text("You cannot approve fixes.")
    press(page, "Add this device")
    assert gets_a_test_page()
    expect(page.locator("#test-step h2")).to_contain_text("Done")
    press(page, "Stay signed in on this device")
    expect(page.locator("#session-step")).to_contain_text("This device stays signed in until")
    assert page.context.cookies()[0]["expires"] > 0
    assert axe(page) == []

    first = wait_until(remembered, 60, "the browser to remember its device")
    page.evaluate("localStorage.removeItem('subscription')")
    page.reload()
    wait_until(lambda: remembered() != first, 60, "the repair")
    page.reload()
    assert gets_a_test_page()

    page.evaluate("localStorage.permission = 'default'; document.dispatchEvent(new Event('visibilitychange'))")
    expect(page.locator("#device-check")).to_contain_text("This device no longer gets pages.")
    expect(page.locator("#test-step")).to_contain_text("Add a device first.")
    assert axe(page) == []
    press(page, "Turn on pages")
    expect(page.locator("#device-check")).to_be_empty()
    assert gets_a_test_page()
    assert viewer.errors == []


@pytest.mark.parametrize("width", [pytest.param(each, marks=pytest.mark.full) for each in (390, 1440)])
def test_somebody_who_may_not_approve_is_told_who_can_and_gets_no_form(paging, viewer, push, axe, width):
    approver = account_page(paging, viewer, push, "Ada", width, "approver")
    page = account_page(paging, viewer, push, "Finn", width, "responder")
    page.goto(f"{paging.url}/ops/practice")
    incident, _ = waiting(paging, start_for_a_person(page, SCENARIO, SEED))
    expect(question_of(page, incident).locator(".callout").last).to_contain_text("approve this fix. Ask Ada")
    expect(page.get_by_role("button", name="Approve", exact=True)).to_have_count(0)
    assert axe(page) == []
    expect(press(page, "See the fix").locator("form")).to_have_count(0)
    assert axe(page) == []

    visitor = viewer.open(f"/ops/incidents/{incident}")
    expect(press(visitor, "Approve")).to_contain_text("Sign in to answer")
    expect(question_of(visitor, incident)).not_to_contain_text("Ada")
    approver.goto(page.url)
    expect(press(approver, "Approve")).to_contain_text("Who may approve")
    press(approver, "Approve")
    expect(approver.locator("#notice")).to_contain_text("Approved by Ada")
    assert viewer.errors == []


@pytest.mark.full
def test_an_admin_confirms_an_invitation_that_disables_a_device(paging, viewer, push, axe):
    page = account_page(paging, viewer, push, "Dora", 390)
    press(page, "Add this device")
    expect(page.locator("#notice")).to_contain_text("This device was added")
    admin = account_page(paging, viewer, push, "Eve", 1440)
    dialog = press(admin, "Invite")
    dialog.get_by_label("Name or email").fill("dora")
    press(admin, "Create invitation")
    expect(dialog).to_contain_text("This name is taken.")
    dialog.get_by_label("Reset the account").check()
    press(admin, "Create invitation")
    expect(dialog).to_contain_text("A new invitation disables the push devices of Dora (Chrome on Linux).")
    assert page.request.get(f"{paging.url}/api/session").json()["name"] == "Dora"
    assert axe(admin) == []
    dialog.get_by_label("Continue anyway").check()
    press(admin, "Create invitation")
    expect(admin.locator("#secret")).to_contain_text("The invitation disabled the push devices of Dora")


@pytest.mark.full
def test_a_person_adds_tests_and_removes_a_number_on_a_channel_template(paging, viewer, push, axe):
    page = account_page(paging, viewer, push, "Ben", 1440)
    panel = page.locator("#personal-channels")
    expect(panel).to_contain_text("Alerts do not page you yet")
    press(page, "New template").get_by_label("Template name").fill("SMS")
    press(page).get_by_label("Apprise URL").fill(push.url.replace("http", "json") + "/secret-of-the-gateway/{phone}")
    press(page, "Save template")
    expect(page.locator("dialog[open]")).to_have_count(0)
    dialog = press(page, "Add SMS")
    dialog.get_by_label("Your number").fill("555?to=other")
    press(page, "Save number or address")
    expect(dialog).to_contain_text("enter your phone number")
    assert axe(page) == []
    dialog.get_by_label("Your number").fill("+1 415 555 0123")
    press(page, "Save number or address")
    expect(dialog).to_have_count(0)
    press(page, "Send a test")
    expect(page.locator("#notice")).to_contain_text("The test page was sent")
    assert any(path.endswith("14155550123") for path, _, _ in push.requests)
    assert "secret-of" not in page.content()
    press(page, "Remove", "Remove your last channel")
    expect(panel).to_contain_text("You have no personal channels")
    assert viewer.errors == []


@pytest.mark.full
def test_a_new_invitation_works_once_and_the_pages_show_the_expired_device(paging, viewer, push, axe):
    page = account_page(paging, viewer, push, "Ana", 390)
    press(page, "Add this device")
    expect(page.locator("#notice")).to_contain_text("This device was added")
    invited = paging.act("POST", "/api/people", {"name": "Ana", "roles": ["admin"], "reset": True})
    link = invited.json()["url"].removeprefix(paging.url)
    page = viewer.open(link, width=390, hydrated=False)
    expect(page.get_by_label("Account name")).to_have_value("Ana")
    assert axe(page) == []
    page.get_by_label("New password").fill("a long enough password")
    press(page, "Create my account")
    expect(page.locator("#device-step")).to_contain_text("Chrome on Linux no longer gets pages")
    page.goto(f"{paging.url}/ops/on-call?tab=people")
    expect(page.locator("[data-recipient=ana]")).to_contain_text("The push device Chrome on Linux has expired")
    page.goto(f"{paging.url}/ops/account")
    panel = page.locator("#personal-channels")
    expect(panel).to_contain_text("Chrome on Linux no longer gets pages")
    assert axe(page) == []
    press(page, "Remove")
    expect(panel).not_to_contain_text("Chrome on Linux")

    used = viewer.open(link, width=390, hydrated=False)
    expect(used.locator("#arrival-refusal")).to_contain_text("This invitation has already been used")
    expect(used.get_by_label("New password")).to_have_count(0)
    assert axe(used) == []
