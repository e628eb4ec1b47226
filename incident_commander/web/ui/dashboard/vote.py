"""Renders the current or most recent vote on the dashboard."""

import reflex as rx

from incident_commander.web.views.dashboard.vote import BallotCell

from ..components.icons import render_icon
from ..ops.state import LiveState
from .agents import render_agent_name, render_incident_link

_SIGNS = {"for": "check", "other": "x", "abstained": "minus", "rejected": "ban", "missing": "circle-help"}


def render_dashboard_vote() -> rx.Component:
    """Render the plan with the most votes, and one cell for each ballot. A cell is filled when its ballot arrives."""
    shown = LiveState.vote
    return rx.el.section(
        rx.el.header(
            rx.el.h2(
                rx.cond(shown.state == "none", "Vote", rx.cond(shown.current, "Current vote", "Last vote")),
                rx.cond(shown.incident.practice, " in a simulation", ""),
                id="vote-title",
            ),
            rx.el.span(shown.outcome, class_name="vote-outcome"),
            class_name="panel-head",
        ),
        rx.el.p(shown.plan, title=shown.plan, class_name="vote-plan"),
        rx.el.ol(rx.foreach(shown.ballots, _ballot), class_name="ballot-cells"),
        render_incident_link(shown.incident, "decision"),
        id="vote",
        class_name="panel",
        aria_labelledby="vote-title",
        data_state=shown.state,
        data_practice=shown.incident.practice,
    )


def _ballot(cell: BallotCell) -> rx.Component:
    sign = rx.match(cell.state, *((state, render_icon(name)) for state, name in _SIGNS.items()), rx.fragment())
    return rx.el.li(
        rx.el.span(render_agent_name(cell.voter), class_name="ballot-voter"),
        rx.el.span(
            sign,
            cell.text,
            rx.el.span(cell.detail, class_name="sr-only"),
            title=cell.detail,
            class_name="ballot-box",
        ),
        data_voter=cell.voter,
        data_state=cell.state,
        key=cell.voter,
    )
