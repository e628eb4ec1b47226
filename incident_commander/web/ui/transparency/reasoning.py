"""The Reasoning tab: the picture, the AWS AI services, and the stages with the evidence for each statement."""

import reflex as rx

from incident_commander.web.views.recording.reasoning import StepRow

from ..components.panels import empty, expandable, folded_panel, line, rows
from .contributions import contributions
from .evidence import claim, produced_by
from .picture import picture
from .state import TransparencyState
from .summary import how_it_was_made


def reasoning() -> rx.Component:
    """Render the picture and the AI services. The details below them are collapsed."""
    steps = rows(
        TransparencyState.reasoning.steps,
        _step,
        empty("No alert fired in this run, so nothing was investigated."),
        ordered=True,
        class_name="rows chain",
        aria_label="Steps of the response",
    )
    return rx.fragment(picture(), contributions(), folded_panel("All steps", steps, name="steps"), how_it_was_made())


def _step(row: StepRow) -> rx.Component:
    name = rx.el.h3(row.label, class_name="step-name")
    summary = [name, rx.el.span(row.conclusion, class_name="conclusion"), rx.el.time(row.at)]
    opened = line(
        summary,
        rx.el.p(
            rx.cond(row.at != "", rx.el.span("Started at ", row.at)),
            rx.cond(row.took != "", rx.el.span(row.took, " simulated")),
            rx.cond(row.computed != "", rx.el.span(row.computed, " to compute")),
            rx.cond(row.confidence != "", rx.el.span("Confidence ", row.confidence)),
            class_name="row-meta",
        ),
        rx.cond(row.claims_name != "", rx.el.h4(row.claims_name)),
        rows(row.claims, claim, class_name="claims"),
        rx.cond(row.more, expandable(row.more_text, rx.el.ul(rx.foreach(row.more, claim), class_name="claims"))),
        produced_by(row.producer),
        rx.cond(row.read != "", rx.el.p("Data read: ", row.read, ".", class_name="read")),
    )
    return rx.el.li(
        rx.cond(row.ran, opened, rx.el.div(name, rx.el.span("Skipped", class_name="muted"), class_name="row-line")),
        rx.cond(row.error != "", rx.el.p(row.error, class_name="problem")),
        id="step-" + row.name,
        data_ran=row.ran,
    )
