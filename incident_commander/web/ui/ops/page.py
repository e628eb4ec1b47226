"""Builds /ops."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS

from ..dashboard.band import render_status_band
from ..dashboard.layout import render_dashboard, render_dashboard_buttons, render_introduction
from .declaring import render_declare_dialog
from .frame import render_hidden_notice, render_live_page, render_page_title
from .incident_list import render_list_skip_button
from .state import LiveState


def render_dashboard_page() -> rx.Component:
    """Render the dashboard: the incidents, and the agents at work."""
    return render_live_page(
        PATHS["list"],
        render_list_skip_button(),
        render_status_band(),
        render_page_title("Operations", render_introduction(), render_dashboard_buttons()),
        rx.cond(~LiveState.only_demo, render_hidden_notice()),
        render_dashboard(),
        render_declare_dialog(),
    )
