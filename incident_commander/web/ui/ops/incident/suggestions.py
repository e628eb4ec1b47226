"""Renders the causes that a model suggests for an incident, and the dialog for running a suggested action."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.model_trace import render_suggestion
from incident_commander.web.ui.components.operator import render_reason_field
from incident_commander.web.ui.components.panels import render_muted_text, render_panel, render_rows
from incident_commander.web.views.model.suggestions import OfferedAction, SuggestionRow

from ..investigate.model_steps import render_latest_steps
from ..state import LiveState
from .people import render_command_dialog, render_icon_label, render_order_help, render_prefilled_field

_DIALOG = "suggested-order"


def render_model_suggestions(*, first_screen: bool = False) -> rx.Component:
    """Render the model's suggestions or its current activity. Render nothing if no model has investigated."""
    shown = LiveState.suggestions
    caution = render_muted_text("The citations were checked, but the model's conclusion was not.")
    suggested = render_panel(
        "Suggested by the model",
        rx.cond(shown.status != "", rx.el.p(shown.status, class_name="muted", data_running=shown.running)),
        rx.cond(shown.running, render_latest_steps()) if first_screen else rx.fragment(),
        rx.cond(shown.rows, rx.el.div(rx.el.p(render_chip("Not verified"), shown.by, class_name="row-meta"), caution)),
        render_rows(shown.rows, _suggestion, class_name="suggested-causes"),
        rx.cond(shown.proposal != "", rx.el.p(shown.proposal, data_proposal="")),
        name="suggestions",
        aside=rx.el.a("Show the steps", href="?tab=model", class_name="quiet-button"),
    )
    return rx.cond(shown.leads if first_screen else shown.investigated, suggested)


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
        button="Run action",
        name=_DIALOG,
        right="approve",
    )


def _suggestion(row: SuggestionRow) -> rx.Component:
    return render_suggestion(
        row, rx.cond(row.offers, rx.el.div(rx.foreach(row.offers, render_offered_action), class_name="buttons"))
    )


def render_offered_action(offer: OfferedAction) -> rx.Component:
    """Render the button that opens the dialog for running an action that fits a model's cause."""
    fields = {name: getattr(offer, name) for name in OfferedAction.model_fields}
    return render_dialog_button(render_icon_label("play", offer.text), _DIALOG, "secondary", **fields)
