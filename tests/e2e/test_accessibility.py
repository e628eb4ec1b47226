"""Every page and tab has no serious finding of axe-core, and fits its width, also with text at 200 %."""

import pytest

from incident_commander.web.ui.transparency.address import TABS as RECORDING_TABS
from incident_commander.web.views.pages.address import PATHS, TABS
from tests.web.views.addresses import INCIDENT_VIEWS

pytestmark = pytest.mark.e2e

TOO_WIDE = "[...document.querySelectorAll('main *')].filter(e => e.getBoundingClientRect().right > innerWidth)"
TOO_WIDE += ".map(e => e.className || e.tagName)"
RECORDED = "/ops/incidents/recording-memory_leak-3"
FIRST_SCREENS = ["/", "/demo", "/transparency", RECORDED, *PATHS.values()]
OTHERS = [
    "/ops/setup",
    "/ops/incidents/unknown",
    *(f"{RECORDED}?tab={tab}" for tab in list(INCIDENT_VIEWS)[1:]),
    *(f"/ops/settings?tab={tab}" for tab in list(TABS["settings"])[1:]),
    *(f"/transparency?tab={tab}" for tab in RECORDING_TABS[1:]),
]


@pytest.mark.parametrize("path", [*FIRST_SCREENS, *(pytest.param(path, marks=pytest.mark.full) for path in OTHERS)])
def test_a_page_in_both_themes_and_at_all_widths(viewer, axe, path):
    page = viewer.open(path)
    page.wait_for_selector("[data-ready], [data-tab], #player, #installation")
    for theme, width in (("light", 1440), ("dark", 390)):
        page.emulate_media(color_scheme=theme)
        page.wait_for_selector(f"html.{theme}")
        page.set_viewport_size({"width": width, "height": 900})
        assert axe(page) == []
    for size in (16, 32):
        page.context.new_cdp_session(page).send("Page.setFontSizes", {"fontSizes": {"standard": size}})
        for width in (390, 768, 1440, 2560):
            page.set_viewport_size({"width": width, "height": 900})
            assert page.evaluate("document.documentElement.scrollWidth") <= width, (size, page.evaluate(TOO_WIDE))
        assert page.evaluate("parseFloat(getComputedStyle(document.documentElement).fontSize)") >= size
    assert viewer.errors == []
