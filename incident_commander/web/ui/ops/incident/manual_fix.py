"""Renders how a person can fix an incident by hand."""

import reflex as rx

from incident_commander.web.ui.components.commands import render_command
from incident_commander.web.ui.components.panels import render_expandable

from ..state import LiveState


def render_manual_fix() -> rx.Component:
    """Render the instructions and the command of the built-in checks, and the model's steps for a person."""
    fix = LiveState.fix
    model_steps = render_expandable(
        "The model's steps (not checked)", rx.el.p(fix.model_steps, class_name="model-advice"), open=fix.plan == ""
    )
    return rx.fragment(
        rx.cond(fix.manual_fix != "", rx.el.div(rx.el.h3("Fix it by hand"), rx.el.p(fix.manual_fix))),
        rx.cond(fix.command != "", render_command(fix.command, label="Command for the fix")),
        rx.cond(fix.model_steps != "", model_steps),
    )
