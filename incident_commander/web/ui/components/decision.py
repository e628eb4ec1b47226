"""Shows plans, the action, predictions and missing data, on the incident page and on /transparency."""

from collections.abc import Sequence

import reflex as rx

from incident_commander.web.views.incident.decision import ActionView, CheckRow
from incident_commander.web.views.incident.findings import GapRow, PredictionRow
from incident_commander.web.views.vote.model import PlanRow

from .badges import render_chip, render_provenance
from .panels import (
    render_empty_state,
    render_expandable,
    render_expandable_line,
    render_fact,
    render_muted_text,
    render_rows,
)


def render_plan(row: PlanRow, *details: rx.Component, control: rx.Component | None = None) -> rx.Component:
    """Render a candidate plan as a line that opens to its rationale and to `details`."""
    return rx.el.li(
        render_expandable_line(
            [
                rx.el.strong(row.text),
                rx.cond(row.chosen, render_chip("Chosen", "met", "status")),
                rx.el.span(row.votes_text, class_name="muted"),
            ],
            rx.el.p(row.rationale),
            rx.el.p(
                rx.cond(row.addresses, rx.el.span("Fixes: ", row.addresses)),
                rx.cond(row.undo, rx.el.span(row.undo)),
                class_name="row-meta",
            ),
            *details,
        ),
        control if control is not None else rx.fragment(),
        data_chosen=rx.cond(row.chosen, "true", "false"),
    )


def render_action(done: ActionView, none: str) -> rx.Component:
    """Render the action and how it was authorised, or the text `none` if there is no action."""
    return rx.cond(
        (done.state != "none") | (done.text != ""),
        rx.el.div(
            rx.el.p(done.text, class_name="action-text"),
            rx.el.p(
                render_chip(done.state_text, done.state, "status"),
                rx.cond(done.at != "", rx.el.time(done.at)),
                class_name="row-meta",
            ),
            rx.cond((done.detail != "") & (done.state != "applied"), rx.el.p(done.detail)),
            rx.cond(done.output != "", rx.el.p(done.output)),
            rx.cond(done.rollback_state != "", rx.el.p(rx.el.strong(done.rollback_state), ": ", done.rollback)),
            render_expandable(
                "Policy, approval and result",
                render_action_facts(done),
            ),
        ),
        render_empty_state(none),
    )


def render_action_facts(done: ActionView) -> rx.Component:
    """Render what allowed an action, and what came of it."""
    return rx.el.dl(
        rx.cond(done.policy != "", render_fact("Policy", done.policy)),
        rx.cond(done.approval != "", render_fact("Approval", done.approval)),
        rx.cond(done.certificate_text != "", render_fact("Authorised by", done.certificate_text)),
        rx.cond(done.certificate != "", render_fact("Fingerprint", rx.el.code(done.certificate))),
        rx.cond((done.detail != "") & (done.state == "applied"), render_fact("Result", done.detail)),
        rx.cond(done.kind != "", render_fact("Carried out in", render_provenance(done.kind, done.source))),
        class_name="facts stacked",
    )


def render_action_checks(registered: Sequence[CheckRow]) -> rx.Component:
    """Render the checks of an action. Render nothing if there are none."""
    return render_rows(
        registered, _check, heading=rx.el.h3("Checks defined before the action"), class_name="rows checks"
    )


def _check(row: CheckRow) -> rx.Component:
    outcome = rx.el.p(
        rx.cond(row.observed != "", rx.el.span("Last value: ", rx.el.strong(row.observed))),
        rx.el.span(rx.cond(row.guard, "This metric must not get worse.", "This metric must improve.")),
        rx.cond(row.reason != "", rx.el.span(row.reason)),
        class_name="row-meta",
    )
    summary = [render_chip(row.state_text, row.state, "status"), rx.el.span(row.text)]
    return rx.el.li(render_expandable_line(summary, outcome), data_state=row.state)


def render_prediction(row: PredictionRow) -> rx.Component:
    """Render a prediction as a line that opens to its score, its basis and its outcome."""
    return rx.el.li(
        render_expandable_line(
            [render_chip(row.state_text, row.state, "status"), rx.el.span(row.text)],
            rx.el.p(
                rx.el.span("by ", row.by),
                rx.el.span("Score ", row.probability_text),
                rx.cond(row.cost != "", rx.el.span(row.cost)),
                class_name="row-meta",
            ),
            rx.cond(row.interval != "", render_muted_text(row.interval)),
            rx.cond(row.basis != "", render_muted_text(row.basis)),
            rx.cond(row.reason != "", render_muted_text(row.reason)),
        ),
        data_state=row.state,
    )


def render_gap(row: GapRow) -> rx.Component:
    """Render telemetry that could not be read, as a line that opens to the remedy."""
    summary = [render_chip(row.signal, "degraded", "status"), rx.el.span(row.reason)]
    return rx.el.li(
        rx.cond(
            row.remedy != "",
            render_expandable_line(summary, rx.el.p(row.remedy)),
            rx.el.div(*summary, class_name="row-line"),
        )
    )
