"""The view "Why?" of an incident opens with a picture, and its details open by a click or by their address."""

import pytest
from playwright.sync_api import Page, expect

from incident_commander.web.views.pages.address import WHY_PARTS
from tests.e2e.test_less_to_read import COUNT_WORDS, MOST_WORDS, QUICK

pytestmark = pytest.mark.e2e

INCIDENT = f"/ops/incidents/recording-{QUICK}"


def open_part(page: Page, part: str) -> None:
    """Go from an incident's Overview to a part of "Why?"."""
    if not page.locator(".why-view").count():
        # The dashboard, which may still be on the screen, has a link of this name to another incident.
        page.locator("#cause").get_by_role("link", name="Why?").click()
    page.locator(f"#why-{part} summary").first.click()


def test_it_opens_with_the_picture_whose_nodes_lead_to_the_details(viewer):
    page = viewer.open(f"{INCIDENT}?tab=why")
    cause = page.locator("[data-step=causes] [data-tone=leading]")
    expect(cause).to_be_visible()
    assert cause.get_by_role("link").inner_text().lower() in page.locator("#why-cause").inner_text().lower()
    expect(page.locator(".why-parts > section > details[open]")).to_have_count(0)
    assert page.evaluate(COUNT_WORDS) <= MOST_WORDS

    page.locator("[data-node=vote]").get_by_role("link").click()
    expect(page.locator("#why-decision summary").first).to_be_focused()
    expect(page.locator("#ballots .votes > li").first).to_be_in_viewport()
    assert viewer.errors == []


@pytest.mark.parametrize(
    "part", [WHY_PARTS[0], *(pytest.param(part, marks=pytest.mark.full) for part in WHY_PARTS[1:])]
)
def test_the_address_of_a_part_opens_it_and_keeps_its_parameters(viewer, axe, part):
    page = viewer.open(f"{INCIDENT}?tab={part}&from=mail", width=390, height=844)
    expect(page.locator(f"#why-{part} > details[open] > summary")).to_be_in_viewport()
    expect(page.locator(".why-parts > section > details[open]")).to_have_count(1)
    assert page.url.endswith(f"?tab={part}&from=mail")
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert axe(page) == []
