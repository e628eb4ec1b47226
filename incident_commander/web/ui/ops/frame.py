"""The shared layout of the live pages under /ops, including their loading, stale and error states."""

import reflex as rx

from ..components.browser import IfCurrent
from ..components.chrome import render_page
from ..components.panels import render_placeholder
from .connection import render_connection_status
from .state import LiveState, OpsState


def render_live_page(current: str, *content: object) -> rx.Component:
    """Render a live page. Its navigation bar shows whether the content is out of date."""
    return render_page(render_live_content(*content), current=current, status=render_connection_status())


def render_moved_page() -> rx.Component:
    """Render what an address that has moved shows until the server has named the new one."""
    return render_page(rx.el.div(render_placeholder(8), class_name="console"), current="")


def render_live_content(*content: object) -> rx.Component:
    """Render the content of a live page, or a message if it is loading or cannot be read."""
    not_running = render_page_message(
        rx.el.h1("The incident response is not running"),
        rx.el.p(OpsState.waiting, class_name="problem", role="alert"),
        rx.el.p(
            "Until it starts, incoming alerts are rejected, and your monitoring tools are asked to retry. This page "
            "will update automatically. The ",
            rx.el.a("demo", href="/demo"),
            " and the ",
            rx.el.a("recordings", href="/transparency"),
            " work without it.",
        ),
    )
    unreadable = render_page_message(
        rx.el.h1("This page cannot be shown"), rx.el.p(LiveState.trouble, class_name="problem")
    )
    return IfCurrent.create(
        rx.el.div(rx.cond(LiveState.readable, rx.fragment(*content), unreadable), class_name="console", data_ready=""),
        rx.el.div(rx.cond(OpsState.waiting != "", not_running, render_placeholder(8)), class_name="console"),
        path=rx.cond(OpsState.waiting == "", LiveState.path, ""),
    )


def render_page_title(title: rx.Component | rx.Var[str] | str, *aside: rx.Component) -> rx.Component:
    """Render the heading of a page, and the components that are shown next to the heading."""
    return rx.el.header(rx.el.h1(title), *aside, class_name="page-title")


def render_page_message(*content: rx.Component) -> rx.Component:
    """Render a message that is shown in place of a page's content."""
    return rx.el.section(*content, id="nothing-shown", class_name="panel nothing")


def render_hidden_notice() -> rx.Component:
    """Render the sentence that says what the viewer may not see, if anything is hidden."""
    notice = rx.el.p(LiveState.hidden_notice, id="hidden-notice", class_name="muted")
    return rx.cond(LiveState.hidden_notice != "", notice)
