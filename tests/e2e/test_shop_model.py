"""From a real alert on the example shop, through a model's proposal and a tap on the phone, to a verified fix.

The shop runs without its topology file. The built-in checks then cannot tell that storefront calls checkout, so they
find no cause, and the only fix to approve is the model's. They do suspect the release, with a probability that depends
on when the samples were taken. But no probability replaces the missing link, so the diagnosis agent always abstains.

A Claude model wrote shop_model_answers.json when it was given the requests of one such run. Live telemetry differs in
each run, so the answers are served in order, whatever the request says. They still pass through the endpoint client and
the checks of citations and evidence, so they quote no time and no measured value.

The test mostly waits: a minute for the alert, and three minutes for the checks after the rollback.
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from dotenv import dotenv_values
from playwright.sync_api import expect

from incident_commander.llm.chat import ToolUse
from tests.core.access.team import PASSWORD
from tests.e2e.conftest import Server, Viewer
from tests.example_shop import copy_shop, shop_ports, up_arguments
from tests.llm.model_server import HttpError, model_server
from tests.loopback.receiver import receiving
from tests.running import ProcessGroup, wait_until

pytestmark = pytest.mark.e2e

ANSWERS = json.loads(Path(__file__).with_name("shop_model_answers.json").read_text())
TITLE, SUMMARY = ANSWERS[1]["input"]["title"], ANSWERS[1]["input"]["summary"]
ROUTES = '[people.ana]\nnotify = "{phone}"\naccount = "ana"\n[[routes]]\nnotify = "ana"\n'
PHONE = {"width": 390, "height": 664}
"""What an iPhone's browser shows of a page between its toolbars."""
PATIENCE_SECONDS = 400


def in_order(answers):
    """A model that gives these answers one after the other, and then refuses."""
    left = [ToolUse(**each) for each in answers]

    def script(sent):
        if not left:
            raise HttpError(400, "The recording has no further answer.")
        return left.pop(0)

    return script


@pytest.fixture
def night(browser, tmp_path):
    """The shop with its bad release, and a server that asks the recorded model and pages ana."""
    server, folder = Server(tmp_path), tmp_path / "shop"
    command, viewer = [sys.executable, copy_shop(folder)], Viewer(browser, "")
    ports = shop_ports() | {"commander": server.port}
    with (
        ProcessGroup([*command, *up_arguments(ports)], log=tmp_path / "shop.log") as shop,
        model_server(in_order(ANSWERS)) as model,
        receiving() as phone,
    ):
        shop.wait_until(lambda: "The shop is running" in shop.log_tail(), PATIENCE_SECONDS, "the shop")
        (routes := tmp_path / "routes.toml").write_text(ROUTES.format(phone=f"{phone.url.replace('http', 'json')}/ana"))
        written = dotenv_values(folder / ".env")
        try:
            server.start(
                **{name: written[name] for name in ("IC_PROMETHEUS_URL", "IC_RUNBOOK_SECRETS")},
                **{name: str(folder / written[name]) for name in ("IC_POLICY_FILE", "IC_RESOURCES_FILE")},
                **model.variables,
                IC_AI_TEXT_IN_MESSAGES="true",
                IC_NOTIFY_FILE=str(routes),
                IC_PUBLIC_URL=server.url,
            )
            invited = server.act("POST", "/api/people", {"name": "ana", "roles": ["approver"]}).json()["url"]
            subprocess.run([*command, "deploy", "1.1"], check=True)
            yield SimpleNamespace(
                server=server, shop=shop, phone=phone, viewer=viewer, invitation=invited.partition("#invitation=")[2]
            )
        finally:
            viewer.close()
            server.stop()


@pytest.mark.timeout(1200)  # it may have to wait for the build of the pages
@pytest.mark.full
def test_a_models_proposal_is_approved_on_the_phone_and_verified(night, axe):
    def request_for_approval():
        return next((each for each in night.phone.posted("/ana") if "needs your approval" in each["title"]), None)

    def events(kind):
        timeline = night.server.get(f"/api/incidents/{incident}/timeline").json()["events"]
        return [each for each in timeline if each["kind"] == kind]

    def is_resolved():
        return any(each["payload"]["to"] == "resolved" for each in events("incident.status_changed"))

    message = wait_until(request_for_approval, PATIENCE_SECONDS, "a request for approval")["message"]
    assert (f"Likely: {TITLE}. Found by the model" in message, f"model's words: {SUMMARY}" in message) == (True, True)
    link, incident = re.search(r"http\S+/api/ack/([^/]+)/\S+", message).group(0, 1)
    page = night.viewer.open(link, **PHONE)
    accepted = {"invitation": night.invitation, "password": PASSWORD}
    assert page.request.post(f"{night.server.url}/api/session/invitation", data=accepted).ok
    page.reload()
    review = page.get_by_role("link", name="Review fix")
    for shown in (page.get_by_role("heading", name="HighErrorRatio on storefront"), page.get_by_text(TITLE), review):
        expect(shown).to_be_in_viewport(ratio=1)
    expect(page.get_by_role("main")).to_contain_text("Found by the model.")
    assert axe(page) == []

    review.click()
    approve = page.get_by_role("button", name="Approve as ana")
    for shown in ("Proposed by the model", "Roll back release 1.1", "Approve as ana"):
        expect(page.get_by_text(shown).first).to_be_in_viewport(ratio=1)
    expect(page.locator(".option")).not_to_contain_text("objects")
    assert (axe(page), events("action.requested")) == ([], [])
    approve.click()
    expect(page.locator("#approved")).to_contain_text("ana approved")
    page.get_by_role("link", name="Follow the fix").click()
    expect(page).to_have_url(f"{night.server.url}/ops/incidents/{incident}")
    expect(page.locator("#cause")).to_contain_text(TITLE)
    expect(page.locator("#approver")).to_contain_text("Approved by you")

    wait_until(is_resolved, PATIENCE_SECONDS, "a verified fix")
    expect(page.locator("#incident .head-marks .status")).to_have_text("Resolved")
    expect(page.locator("#fix-title")).to_have_text("Fixed")
    assert axe(page) == []
    (asked,), (order,) = events("approval.requested"), events("order.given")
    assert (asked["payload"]["proposal"]["number"], order["payload"]["proposal"], order["actor"]) == (1, 1, "ana")
    stances = {opinion["agent"]: opinion["stance"] for opinion in asked["payload"]["proposal"]["opinions"]}
    assert stances["diagnosis"] == "abstains"
    assert {each["payload"]["met"] for each in events("check.judged")} == {True}
    assert night.shop.log.read_text().count("Rolled back checkout from 1.1 to 1.0.") == 1

    page.goto(f"{night.server.url}/ops/insights?tab=results")
    expect(page.locator("#model-record")).to_contain_text("1 of 1")
    assert night.viewer.errors == []
