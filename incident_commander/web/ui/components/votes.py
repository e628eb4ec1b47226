"""Shows a vote on any page: as a mark for each agent, or in full with the agents' reasons."""

from collections.abc import Callable, Sequence

import reflex as rx

from incident_commander.web.views.vote.model import STANCE_WORDS, BallotRow, RejectionRow, VoteView

from .badges import render_chip
from .icons import render_icon
from .panels import HtmlAttribute, render_expandable_line, render_muted_text, render_rows

_SIGNS = {"for": "check", "other": "x", "abstained": "minus", "rejected": "ban", "missing": "circle-help"}


def render_stance(ballot: BallotRow) -> rx.Var[str]:
    """Render how an agent stands to the leading plan, in a word or two."""
    return rx.match(ballot.state, *STANCE_WORDS.items(), "")


def render_stance_sign(ballot: BallotRow) -> rx.Component:
    """Render the icon that accompanies `render_stance`."""
    return rx.match(ballot.state, *((state, render_icon(name)) for state, name in _SIGNS.items()), rx.fragment())


def render_voter_mark(ballot: BallotRow) -> rx.Component:
    """Render an agent's name with the sign of its stance, as a list item."""
    return rx.el.li(
        render_stance_sign(ballot),
        rx.el.span(ballot.voter.capitalize()),
        rx.cond(ballot.state == "for", rx.el.span(" agrees", class_name="sr-only"), rx.el.small(render_stance(ballot))),
        data_state=ballot.state,
    )


def render_ballot(ballot: BallotRow, *evidence: rx.Component, **attributes: HtmlAttribute) -> rx.Component:
    """Render one agent's vote as a line that opens to its reason. `attributes` apply to the `details` element."""
    name = ballot.voter.capitalize()
    prefers = (ballot.state == "other") & rx.Var.create(ballot.choice).bool()
    stance = rx.cond(prefers, f"Prefers: {ballot.choice}", render_stance(ballot))
    return rx.el.li(
        render_expandable_line(
            [
                rx.el.strong(name),
                rx.cond(ballot.fault, render_chip(ballot.fault, "fault", "chip", ballot.fault_effect)),
                render_chip(stance, ballot.state, "vote"),
            ],
            rx.cond(ballot.choice, rx.el.p("Voted for: ", ballot.choice)),
            rx.cond(ballot.reason, render_muted_text(ballot.reason)),
            rx.cond(ballot.heard, rx.el.p(ballot.heard, class_name="heard muted")),
            rx.cond(ballot.fault, rx.el.p(name, " ", ballot.fault_effect, class_name="fault-effect")),
            *evidence,
            **attributes,
        ),
        data_voter=ballot.voter,
        data_state=ballot.state,
    )


def render_vote(vote: VoteView, ballot_row: Callable[[BallotRow], rx.Component] = render_ballot) -> rx.Component:
    """Render a round: the count, each agent's vote, and the votes that were not counted."""
    heading = rx.el.h3("Round ", vote.round, rx.cond(vote.why, rx.el.span(": ", vote.why, class_name="muted")))
    is_undecided = (vote.state != "reached") & ~vote.is_opinions
    return rx.el.div(
        rx.cond(~vote.is_opinions, rx.fragment(heading, _render_quorum_bar(vote))),
        rx.el.p(rx.el.strong(vote.text), class_name="quorum-text"),
        rx.cond(vote.plan, rx.el.p(rx.cond(is_undecided, "Most votes: ", ""), vote.plan)),
        rx.cond(vote.note, render_muted_text(vote.note)),
        rx.cond(vote.meaning, rx.el.p(vote.meaning, class_name="meaning", data_state=vote.state)),
        rx.el.ul(rx.foreach(vote.ballots, lambda ballot: ballot_row(ballot)), class_name="votes"),
        render_rows(vote.rejected, _render_rejection, heading=rx.el.h4("Votes not counted"), class_name="refused"),
        render_rows(vote.quarantined, rx.el.li, class_name="quarantined"),
        class_name="round",
        data_round=vote.round,
        data_state=vote.state,
        data_void=vote.is_void,
    )


def render_vote_rounds(votes: Sequence[VoteView]) -> rx.Component:
    """Render the rounds of a vote, oldest first."""
    return rx.el.div(rx.foreach(votes, lambda vote: render_vote(vote)), class_name="rounds")


def _render_quorum_bar(vote: VoteView) -> rx.Component:
    """Render a slot for each agent, and a line at the number of votes needed. The stylesheet sorts the slots."""
    return rx.el.div(
        rx.foreach(vote.ballots, lambda ballot: rx.el.span(class_name="slot", data_state=ballot.state)),
        rx.el.span(class_name="quorum-line"),
        class_name="quorum",
        style={"--n": f"{rx.Var.create(vote.ballots).length()}", "--required": f"{vote.required}"},
        aria_hidden="true",
    )


def _render_rejection(row: RejectionRow) -> rx.Component:
    line = (rx.el.strong(row.voter.capitalize()), ": ", row.reason)
    opening = rx.el.details(rx.el.summary(*line), rx.el.ul(rx.foreach(row.details, rx.el.li)))
    return rx.el.li(rx.cond(row.details, opening, rx.fragment(*line)), data_voter=row.voter)
