"""Builds /ops and its pages for automation and practice."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS, TABS

from ..components.badges import chip
from ..components.panels import empty, tabs
from ..dashboard.agents import agents_tab
from ..dashboard.band import status_band
from ..dashboard.layout import dashboard, dashboard_buttons, introduction
from . import controls
from .ai import ai
from .backtest import backtest, shadow
from .declaring import declare_dialog
from .frame import hidden_notice, live_page, page_title
from .incident_list import incident_list
from .memory import memory
from .practice import scenario_form
from .results import report, results
from .silences import silences
from .state import LiveState


def ops() -> rx.Component:
    """Render the dashboard: the incidents, and the agents at work."""
    return live_page(
        PATHS["list"],
        status_band(),
        page_title("Operations", introduction(), dashboard_buttons()),
        rx.cond(~LiveState.only_practice, hidden_notice()),
        dashboard(),
        declare_dialog(),
    )


def automation() -> rx.Component:
    """Render the Automation page, which shows what the agents may do and how well they perform."""
    real = LiveState.real_actions
    blocked = rx.el.p(
        chip("No actions on real systems"),
        rx.el.span(real.blocked, " ", rx.el.a("Change this", href=real.href), class_name="muted"),
        class_name="row-line",
    )
    state = rx.cond(
        LiveState.kill_switch.on,
        chip("Actions stopped", "unmet", "status"),
        rx.cond(real.blocked != "", blocked, chip("Actions may run", "met", "status")),
    )
    return live_page(
        PATHS["automation"],
        page_title("Automation", state),
        controls.faults(),
        controls.quarantined(),
        tabs(TABS["automation"], LiveState.tab, "?tab=", "Parts of the automation"),
        rx.match(
            LiveState.tab,
            ("backtest", backtest()),
            ("shadow", shadow()),
            ("silences", silences()),
            ("agents", agents_tab()),
            ("memory", memory()),
            ("ai", ai()),
            ("results", results()),
            ("report", report()),
            controls.trust(),
        ),
    )


def practice() -> rx.Component:
    """Render the practice company and its incidents."""
    listed = incident_list(
        PATHS["practice"], empty("There are no practice incidents yet. Start a scenario to create one.")
    )
    return live_page(
        PATHS["practice"], page_title("Practice"), rx.el.div(scenario_form(), listed, class_name="side-and-main")
    )
