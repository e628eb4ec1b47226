"""Renders the button that pins an item of the Investigate tab, and pinned items in the timeline."""

import reflex as rx

from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.views.incident.timeline import TimelineRow

from ..incident.people import IS_STORED, render_command_button
from ..state import LiveState


def render_pin_button(item: str, name: str) -> rx.Component:
    """Render the button that pins or unpins the item with an ID. `name` identifies the item to screen readers."""
    is_pinned = rx.Var.create(LiveState.pinned).contains(item)
    action = rx.cond(is_pinned, "Unpin", "Pin to the timeline and the postmortem")
    content = rx.el.span(render_icon("pin"), rx.el.span(action, ": ", name, class_name="sr-only"), title=action)
    style = rx.cond(is_pinned, "icon-button pin is-pinned", "icon-button pin")
    return rx.cond(IS_STORED, render_command_button(content, rx.cond(is_pinned, "unpin", "pin"), style, item=item))


def render_pinned_row(row: TimelineRow) -> rx.Component:
    """Render a pinned item as a row of the timeline."""
    link = rx.el.a(row.title, href=f"?tab=investigate&item={row.item}", class_name="event-title")
    text = rx.fragment("Unpin", rx.el.span(": ", row.title, class_name="sr-only"))
    unpin = render_command_button(text, "unpin", "quiet-button pin", item=row.item)
    return rx.el.li(
        rx.el.time(row.at, date_time=row.moment),
        rx.el.div(
            link,
            rx.el.code(row.quotation),
            rx.cond(row.detail != "", rx.el.p(row.detail, class_name="event-detail")),
            rx.el.div(rx.el.p(row.actor, class_name="event-actor"), unpin),
        ),
        data_tone=row.tone,
        data_kind=row.kind,
        data_prominence=row.prominence,
        key=row.item,
    )
