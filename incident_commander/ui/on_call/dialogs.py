"""The dialogs of the on-call page."""

import reflex as rx

from ..components.operator import field, form_dialog
from .rows import EVERYBODY
from .state import CONTROL, OnCallState


def dialogs() -> rx.Component:
    """Render the dialogs for overrides and calendars. The button that opens a dialog prefills its fields."""
    people = rx.foreach(OnCallState.people, lambda person: rx.el.option(person.name, value=person.name))
    return rx.fragment(
        form_dialog(
            CONTROL,
            "override",
            "Add the override",
            OnCallState.add_override,
            field("Schedule", "schedule", wide=False, read_only=True),
            field("Time zone", "zone", wide=False, read_only=True),
            rx.el.label(
                rx.el.span("Who is on call instead"),
                rx.el.select(rx.el.option("Choose a person", value=""), people, name="person", required=True),
                class_name="wide",
            ),
            rx.el.label(
                rx.el.span("In place of"),
                rx.el.select(
                    rx.el.option("Choose one person or everybody", value=""),
                    rx.el.option("Everybody who is on call", value=EVERYBODY),
                    people,
                    name="replaces",
                    required=True,
                ),
                class_name="wide",
            ),
            field("From (now if left empty)", "starts", type="datetime-local"),
            field("Until", "ends", type="datetime-local", required=True),
            field("Reason (optional)", "reason", max_length=300),
        ),
        form_dialog(
            CONTROL,
            "remove-override",
            "Remove the override",
            OnCallState.remove_override,
            rx.el.input(type="hidden", name="id"),
            field("Person", "who", read_only=True),
            field("Time", "when", read_only=True),
        ),
        form_dialog(
            CONTROL,
            "reset-links",
            "Reset all calendar links",
            OnCallState.reset_subscriptions,
            rx.el.p("All subscriptions stop updating, and everybody has to subscribe again with a new link."),
        ),
    )
