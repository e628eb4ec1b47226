"""The bar and the dialogs for the selected incidents."""

from typing import cast

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.incidents.people.requests import MAX_INCIDENTS_PER_COMMAND
from incident_commander.web.ui.components.dialogs import render_dialog, render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.operator import (
    SIGNED_IN,
    render_choice_field,
    render_choice_option,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from incident_commander.web.ui.components.panels import render_event_button, render_muted_text

from ...components.panels import render_warning
from ..incident.commands import DURATIONS
from ..list_hooks import create_hook_var
from .state import BULK, BulkState


class IncidentSelection(Value):
    """The selected incidents, as assets/incident-list.js describes them. `ids` are separated by spaces."""

    ids: str
    size: int
    titles: tuple[str, ...]
    firing: int


_SELECTED = cast(
    IncidentSelection, create_hook_var("useSelection", IncidentSelection, BulkState.finished, BulkState.commands)
)


def render_selection_controls() -> rx.Component:
    """Render the bar that appears when incidents are selected, and its dialogs."""
    return rx.fragment(_bar(), render_bulk_silence_dialog(_SELECTED.ids, _names()), _close())


def render_bulk_silence_dialog(ids: str, names: rx.Component) -> rx.Component:
    """Render the dialog `bulk-silence`, which silences whole incidents."""
    return _dialog(
        "silence",
        "Silence",
        ids,
        names,
        render_choice_field("For", "lasts", zip(DURATIONS, DURATIONS, strict=True)),
        render_reason_field(),
        render_muted_text(
            "While an incident is silenced, no notifications are sent and the agents do not act on it. You are "
            "notified again if it becomes more severe, spreads to another service or has a new critical or high alert."
        ),
    )


def _bar() -> rx.Component:
    acknowledge = BulkState.run({"do": "acknowledge", "incidents": _SELECTED.ids})
    buttons = rx.fragment(
        render_event_button(render_icon("check"), "Acknowledge", on_click=acknowledge, data_acknowledges=""),
        render_dialog_button(rx.fragment(render_icon("bell-off"), "Silence"), "bulk-silence"),
        render_dialog_button(rx.fragment(render_icon("circle-x"), "Close"), "bulk-close"),
    )
    return rx.el.div(
        rx.el.strong(_SELECTED.size, " selected", role="status"),
        rx.cond(
            _SELECTED.size > MAX_INCIDENTS_PER_COMMAND,
            rx.el.span(f"Select at most {MAX_INCIDENTS_PER_COMMAND} incidents.", class_name="problem", role="alert"),
            rx.cond(SIGNED_IN, buttons, render_dialog_button("Sign in to change them", "operator")),
        ),
        rx.el.button(
            render_icon("x"),
            type="button",
            class_name="icon-button",
            aria_label="Clear the selection",
            data_deselects="",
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
        render_choice_option("closure", "false_alarm", "False alarm", rx.el.small("Nothing was wrong.")),
        render_choice_option("closure", "fixed_by_hand", "Fixed by hand", rx.el.small("They count as resolved.")),
        render_choice_option(
            "closure", "duplicate", "Duplicate", rx.el.small("Another incident covers the same problem.")
        ),
        render_choice_option("closure", "other", "Another reason", rx.el.small("Describe it below.")),
        class_name="options",
    )
    return _dialog(
        "close",
        "Close incidents",
        _SELECTED.ids,
        _names(),
        rx.cond(
            _SELECTED.firing > 0,
            render_warning(warning, "callout wide"),
        ),
        reasons,
        render_reason_field("Details", required=False),
    )


def _names() -> rx.Component:
    titles = rx.foreach(_SELECTED.titles, lambda title: rx.el.span(title))
    return rx.el.p(titles, class_name="selection-names", tab_index=0, role="group", aria_label="Incidents to change")


def _dialog(do: str, title: str, ids: str, *fields: rx.Component) -> rx.Component:
    form = render_control_form(
        render_hidden_field("do", do),
        render_hidden_field("incidents", ids),
        *fields,
        render_operator_controls(render_submit_button(title, BULK + do), to="do this"),
        on_submit=BulkState.run,
        reset=False,
    )
    return render_dialog(f"bulk-{do}", title, form, render_control_error(BULK + do))
