"""Four people run an outage that no alert explains, from its declaration to the report.

Ana leads, and hands over to Ben. Cleo informs the executives and the customers. Dan joins late, and may only read.
"""

import json
import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press
from tests.e2e.test_on_call import do
from tests.loopback.receiver import receiving
from tests.running import wait_until

pytestmark = pytest.mark.e2e

ROLES = {"Ana": "approver", "Ben": "approver", "Cleo": "responder", "Dan": "viewer"}
STATUS = 'title = "Acme"\nenvironments = "production"\ncomponents.Payments = "checkout"\n'
CALL = "https://meet.example/outage?pwd=abcDEF123456ghiJKL"
INTERNAL = "<img src=x onerror=alert(1)> The *bank* rejects our certificate."
PUBLIC = "Some <b>card</b> payments fail."
FOLLOW_UP = "=Renew the <i>certificate</i> automatically"


class Outage:
    def __init__(self, folder: Path, browser, inbox, width: int) -> None:
        self.server, self.inbox, self.width, self.folder = Server(folder), inbox, width, folder
        self.viewer = Viewer(browser, self.server.url)
        address = inbox.url.replace("http", "json")
        people = (f'people.{name} = {{ notify = "{address}/{name}", account = "{name}" }}' for name in ROLES)
        routes = (*people, f'channels.executives = "{address}/executives"', 'routes = [{ notify = "Ana" }]')
        (folder / "routes.toml").write_text("\n".join(routes))
        (folder / "status.toml").write_text(STATUS)
        self.path = "/ops"

    def start(self) -> None:
        self.server.start(
            IC_NOTIFY_FILE=str(self.folder / "routes.toml"), IC_STATUS_FILE=str(self.folder / "status.toml")
        )

    def join(self, name: str):
        """Create a person's account, and return their browser."""
        invited = self.server.act("POST", "/api/people", {"name": name, "roles": [ROLES[name]]}).json()
        page = self.viewer.open("/status/", width=self.width, height=900)
        accepted = {"invitation": invited["url"].partition("#invitation=")[2], "password": "four unrelated words here"}
        assert page.request.post(f"{self.server.url}/api/session/invitation", data=accepted).ok
        return self.go(page, self.path)

    def go(self, page, path: str):
        page.goto(self.server.url + path)
        page.wait_for_selector("[data-ready]")
        return page

    def wait_for_message(self, name: str, words: str) -> str:
        def find():
            return next((told for told in map(json.dumps, self.inbox.posted(f"/{name}")) if words in told), None)

        return wait_until(find, 120, f"a message to {name} with {words!r}")

    def wait_for_status(self, words: str) -> str:
        wait_until(lambda: words in self.server.get("/status/").text, 60, f"{words!r} on the status page")
        return "".join(self.server.get(f"/status/{name}").text for name in ("", "feed.atom", "status.json"))

    def check(self, page, axe, name: str) -> None:
        page.screenshot(path=self.folder / f"{name}.png", full_page=True)
        assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
        assert axe(page) == []


@pytest.fixture(params=[390, 1440])
def outage(tmp_path, browser, request):
    with receiving() as inbox:
        outage = Outage(tmp_path, browser, inbox, request.param)
        try:
            outage.start()
            yield outage
        finally:
            outage.viewer.close()
            outage.server.stop()


@pytest.mark.timeout(900)
def test_four_people_run_a_big_outage(outage, axe):
    ana = outage.join("Ana")
    declare_and_organise(outage, ana)
    cleo = outage.join("Cleo")
    inform_executives_and_customers(outage, cleo, axe)
    outage.server.kill()
    outage.start()
    ben = outage.join("Ben")
    hand_over(outage, outage.go(ana, outage.path), ben)
    join_late(outage, outage.join("Dan"), axe)
    resolve_and_assign_follow_ups(outage, ben, axe)
    read_the_reports(outage, outage.go(cleo, "/ops?mine=1"), axe)


def declare_and_organise(outage, ana):
    dialog = press(ana, "Declare an incident")
    dialog.get_by_label("What is wrong?").fill("Customers cannot pay")
    dialog.get_by_label("Service").fill("checkout")
    dialog.get_by_label("Severity").select_option("critical")
    press(ana, "Declare incident")
    expect(ana.locator("#incident-title")).to_contain_text("Customers cannot pay")
    outage.path = ana.url.removeprefix(outage.server.url)
    press(ana, "Acknowledge")
    expect(ana.locator("span.acknowledge")).to_be_visible()
    expect(ana.locator("#team, #latest-updates")).to_have_count(0)

    do(ana, ["More", "Link to the call"], {"Link": "javascript:alert(1)"}, "Saved the link")
    expect(ana.locator("#team")).to_contain_text("Lead: Ana.Call: javascript:alert(1)")
    expect(ana.locator("#team a")).to_have_count(0)
    do(ana, ["More", "Link to the call"], {"Link": CALL}, "Saved the link")
    expect(ana.get_by_role("link", name="Join the call")).to_have_attribute("href", CALL)
    do(ana, ["Assign a role"], {"Person": "cleo", "Role": "Communications"}, "Notifying Cleo.")
    assert CALL in outage.wait_for_message("Cleo", "Ana gave you the role Communications")

    do(ana, ["State the cause"], {"Service at fault": "database"}, "")
    expect(ana.locator("#cause h2")).to_contain_text("database")
    do(ana, ["Wrong cause"], {"Service at fault": "gateway"}, "")
    expect(ana.locator("#cause h2")).to_contain_text("gateway")


def inform_executives_and_customers(outage, cleo, axe):
    dialog = press(cleo, "Post an update")
    expect(dialog.get_by_role("textbox")).to_have_value(re.compile("^Customers cannot pay.*gateway"))
    dialog.get_by_role("textbox").fill(f"{INTERNAL}\n@Dan, please tell support.")
    press(cleo, "Cancel", "Post an update").get_by_label("Stakeholders' channel").select_option("executives")
    outage.check(cleo, axe, "update")
    press(cleo, "Post update")
    expect(cleo.locator("#latest-updates")).to_contain_text(INTERNAL)
    for name in ("Ana", "Dan", "executives"):
        assert "Acknowledge" not in outage.wait_for_message(name, "rejects our certificate").partition("Update from")[2]

    dialog = press(cleo, "Update the status page")
    expect(dialog.get_by_role("textbox")).to_have_value(re.compile("^Payments may have failed"))
    assert "gateway" not in dialog.get_by_role("textbox").input_value()
    publish(cleo, "All payments fail.", "Published the update.")
    outage.wait_for_status("All payments fail.")
    cleo.locator("#latest-updates [data-public=true]").get_by_role("button", name="Correct").click()
    publish(cleo, PUBLIC, "Published the correction.", lambda: outage.check(cleo, axe, "preview"))
    public = outage.wait_for_status("Some &lt;b&gt;card&lt;/b&gt; payments fail.")
    for private in ("All payments", "certificate", "Cleo", "gateway", "checkout", "meet.example", "cannot pay"):
        assert private not in public


def publish(page, text, notice, look=lambda: None):
    page.locator("dialog[open]").get_by_role("textbox").fill(text)
    press(page, "Preview")
    preview = page.get_by_role("dialog", name="Preview of the status page")
    expect(preview.locator(".status-preview")).to_have_text(f"Disruption of PaymentsUpdate. {text}")
    look()
    preview.get_by_role("button", name="Publish").click()
    expect(page.locator("#notice")).to_contain_text(notice)


def hand_over(outage, ana, ben):
    press(ana, "More", "Hand over").get_by_label("To").select_option("Ben")
    press(ana).get_by_label("Message").fill("Do not restart the gateway.")
    press(ana, "Hand over")
    page = outage.wait_for_message("Ben", "handed over to Ben")
    assert all(told in page for told in ("rejects our certificate", "gateway", "Cleo (Communications)", CALL))
    expect(ben.locator("#team")).to_contain_text("Lead: Ana, handing over to Ben.")
    press(ben, "Acknowledge")
    expect(ana.locator("#team")).to_contain_text("Lead: Ben.")


def join_late(outage, dan, axe):
    expect(dan.locator("#team")).to_contain_text("Lead: Ben. Responders: Cleo (Communications).")
    expect(dan.locator("#cause")).to_contain_text("Handover from Ana: Do not restart the gateway.")
    updates = dan.locator("#latest-updates")
    expect(updates.locator(".update-text")).to_have_text([PUBLIC, re.compile(re.escape(INTERNAL))])
    expect(updates).to_contain_text("The next update is due at")
    expect(updates).to_be_in_viewport(ratio=1)
    expect(updates.get_by_role("button", name="Withdraw")).to_have_count(0)
    assert updates.bounding_box()["y"] < dan.locator("#cause").bounding_box()["y"]
    outage.check(dan, axe, "joined")


def resolve_and_assign_follow_ups(outage, ben, axe):
    fields = {"Task": FOLLOW_UP, "Owner": "Cleo", "Due date": "2099-02-03"}
    do(ben, ["More", "Add a follow-up"], fields, "Notifying Cleo.")
    expect(ben.locator("#action-items")).to_contain_text(f"{FOLLOW_UP}Owner: Cleo. Due on 3 Feb 2099.")
    do(ben, ["Resolve"], {"What fixed it?": "We renewed the certificate."}, "Resolved.")
    postmortem = outage.go(ben, f"{outage.path}?tab=postmortem").locator("#postmortem")
    for told in (FOLLOW_UP, "Owner: Cleo.", "handed the incident over to Ben", "Update by Cleo", "gateway"):
        expect(postmortem).to_contain_text(told)
    expect(postmortem).to_contain_text("Public update by Cleo, corrected later: All payments fail.")
    expect(postmortem.locator("img, i")).to_have_count(0)
    do(ben, ["Add a follow-up"], {"Task": "Refund the customers", "Owner": "Ben"}, "Saved")
    expect(postmortem).to_contain_text("Refund the customers")
    outage.check(ben, axe, "postmortem")


def read_the_reports(outage, cleo, axe):
    own = cleo.locator("#own-follow-ups")
    expect(own.locator("li")).to_contain_text([f"{FOLLOW_UP}Owner: Cleo."])
    expect(own).not_to_contain_text("Refund")
    outage.check(cleo, axe, "mine")
    expect(outage.go(cleo, "/ops/insights").locator("#follow-ups")).to_contain_text("Owner: Cleo. Due on 3 Feb 2099.")
    expect(cleo.locator("#people-load")).to_contain_text("Ben")
    outage.check(cleo, axe, "insights")
    expect(outage.go(cleo, "/ops/insights?tab=report").locator("main")).to_contain_text(FOLLOW_UP)
    expect(cleo.locator("main")).to_contain_text("Owner: Cleo.")
    outage.go(cleo, "/ops?mine=1")
    press(cleo, "Mark done")
    expect(own).to_contain_text("You have no open follow-ups.")
