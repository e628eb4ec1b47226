"""The layout of every page. Its top bar holds the navigation, kill switch, sign-in status and theme control."""

import reflex as rx

from incident_commander.core.health import ON_CALL_PATH
from incident_commander.core.texts.reader_zone import CURRENT_NAMES

from ..hosting.links import asset_url
from ..operator import OperatorState
from ..ops import controls
from ..ops.state import LiveState
from ..ops.trial_mode import trial_mode_banner
from .browser import CommandMenu, TimeZoneForm
from .dialogs import dialog, opener
from .help import help_link
from .icons import Typeface, icon
from .operator import closed, in_bar, operator
from .panels import event_button
from .toasts import toasts

_PAGES = {
    ON_CALL_PATH: ("On call", "phone-call"),
    "/ops/automation": ("Automation", "bot"),
    "/ops/practice": ("Practice", "flask-conical"),
    "/ops/setup": ("Setup", "list-checks"),
    "/ops/system": ("System", "server"),
    "/demo": ("Demo", "presentation"),
    "/transparency": ("Transparency", "scan-search"),
}
"""The label and icon of each page in the navigation bar, except for the first page, /ops."""
_SETTINGS = ("/ops/setup", "/ops/practice", "/ops/system")
"""The pages that a wide navigation bar lists under Settings."""
_COMMANDS = {
    "/ops": "Operations",
    "/ops?mine=1": "My incidents",
    "/ops?status=needs_you": "Incidents that need you",
    "/ops?view=wall": "Wall layout",
    **{href: label for href, (label, _) in _PAGES.items()},
    "/ops/automation?tab=silences": "Silences",
    "/ops/automation?tab=results": "Results",
    "/ops/account": "Account",
}

THEME_SCRIPT = """
(() => {
  const chosen = localStorage.getItem("theme");
  if (chosen === "dark" || chosen === "light") document.documentElement.classList.add(chosen);
})();
"""
"""The script that applies the theme before the first paint, so that the page does not flash in the wrong theme."""


def page(*children: rx.Component, current: str, status: rx.Component | None = None) -> rx.Component:
    """Render a page with the navigation bar above its content. `status` is shown in the bar."""
    return rx.fragment(
        Typeface.create(),
        rx.el.a("Skip to content", href="#content", class_name="skip"),
        rx.el.header(
            rx.el.a(
                rx.el.img(src=asset_url("/favicon.svg"), alt="", width="22", height="22"),
                rx.el.span("Incident Commander"),
                href="/",
                class_name="brand",
                aria_label="Incident Commander, overview",
            ),
            rx.el.nav(
                _way(_incidents(), "/ops", current),
                *(_way(label, href, current) for href, (label, _) in _PAGES.items() if href not in _SETTINGS),
                opener("Settings", "settings", "current" if current in _SETTINGS else ""),
                help_link("Help", "contents"),
                aria_label="Pages",
            ),
            status if status is not None else rx.fragment(),
            CommandMenu.create(icon("search"), pages=_COMMANDS),
            _stop(),
            in_bar(),
            event_button(
                icon("sun-moon"),
                style="icon-button theme",
                aria_label="Switch between light and dark",
                title="Switch between light and dark",
                on_click=rx.toggle_color_mode,
            ),
            opener(rx.fragment(icon("menu"), _unseen("Menu")), "menu", "icon-button menu-button"),
            class_name="bar",
        ),
        rx.el.main(
            controls.banner(),
            trial_mode_banner(),
            rx.cond(OperatorState.closed, closed(), rx.fragment(*children)),
            id="content",
            tab_index=-1,
        ),
        _footer(),
        dialog(
            "menu",
            "Menu",
            *(_menu_item(href, current) for href in _PAGES),
            help_link(rx.fragment(icon("book-open"), "Help"), "contents"),
            in_bar(),
            _time_zone_item(),
            rx.el.button(icon("sun-moon"), "Light or dark", type="button", on_click=rx.toggle_color_mode),
            kind="menu",
        ),
        dialog(
            "settings", "Settings", *(_menu_item(href, current) for href in _SETTINGS), _time_zone_item(), kind="menu"
        ),
        dialog(
            "time-zone",
            "Time zone",
            TimeZoneForm.create(current_names=CURRENT_NAMES, on_changed=OperatorState.reconnect),
        ),
        controls.kill_switch(),
        operator(),
        toasts(),
    )


def _footer() -> rx.Component:
    """Render the time zone and the version. The server sends the version, because a build can outlive a version."""
    zone = opener(f"Time zone: {OperatorState.time_zone}", "time-zone", "link-button")
    release = rx.cond(OperatorState.release != "", f"Incident Commander {OperatorState.release}", "")
    return rx.el.footer(rx.cond(OperatorState.time_zone != "", zone), rx.el.span(release), class_name="page-footer")


def _time_zone_item() -> rx.Component:
    return opener(rx.fragment(icon("globe"), "Time zone", rx.el.small(OperatorState.time_zone)), "time-zone", "")


def _stop() -> rx.Component:
    stop = rx.el.span("Stop", rx.el.span(" all actions", class_name="when-wide"))
    label = rx.cond(LiveState.kill_switch.on, rx.el.span("Actions stopped", data_stopped=""), stop)
    return opener(rx.fragment(icon("octagon-pause"), label), "kill-switch", "quiet-button stop")


def _unseen(text: str) -> rx.Component:
    return rx.el.span(text, class_name="sr-only")


def _incidents() -> rx.Component:
    count = rx.el.span(LiveState.needs_you, _unseen(" need you"), class_name="count")
    return rx.fragment("Operations", rx.cond(LiveState.needs_you > 0, count))


def _menu_item(href: str, current: str) -> rx.Component:
    label, sign = _PAGES[href]
    return _way(rx.fragment(icon(sign), label), href, current)


def _way(label: rx.Component | str, href: str, current: str) -> rx.Component:
    return rx.el.a(label, href=href, aria_current="page" if href == current else None)
