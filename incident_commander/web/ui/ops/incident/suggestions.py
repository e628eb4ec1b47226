"""Renders the button and the dialog for running an action that a model suggests."""

import reflex as rx

from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.operator import render_reason_field
from incident_commander.web.ui.components.panels import render_muted_text
from incident_commander.web.views.model.suggestions import OfferedAction

from .people import render_command_dialog, render_icon_label, render_order_help, render_prefilled_field

_DIALOG = "suggested-order"


def render_order_dialog() -> rx.Component:
    """Render the confirmation dialog for a suggested action.

    The dialog keeps showing the action that was offered when the dialog was opened.
    """
    return render_command_dialog(
        "order",
        "Run the suggested action",
        *map(render_prefilled_field, ("action", "target", "arguments")),
        rx.el.p(rx.el.output(name="text"), rx.el.output(name="effect"), class_name="offered"),
        render_muted_text(
            "The agents have not confirmed this cause. The action will run on your authority and be recorded in "
            "your name."
        ),
        render_reason_field(),
        render_order_help(),
        button="Review fix",
        name=_DIALOG,
        right="approve",
    )


def render_offered_action(offer: OfferedAction) -> rx.Component:
    """Render the button that opens the dialog for running an action that fits a model's cause."""
    fields = {name: getattr(offer, name) for name in OfferedAction.model_fields}
    return render_dialog_button(render_icon_label("play", offer.text), _DIALOG, "secondary", **fields)
