"""Builds /ops/system, which shows the installation's health and links to its settings."""

import reflex as rx

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.pages.address import PATHS

from ..components.health import render_health_rows
from ..components.panels import render_panel
from ..hosting.links import render_server_link
from .frame import render_live_page, render_page_title
from .state import LiveState


def render_system_page() -> rx.Component:
    setup = render_panel(
        "Setup",
        rx.el.p("Connect and test your alerts, metrics, notifications and actions."),
        name="setup",
        aside=rx.el.a("Open Setup", href=SETUP_PATH, class_name="quiet-button"),
    )
    people = render_panel(
        "People",
        rx.el.p("Give each person an account with a role. Use the shared operator token only in emergencies."),
        name="operators",
        aside=rx.el.a("Account and people", href=ACCOUNT_PATH, class_name="quiet-button"),
    )
    api = render_panel(
        "API",
        rx.el.p("Send alerts, and read or change incidents from your own tools."),
        name="api",
        aside=render_server_link("API reference", "/docs", class_name="quiet-button"),
    )
    content = rx.el.div(
        render_panel("Health", render_health_rows(LiveState.health), name="health"),
        rx.el.div(setup, people, api, class_name="column"),
        class_name="main-and-side",
    )
    return render_live_page(PATHS["system"], render_page_title("System"), content)
