"""The panels that show the response to an incident: votes, plans, action, checks, predictions and updates."""

import reflex as rx

from incident_commander.web.ui.components import decision
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.panels import (
    render_empty_state,
    render_folded_panel,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.components.votes import render_vote, render_vote_round
from incident_commander.web.views.incident.decision import PlanRow

from ..controls import render_plan_feedback_form
from ..incident.people import IS_OPEN, IS_STORED
from ..state import LiveState


def render_votes_panel() -> rx.Component:
    """Render the five votes and the number of votes required."""
    quorum, none = LiveState.quorum, "The agents have not voted yet. A fix runs only if 4 of 5 agents agree on it."
    return render_vote_round(quorum, rx.foreach(quorum.votes, lambda row: render_vote(row)), none=none)


def render_action_panel() -> rx.Component:
    """Render the action with its authorisation, certificate and checks."""
    return render_panel(
        "Action",
        decision.render_action(
            LiveState.action, "No action has run. An action needs 4 of 5 votes, and the policy must allow it."
        ),
        rx.cond(LiveState.action.told_only & IS_STORED, render_plan_feedback_form(LiveState.head.id)),
        decision.render_action_checks(LiveState.checks),
        name="action",
    )


def render_plans_panel() -> rx.Component:
    """Render the candidate plans with their votes."""
    return render_panel(
        "Plans",
        render_rows(LiveState.plans, _plan, render_empty_state("No fix has been proposed."), class_name="rows plans"),
        name="plans",
        aside=rx.cond(
            IS_OPEN, render_dialog_button("Run another action", "order", "quiet-button", target=LiveState.about.service)
        ),
    )


def _plan(row: PlanRow) -> rx.Component:
    run = render_dialog_button("Run this fix", "plan", "quiet-button", plan=row.digest, shown=row.text)
    return decision.render_plan(row, control=rx.cond(IS_OPEN & row.acts, run))


def render_predictions_panel() -> rx.Component:
    """Render the predictions, and whether they came true."""
    return render_folded_panel(
        "What happens if nobody acts",
        render_rows(
            LiveState.predictions,
            lambda row: decision.render_prediction(row),
            render_empty_state("No further failure is predicted."),
        ),
        name="predictions",
    )
