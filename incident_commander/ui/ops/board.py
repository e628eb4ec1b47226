"""The panel of silences."""

import reflex as rx

from ...views.ops import SilenceRow
from ..components.badges import chip
from ..components.dialogs import opener
from ..components.panels import empty, panel, rows
from .people import command, silence
from .state import LiveState


def silences() -> rx.Component:
    """The silences and maintenance windows that are in force or planned."""
    return panel(
        "Silences and maintenance windows",
        rows(LiveState.silences, _silence, empty("Nothing is silenced.")),
        silence(),
        name="silences",
        aside=opener("New silence", "silence"),
    )


def _silence(row: SilenceRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.cond(row.planned, chip("Planned"), chip("In force", "degraded", "status")),
            rx.el.strong(row.subject),
            command("End", "end-silence", silence=row.id),
            class_name="row-line",
        ),
        rx.el.p(rx.el.span(row.period), rx.el.span(row.by, ": ", row.reason), class_name="row-meta"),
    )
