"""The Decisions tab: plans with all scores, ballots, the certificate, and the action with its result."""

import reflex as rx
from reflex.event import EventSpec

from incident_commander.web.views.recording.proof import ProofStep
from incident_commander.web.views.recording.tampering import Tampering
from incident_commander.web.views.vote.model import BallotRow, PlanRow, ScoreCell

from ..components import decision
from ..components.icons import render_icon
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_event_button,
    render_expandable,
    render_fact,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..components.timeline import render_timeline_event
from ..components.votes import render_ballot, render_vote
from ..operator import OperatorState
from .evidence import ask_for, render_claim_evidence, render_claim_producer
from .state import TransparencyState

_NO_VOTE = "There was no vote."
_TAMPERINGS: tuple[tuple[Tampering, str], ...] = (
    ("ballot", "Change a vote"),
    ("plan", "Change the plan"),
    ("event", "Change an event"),
)


def render_decisions_tab() -> rx.Component:
    return render_columns([_alternatives(), _ballots()], [_certificate(), _carried_out(), _course()])


def _alternatives() -> rx.Component:
    return render_panel(
        "Candidate plans",
        render_rows(
            TransparencyState.decisions.vote.plans,
            _alternative,
            render_empty_state("No plan was proposed."),
            ordered=True,
            class_name="rows plans",
        ),
        name="alternatives",
    )


def _alternative(row: PlanRow) -> rx.Component:
    return decision.render_plan(
        row,
        rx.el.h3("Each agent's score, from 0 to 1"),
        rx.el.ul(rx.foreach(row.scores, _score), class_name="scores"),
        rx.el.p(
            "Each agent sees only part of the data, so it may vote for a plan that has a low overall score.",
            class_name="note",
        ),
        rx.el.h3(rx.cond(row.chosen, "Why it was chosen", "Why it was not chosen")),
        rx.el.ul(rx.foreach(row.why, rx.el.li), class_name="why"),
        render_rows(row.checks, rx.el.li, heading=rx.el.h3("Checks"), class_name="why"),
        rx.el.p("SHA-256: ", rx.el.code(row.digest), class_name="note"),
    )


def _score(cell: ScoreCell) -> rx.Component:
    return rx.el.li(
        rx.el.span(cell.voter, class_name="score-voter"),
        rx.el.span(class_name="score-bar", style={"--share": f"{cell.score}"}, aria_hidden="true"),
        rx.el.span(cell.text, class_name="score-figure"),
        rx.cond(cell.choice, rx.el.span("voted for this", class_name="score-vote")),
        data_choice=cell.choice,
    )


def _ballots() -> rx.Component:
    shown = TransparencyState.decisions
    method = render_expandable("How the votes are counted", render_claim_producer(shown.producer))
    missing = render_empty_state(rx.cond(shown.vote.reason, shown.vote.reason, _NO_VOTE))
    counted = rx.fragment(render_vote(shown.vote, _ballot), method)
    return render_panel("Votes", rx.cond(shown.vote.state == "none", missing, counted), name="ballots")


def _ballot(ballot: BallotRow) -> rx.Component:
    claim = "ballot." + ballot.voter
    evidence = rx.el.div(rx.el.h4("Evidence: ", ballot.evidence), render_claim_evidence(claim))
    return render_ballot(ballot, rx.cond(ballot.evidence, evidence), on_click=ask_for(claim))


def _certificate() -> rx.Component:
    shown, proof = TransparencyState.decisions.vote, TransparencyState.proof
    return render_panel(
        "Certificate",
        render_muted_text("The agents can run a plan only with a certificate: its signed votes."),
        rx.cond(
            shown.certificate,
            render_expandable(
                "Show the certificate",
                rx.el.dl(
                    rx.foreach(shown.certificate, lambda fact: render_fact(fact[0], fact[1])),
                    render_fact("SHA-256", rx.el.code(shown.certified_digest)),
                    class_name="facts stacked",
                ),
            ),
            render_empty_state("There is no certificate. ", rx.cond(shown.reason, shown.reason, _NO_VOTE)),
        ),
        rx.el.div(
            render_event_button(
                render_icon("shield-check"), "Verify", style="primary", id="verify", on_click=TransparencyState.verify
            ),
            rx.el.span("Checks every signature, hash and vote count."),
            class_name="verify",
        ),
        rx.el.div(
            rx.cond(
                proof.done,
                rx.el.div(
                    rx.el.p(
                        rx.el.strong(proof.text), class_name="proof-result", data_holds=proof.holds, id="proof-result"
                    ),
                    rx.cond(
                        proof.tampered != "",
                        rx.el.div(
                            rx.el.p(
                                rx.el.strong("This is a demonstration. "),
                                proof.tampered,
                                " was changed in a copy. The file itself is unchanged.",
                            ),
                            rx.el.pre(proof.before, "\n", proof.after, tab_index=0),
                            class_name="tampered",
                        ),
                    ),
                    rx.el.ul(rx.foreach(proof.steps, _proof_step), class_name="proof"),
                    rx.cond(
                        proof.limits,
                        render_expandable(
                            "What this does not prove", rx.el.ul(rx.foreach(proof.limits, rx.el.li), class_name="why")
                        ),
                    ),
                ),
            ),
            role="status",
            id="proof",
        ),
        rx.el.div(
            rx.el.p("To see the checks fail, alter a copy:"),
            *(
                render_event_button(
                    words,
                    disabled=~rx.Var.create(shown.certificate).bool() if what != "event" else False,
                    on_click=_tamper(what),
                )
                for what, words in _TAMPERINGS
            ),
            class_name="tamper",
        ),
        name="certificate",
    )


def _tamper(what: Tampering) -> EventSpec:
    return TransparencyState.tamper(what)


def _proof_step(row: ProofStep) -> rx.Component:
    return rx.el.li(
        rx.el.span(row.state_text, class_name="proof-state"),
        rx.el.span(rx.el.strong(row.name), rx.el.span(row.detail), class_name="proof-words"),
        data_state=row.state,
        data_group=row.group,
    )


def _carried_out() -> rx.Component:
    shown = TransparencyState.decisions
    done = decision.render_action(shown.action, "No plan was chosen, so no action ran.")
    return render_panel("Action", done, decision.render_action_checks(shown.checks), name="carried-out")


def _course() -> rx.Component:
    return render_folded_panel(
        "Events in order",
        rx.el.ol(rx.foreach(TransparencyState.decisions.course, render_timeline_event), class_name="timeline whole"),
        name="course",
        note=OperatorState.time_zone,
    )
