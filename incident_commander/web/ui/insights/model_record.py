"""The panel with each language model's record in the real incidents of a period."""

import reflex as rx

from incident_commander.web.views.model.record import (
    RECORD_TITLE,
    WHAT_COUNTS,
    CorrectedRow,
    ModelRecordRow,
    RecordFigure,
)

from ..components.badges import render_provenance
from ..components.panels import render_empty_state, render_expandable, render_muted_text, render_panel, render_rows
from ..ops.state import LiveState

MODEL_RECORD_HREF = "/ops/insights?tab=results&window=all#model-record"


def render_model_record() -> rx.Component:
    """Render each model's conclusions, fixes, speed and cost in the selected period."""
    nothing = render_empty_state(
        "No model investigated a real incident in this period. Once one does, this panel shows how often people "
        "confirmed its conclusions, whether its fixes held, how fast it answered and what it cost. ",
        rx.el.a("Set up a model", href="/ops/setup#ai"),
    )
    return render_panel(
        RECORD_TITLE,
        render_rows(LiveState.model_records, _model, nothing, heading=render_muted_text(WHAT_COUNTS)),
        name="model-record",
        aside=rx.el.span(LiveState.period.text, class_name="muted"),
    )


def _model(row: ModelRecordRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.h3(row.model), render_provenance("live", row.source), class_name="row-line"),
        rx.el.dl(rx.foreach(row.figures, _figure), class_name="figures results"),
        rx.cond(
            row.corrected,
            render_expandable(row.corrected_title, render_rows(row.corrected, _render_corrected_incident)),
        ),
    )


def _figure(figure: RecordFigure) -> rx.Component:
    return rx.el.div(
        rx.el.dt(figure.name),
        rx.el.dd(figure.text, class_name="figure-value", data_known=figure.known),
        rx.el.dd(figure.note, class_name="figure-note"),
    )


def _render_corrected_incident(row: CorrectedRow) -> rx.Component:
    return rx.el.li(rx.el.a(row.title, href=row.href), rx.el.p(row.opened, class_name="row-meta"))
