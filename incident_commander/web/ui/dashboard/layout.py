"""Lays out the dashboard. The incident list comes first in the document, and all other sections have a fixed height."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS

from ..components.browser import WallSwitch
from ..components.icons import render_icon
from ..ops.declaring import render_declare_button
from ..ops.demo import render_demo_button, render_demo_panel
from ..ops.incident_list import render_incident_list
from ..ops.list_search import list_tabs, render_silences_link
from ..ops.state import LiveState
from .agents import render_agent_cards
from .figures import render_figures_strip
from .risks import render_risks
from .tiles import render_tiles
from .vote import render_dashboard_vote


def render_dashboard() -> rx.Component:
    """Render the incidents, the risks, the agents with their vote, the demo, the key figures, and the tiles."""
    tabs = list_tabs(PATHS["list"])
    without_incidents = rx.fragment(
        rx.cond(LiveState.risk_list.total > 0, tabs), _first_choices(), rx.el.div(render_silences_link())
    )
    listed = rx.cond(
        LiveState.risk_list.is_tab,
        rx.el.div(tabs, id="incidents", class_name="column"),
        render_incident_list(PATHS["list"], without_incidents),
    )
    return rx.el.div(
        rx.el.div(listed, render_risks(), class_name="dashboard-main", data_risks_tab=LiveState.risk_list.is_tab),
        rx.el.div(render_agent_cards(), render_dashboard_vote(), class_name="dashboard-side"),
        rx.el.div(render_demo_panel(), class_name="dashboard-demo"),
        render_figures_strip(),
        render_tiles(),
        class_name="dashboard",
        data_new=LiveState.only_demo,
        data_urgent=LiveState.band.href != "",
    )


def render_introduction() -> rx.Component:
    """Render what the page shows and what the product does, for somebody who sees it for the first time."""
    return rx.el.p(
        "Live incidents in your services. Agents group the alerts, find the root cause, vote on a fix and verify it. "
        "The person on call is paged and stays in control.",
        class_name="introduction",
    )


def render_dashboard_buttons() -> rx.Component:
    """Render the buttons next to the page's title."""
    is_beside_outage = (LiveState.band.href != "") & (LiveState.demo.state == "running")
    to_demo = rx.el.a(
        render_icon("flask-conical"), "View the running demo", href="#demo-incident", class_name="secondary"
    )
    return rx.el.div(
        rx.el.button(
            render_icon("bell"), "Notify me in this browser", type="button", class_name="quiet-button", data_notify=""
        ),
        WallSwitch.create(render_icon("monitor")),
        rx.cond(LiveState.only_demo, _connect()),
        rx.cond(is_beside_outage, to_demo, rx.cond(LiveState.tiles, render_demo_button("secondary"))),
        render_declare_button(),
        class_name="buttons",
    )


def _first_choices() -> rx.Component:
    """Render the getting-started options that replace the list while there are no incidents."""
    choices = rx.el.section(
        _choice(
            "play",
            "See the agents work",
            "A simulated shop fails. The agents find the cause, vote on a fix and verify it. Nobody is notified.",
            render_demo_button("primary"),
        ),
        _choice(
            "plug",
            "Use your own alerts",
            "Send alerts from Alertmanager, Prometheus, CloudWatch or Grafana. Related alerts become one incident.",
            _connect(),
        ),
        id="first-choices",
        aria_label="There are no incidents yet",
    )
    own = rx.el.p("Your services have had no incidents.", class_name="panel empty")
    return rx.cond(LiveState.tiles, choices, own)


def _connect() -> rx.Component:
    return rx.el.a(render_icon("plug"), "Connect your alerts", href="/ops/setup#alerts", class_name="secondary")


def _choice(sign: str, title: str, explanation: str, button: rx.Component) -> rx.Component:
    return rx.el.div(
        rx.el.span(render_icon(sign), class_name="large-icon"),
        rx.el.h2(title),
        rx.el.p(explanation),
        button,
        class_name="panel",
    )
