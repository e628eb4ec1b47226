"""Renders the controls for confirming or correcting an incident's cause, and the panel of learned weights."""

import reflex as rx

from incident_commander.web.ui.components.dialogs import opener
from incident_commander.web.ui.components.operator import SIGNED_IN, choice, field, may, reason
from incident_commander.web.ui.components.panels import expandable, muted, panel, rows
from incident_commander.web.views.incident.learning import ConfirmButton, CorrectionForm, LabelRow, WeightRow

from ..memory_state import CAUSES, KINDS, LONGEST_NAME
from ..state import LiveState
from .people import IS_REAL, command, command_dialog

_OFFERED = (~SIGNED_IN | may("approve")) & ~rx.Var.create(LiveState.head.asks)
"""Whether to show the controls for confirming or correcting the cause.

They are hidden while a fix awaits approval, so that the page asks for only one decision at a time.
"""


def cause_controls() -> rx.Component:
    """Render a person's feedback on the cause of a real incident, or the feedback buttons."""
    label = LiveState.label
    correct = rx.match(
        rx.Var.create(label.buttons).length(), (0, "State the cause"), (1, "Correct"), "Correct the cause"
    )
    initial = {name: getattr(label.form, name) for name in CorrectionForm.model_fields}
    buttons = rx.el.div(
        rx.cond(label.said != "", command("Withdraw", "withdraw-label"), rx.foreach(label.buttons, _confirm)),
        opener(correct, "correct-cause", "quiet-button", **initial),
        role="group",
        aria_label="Root cause",
        class_name="buttons",
    )
    shown = rx.el.div(rx.cond(label.said != "", rx.el.p(label.said)), rx.cond(_OFFERED, buttons), id="cause-label")
    return rx.cond(IS_REAL, shown)


def _confirm(button: ConfirmButton) -> rx.Component:
    fields = {"diagnosis": button.diagnosis, "model_investigation": button.model_investigation}
    return command(button.text, "confirm-cause", **fields)


def correction() -> rx.Component:
    """Render the dialog in which a person enters the correct cause."""
    form = LiveState.label.form
    link_or_second_fault = expandable(
        "A broken link, or a second fault",
        field("Other end of the broken link", "link_to", max_length=LONGEST_NAME),
        field("Service with a second fault", "second_service", max_length=LONGEST_NAME),
        choice("Kind of the second fault", "second_fault", KINDS),
        open=(form.link_to != "") | (form.second_service != ""),
    )
    return command_dialog(
        "correct-cause",
        "Correct the cause",
        field("Service at fault", "service", max_length=LONGEST_NAME),
        choice("Kind of fault", "fault", CAUSES),
        link_or_second_fault,
        reason("Reason (optional)", required=False),
        muted("The agents use your answer to improve future diagnoses. You can withdraw it at any time."),
        button="Save",
        right="approve",
    )


def learned_weights() -> rx.Component:
    """Render the learned weights that differ from the defaults, and the confirmed causes that they are based on."""
    view = LiveState.learning
    reset = command_dialog(
        "reset-weights",
        "Reset the weights",
        reason(),
        muted(
            "This restores the default weights. The agents will learn only from causes that you confirm or correct "
            "from now on. This cannot be undone."
        ),
        right="administer",
    )
    return panel(
        "Learned weights",
        rx.el.p(view.summary),
        rx.el.p(
            "A weight determines how strongly one kind of evidence affects a diagnosis. Each weight stays between "
            "half and twice its default value. Learned weights alone cannot confirm a cause.",
            class_name="memory-meaning",
        ),
        rows(view.weights, _weight),
        rx.cond(view.labels, expandable("Labelled incidents", rows(view.labels, _label))),
        reset,
        name="learned-weights",
        aside=rx.cond(
            rx.Var.create(view.labels).bool() & may("administer"), opener("Reset", "reset-weights", "quiet-button")
        ),
    )


def _weight(row: WeightRow) -> rx.Component:
    links = rx.foreach(row.taught_by, lambda each: rx.el.a(each.title, href=each.href))
    return rx.el.li(
        rx.el.p(rx.el.strong(row.description)),
        rx.el.p(row.change),
        rx.el.p(
            rx.el.code(row.rule),
            rx.cond(row.taught_by, rx.el.span("Learned from")),
            links,
            row.more,
            class_name="row-meta",
        ),
    )


def _label(row: LabelRow) -> rx.Component:
    withdraw = command("Withdraw", "withdraw-label", incident=row.incident)
    return rx.el.li(
        rx.el.div(rx.el.a(row.title, href=row.href), rx.cond(may("approve"), withdraw), class_name="row-line"),
        muted(row.said),
    )
