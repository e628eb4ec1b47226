"""Renders an incident's pending approval request and the dialogs for answering it."""

import reflex as rx

from incident_commander.web.ui.components.browser import WhenShown
from incident_commander.web.ui.components.dialogs import dialog, opener
from incident_commander.web.ui.components.icons import icon
from incident_commander.web.ui.components.operator import (
    SIGNED_IN,
    checkbox,
    control_form,
    for_operators,
    hidden,
    may,
    problem,
    reason,
    submit,
)
from incident_commander.web.ui.components.panels import expandable, fact, muted, rows
from incident_commander.web.views.operator import ApprovalRow, ArgumentRow

from ..controls_state import APPROVALS, ARGUMENT, ControlState
from ..state import LiveState
from .approvers_state import ApproversState
from .file_diffs import DiffsState, undone_by
from .people import IS_REAL


def approvals() -> rx.Component:
    """Render the incident's approval request, with a section for each of its options.

    If the plan changes or a model disagrees, the dialogs are replaced so that nobody approves what they have not read.
    """
    return rx.el.div(rx.foreach(LiveState.approvals, _approval), class_name="approvals")


def _approval(row: ApprovalRow, position: int) -> rx.Component:
    """Render one option. Only the oldest has the primary button, so that nothing changes when another one arrives."""
    answers = rx.fragment(
        opener("Deny", "deny", "danger"),
        rx.cond(IS_REAL, opener("Fix it myself", "by-hand")),
        opener("Approve", "approve", rx.cond(position == 0, "primary", "secondary")),
    )
    return rx.el.section(
        rx.el.div(rx.el.h2(row.text), _summary(row), _disagreement(row), _objections(row), _refusal(row)),
        rx.el.div(rx.cond(_is_refused(row), opener("See the plan", "approve"), answers), class_name="buttons"),
        WhenShown.create(on_shown=ApproversState.look),
        WhenShown.create(on_shown=DiffsState.look),
        _approve(row),
        _deny(row, "deny", "Deny", reason("Why are you denying it?")),
        _deny(
            row,
            "by-hand",
            "Fix it myself",
            rx.el.p("The agents will not run this plan. The incident will be acknowledged in your name."),
            hidden("take", "yes"),
            hidden("reason", "I will fix it myself."),
        ),
        key=row.plan + row.disagreement_key,
        class_name="approval",
        aria_label=f"Your decision: {row.text}",
        data_plan=row.plan,
        data_incident=row.incident_id,
    )


def _of_option(texts: dict[str, str], row: ApprovalRow) -> rx.Var[str]:
    """Return the text that ApproversState has for an option. It is empty until the approvers have loaded."""
    return rx.Var.create(texts.get(f"{row.incident_id} {row.plan}", ""))


def _has_refusal(row: ApprovalRow) -> rx.Var[bool]:
    return _of_option(ApproversState.refusals, row) != ""


def _is_refused(row: ApprovalRow) -> rx.Var[bool]:
    """Return whether the viewer cannot answer. Without the role, that is known before the approvers have loaded."""
    return _has_refusal(row) | (SIGNED_IN & ~may("approve"))


def _refusal(row: ApprovalRow) -> rx.Component:
    shown = rx.el.div(
        icon("users"), rx.el.p(_of_option(ApproversState.refusals, row)), class_name="callout", data_tone="warn"
    )
    return rx.cond(_has_refusal(row), shown)


def _guards_note() -> rx.Component:
    return muted(
        "Some checks guard against making things worse. Their limits are recalculated just before the action runs."
    )


def _summary(row: ApprovalRow) -> rx.Component:
    undo = rx.cond(row.irreversible, rx.el.strong("Cannot be undone."), rx.el.span("Can be undone."))
    source = rx.cond(row.source != "", rx.el.strong(row.source, ". "))
    return rx.el.p(source, row.effect, " ", undo, " ", row.agreement)


def _objections(row: ApprovalRow) -> rx.Component:
    listed = rows(row.objections, rx.el.li, class_name=None)
    shown = rx.el.div(icon("triangle-alert"), listed, class_name="callout objections", data_tone="warn")
    return rx.cond(row.objections, shown)


def _disagreement(row: ApprovalRow) -> rx.Component:
    shown = rx.el.div(icon("triangle-alert"), rx.el.p(row.disagreement), class_name="callout", data_tone="warn")
    return rx.cond(row.disagreement != "", shown)


def _approve(row: ApprovalRow) -> rx.Component:
    return dialog(
        "approve",
        "Approve this plan",
        rx.el.h3(row.text, class_name="approval-what", tab_index=-1, data_first=""),
        _summary(row),
        _disagreement(row),
        _objections(row),
        _refusal(row),
        undone_by(row.plan),
        rx.el.dl(
            fact("Why", row.rationale),
            rx.cond(row.model_cause != "", fact("Root cause", row.model_cause)),
            fact("Also affected", row.blast_radius),
            rx.cond(row.undo != "", fact("Undo", row.undo)),
            rx.cond(
                (_of_option(ApproversState.names, row) != "") & ~_has_refusal(row),
                fact("Who may approve", _of_option(ApproversState.names, row)),
            ),
            fact(
                "Checks after the action",
                rx.fragment(rows(row.checks, rx.el.li, class_name="approval-checks"), _guards_note()),
            ),
            rx.cond(row.denied_before, fact("Denied before", rows(row.denied_before, rx.el.li, class_name="problem"))),
            class_name="facts stacked",
        ),
        expandable(
            "Why this needs approval",
            rx.el.p(row.reason),
            rx.el.p(row.votes, ". Answer by ", row.expires, "."),
            rx.el.p("Plan fingerprint: ", rx.el.code(row.plan)),
        ),
        rx.cond(~_is_refused(row), _approval_form(row)),
    )


def _approval_form(row: ApprovalRow) -> rx.Component:
    return control_form(
        _about(row),
        hidden("shown", row.disagreement_key),
        expandable(
            rx.cond(row.is_proposal, "Add a reason", "Change the arguments, or add a reason"),
            rx.cond(row.arguments, muted("If you change the plan, the agents vote on it again.")),
            rx.foreach(row.arguments, _argument),
            reason("Reason (optional)", required=False),
        ),
        rx.cond(
            row.may_cover_class & (LiveState.about.kind != "fix"),
            checkbox(
                "Also approve later plans with the action ",
                row.action,
                " for this incident",
                name="class",
                wide=True,
            ),
        ),
        rx.cond(row.is_proposal, muted("The agents have not voted for this fix. It will run as your order.")),
        problem(APPROVALS),
        for_operators(submit("Approve", APPROVALS), to="answer", right="approve"),
        on_submit=ControlState.approve,
        reset=False,
    )


def _deny(row: ApprovalRow, name: str, title: str, *fields: rx.Component) -> rx.Component:
    answer = for_operators(submit(title, APPROVALS, "danger"), to="answer", right="approve")
    form = control_form(_about(row), *fields, answer, on_submit=ControlState.deny, reset=False)
    return dialog(name, title, rx.el.p(row.text), _refusal(row), rx.cond(~_is_refused(row), form), problem(APPROVALS))


def _about(row: ApprovalRow) -> rx.Component:
    return rx.fragment(hidden("incident", row.incident_id), hidden("plan", row.plan))


def _argument(row: ArgumentRow) -> rx.Component:
    name = ARGUMENT + row.name
    return rx.el.label(
        rx.el.span(row.label),
        rx.cond(
            row.type == "choice",
            rx.el.select(
                rx.foreach(row.choices, lambda choice: rx.el.option(choice, value=choice)),
                name=name,
                default_value=row.value,
            ),
            rx.el.input(name=name, default_value=row.value, auto_complete="off"),
        ),
        rx.el.span(row.bounds, class_name="muted"),
        class_name="wide",
    )
