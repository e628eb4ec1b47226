"""Shows the rounds of a vote: the votes needed, each voter's choice and reason, and ballots that were not counted."""

from collections.abc import Sequence

import reflex as rx

from incident_commander.web.views.incident.rounds import CastRow, RefusedRow, RoundView

from ..components.badges import render_chip
from ..components.panels import render_rows
from ..components.votes import render_quorum_bar, render_vote


def render_vote_rounds(views: Sequence[RoundView]) -> rx.Component:
    return rx.el.ol(rx.foreach(views, _round), class_name="rounds")


def _round(view: RoundView) -> rx.Component:
    return rx.el.li(
        rx.el.h3("Round ", view.round, rx.cond(view.why != "", rx.el.span(": ", view.why, class_name="muted"))),
        render_quorum_bar(view),
        rx.el.p(rx.el.strong(view.text), class_name="quorum-text"),
        rx.cond(view.plan != "", rx.el.p("Leading plan: ", rx.el.strong(view.plan), class_name="leading-plan")),
        rx.cond(view.meaning != "", rx.el.p(view.meaning, class_name="meaning", data_state=view.state)),
        rx.el.ul(rx.foreach(view.votes, _cast), class_name="votes cast"),
        render_rows(view.refused, _render_refused_ballots, heading=rx.el.h4("Votes not counted"), class_name="refused"),
        render_rows(view.quarantined, rx.el.li, class_name="quarantined"),
        data_round=view.round,
        data_state=view.state,
    )


def _cast(row: CastRow) -> rx.Component:
    does = rx.cond(row.does != "", rx.el.p(row.vote.label, " ", row.does, class_name="cast-does"))
    return render_vote(
        row.vote, does, marks=[rx.cond(row.fault != "", render_chip(row.fault, "fault", "chip", row.does))]
    )


def _render_refused_ballots(row: RefusedRow) -> rx.Component:
    return rx.el.li(
        rx.el.details(
            rx.el.summary(rx.el.strong(row.label), ": ", row.reason, ", ", row.ballots),
            rx.el.ul(rx.foreach(row.details, rx.el.li), class_name="why"),
        ),
        data_voter=row.voter,
    )
