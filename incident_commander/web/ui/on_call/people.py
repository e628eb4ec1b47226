"""The People tab: people, teams and shared channels, with their accounts and test pages."""

import reflex as rx

from incident_commander.web.views.on_call.addresses import AddressRow

from ..components.dialogs import opener
from ..components.operator import for_operators, hidden, may, outcome
from ..components.panels import empty, muted, panel, rows
from ..operator import OperatorState
from .editor import edit_button
from .rows import RecipientRow
from .schedules import calendar
from .search import if_listed
from .state import TEST, OnCallState


def people_tab() -> rx.Component:
    reset = rx.cond(may("administer"), opener("Reset calendar links", "reset-links", "quiet-button"))
    return rx.fragment(
        if_listed(
            OnCallState.people,
            panel(
                "People",
                rows(OnCallState.people, lambda row: _recipient(row, "person"), empty("There are no people yet.")),
                for_operators(to="add overrides and send test pages"),
                name="people",
                aside=rx.el.div(reset, edit_button("Add a person", "person", style="secondary"), class_name="buttons"),
            ),
        ),
        if_listed(
            OnCallState.teams,
            panel(
                "Teams",
                rows(
                    OnCallState.teams,
                    lambda row: _recipient(row, "team"),
                    empty("There are no teams yet. A route can page all members of a team in one step."),
                ),
                name="teams",
                aside=edit_button("Add a team", "team", style="secondary"),
            ),
        ),
        if_listed(
            OnCallState.channels,
            panel(
                "Shared channels",
                rows(
                    OnCallState.channels,
                    lambda row: _recipient(row, "channel"),
                    empty("There are none yet. A route can notify a shared channel, such as a team's chat."),
                ),
                name="channels",
                aside=edit_button("Add a shared channel", "channel", style="secondary"),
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
            muted(row.services),
            rx.cond(row.problem != "", rx.el.p(row.problem, class_name="problem")),
        ),
        edit_button("Edit", kind, row.name),
        rx.cond(may("respond"), rx.el.form(hidden("name", row.name), send, on_submit=OnCallState.send_test)),
        rx.cond(row.addresses, rx.el.ul(rx.foreach(row.addresses, _address), class_name="addresses")),
        rx.el.div(rx.el.div(results, role="status"), outcome(control), class_name="test-results"),
        rx.cond(row.calendar_url != "", calendar(row.calendar_url)),
        data_recipient=row.name,
    )
