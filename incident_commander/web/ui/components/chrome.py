"""The layout of every page. Its top bar holds the navigation, kill switch, sign-in status and theme control."""

import reflex as rx

from incident_commander.core.health import ON_CALL_PATH, SETUP_PATH
from incident_commander.core.texts.reader_zone import CURRENT_NAMES
from incident_commander.web.views.pages.address import PATHS, TABS

from ..hosting.links import build_asset_url
from ..operator import OperatorState
from ..ops import controls
from ..ops.state import LiveState
from ..ops.trial_mode import render_trial_mode_banner
from .browser import CommandMenu, TimeZoneForm
from .dialogs import render_dialog, render_dialog_button
from .help import render_help_link
from .icons import Typeface, render_icon
from .operator import render_access_denied, render_sign_in_dialog, render_sign_in_status
from .panels import render_event_button
from .toasts import render_toasts

_PAGES = {
    ON_CALL_PATH: ("On call", "phone-call"),
    PATHS["insights"]: ("Insights", "chart-column"),
    "/demo": ("Demo", "presentation"),
    "/transparency": ("Transparency", "scan-search"),
    PATHS["settings"]: ("Settings", "settings"),
}
"""The label and icon of each page in the navigation bar, except for the first page, /ops."""
_COMMANDS = {
    "/ops": "Operations",
    "/ops?mine=1": "My incidents",
    "/ops?status=needs_you": "Incidents that need you",
    "/ops?view=wall": "Wall layout",
    PATHS["silences"]: "Silences",
    **{href: label for href, (label, _) in _PAGES.items()},
    **{f"{PATHS['settings']}?tab={tab}": label for tab, label in TABS["settings"].items()},
    SETUP_PATH: "Setup",
    PATHS["system"]: "System health",
    PATHS["practice"]: "Demo scenarios",
    "/ops/account": "Account",
}

THEME_SCRIPT = """
(() => {
  const chosen = localStorage.getItem("theme");
  if (chosen === "dark" || chosen === "light") document.documentElement.classList.add(chosen);
})();
"""
"""The script that applies the theme before the first paint, so that the page does not flash in the wrong theme."""


def render_page(*children: rx.Component, current: str, status: rx.Component | None = None) -> rx.Component:
    """Render a page with the navigation bar above its content. `status` is shown in the bar."""
    return rx.fragment(
        Typeface.create(),
        rx.el.header(
            # A plain link moves the focus and keeps the query. The router's link does neither.
            rx.el.elements.a("Skip to content", href="#content", class_name="skip"),
            rx.el.a(
                rx.el.img(src=build_asset_url("/favicon.svg"), alt="", width="22", height="22"),
                rx.el.span("Incident Commander"),
                href="/",
                class_name="brand",
                aria_label="Incident Commander, overview",
            ),
            rx.el.nav(
                _way(_incidents(), "/ops", current),
                *(_way(label, href, current) for href, (label, _) in _PAGES.items()),
                aria_label="Pages",
            ),
            status if status is not None else rx.fragment(),
            CommandMenu.create(render_icon("search"), pages=_COMMANDS),
            render_help_link(rx.fragment(render_icon("book-open"), _unseen("Help")), "contents", "icon-button manual"),
            _stop(),
            render_sign_in_status(),
            render_event_button(
                render_icon("sun-moon"),
                style="icon-button theme",
                aria_label="Switch between light and dark",
                title="Switch between light and dark",
                on_click=rx.toggle_color_mode,
            ),
            render_dialog_button(rx.fragment(render_icon("menu"), _unseen("Menu")), "menu", "icon-button menu-button"),
            class_name="bar",
        ),
        rx.el.main(
            controls.render_kill_switch_banner(),
            render_trial_mode_banner(),
            rx.cond(OperatorState.closed, render_access_denied(), rx.fragment(*children)),
            id="content",
            tab_index=-1,
        ),
        _footer(),
        render_dialog(
            "menu",
            "Menu",
            *(_menu_item(href, current) for href in _PAGES),
            render_help_link(rx.fragment(render_icon("book-open"), "Help"), "contents"),
            render_sign_in_status(),
            _time_zone_item(),
            rx.el.button(render_icon("sun-moon"), "Light or dark", type="button", on_click=rx.toggle_color_mode),
            kind="menu",
        ),
        render_dialog(
            "time-zone",
            "Time zone",
            TimeZoneForm.create(current_names=CURRENT_NAMES, on_changed=OperatorState.reconnect),
        ),
        controls.render_kill_switch(),
        render_sign_in_dialog(),
        render_toasts(),
    )


def _footer() -> rx.Component:
    """Render the time zone and the version. The server sends the version, because a build can outlive a version."""
    zone = render_dialog_button(f"Time zone: {OperatorState.time_zone}", "time-zone", "link-button")
    release = rx.cond(OperatorState.release != "", f"Incident Commander {OperatorState.release}", "")
    return rx.el.footer(rx.cond(OperatorState.time_zone != "", zone), rx.el.span(release), class_name="page-footer")


def _time_zone_item() -> rx.Component:
    return render_dialog_button(
        rx.fragment(render_icon("globe"), "Time zone", rx.el.small(OperatorState.time_zone)), "time-zone", ""
    )


def _stop() -> rx.Component:
    stop = rx.el.span("Stop", rx.el.span(" all actions", class_name="when-wide"))
    label = rx.cond(LiveState.kill_switch.on, rx.el.span("Actions stopped", data_stopped=""), stop)
    return render_dialog_button(rx.fragment(render_icon("octagon-pause"), label), "kill-switch", "quiet-button stop")


def _unseen(text: str) -> rx.Component:
    return rx.el.span(text, class_name="sr-only")


def _incidents() -> rx.Component:
    count = rx.el.span(LiveState.needs_you, _unseen(" need you"), class_name="count")
    return rx.fragment("Operations", rx.cond(LiveState.needs_you > 0, count))


def _menu_item(href: str, current: str) -> rx.Component:
    label, sign = _PAGES[href]
    return _way(rx.fragment(render_icon(sign), label), href, current)


def _way(label: rx.Component | str, href: str, current: str) -> rx.Component:
    return rx.el.a(label, href=href, aria_current="page" if href == current else None)
