"""Repeats the last vote on an incident, each time without one agent or one kind of telemetry."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.operator import (
    render_control_form,
    render_control_outcome,
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
)
from incident_commander.web.ui.components.panels import render_empty_state, render_muted_text, render_rows
from incident_commander.web.views.recording.what_if import TriedRow

from ..incident.people import IS_STORED
from ..incident.people_state import InquiryState
from ..state import LiveState


def render_what_if_part() -> rx.Component:
    """Render the form that repeats the vote, and its results."""
    about = LiveState.about
    form = render_control_form(
        render_hidden_field("incident", about.name),
        render_submit_button("Vote again", "what-if"),
        on_submit=InquiryState.repeat_vote,
    )
    return rx.el.div(
        render_muted_text(
            "The agents repeat their last vote, each time without one agent or one kind of telemetry. No action runs."
        ),
        rx.cond(
            about.kind == "recording",
            rx.el.p(rx.el.a("Try it on this recording", href=f"/transparency?recording={about.recording}&tab=what-if")),
            rx.cond(
                IS_STORED,
                render_operator_controls(form, to="repeat the vote"),
                render_empty_state("This is not possible in a backtest."),
            ),
        ),
        render_control_outcome("what-if"),
        rx.cond(
            InquiryState.repeated == about.name,
            render_rows(InquiryState.variants, _variant, class_name="rows variants"),
        ),
        id="left-out",
    )


def _variant(row: TriedRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.el.strong(row.title.capitalize()),
            rx.el.span(row.decision),
            rx.cond(row.flips, render_chip("Changes the decision", "degraded", "status")),
            class_name="row-line",
        ),
        rx.el.p(row.ending_text, ". ", row.why, class_name="row-meta"),
    )
