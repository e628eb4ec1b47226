"""The dialog for a change of shifts whose effects may need a confirmation."""

import reflex as rx
from reflex.event import EventHandler

from ..components.operator import control_form, problem, submit
from .editor import ReportingDialog
from .state import CONTROL, OnCallState


def confirming_dialog(
    name: str, title: str, handler: EventHandler, *fields: rx.Component, dismiss: str = "Cancel"
) -> rx.Component:
    """Render a dialog like `form_dialog`, which withdraws its request for a confirmation when it closes."""
    return ReportingDialog.create(
        dialog_head(title, dismiss),
        control_form(*fields, submit(title, CONTROL), on_submit=handler, reset=False),
        problem(CONTROL),
        data_dialog=name,
        aria_label=title,
        on_close=OnCallState.forget_warnings,
    )


def dialog_head(title: str, dismiss: str = "Cancel") -> rx.Component:
    cancel = rx.el.button(dismiss, type="button", class_name="quiet-button", data_closes="")
    return rx.el.div(rx.el.h2(title), cancel, class_name="panel-head")
