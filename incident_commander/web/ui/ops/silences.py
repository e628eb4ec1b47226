"""The tab of silences and maintenance windows."""

import reflex as rx

from incident_commander.web.views.ops import SilenceRow

from ..components.badges import chip
from ..components.dialogs import opener
from ..components.icons import icon
from ..components.panels import empty, panel, rows
from .incident.people import command, silence
from .state import LiveState


def silences() -> rx.Component:
    """Render the silences and maintenance windows that are active or planned."""
    nothing = empty(
        "Nothing is silenced. To silence an incident, select it on ",
        rx.el.a("the Operations page", href="/ops"),
        ". To silence an alert, a service or a label, or to plan maintenance, create a new silence.",
    )
    return panel(
        "Silences and maintenance windows",
        rows(LiveState.silences, _silence, nothing),
        silence(),
        name="silences",
        aside=opener(rx.fragment(icon("plus"), "New silence"), "silence"),
    )


def _silence(row: SilenceRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.cond(row.planned, chip("Planned"), chip("Active", "degraded", "status")),
            rx.cond(row.href != "", rx.el.a(row.subject, href=row.href), rx.el.strong(row.subject)),
            command("End", "end-silence", silence=row.id),
            class_name="row-line",
        ),
        rx.el.p(rx.el.span(row.period), rx.el.span(row.by, ": ", row.reason), class_name="row-meta"),
        rx.cond(row.warning != "", rx.el.p(row.warning, class_name="problem")),
    )
