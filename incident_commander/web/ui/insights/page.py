"""Builds /ops/insights."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS, TABS

from ..components.panels import render_tabs
from ..ops.frame import render_live_page, render_page_title
from ..ops.state import LiveState
from .results import render_report_tab, render_results_tab


def render_insights_page() -> rx.Component:
    """Render the Insights page."""
    return render_live_page(
        PATHS["insights"],
        render_page_title("Insights"),
        render_tabs(TABS["insights"], LiveState.tab, "?tab=", "Parts of Insights"),
        rx.match(LiveState.tab, ("report", render_report_tab()), render_results_tab()),
    )
