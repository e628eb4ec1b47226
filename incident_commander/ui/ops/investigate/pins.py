"""Renders the button that pins an item of the Investigate tab, and pinned items in the timeline."""

import reflex as rx

from ....views.timeline import TimelineRow
from ..people import IS_STORED, command, label
from ..state import LiveState


def pin_button(item: str, name: str) -> rx.Component:
    """Render the button that pins or unpins the item with an ID. `name` identifies the item to screen readers."""
    is_pinned = rx.Var.create(LiveState.pinned).contains(item)
    text = rx.fragment(label("pin", rx.cond(is_pinned, "Unpin", "Pin")), rx.el.span(" ", name, class_name="sr-only"))
    style = rx.cond(is_pinned, "quiet-button pin is-pinned", "quiet-button pin")
    return rx.cond(IS_STORED, command(text, rx.cond(is_pinned, "unpin", "pin"), style, item=item))


def pinned_row(row: TimelineRow) -> rx.Component:
    """Render a pinned item as a row of the timeline."""
    link = rx.el.a(row.title, href=f"?tab=investigate&item={row.item}", class_name="event-title")
    return rx.el.li(
        rx.el.time(row.at, date_time=row.moment),
        rx.el.div(
            link,
            rx.el.code(row.quotation),
            rx.cond(row.detail != "", rx.el.p(row.detail, class_name="event-detail")),
            rx.el.div(rx.el.p(row.actor, class_name="event-actor"), pin_button(row.item, row.title)),
        ),
        data_tone=row.tone,
        data_kind=row.kind,
        key=row.item,
    )
