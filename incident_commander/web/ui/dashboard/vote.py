"""Renders the current or most recent vote on the dashboard."""

import reflex as rx

from incident_commander.web.views.pages.address import INCIDENTS
from incident_commander.web.views.vote.model import BallotRow

from ..components.votes import render_stance, render_stance_sign
from ..ops.state import LiveState
from .agents import render_agent_name, render_other_incident


def render_dashboard_vote() -> rx.Component:
    """Render the fix with the most votes, and one cell for each ballot. A cell is filled when its ballot arrives."""
    shown = LiveState.vote
    title = rx.cond(shown.state == "none", "Vote", rx.cond(shown.is_current, "Current vote", "Last vote"))
    why = rx.el.a("Why?", href=f"{INCIDENTS}{shown.incident.id}?tab=decision")
    return rx.el.section(
        rx.el.header(
            rx.el.h3(title, id="vote-title"),
            render_other_incident(shown.incident),
            rx.el.span(shown.headline, class_name="vote-outcome"),
            rx.cond(shown.incident.id != "", why),
        ),
        rx.el.p(
            rx.cond(shown.result, rx.el.strong(shown.result, ": ")),
            shown.plan,
            title=shown.plan,
            class_name="vote-plan",
        ),
        rx.el.ol(rx.foreach(shown.ballots, _ballot), class_name="ballot-cells"),
        id="vote",
        aria_labelledby="vote-title",
        data_state=shown.state,
        data_void=shown.is_void,
        data_practice=shown.incident.practice,
    )


def _ballot(ballot: BallotRow) -> rx.Component:
    preference = rx.cond(ballot.choice, f"Prefers: {ballot.choice}", "")
    return rx.el.li(
        rx.el.span(render_agent_name(ballot.voter), class_name="ballot-voter"),
        rx.el.span(
            render_stance_sign(ballot),
            render_stance(ballot),
            rx.el.span(preference, class_name="sr-only"),
            title=preference,
            class_name="ballot-box",
        ),
        data_voter=ballot.voter,
        data_state=ballot.state,
        key=ballot.voter,
    )
