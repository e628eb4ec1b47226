"""The shared layout of the live pages under /ops, including their loading, stale and error states."""

import reflex as rx

from ..components.browser import IfCurrent
from ..components.chrome import page
from ..components.panels import placeholder
from .connection import connection
from .state import LiveState, OpsState


def live_page(current: str, *content: object) -> rx.Component:
    """Render a live page with its content, or with a message if the page is loading or cannot be read.

    The navigation bar shows whether the content is out of date.
    """
    not_running = message(
        rx.el.h1("The incident response is not running"),
        rx.el.p(OpsState.waiting, class_name="problem", role="alert"),
        rx.el.p(
            "Until it starts, incoming alerts are rejected and their senders are asked to retry. This page will "
            "update automatically. The ",
            rx.el.a("demo", href="/demo"),
            " and the ",
            rx.el.a("recordings", href="/transparency"),
            " work without it.",
        ),
    )
    unreadable = message(rx.el.h1("This page cannot be shown"), rx.el.p(LiveState.trouble, class_name="problem"))
    shown = IfCurrent.create(
        rx.el.div(rx.cond(LiveState.readable, rx.fragment(*content), unreadable), class_name="console", data_ready=""),
        rx.el.div(rx.cond(OpsState.waiting != "", not_running, placeholder(8)), class_name="console"),
        path=rx.cond(OpsState.waiting == "", LiveState.path, ""),
    )
    return page(shown, current=current, status=connection())


def page_title(title: str, *aside: rx.Component) -> rx.Component:
    """Render the heading of a page, and the components that are shown next to the heading."""
    return rx.el.header(rx.el.h1(title), *aside, class_name="page-title")


def message(*content: rx.Component) -> rx.Component:
    """Render a message that is shown in place of a page's content."""
    return rx.el.section(*content, id="nothing-shown", class_name="panel nothing")


def hidden_notice() -> rx.Component:
    """Render the sentence that says what the viewer may not see, if anything is hidden."""
    notice = rx.el.p(LiveState.hidden_notice, id="hidden-notice", class_name="muted")
    return rx.cond(LiveState.hidden_notice != "", notice)
