"""Builds /ops/system, which shows the installation's health."""

import reflex as rx

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.configuration import keys_copy
from incident_commander.core.health import HealthRow
from incident_commander.web.views.pages.address import PATHS

from ..components.browser import TextWithCode
from ..components.health import render_health_rows
from ..components.operator import render_operator_controls
from ..components.panels import render_columns, render_event_button, render_panel
from ..hosting.links import render_server_link
from ..ops.controls_state import ControlState
from ..ops.frame import render_live_content, render_page_title
from ..ops.state import LiveState
from .frame import render_settings_frame
from .origins import render_origins_panel


def render_system_page() -> rx.Component:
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
    content = render_live_content(
        render_page_title("System health"),
        rx.foreach(LiveState.health, _render_keys_warning),
        render_panel("Components", render_health_rows(LiveState.health), name="health"),
        render_origins_panel(),
        render_columns([people], [api]),
    )
    return render_settings_frame(PATHS["system"], content)


def _render_keys_warning(row: HealthRow) -> rx.Component:
    button = render_event_button(
        "I have a copy of the keys", disabled=ControlState.busy != "", on_click=ControlState.confirm_keys
    )
    panel = render_panel(
        "Keep a copy of the keys",
        rx.el.p(TextWithCode.create(text=row.detail)),
        render_operator_controls(button, to="confirm a copy", right="administer"),
        name="keys",
    )
    return rx.cond((row.name == keys_copy.ROW_NAME) & (row.state == "off"), panel)
