"""The Reasoning tab: the picture, the AWS AI services, and the stages with the evidence for each statement."""

import reflex as rx

from incident_commander.web.views.recording.reasoning import ReasoningStepRow

from ..components.panels import (
    render_empty_state,
    render_expandable,
    render_expandable_line,
    render_folded_panel,
    render_rows,
)
from .contributions import render_ai_contributions
from .evidence import render_claim, render_claim_producer
from .picture import render_reasoning_picture
from .state import TransparencyState
from .summary import render_recording_provenance


def render_reasoning_tab() -> rx.Component:
    """Render the picture and the AI services. The details below them are collapsed."""
    steps = render_rows(
        TransparencyState.reasoning.steps,
        _step,
        render_empty_state("No alert fired in this run, so nothing was investigated."),
        ordered=True,
        class_name="rows chain",
        aria_label="Steps of the response",
    )
    return rx.fragment(
        render_reasoning_picture(),
        render_ai_contributions(),
        render_folded_panel("All steps", steps, name="steps"),
        render_recording_provenance(),
    )


def _step(row: ReasoningStepRow) -> rx.Component:
    name = rx.el.h3(row.label, class_name="step-name")
    summary = [name, rx.el.span(row.conclusion, class_name="conclusion"), rx.el.time(row.at)]
    opened = render_expandable_line(
        summary,
        rx.el.p(
            rx.cond(row.at != "", rx.el.span("Started at ", row.at)),
            rx.cond(row.took != "", rx.el.span(row.took, " simulated")),
            rx.cond(row.computed != "", rx.el.span(row.computed, " to compute")),
            rx.cond(row.confidence != "", rx.el.span("Score ", row.confidence)),
            class_name="row-meta",
        ),
        rx.cond(row.claims_name != "", rx.el.h4(row.claims_name)),
        render_rows(row.claims, render_claim, class_name="claims"),
        rx.cond(
            row.more,
            render_expandable(row.more_text, rx.el.ul(rx.foreach(row.more, render_claim), class_name="claims")),
        ),
        render_claim_producer(row.producer),
        rx.cond(row.read != "", rx.el.p("Data read: ", row.read, ".", class_name="read")),
    )
    return rx.el.li(
        rx.cond(row.ran, opened, rx.el.div(name, rx.el.span("Skipped", class_name="muted"), class_name="row-line")),
        rx.cond(row.error != "", rx.el.p(row.error, class_name="problem")),
        id="step-" + row.name,
        data_ran=row.ran,
    )
