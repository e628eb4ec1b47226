"""Shows a vote on the incident page and on /transparency: the count, each agent's vote, and the rejected votes."""

from collections.abc import Sequence

import reflex as rx

from incident_commander.web.views.incident.decision import QuorumView, RejectionRow, VoteRow
from incident_commander.web.views.incident.rounds import RoundView

from .badges import render_chip
from .panels import render_empty_state, render_expandable_line, render_muted_text, render_panel, render_rows


def render_vote_round(quorum: QuorumView, votes: rx.Component, *notes: rx.Component, none: str) -> rx.Component:
    """Render the newest round of a vote.

    Args:
        votes: The list items, which `vote` renders.
        none: What to say if there was no vote and the view gives no reason.
    """
    counted = rx.el.div(
        render_quorum_bar(quorum),
        rx.el.p(
            rx.el.strong(quorum.text, id="quorum-text"),
            rx.cond(quorum.leading_plan != "", rx.el.span(quorum.leading_plan)),
            class_name="quorum-text",
        ),
        rx.el.ul(votes, class_name="votes"),
        render_rejected_votes(quorum),
        *notes,
    )
    return render_panel(
        "Votes",
        rx.cond(quorum.state != "none", counted, render_empty_state(rx.cond(quorum.reason != "", quorum.reason, none))),
        name="ballots",
        aside=rx.cond(quorum.state != "none", rx.el.span("Round ", quorum.round, class_name="muted")),
    )


def render_vote(
    row: VoteRow, *evidence: rx.Component, marks: Sequence[rx.Component] = (), **attributes: object
) -> rx.Component:
    """Render one agent's vote as a line that opens to its reason.

    `marks` follow the agent's name, and `attributes` apply to the `details` element.
    """
    other = rx.cond(row.choice != "", f"Prefers: {row.choice}", row.state_text)
    choice = rx.match(row.state, ("for", "Agrees"), ("other", other), row.state_text)
    return rx.el.li(
        render_expandable_line(
            [
                rx.el.strong(row.label),
                *marks,
                render_chip(choice, row.state, "vote", row.state_text),
            ],
            rx.cond(row.choice != "", rx.el.p("Voted for: ", row.choice)),
            rx.cond(row.reason != "", render_muted_text(row.reason)),
            rx.cond(row.heard != "", rx.el.p(row.heard, class_name="heard muted")),
            *evidence,
            **attributes,
        ),
        data_voter=row.voter,
        data_state=row.state,
    )


def render_quorum_bar(view: QuorumView | RoundView) -> rx.Component:
    """Render a bar with one slot for each voter, and a line that marks the number of votes needed.

    The votes for the leading plan come first.
    """
    return rx.el.div(
        rx.foreach(view.slots, lambda state: rx.el.span(class_name="slot", data_state=state)),
        rx.el.span(class_name="quorum-line", aria_hidden="true"),
        class_name="quorum",
        style={"--n": f"{view.n}", "--required": f"{view.required}"},
        aria_hidden="true",
    )


def render_rejected_votes(quorum: QuorumView) -> rx.Component:
    """Render the votes that were not counted, if there are any."""
    return render_rows(quorum.rejected, _rejection, heading=rx.el.h3("Votes not counted"))


def _rejection(row: RejectionRow) -> rx.Component:
    return rx.el.li(
        render_expandable_line([rx.el.strong(row.voter), rx.el.span(row.reason)], render_muted_text(row.detail))
    )
