"""Lays out the dashboard. The incident list comes first in the document, and all other sections have a fixed height."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS

from ..components.browser import WallSwitch
from ..components.icons import icon
from ..ops.declaring import declare_button
from ..ops.demo import demo_button, demo_panel
from ..ops.incident_list import incident_list
from ..ops.list_search import list_tabs
from ..ops.state import LiveState
from .agents import agent_cards
from .figures import figures_strip
from .risks import risks
from .tiles import tiles
from .vote import vote


def dashboard() -> rx.Component:
    """Render the incidents, the risks, the agents with their vote, the demo, the key figures, and the tiles."""
    tabs = list_tabs(PATHS["list"])
    without_incidents = rx.fragment(rx.cond(LiveState.risk_list.total > 0, tabs), _first_choices())
    listed = rx.cond(
        LiveState.risk_list.is_tab,
        rx.el.div(tabs, id="incidents", class_name="column"),
        incident_list(PATHS["list"], without_incidents),
    )
    return rx.el.div(
        rx.el.div(listed, risks(), class_name="dashboard-main", data_risks_tab=LiveState.risk_list.is_tab),
        rx.el.div(agent_cards(), vote(), class_name="dashboard-side"),
        rx.el.div(demo_panel(), class_name="dashboard-demo"),
        figures_strip(),
        tiles(),
        class_name="dashboard",
        data_new=LiveState.only_practice,
        data_urgent=LiveState.band.href != "",
    )


def introduction() -> rx.Component:
    """Render what the page shows and what the product does, for somebody who sees it for the first time."""
    return rx.el.p(
        "Live incidents in your services. Agents group the alerts, find the root cause, vote on a fix and verify it. "
        "The person on call is paged and stays in control.",
        class_name="introduction",
    )


def dashboard_buttons() -> rx.Component:
    """Render the buttons next to the page's title."""
    is_beside_outage = (LiveState.band.href != "") & (LiveState.demo.state == "running")
    to_demo = rx.el.a(icon("flask-conical"), "View the running demo", href="#demo-incident", class_name="secondary")
    return rx.el.div(
        rx.el.button(
            icon("bell"), "Notify me in this browser", type="button", class_name="quiet-button", data_notify=""
        ),
        WallSwitch.create(icon("monitor")),
        rx.cond(LiveState.only_practice, _connect()),
        rx.cond(is_beside_outage, to_demo, rx.cond(LiveState.tiles, demo_button("secondary"))),
        declare_button(),
        class_name="buttons",
    )


def _first_choices() -> rx.Component:
    """Render the getting-started options that replace the list while there are no incidents."""
    choices = rx.el.section(
        _choice(
            "play",
            "See the agents work",
            "A simulated shop fails. The agents find the cause, vote on a fix and verify it. Nobody is notified.",
            demo_button("primary"),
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
    return rx.el.a(icon("plug"), "Connect your alerts", href="/ops/setup#alerts", class_name="secondary")


def _choice(sign: str, title: str, explanation: str, button: rx.Component) -> rx.Component:
    return rx.el.div(
        rx.el.span(icon(sign), class_name="large-icon"),
        rx.el.h2(title),
        rx.el.p(explanation),
        button,
        class_name="panel",
    )
