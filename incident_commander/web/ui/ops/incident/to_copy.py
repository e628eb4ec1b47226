"""Renders the command that a person can copy and run, with the button that starts its verification."""

import reflex as rx

from incident_commander.web.ui.components.operator import (
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
)

from ..controls_state import REPORT_COPY, ControlState
from ..state import LiveState
from .written_fix import render_written_fix


def render_command_to_copy() -> rx.Component:
    """Render the review, followed by "I did this". Render nothing if no command is on offer."""
    review = LiveState.fix.to_copy
    form = rx.el.form(
        render_hidden_field("incident", LiveState.about.name),
        render_hidden_field("written_fix", review.digest),
        render_submit_button("I did this", REPORT_COPY, "secondary"),
        on_submit=ControlState.report_copy,
    )
    report = render_operator_controls(rx.el.div(form, class_name="buttons"), to="report that you ran this command")
    return rx.cond(review.digest != "", render_written_fix(review, report))
