"""The frame of every page: the bar with navigation, the kill switch, the operator and the theme."""

import reflex as rx

from ..hosting.links import asset_url
from ..operator import TOAST, OperatorState
from ..ops import controls
from ..ops.people_state import PeopleState
from ..ops.state import LiveState
from .browser import Shell
from .dialogs import dialog, opener
from .operator import closed, in_bar, operator

_PAGES = {
    "On call": "/ops/on-call", "Automation": "/ops/automation", "Practice": "/ops/practice", "System": "/ops/system",
    "Demo": "/demo", "Transparency": "/transparency",
}  # fmt: skip

THEME_SCRIPT = """
(() => {
  const chosen = localStorage.getItem("theme");
  if (chosen === "dark" || chosen === "light") document.documentElement.classList.add(chosen);
})();
"""
"""Runs before the first paint, so that the page does not flash in the wrong theme."""


def page(*children: rx.Component, current: str, status: rx.Component | None = None) -> rx.Component:
    """A page with bar and content. `status` is shown in the bar."""
    return rx.fragment(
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
                *(_way(label, href, current) for label, href in _PAGES.items()),
                aria_label="Pages",
            ),
            status if status is not None else rx.fragment(),
            opener(
                rx.cond(LiveState.kill_switch.on, "Actions stopped", "Stop all actions"), "kill-switch", "danger stop"
            ),
            in_bar(),
            rx.el.button(
                rx.el.span(class_name="theme-sign", aria_hidden="true"),
                type="button",
                class_name="theme",
                aria_label="Switch between light and dark",
                title="Switch between light and dark",
                on_click=rx.toggle_color_mode,
            ),
            opener("Menu", "menu", "quiet-button menu-button"),
            class_name="bar",
        ),
        rx.el.main(
            controls.banner(),
            rx.cond(OperatorState.closed, closed(), rx.fragment(*children)),
            id="content",
            tab_index=-1,
        ),
        dialog(
            "menu",
            "Menu",
            *(_way(label, href, current) for label, href in _PAGES.items()),
            in_bar(),
            rx.el.button("Light or dark", type="button", on_click=rx.toggle_color_mode),
            kind="menu",
        ),
        controls.kill_switch(),
        operator(),
        rx.el.div(
            Shell.create(
                loaded=LiveState.loaded,
                count=LiveState.needs_you,
                news=LiveState.news,
                done=OperatorState.done,
                operator=OperatorState.operator,
            ),
            _result(),
            class_name="toasts",
        ),
    )


def _incidents() -> rx.Component:
    count = rx.el.span(LiveState.needs_you, rx.el.span(" need you", class_name="sr-only"), class_name="count")
    return rx.fragment("Incidents", rx.cond(LiveState.needs_you > 0, count))


def _result() -> rx.Component:
    """The result of a control whose dialog or button is gone by now, with its undo."""
    said = OperatorState.notice + OperatorState.problem
    return rx.el.div(
        rx.cond(
            OperatorState.told_by.startswith(TOAST) & (said != ""),
            rx.fragment(
                rx.el.span(said, class_name=rx.cond(OperatorState.problem != "", "problem", "")),
                rx.cond(
                    PeopleState.undoable == OperatorState.told_by,
                    rx.el.button("Undo", type="button", class_name="quiet-button", on_click=PeopleState.undo),
                ),
                rx.el.button("Dismiss", type="button", class_name="quiet-button", on_click=OperatorState.dismiss),
            ),
        ),
        id="notice",
        role="status",
        class_name="toast",
    )


def _way(label: rx.Component | str, href: str, current: str) -> rx.Component:
    return rx.el.a(label, href=href, aria_current="page" if href == current else None)
