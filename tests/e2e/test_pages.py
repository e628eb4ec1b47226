"""The pages as people meet them: what is shown, how it fits, that text stays text."""

import re
from datetime import UTC, datetime
from uuid import uuid4

import pytest
from playwright.sync_api import Page, expect

from incident_commander.core.release import RELEASE
from tests.e2e.conftest import Server, Viewer
from tests.e2e.test_less_to_read import MOST_WORDS, words_by_tab
from tests.e2e.test_why import open_part

pytestmark = pytest.mark.e2e

WIDTHS = (390, 768, 1440, 2560)


def alert_body(name: str, service: str, summary: str = "p99 above 2 s") -> dict[str, object]:
    """An Alertmanager webhook with one firing alert, which is like no other: tests share the server."""
    service += uuid4().hex  # without a separator, because services that share a word can be grouped
    alert = {
        "status": "firing",
        "labels": {"alertname": name, "service": service, "severity": "critical", "test": str(uuid4())},
        "annotations": {"summary": summary},
        "startsAt": datetime.now(UTC).isoformat(),
    }
    return {"version": "4", "status": "firing", "alerts": [alert]}


def test_the_landing_page_says_what_this_is_and_leads_on(viewer: Viewer) -> None:
    page = viewer.open("/")
    expect(page.get_by_role("heading", level=1)).to_have_text("From alert to verified fix")
    expect(page.locator("#installation")).to_contain_text("database")
    expect(page.get_by_role("link", name="Connect your alerts")).to_have_attribute("href", "/ops/setup#alerts")
    page.get_by_role("link", name="For the engineer on call").click()
    expect(page.locator("#connection")).to_have_attribute("data-state", "live")
    expect(page.get_by_role("contentinfo")).to_contain_text(f"Incident Commander {RELEASE}")
    assert viewer.errors == []


def test_every_link_of_the_landing_page_leads_somewhere(viewer: Viewer, server: Server) -> None:
    page = viewer.open("/")
    expect(page.get_by_role("link", name="Connect your alerts")).to_be_visible()
    found = [(link.get_attribute("href") or "").removesuffix("#alerts") for link in page.get_by_role("link").all()]
    paths = {path for path in found if not path.endswith("#content")}
    of_ops = {"/ops", "/ops/on-call", "/ops/insights", "/ops/settings", "/ops/setup"}
    assert paths == {"/", "/demo", *of_ops, "/transparency", "/docs", "/manual/"}
    assert {path: server.get(path).status_code for path in paths} == dict.fromkeys(paths, 200)


def test_the_connection_shows_a_latency_that_was_measured(viewer: Viewer) -> None:
    page = viewer.open("/ops")
    latency = page.locator("#latency")
    expect(latency).to_have_text(re.compile(r"^[\d.]+ ms$"))
    assert 0 < float(latency.inner_text().removesuffix(" ms")) < 10_000


def test_a_posted_alert_appears_on_an_open_page(viewer: Viewer, server: Server) -> None:
    page = viewer.open("/ops")
    name = f"Posted{uuid4()}"
    assert server.post("/api/alerts/alertmanager", alert_body(name, "posted")).status_code < 300
    expect(page.locator("#incidents li").filter(has_text=name).first).to_be_visible()


def test_hostile_text_is_shown_as_text(viewer: Viewer, server: Server) -> None:
    hostile = "<img src=x onerror=\"document.title='owned'\"><script>document.title='owned'</script>"
    page = viewer.open("/ops")
    name = f"Hostile{uuid4()}"
    answer = server.post(
        "/api/alerts/alertmanager", alert_body(f"{name} {hostile}", f"svc {hostile}", f"{hostile} {'long' * 200}")
    )
    assert answer.status_code < 300, answer.text
    page.locator("#incidents li").filter(has_text=name).first.get_by_role("link").click()
    open_part(page, "evidence")
    expect(page.locator("#alerts")).to_contain_text(hostile)
    assert page.locator("main img, main script").count() == 0
    assert f"{name} {hostile}" in page.title()
    assert page.title().endswith(" · Incident Commander")
    assert viewer.errors == []


@pytest.mark.full  # the demo tutorial also follows a practice incident through these tabs
def test_a_scenario_started_here_is_pushed_to_its_end_with_votes_certificate_checks_and_evidence(
    viewer, server
) -> None:
    page = viewer.open("/ops/practice")
    start_scenario(page, "memory_leak", 1)
    expect(page.locator("#incident .clock[data-state=simulated]")).to_be_visible()
    open_part(page, "decision")
    expect(page.locator("#ballots .round").first.locator(".votes > li")).to_have_count(5)
    expect(page.locator("#ballots")).to_contain_text("4 needed")
    expect(page.locator("#incident .head-marks .status")).to_have_text("Resolved", timeout=300_000)
    expect(page.locator("#action")).to_contain_text("Carried out in")
    expect(page.locator("#action")).to_contain_text("of 5 agents signed it")
    assert page.locator(".checks > li").count() > 0

    open_part(page, "evidence")
    first = page.locator("#hypotheses details").first
    expect(first.locator(".evidence li").first).to_be_visible()
    expect(first.locator(".sparkline").first).to_be_visible()
    first.locator("summary").first.click()
    expect(first.locator(".evidence").first).to_be_hidden()
    assert max(words_by_tab(page, ["now", "timeline", "postmortem"]).values()) <= MOST_WORDS
    page.get_by_role("link", name="Insights").click()
    page.get_by_role("link", name="Results").click()
    expect(page.locator("#practice-figures .figure-value").first).to_be_visible()
    assert viewer.errors == []


def test_a_seed_that_is_none_is_refused_with_a_reason(viewer: Viewer) -> None:
    page = viewer.open("/ops/practice")
    page.get_by_label("Case number").fill("seven")
    page.get_by_role("button", name="Start scenario").click()
    expect(page.locator(".practice-notice .problem")).to_contain_text("not a whole number")
    expect(page.get_by_role("button", name="Start scenario")).to_be_enabled()


@pytest.mark.parametrize("dark", [False, True])
def test_the_theme_follows_the_system_until_the_user_chooses_and_is_then_remembered(viewer: Viewer, dark: bool) -> None:
    page = viewer.open("/ops", dark=dark)
    assert is_dark(page) is dark
    page.get_by_role("button", name="Switch between light and dark").click()
    page.wait_for_function(
        "expected => document.documentElement.classList.contains(expected)", arg="light" if dark else "dark"
    )
    assert is_dark(page) is not dark
    page.reload()
    page.wait_for_selector("#connection[data-state=live]")
    assert is_dark(page) is not dark


FOCUS_IS_OUTLINED = """() => {
    const focused = document.activeElement, frame = focused.closest(".search-field") ?? focused;
    const styles = [getComputedStyle(focused), getComputedStyle(frame), getComputedStyle(focused, "::before")];
    return styles.some((style) => style.outlineStyle !== "none");
}"""
"""The search field has its outline on its frame, and an incident's checkbox on the box that it draws."""


def test_everything_can_be_reached_and_seen_by_keyboard(viewer: Viewer) -> None:
    page = viewer.open("/ops/practice")
    page.keyboard.press("Tab")
    assert page.evaluate("document.activeElement.textContent") == "Skip to content"
    seen: set[str] = set()
    while page.evaluate("document.activeElement !== document.body") and len(seen) < 60:
        name = page.evaluate("document.activeElement.id || document.activeElement.textContent.slice(0, 30)")
        assert page.evaluate(FOCUS_IS_OUTLINED), f"no focus on {name!r}"
        seen.add(name)
        page.keyboard.press("Tab")
    assert {"scenario", "seed"} <= seen


def start_scenario(page: Page, scenario: str, seed: int) -> str:
    """Start one as a person does, which leads to its incident; returns the practice run's id."""
    page.get_by_label("Scenario").select_option(scenario)
    page.get_by_label("Case number").fill(str(seed))
    page.get_by_role("button", name="Start scenario").click()
    page.wait_for_url("**/ops/incidents/*")
    return page.request.get(page.url.replace("/ops/", "/api/")).json()["incident"]["practice_run"]


def is_dark(page: Page) -> bool:
    """Whether the page's ground is darker than its text."""
    ground = "getComputedStyle(document.body).backgroundColor.match(/\\d+/g).slice(0, 3)"
    return bool(page.evaluate(f"{ground}.reduce((sum, part) => sum + +part, 0) < 200"))
