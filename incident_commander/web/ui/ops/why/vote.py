"""The part The vote of "Why?": what the agents said about the fix, what allowed it, and the other fixes."""

import reflex as rx

from incident_commander.web.ui.components.decision import render_action_checks, render_action_facts, render_plan
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.panels import (
    render_columns,
    render_expandable,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.components.votes import render_vote
from incident_commander.web.views.incident.stages import StageRow
from incident_commander.web.views.vote.model import PlanRow, VoteView

from ..controls import render_plan_feedback_form
from ..incident.people import IS_OPEN, IS_STORED
from ..incident.written_fix import render_written_text
from ..state import LiveState


def render_vote_part() -> rx.Component:
    """Render the vote that concerns the story's fix. Any other vote is folded."""
    why = LiveState.why
    votes = rx.el.div(
        rx.foreach(why.votes, _render_vote), rx.cond(why.without_vote != "", rx.el.p(why.without_vote)), id="ballots"
    )
    return render_columns([votes], [_render_fix(), _render_other_fixes(), _render_stages()])


def _render_vote(vote: VoteView) -> rx.Component:
    count = render_vote(vote)
    return rx.cond(vote.is_superseded, render_expandable("The agents' vote on their own fixes", count), count)


def _render_fix() -> rx.Component:
    fix, action = LiveState.why.fix, LiveState.action
    details = rx.fragment(
        rx.cond(fix.description == "", rx.el.p("The agents chose this fix: ", action.text)),
        rx.cond(action.rollback_state != "", rx.el.p(rx.el.strong(action.rollback_state), ": ", action.rollback)),
        render_action_facts(action),
    )
    return render_panel(
        "The fix",
        rx.el.p(fix.summary, " ", fix.reason, class_name="fix-summary", data_state=fix.state),
        render_written_text(LiveState.fix.written),
        rx.cond(action.text != "", render_expandable("Policy, approval and result", details)),
        rx.cond(action.told_only & IS_STORED, render_plan_feedback_form(LiveState.head.id)),
        render_action_checks(LiveState.checks),
        name="action",
    )


def _render_other_fixes() -> rx.Component:
    rows = render_rows(LiveState.plans, _render_other_fix, class_name="rows plans")
    return rx.cond(LiveState.plans, render_panel("Fixes that the agents considered", rows, name="plans"))


def _render_other_fix(row: PlanRow) -> rx.Component:
    run = render_dialog_button("Run this fix", "plan", "quiet-button", plan=row.digest, shown=row.text)
    anyway = render_dialog_button("Run it anyway", "plan", "quiet-button", plan=row.digest, shown=row.text)
    may_run = IS_OPEN & rx.Var.create(LiveState.why.runnable).contains(row.digest)
    is_guess = rx.Var.create(LiveState.why.guesses).contains(row.digest)
    warning = rx.el.div(render_muted_text("The evidence does not link this fix to the incident."), anyway)
    return render_plan(row, rx.cond(may_run & is_guess, warning), control=rx.cond(may_run & ~is_guess, run))


def _render_stages() -> rx.Component:
    stages = rx.el.ol(rx.foreach(LiveState.stages, _stage), class_name="stages")
    return render_folded_panel("Stages of the newest investigation", stages, name="stages")


def _stage(row: StageRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(row.label, class_name="stage-label"),
        rx.el.span(row.state_text, class_name="stage-state"),
        data_state=row.state,
    )
