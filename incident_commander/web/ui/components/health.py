"""A list of dependencies or checks, each with its state."""

from collections.abc import Sequence

import reflex as rx

from incident_commander.core.health import COMPONENT_LABELS, STATE_NAMES, UNPROVEN_NAMES, HealthRow

from .browser import TextWithCode
from .panels import render_rows


def render_health_rows(items: Sequence[HealthRow]) -> rx.Component:
    """Render a line for each dependency or check, with a link to the page on which it is configured."""

    def line(row: HealthRow) -> rx.Component:
        link = rx.el.a("Set up", rx.el.span(" ", row.name, class_name="sr-only"), href=row.link)
        result = rx.cond(row.unproven != "", row.unproven, row.state)
        state = rx.el.span(rx.match(result, *(STATE_NAMES | UNPROVEN_NAMES).items(), ""), class_name="check-state")
        return rx.el.li(
            rx.el.span(class_name="dot", aria_hidden="true"),
            rx.el.span(rx.match(row.name, *COMPONENT_LABELS.items(), row.name), class_name="check-name"),
            rx.el.span(
                TextWithCode.create(text=row.detail), " ", rx.cond(row.link != "", link), class_name="check-detail"
            ),
            state,
            data_state=rx.cond(row.unproven == "untested", "untested", row.state),
        )

    return render_rows(items, line, class_name="checks-list")
