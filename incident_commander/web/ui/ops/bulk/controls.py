"""The bar and the dialogs for the selected incidents."""

from typing import cast

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.web.ui.components.dialogs import dialog, opener
from incident_commander.web.ui.components.icons import icon
from incident_commander.web.ui.components.operator import (
    SIGNED_IN,
    choice,
    control_form,
    for_operators,
    hidden,
    option,
    problem,
    reason,
    submit,
)
from incident_commander.web.ui.components.panels import event_button, muted

from ..incident.commands import DURATIONS
from ..list_hooks import hook
from .commands import MOST_INCIDENTS
from .state import BULK, BulkState


class Selection(Value):
    """The selected incidents, as assets/incident-list.js describes them. `ids` are separated by spaces."""

    ids: str
    size: int
    titles: tuple[str, ...]
    firing: int


_SELECTED = cast(Selection, hook("useSelection", Selection, BulkState.finished, BulkState.commands))


def selection_controls() -> rx.Component:
    """Render the bar that appears when incidents are selected, and its dialogs."""
    return rx.fragment(_bar(), silence_incidents(_SELECTED.ids, _names()), _close())


def silence_incidents(ids: str, names: rx.Component) -> rx.Component:
    """Render the dialog `bulk-silence`, which silences whole incidents."""
    return _dialog(
        "silence",
        "Silence",
        ids,
        names,
        choice("For", "lasts", zip(DURATIONS, DURATIONS, strict=True)),
        reason(),
        muted(
            "While an incident is silenced, no notifications are sent and the agents do not act on it. You are "
            "notified again if it becomes more severe, spreads to another service or has a new critical or high alert."
        ),
    )


def _bar() -> rx.Component:
    acknowledge = BulkState.run({"do": "acknowledge", "incidents": _SELECTED.ids})  # type: ignore[misc]
    buttons = rx.fragment(
        event_button(icon("check"), "Acknowledge", on_click=acknowledge),
        opener(rx.fragment(icon("bell-off"), "Silence"), "bulk-silence"),
        opener(rx.fragment(icon("circle-x"), "Close"), "bulk-close"),
    )
    return rx.el.div(
        rx.el.strong(_SELECTED.size, " selected", role="status"),
        rx.cond(
            _SELECTED.size > MOST_INCIDENTS,
            rx.el.span(f"Select at most {MOST_INCIDENTS} incidents.", class_name="problem", role="alert"),
            rx.cond(SIGNED_IN, buttons, opener("Sign in to change them", "operator")),
        ),
        rx.el.button(
            icon("x"), type="button", class_name="icon-button", aria_label="Clear the selection", data_deselects=""
        ),
        id="selection",
        role="group",
        aria_label="Selected incidents",
        hidden=_SELECTED.size == 0,
    )


def _close() -> rx.Component:
    firing = rx.cond(_SELECTED.firing == 1, "1 alert is still firing.", f"{_SELECTED.firing} alerts are still firing.")
    warning = rx.el.p(
        rx.el.strong(firing),
        " Closing silences them for a limited time. If they are still firing when the silence ends, the incident "
        "reopens.",
    )
    reasons = rx.el.fieldset(
        rx.el.legend("Why are you closing them?"),
        option("closure", "false_alarm", "False alarm", rx.el.small("Nothing was wrong.")),
        option("closure", "fixed_by_hand", "Fixed by hand", rx.el.small("They count as resolved.")),
        option("closure", "duplicate", "Duplicate", rx.el.small("Another incident covers the same problem.")),
        option("closure", "other", "Another reason", rx.el.small("Describe it below.")),
        class_name="options",
    )
    return _dialog(
        "close",
        "Close incidents",
        _SELECTED.ids,
        _names(),
        rx.cond(
            _SELECTED.firing > 0,
            rx.el.div(icon("triangle-alert"), warning, class_name="callout wide", data_tone="warn"),
        ),
        reasons,
        reason("Details", required=False),
    )


def _names() -> rx.Component:
    titles = rx.foreach(_SELECTED.titles, lambda title: rx.el.span(title))
    return rx.el.p(titles, class_name="selection-names", tab_index=0, role="group", aria_label="Incidents to change")


def _dialog(do: str, title: str, ids: str, *fields: rx.Component) -> rx.Component:
    form = control_form(
        hidden("do", do),
        hidden("incidents", ids),
        *fields,
        for_operators(submit(title, BULK + do), to="do this"),
        on_submit=BulkState.run,
        reset=False,
    )
    return dialog(f"bulk-{do}", title, form, problem(BULK + do))
