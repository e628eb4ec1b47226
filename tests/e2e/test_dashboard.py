"""From the landing page to a fixed demo incident in one click, and back to idle agents."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Server, Viewer
from tests.e2e.operators import sign_in

pytestmark = [pytest.mark.e2e, pytest.mark.full]

WATCH = """() => {
  window.seen = { working: new Set(), ballots: new Set(), heights: new Set() };
  new MutationObserver(() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    all("[data-agent][data-state=working]").forEach((card) => seen.working.add(card.dataset.agent));
    if (all("#vote[data-state=voting]").length) seen.ballots.add(all("#vote li:not([data-state=pending])").length);
    if (all("[data-agent]").length) seen.heights.add(all("#agents, #vote").map((each) => each.offsetHeight).join());
  }).observe(document.body, { subtree: true, childList: true, attributes: true });
}"""
ORDER = ["detection", "diagnosis", "prediction", "resolution", "verification", "communication"]


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    """A new installation with a short demo. The incidents of other tests would keep the agents busy."""
    server = Server(tmp_path)
    try:
        server.start(IC_DEMO_SECONDS="6")
        yield server
    finally:
        server.stop()


def test_one_click_shows_the_agents_fix_a_demo_incident(viewer: Viewer, axe) -> None:
    page = viewer.open("/ops")
    expect(page.locator("#first-choices")).to_contain_text("Connect your alerts")
    expect(page.locator("#key-figures .key-missing span")).to_have_count(5)
    expect(page.locator("#status-band[data-tone=calm]")).to_contain_text("No urgent incidents")
    page.get_by_role("link", name="Incident Commander, overview").click()
    expect(page.locator("#installation")).to_contain_text("database")
    page.evaluate(WATCH)
    page.get_by_role("button", name="Run a demo incident").click()

    demo = page.locator("#demo-incident")
    expect(demo).to_have_attribute("data-state", "resolved", timeout=300_000)
    incident = demo.get_by_role("link").first.get_attribute("href")
    expect(page.locator("[data-agent][data-state=done]")).to_have_count(6)
    expect(page.locator(f"#agents a[href='{incident}']")).to_have_count(1)
    expect(page.locator("[data-agent=diagnosis]")).to_contain_text("Confirmed: ")
    expect(page.locator("[data-agent=resolution]")).to_contain_text("Fixed")
    expect(page.locator("#vote[data-state=reached]")).to_contain_text("Fixed: Roll back")
    expect(page.locator("[data-figure=handled] .key-value")).to_have_text("1")
    expect(page.locator("#key-figures h2")).to_have_text("Demo results")
    lasted = page.locator("[data-figure=mttr] .key-value").inner_text()
    expect(demo).to_contain_text(f"it lasted {lasted}")
    expect(page.locator("[data-group=practice]")).to_contain_text(f"lasted {lasted}")
    expect(page.locator("#tiles header .chip")).to_have_text(["Local"] * 4)

    # A busy machine may put several steps into one update, so not every step has to be seen.
    seen = page.evaluate("Object.fromEntries(Object.entries(seen).map(([name, each]) => [name, [...each]]))")
    assert len(seen["working"]) > 1
    assert seen["working"] == sorted(seen["working"], key=ORDER.index)
    assert any(count < 5 for count in seen["ballots"])
    assert len(seen["heights"]) == 1
    assert axe(page) == []
    expect(viewer.open(incident).locator("#plots h3")).to_have_text("Alert HighErrorRatio: gateway error ratio")

    sign_in(page)
    page.get_by_role("button", name="Reset agents").click()
    page.locator("#reset-agents").get_by_role("button", name="Reset agents").click()
    expect(demo).to_have_count(0)
    expect(page.locator("[data-agent][data-state=idle]")).to_have_count(6)
    expect(page.locator("#vote")).to_have_attribute("data-state", "none")
    assert viewer.errors == []
