"""No tab of an incident or of /transparency opens with more than 400 words, on a phone or on a desktop."""

import pytest
from playwright.sync_api import expect

from incident_commander.web.ui.transparency.address import TABS as RECORDING_TABS
from incident_commander.web.views.pages.address import TABS
from tests.web.ui.recorded import FILES

pytestmark = pytest.mark.e2e

MOST_WORDS = 400
MOST_WORDS_TO_INVESTIGATE = 750
"""The tabs Investigate and AI services have a higher limit, because they quote log lines and runbooks."""
QUICK = "ddos_attack-1"
RECORDINGS = [pytest.param(file.stem, marks=() if file.stem == QUICK else pytest.mark.full) for file in FILES]
COUNT_WORDS = r"""() => {
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    let words = 0;
    while (walker.nextNode()) {
        const { data, parentElement: parent } = walker.currentNode;
        if (!parent.checkVisibility({ visibilityProperty: true }) || parent.closest(".sr-only")) continue;
        words += data.split(/\s+/).filter((word) => /[\p{L}\p{N}]/u.test(word)).length;
    }
    return words;
}"""
"""Counts all text of the page that needs no click, including the navigation, numbers, and what is scrolled away."""


def words_by_tab(page, tabs):
    counts = {}
    for tab in tabs:
        page.locator(f".tabs a[href$='tab={tab}']").click()
        expect(page.locator(f"[data-tab={tab}] :is(.panel, .callout)").first).to_be_visible()
        for width in (390, 1440):
            page.set_viewport_size({"width": width, "height": 844})
            counts[tab, width] = page.evaluate(COUNT_WORDS)
    return counts


def incident_tabs(page):
    return [tab for tab in TABS["incident"] if page.locator(f".tabs a[href$='tab={tab}']").count()]


@pytest.mark.parametrize("name", RECORDINGS)
def test_no_tab_of_an_incident_opens_with_too_many_words(viewer, name):
    page = viewer.open(f"/ops/incidents/recording-{name}")
    expect(page.locator("#cause")).to_be_visible()
    counts = words_by_tab(page, incident_tabs(page))
    assert max(counts.pop(("investigate", width)) for width in (390, 1440)) <= MOST_WORDS_TO_INVESTIGATE
    assert 50 < min(counts.values()) <= max(counts.values()) <= MOST_WORDS, counts


@pytest.mark.parametrize("name", RECORDINGS)
def test_no_tab_of_transparency_opens_with_too_many_words(viewer, name):
    page = viewer.open(f"/transparency?recording={name}&tab=what-if", width=390, height=844)
    expect(page.locator("#recordings summary strong, #scenarios [aria-current=true]")).to_be_in_viewport(ratio=1)
    expect(page.locator(".tabs [aria-current=page]")).to_be_in_viewport()
    counts = words_by_tab(page, RECORDING_TABS)
    assert max(counts.pop(("services", width)) for width in (390, 1440)) <= MOST_WORDS_TO_INVESTIGATE
    assert 50 < min(counts.values()) <= max(counts.values()) <= MOST_WORDS, counts
