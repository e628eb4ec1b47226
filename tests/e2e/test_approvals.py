"""A person answers on /ops in place of the modelled operator: agrees, changes the plan first, or refuses."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import press, question_of, sign_in, start_for_a_person
from tests.e2e.test_why import open_part
from tests.running import wait_until

pytestmark = pytest.mark.e2e

SCENARIO, SEED = "storage_failure", 1
"""Its certified plan grows a volume, which nothing takes back: a person must agree."""
END_MS = 300_000
SECOND_OPTION = "(option) => option.after(option.cloneNode(true))"
NOTE_GUARD = """(card) => new MutationObserver(() => (window.ignoredTaps = true))
    .observe(card, { attributeFilter: ["data-changing"] })"""


def waiting(server: Server, run: str) -> tuple[str, str]:
    """The incident of a run that waits for a person, with the digest of the plan asked about."""

    def found() -> tuple[str, str] | None:
        incidents = server.get(f"/api/incidents?practice_run={run}").json()["incidents"]
        ids = {incident["id"] for incident in incidents}
        asked = [each for each in server.get("/api/approvals").json()["approvals"] if each["incident_id"] in ids]
        return (asked[0]["incident_id"], asked[0]["plan"]) if asked else None

    return wait_until(found, 90, f"a question of {run}")


def assert_approve_keeps_its_place(question) -> None:
    page, approve = question.page, question.first.get_by_role("button", name="Approve").first
    for width in (390, 1440):
        page.set_viewport_size({"width": width, "height": 1000})
        before = approve.bounding_box()
        question.evaluate(SECOND_OPTION)
        assert approve.bounding_box() == before
        page.evaluate("document.querySelectorAll('.approval + .approval').forEach((each) => each.remove())")


def test_a_person_changes_the_plan_agrees_and_it_is_voted_on_anew_and_carried_out(
    server: Server, viewer: Viewer
) -> None:
    page = viewer.open("/ops/practice")
    incident, plan = waiting(server, start_for_a_person(page, SCENARIO, SEED))
    question = question_of(page, incident)
    for said in ("This fix cannot be undone.", "practice-irreversible", "agents agree", "Checks after the fix", plan):
        expect(question).to_contain_text(said)
    assert_approve_keeps_its_place(question)
    expect(press(page, "Approve").get_by_text("Sign in to answer")).to_be_visible()
    expect(press(page).get_by_role("button", name="Approve")).to_have_count(0)
    press(page, "Cancel")

    sign_in(page, "Grace Hopper")
    press(page, "Approve").get_by_text("Details and options").click()
    question.get_by_label("Factor").fill("9")
    press(page, "Approve")
    outcome = page.locator("#notice")
    expect(outcome).to_contain_text("factor = 9.0 is not a number in [1.25, 4.0]")
    expect(question).to_be_visible()

    question.get_by_label("Factor").fill("3")
    question.get_by_label("Reason (optional)").fill("it will grow further")
    press(page, "Approve")
    expect(outcome).to_contain_text("Approved by Grace Hopper. The agents vote again on the changed fix.")
    expect(question).to_have_count(0)
    open_part(page, "decision")
    expect(page.locator("#action .fix-summary")).to_contain_text(
        "Grow the storage of core-db (by a factor of 3)", timeout=END_MS
    )
    expect(page.locator("#ballots")).to_contain_text("Round 2")
    expect(page.locator("#action")).to_contain_text("Approved by Grace Hopper: it will grow further")
    expect(page.locator("#incident .head-marks .status")).to_have_text(
        re.compile("Resolved|Handed to a person"), timeout=END_MS
    )
    expect(page.locator("#action")).to_contain_text("Carried out in")
    assert viewer.errors == []


@pytest.mark.full
def test_a_person_refuses_with_a_reason_and_nothing_is_done(server: Server, viewer: Viewer) -> None:
    page = viewer.open("/ops/practice")
    sign_in(page)
    incident, plan = waiting(server, start_for_a_person(page, SCENARIO, SEED))
    question = question_of(page, incident)
    press(page, "Deny").get_by_label("Why are you denying it?").fill("we clean it up by hand")
    press(page, "Deny")
    expect(page.locator("#notice")).to_contain_text("Denied by Ada Lovelace")
    expect(question).to_have_count(0)
    open_part(page, "decision")
    expect(page.locator("#incident .head-marks .status")).to_have_text("Handed to a person", timeout=END_MS)
    expect(page.locator("#action")).to_contain_text("Denied by Ada Lovelace: we clean it up by hand")
    expect(page.locator("#action .fix-summary")).to_contain_text("The proposed fix will not run")

    at = f"/api/incidents/{incident}/approval"
    assert server.act("POST", at, {"plan": plan, "answer": "denied", "reason": "again"}).status_code == 202
    late = server.act("POST", at, {"plan": plan, "answer": "approved"})
    assert late.status_code == 409
    assert "denied by Ada Lovelace" in late.json()["error"]["problem"]
    foreign = server.act("POST", at, {"plan": "0" * 64, "answer": "approved"})
    assert foreign.status_code == 409
    assert viewer.errors == []


@pytest.mark.full
def test_what_was_refused_before_is_told_when_it_is_asked_again(server: Server, viewer: Viewer) -> None:
    page = viewer.open("/ops/practice")
    sign_in(page)
    for reason in ("the first time", "the second time"):
        incident, _ = waiting(server, start_for_a_person(page, SCENARIO, SEED))
        question = question_of(page, incident)
        expect(question).to_be_visible()
        if reason == "the second time":
            expect(question).to_contain_text("by Ada Lovelace: the first time")
        press(page, "Deny").get_by_label("Why are you denying it?").fill(reason)
        press(page, "Deny")
        expect(question).to_have_count(0)
        page.go_back()


def test_a_wrong_token_signs_nobody_in_and_signing_out_takes_the_controls_away(viewer: Viewer) -> None:
    page = viewer.open("/ops/practice")
    sign_in(page, token="a-guess-of-somebody-else")
    expect(page.locator("#sign-in-refusal")).to_contain_text("This is not the operator token")
    expect(page.locator("#kill-switch form")).to_have_count(0)
    sign_in(page)
    expect(page.locator("#signed-in")).to_have_text("Ada Lovelace")
    expect(page.locator("#kill-switch form")).to_have_count(1)
    assert (
        page.evaluate("JSON.stringify([{...localStorage}, {...sessionStorage}, document.cookie])").find("token-of") < 0
    )
    press(page, "Ada Lovelace", "Sign out")
    expect(page.locator("#kill-switch form")).to_have_count(0)
    assert ["401" in error for error in viewer.errors] == [True]


def test_on_a_phone_a_link_shows_the_answers_without_scrolling_and_two_taps_approve(server, viewer, axe) -> None:
    earlier = viewer.open("/ops/practice", width=390, height=700)
    sign_in(earlier, remember=True)
    incident, _ = waiting(server, start_for_a_person(earlier, SCENARIO, SEED))
    expect(earlier.locator("#news[aria-live=assertive]")).to_contain_text("Approval needed")
    page = earlier.context.new_page()
    page.goto(f"{server.url}/ops?incident={incident}")
    for shown in ("#cause h2", ".approval .fix-steps", ".approval .consequence", ".approval > .buttons"):
        expect(page.locator(shown).first).to_be_in_viewport(ratio=1)
    cause, card = page.locator("#cause").bounding_box(), page.locator("#fix").bounding_box()
    assert cause["y"] + cause["height"] <= card["y"]
    assert card["y"] + card["height"] <= page.locator("#incident > .buttons").bounding_box()["y"]
    expect(page.locator("#plots .chart").first).to_contain_text("usual")
    expect(page.locator(".graph-path li").last).to_contain_text("core-db")
    assert axe(page) == []
    press(page, "Approve")
    assert axe(page) == []
    page.locator("#fix").evaluate(NOTE_GUARD)
    press(page, "Approve")
    expect(page.locator("#notice")).to_contain_text("Approved by Ada Lovelace")
    expect(page.locator("#approver")).to_have_text("Approved by you")
    assert page.evaluate("window.ignoredTaps")
    expect(viewer.open(f"/ops/incidents/{incident}").locator("#approver")).to_have_text("Approved by Ada Lovelace")

    press(earlier, "Menu", "Ada Lovelace", "Sign out")
    expect(page.locator(".who").first).to_have_text("Sign in")
