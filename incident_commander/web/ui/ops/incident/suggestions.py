"""Renders the causes that a model suggests for an incident, and the dialog for running a suggested action."""

import reflex as rx

from incident_commander.web.ui.components.badges import chip
from incident_commander.web.ui.components.dialogs import opener
from incident_commander.web.ui.components.model_trace import suggestion
from incident_commander.web.ui.components.operator import reason
from incident_commander.web.ui.components.panels import muted, panel, rows
from incident_commander.web.views.model.suggestions import Offer, SuggestionRow

from ..investigate.model_steps import latest_steps
from ..state import LiveState
from .people import command_dialog, filled, label, order_help

_DIALOG = "suggested-order"


def suggestions(*, first_screen: bool = False) -> rx.Component:
    """Render the model's suggestions or its current activity. Render nothing if no model has investigated."""
    shown = LiveState.suggestions
    caution = muted("The citations were checked, but the model's conclusion was not.")
    suggested = panel(
        "Suggested by the model",
        rx.cond(shown.status != "", rx.el.p(shown.status, class_name="muted", data_running=shown.running)),
        rx.cond(shown.running, latest_steps()) if first_screen else rx.fragment(),
        rx.cond(shown.rows, rx.el.div(rx.el.p(chip("Not verified"), shown.by, class_name="row-meta"), caution)),
        rows(shown.rows, _suggestion, class_name="suggested-causes"),
        rx.cond(shown.proposal != "", rx.el.p(shown.proposal, data_proposal="")),
        name="suggestions",
        aside=rx.el.a("Show the steps", href="?tab=model", class_name="quiet-button"),
    )
    return rx.cond(shown.leads if first_screen else shown.investigated, suggested)


def order_dialog() -> rx.Component:
    """Render the confirmation dialog for a suggested action.

    The dialog keeps showing the action that was offered when the dialog was opened.
    """
    return command_dialog(
        "order",
        "Run the suggested action",
        *map(filled, ("action", "target", "arguments")),
        rx.el.p(rx.el.output(name="text"), rx.el.output(name="effect"), class_name="offered"),
        muted(
            "The agents have not confirmed this cause. The action will run on your authority and be recorded in "
            "your name."
        ),
        reason(),
        order_help(),
        button="Run action",
        name=_DIALOG,
        right="approve",
    )


def _suggestion(row: SuggestionRow) -> rx.Component:
    return suggestion(row, rx.cond(row.offers, rx.el.div(rx.foreach(row.offers, _offer), class_name="buttons")))


def _offer(offer: Offer) -> rx.Component:
    fields = {name: getattr(offer, name) for name in Offer.model_fields}
    return opener(label("play", offer.text), _DIALOG, "secondary", **fields)
