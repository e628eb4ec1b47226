"""The panels that show the response to an incident: votes, plans, action, checks, predictions and updates."""

import reflex as rx

from incident_commander.web.ui.components import decision
from incident_commander.web.ui.components.dialogs import opener
from incident_commander.web.ui.components.help import help_link
from incident_commander.web.ui.components.panels import empty, first_rows, folded_panel, panel, rows
from incident_commander.web.ui.components.votes import vote, votes_panel
from incident_commander.web.ui.reflex_internals import by_row
from incident_commander.web.views.incident.decision import PlanRow, UpdateRow

from ..controls import advice
from ..state import LiveState
from .people import IS_OPEN, IS_STORED


def ballots() -> rx.Component:
    """Render the five votes and the number of votes required."""
    quorum, none = LiveState.quorum, "The agents have not voted yet. A fix runs only if 4 of 5 agents agree on it."
    return votes_panel(quorum, rx.foreach(quorum.votes, lambda row: vote(row)), none=none)


def action() -> rx.Component:
    """Render the action with its authorisation, certificate and checks."""
    return panel(
        "Action",
        decision.action(
            LiveState.action, "No action has run. An action needs 4 of 5 votes, and the policy must allow it."
        ),
        rx.cond(LiveState.action.told_only & IS_STORED, advice(LiveState.head.id)),
        decision.checks(LiveState.checks),
        name="action",
    )


def plans() -> rx.Component:
    """Render the candidate plans with their votes."""
    return panel(
        "Plans",
        rows(LiveState.plans, _plan, empty("No fix has been proposed."), class_name="rows plans"),
        name="plans",
        aside=rx.cond(IS_OPEN, opener("Run another action", "order", "quiet-button", target=LiveState.about.service)),
    )


def _plan(row: PlanRow) -> rx.Component:
    run = opener("Run this plan", "plan", "quiet-button", plan=row.digest, shown=row.text)
    return decision.plan(row, control=rx.cond(IS_OPEN & row.acts, run))


def predictions() -> rx.Component:
    """Render the predictions, and whether they came true."""
    return folded_panel(
        "What happens if nobody acts",
        rows(LiveState.predictions, lambda row: decision.prediction(row), empty("No further failure is predicted.")),
        name="predictions",
    )


def updates() -> rx.Component:
    """Render the updates sent to people."""
    return panel(
        "Notifications",
        first_rows(by_row(LiveState.updates), _update, 3, empty("No notification has been sent.")),
        name="updates",
        aside=help_link("Troubleshoot paging", "not paged", "quiet-button"),
    )


def _update(row: UpdateRow) -> rx.Component:
    return rx.el.li(
        rx.el.details(
            rx.el.summary(rx.el.strong(row.subject), rx.el.span(row.audience, ", ", row.at, class_name="muted")),
            rx.el.div(row.body, class_name="document", tab_index=0),
            rx.cond(~row.failed, rx.el.p(row.delivered, class_name="row-meta")),
        ),
        rx.cond(row.failed, rx.el.p(row.delivered, class_name="row-meta", data_bad=True)),
    )
