"""The panels of /ops that do not depend on the incident shown: silences, health, practice."""

import reflex as rx

from ...domain.health import HealthRow
from ...views.ops import SilenceRow
from ..components.badges import chip
from ..components.dialogs import opener
from ..components.panels import empty, panel, placeholder, rows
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


def health() -> rx.Component:
    """The health of this installation's dependencies."""
    return panel(
        "Health",
        rows(
            LiveState.health,
            _health,
            rx.cond(LiveState.loaded, empty("Nothing reported."), placeholder(3)),
            class_name="health",
        ),
        name="health",
    )


def _health(row: HealthRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(class_name="dot", aria_hidden="true"),
        rx.el.span(row.name, class_name="health-name"),
        rx.el.span(row.state, class_name="health-state"),
        rx.el.span(row.detail, class_name="health-detail"),
        data_state=row.state,
    )
