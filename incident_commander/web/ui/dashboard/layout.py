"""Lays out the dashboard. The incident list comes first in the document, and all other sections have a fixed height."""

import reflex as rx

from incident_commander.web.views.pages.address import PATHS
from incident_commander.web.views.pages.risks import RISKS_TAB

from ..components.browser import WallSwitch
from ..components.icons import render_icon
from ..ops.coordination.follow_ups import render_own_follow_ups
from ..ops.declaring import render_declare_button
from ..ops.demo import render_demo_button, render_demo_panel
from ..ops.incident_list import render_incident_list
from ..ops.state import HIDES_REAL_INCIDENTS, LiveState
from .agents import render_agent_cards
from .figures import render_figures_strip
from .risks import render_risks
from .tiles import render_tiles
from .vote import render_dashboard_vote


def render_dashboard() -> rx.Component:
    """Render the incidents, the risks, the agents with their vote, the demo, the key figures, and the tiles."""
    is_risks_tab = LiveState.risk_list.is_tab
    listed = rx.cond(is_risks_tab, rx.fragment(), render_incident_list(PATHS["list"], _first_choices()))
    return rx.el.div(
        rx.el.div(
            listed,
            rx.cond(~HIDES_REAL_INCIDENTS, rx.fragment(render_own_follow_ups(), render_risks())),
            class_name="dashboard-main",
            data_risks_tab=is_risks_tab,
        ),
        render_agent_cards(render_dashboard_vote()),
        rx.el.div(render_demo_panel(), class_name="dashboard-demo"),
        render_figures_strip(),
        render_tiles(),
        _extras(),
        class_name="dashboard",
        data_new=LiveState.only_demo,
        data_urgent=LiveState.band.href != "",
    )


def render_introduction() -> rx.Component:
    """Render what the product does, until the first real alert arrives."""
    introduction = rx.el.p(
        "The agents find the cause of an incident, vote on a fix and verify it.",
        rx.cond(HIDES_REAL_INCIDENTS, "", " Until your first alert arrives, this page shows only demo data."),
        class_name="introduction",
    )
    return rx.cond(LiveState.only_demo, introduction)


def render_dashboard_buttons() -> rx.Component:
    """Render the links and buttons next to the page's title."""
    risks = LiveState.risk_list
    to_risks = rx.el.a(
        "Risks",
        rx.cond(risks.total > 0, rx.el.span(risks.total)),
        href=RISKS_TAB,
        id="risks-tab",
        class_name="quiet-button",
    )
    links = rx.fragment(
        rx.cond(risks.is_tab, rx.el.a("Incidents", href=PATHS["list"], class_name="quiet-button"), to_risks),
        rx.el.a("Silences", href=PATHS["silences"], class_name="quiet-button"),
    )
    return rx.el.div(
        rx.cond(~HIDES_REAL_INCIDENTS, links),
        rx.cond(LiveState.only_demo, rx.fragment(_connect(), render_demo_button("secondary"))),
        render_declare_button(),
        class_name="buttons",
    )


def _extras() -> rx.Component:
    """Render one line with everything that nobody needs during an outage."""
    # Viewers who are limited to some services get no tiles, and can neither run a demo nor add services.
    has_all_services = rx.Var.create(LiveState.tiles).bool()
    notify = rx.el.button(
        render_icon("bell"), "Notify me in this browser", type="button", class_name="quiet-button", data_notify=""
    )
    return rx.el.div(
        rx.cond(has_all_services & ~LiveState.only_demo, render_demo_button("quiet-button")),
        rx.cond(
            has_all_services,
            rx.el.a(render_icon("plus"), "Add AI services", href="/ops/setup#ai", class_name="quiet-button"),
        ),
        rx.cond(~HIDES_REAL_INCIDENTS, notify),
        WallSwitch.create(render_icon("monitor")),
        class_name="dashboard-extras",
    )


def _first_choices() -> rx.Component:
    """Render the getting-started options that replace the list while there are no incidents."""
    choices = rx.el.section(
        _choice(
            "play",
            "See the agents work",
            "An imaginary shop fails. The agents find the cause, vote on a fix and verify it. Nobody is notified.",
            render_demo_button("primary"),
        ),
        _choice(
            "plug",
            "Use your own alerts",
            "Send alerts from Alertmanager, Prometheus, CloudWatch or Grafana. Related alerts become one incident.",
            _connect(),
        ),
        id="first-choices",
        aria_label="Ways to start",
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
