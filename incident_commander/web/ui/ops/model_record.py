"""The panel with each language model's record in the real incidents of a period."""

import reflex as rx

from incident_commander.web.views.model.record import (
    RECORD_TITLE,
    WHAT_COUNTS,
    CorrectedRow,
    ModelRecordRow,
    RecordFigure,
)

from ..components.badges import provenance
from ..components.panels import empty, expandable, muted, panel, rows
from .state import LiveState

MODEL_RECORD_HREF = "/ops/automation?tab=results#model-record"


def model_record() -> rx.Component:
    """Render each model's conclusions, fixes, speed and cost in the selected period."""
    nothing = empty(
        "No model investigated a real incident in this period. Once one does, this panel shows how often people "
        "confirmed its conclusions, whether its fixes held, how fast it answered and what it cost. ",
        rx.el.a("Set up a model", href="/ops/setup#ai"),
    )
    return panel(
        RECORD_TITLE,
        rows(LiveState.model_records, _model, nothing, heading=muted(WHAT_COUNTS)),
        name="model-record",
        aside=rx.el.span(LiveState.period.text, class_name="muted"),
    )


def _model(row: ModelRecordRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(rx.el.h3(row.model), provenance("live", row.source), class_name="row-line"),
        rx.el.dl(rx.foreach(row.figures, _figure), class_name="figures results"),
        rx.cond(row.corrected, expandable(row.corrected_title, rows(row.corrected, _corrected))),
    )


def _figure(figure: RecordFigure) -> rx.Component:
    return rx.el.div(
        rx.el.dt(figure.name),
        rx.el.dd(figure.text, class_name="figure-value", data_known=figure.known),
        rx.el.dd(figure.note, class_name="figure-note"),
    )


def _corrected(row: CorrectedRow) -> rx.Component:
    return rx.el.li(rx.el.a(row.title, href=row.href), rx.el.p(row.opened, class_name="row-meta"))
