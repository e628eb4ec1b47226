"""The People tab: people, teams and shared channels, with their accounts and test pages."""

import reflex as rx

from incident_commander.web.views.on_call.addresses import AddressRow

from ..components.dialogs import render_dialog_button
from ..components.operator import (
    has_viewer_right,
    render_control_outcome,
    render_hidden_field,
    render_operator_controls,
)
from ..components.panels import render_empty_state, render_muted_text, render_panel, render_rows
from ..operator import OperatorState
from .editor import render_edit_button
from .rows import RecipientRow
from .schedules import render_calendar_address
from .search import render_panel_if_listed
from .state import TEST, OnCallState


def render_people_tab() -> rx.Component:
    reset = rx.cond(
        has_viewer_right("administer"), render_dialog_button("Reset calendar links", "reset-links", "quiet-button")
    )
    return rx.fragment(
        render_panel_if_listed(
            OnCallState.people,
            render_panel(
                "People",
                render_rows(
                    OnCallState.people,
                    lambda row: _recipient(row, "person"),
                    render_empty_state("There are no people yet."),
                ),
                render_operator_controls(to="add overrides and send test pages"),
                name="people",
                aside=rx.el.div(
                    reset, render_edit_button("Add a person", "person", style="secondary"), class_name="buttons"
                ),
            ),
        ),
        render_panel_if_listed(
            OnCallState.teams,
            render_panel(
                "Teams",
                render_rows(
                    OnCallState.teams,
                    lambda row: _recipient(row, "team"),
                    render_empty_state("There are no teams yet. A route can page all members of a team in one step."),
                ),
                name="teams",
                aside=render_edit_button("Add a team", "team", style="secondary"),
            ),
        ),
        render_panel_if_listed(
            OnCallState.channels,
            render_panel(
                "Shared channels",
                render_rows(
                    OnCallState.channels,
                    lambda row: _recipient(row, "channel"),
                    render_empty_state(
                        "There are none yet. A route can notify a shared channel, such as a team's chat."
                    ),
                ),
                name="channels",
                aside=render_edit_button("Add a shared channel", "channel", style="secondary"),
            ),
        ),
    )


def _address(row: AddressRow) -> rx.Component:
    return rx.el.li(rx.el.span(row.label), " ", rx.el.span(row.status, data_test_result=row.state))


def _recipient(row: RecipientRow, kind: str) -> rx.Component:
    control = f"{TEST}{row.name}"
    send = rx.el.button(
        rx.cond(OperatorState.busy == control, "Sending", "Send a test page"),
        type="submit",
        class_name="secondary",
        aria_disabled=OperatorState.busy != "",
    )
    results = rx.foreach(
        OnCallState.tests,
        lambda test: rx.cond(
            test.recipient == row.name, rx.el.p(test.text, class_name=rx.cond(test.failed, "problem", "accepted"))
        ),
    )
    return rx.el.li(
        rx.el.div(
            rx.el.strong(row.name),
            render_muted_text(row.services),
            rx.cond(row.problem != "", rx.el.p(row.problem, class_name="problem")),
        ),
        render_edit_button("Edit", kind, row.name),
        rx.cond(
            has_viewer_right("respond"),
            rx.el.form(render_hidden_field("name", row.name), send, on_submit=OnCallState.send_test),
        ),
        rx.cond(row.addresses, rx.el.ul(rx.foreach(row.addresses, _address), class_name="addresses")),
        rx.el.div(rx.el.div(results, role="status"), render_control_outcome(control), class_name="test-results"),
        rx.cond(row.calendar_url != "", render_calendar_address(row.calendar_url)),
        data_recipient=row.name,
    )
