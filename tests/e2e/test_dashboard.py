"""From the landing page to a fixed demo incident in one click, and back to idle agents."""

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Viewer
from tests.e2e.operators import sign_in

pytestmark = pytest.mark.e2e

WATCH = """() => {
  window.seen = { working: new Set(), ballots: new Set(), heights: new Set() };
  new MutationObserver(() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    all("[data-agent][data-state=working]").forEach((card) => seen.working.add(card.dataset.agent));
    if (all("#vote[data-state=voting]").length) seen.ballots.add(all("#vote li:not([data-state=pending])").length);
    if (all("[data-agent]").length) seen.heights.add(document.querySelector(".dashboard-side").offsetHeight);
  }).observe(document.body, { subtree: true, childList: true, attributes: true });
}"""
ORDER = ["detection", "diagnosis", "prediction", "resolution", "verification", "communication"]


def test_one_click_shows_the_agents_fix_a_demo_incident(viewer: Viewer, axe) -> None:
    page = viewer.open("/")
    expect(page.locator("#installation")).to_contain_text("database")
    page.evaluate(WATCH)
    page.get_by_role("button", name="Run a demo incident").click()

    demo = page.locator("#demo-incident")
    expect(demo).to_have_attribute("data-state", "running")
    expect(demo).to_have_attribute("data-state", "resolved", timeout=300_000)
    incident = demo.get_by_role("link").first.get_attribute("href")
    expect(page.locator(f"[data-agent][data-state=done] a[href='{incident}']")).to_have_count(6)
    expect(page.locator("[data-agent=diagnosis]")).to_contain_text("Root cause")
    expect(page.locator("[data-agent=resolution]")).to_contain_text("Applied")
    expect(page.locator("#vote[data-state=reached]")).to_contain_text("Practice")
    expect(page.locator("[data-figure=mttr]")).to_contain_text("Practice: ")
    expect(page.locator("#tiles .chip")).to_have_text(["Local"] * 4)

    # A busy machine may put several steps into one update, so not every step has to be seen.
    seen = page.evaluate("Object.fromEntries(Object.entries(seen).map(([name, each]) => [name, [...each]]))")
    assert len(seen["working"]) > 1
    assert seen["working"] == sorted(seen["working"], key=ORDER.index)
    assert any(count < 5 for count in seen["ballots"])
    assert len(seen["heights"]) == 1
    assert axe(page) == []

    sign_in(page)
    page.get_by_role("button", name="Reset agents").click()
    page.locator("#reset-agents").get_by_role("button", name="Reset agents").click()
    expect(demo).to_have_count(0)
    expect(page.locator(":is(#agents, #vote) .clock")).to_have_count(0)
    assert viewer.errors == []
