"""The dialog for a change of shifts whose effects may need a confirmation."""

import reflex as rx
from reflex.event import EventCallback

from ..components.operator import render_control_error, render_control_form, render_submit_button
from ..operator import Form
from .editor import ReportingDialog
from .state import CONTROL, OnCallState


def render_confirmation_dialog(
    name: str, title: str, handler: EventCallback[Form], *fields: rx.Component, dismiss: str = "Cancel"
) -> rx.Component:
    """Render a dialog like `render_form_dialog`, which withdraws its request for a confirmation when it closes."""
    return ReportingDialog.create(
        render_dialog_head(title, dismiss),
        render_control_form(*fields, render_submit_button(title, CONTROL), on_submit=handler, reset=False),
        render_control_error(CONTROL),
        data_dialog=name,
        aria_label=title,
        on_close=OnCallState.forget_warnings,
    )


def render_dialog_head(title: str, dismiss: str = "Cancel") -> rx.Component:
    cancel = rx.el.button(dismiss, type="button", class_name="quiet-button", data_closes="")
    return rx.el.div(rx.el.h2(title), cancel, class_name="panel-head")
