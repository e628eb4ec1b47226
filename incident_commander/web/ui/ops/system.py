"""Builds /ops/system, which shows the installation's health and links to its settings."""

import reflex as rx

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.pages.address import PATHS

from ..components.health import health_rows
from ..components.panels import panel
from ..hosting.links import server_link
from .frame import live_page, page_title
from .state import LiveState


def system() -> rx.Component:
    setup = panel(
        "Setup",
        rx.el.p("Connect and test your alerts, metrics, notifications and actions."),
        name="setup",
        aside=rx.el.a("Open Setup", href=SETUP_PATH, class_name="quiet-button"),
    )
    people = panel(
        "People",
        rx.el.p("Give each person an account with a role. Use the shared operator token only in emergencies."),
        name="operators",
        aside=rx.el.a("Account and people", href=ACCOUNT_PATH, class_name="quiet-button"),
    )
    api = panel(
        "API",
        rx.el.p("Send alerts, and read or change incidents from your own tools."),
        name="api",
        aside=server_link("API reference", "/docs", class_name="quiet-button"),
    )
    content = rx.el.div(
        panel("Health", health_rows(LiveState.health), name="health"),
        rx.el.div(setup, people, api, class_name="column"),
        class_name="main-and-side",
    )
    return live_page(PATHS["system"], page_title("System"), content)
