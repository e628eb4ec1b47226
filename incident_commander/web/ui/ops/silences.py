"""Builds /ops/silences, which lists the silences and maintenance windows. The incident list links to it."""

import reflex as rx

from incident_commander.web.views.ops import SilenceRow
from incident_commander.web.views.pages.address import PATHS

from ..components.badges import render_chip
from ..components.dialogs import render_dialog_button
from ..components.icons import render_icon
from ..components.panels import render_empty_state, render_rows
from .frame import render_live_page, render_page_title
from .incident.people import render_command_button, render_silence_dialog
from .state import LiveState


def render_silences_page() -> rx.Component:
    """Render the silences and maintenance windows that are active or planned."""
    nothing = render_empty_state(
        "Nothing is silenced. To silence an incident, select it in the list of incidents. To silence an alert, a "
        "service or a label, or to schedule maintenance, create a new silence."
    )
    new_silence = render_dialog_button(rx.fragment(render_icon("plus"), "New silence"), "silence", "primary")
    return render_live_page(
        PATHS["list"],
        rx.el.div(rx.el.a(render_icon("arrow-left"), "Incidents", href=PATHS["list"], class_name="quiet-button")),
        render_page_title("Silences and maintenance windows", new_silence),
        rx.el.div(render_rows(LiveState.silences, _silence, nothing), id="silences", class_name="panel"),
        render_silence_dialog(),
    )


def _silence(row: SilenceRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.cond(row.planned, render_chip("Planned"), render_chip("Active", "degraded", "status")),
            rx.cond(row.href != "", rx.el.a(row.subject, href=row.href), rx.el.strong(row.subject)),
            render_command_button("End", "end-silence", silence=row.id),
            class_name="row-line",
        ),
        rx.el.p(rx.el.span(row.period), rx.el.span(row.by, ": ", row.reason), class_name="row-meta"),
        rx.cond(row.warning != "", rx.el.p(row.warning, class_name="problem")),
    )
