"""Shows the steps of a model's investigations on /transparency and on the incident page."""

from datetime import UTC

import reflex as rx

from incident_commander.web.views.model.suggestions import CitedLine, SuggestionRow
from incident_commander.web.views.model.trace import ExaminedRow, ModelStepRow, TraceRow

from ..operator import OperatorState
from .badges import render_chip, render_provenance
from .panels import (
    render_empty_state,
    render_expandable,
    render_expandable_line,
    render_muted_text,
    render_panel,
    render_rows,
)


def render_model_trace(investigations: tuple[TraceRow, ...], why_none: str, page: str = "") -> rx.Component:
    """Render each step of a model's investigations, or the text `why_none` if there are no investigations.

    The steps are questions, model calls, tool calls, answers and rejected claims.

    Args:
        page: The path of the incident's page, on which citations open. It is empty on that page itself.
    """
    return render_panel(
        "Investigation by the model", render_model_investigations(investigations, why_none, page), name="model-trace"
    )


def render_model_investigations(investigations: tuple[TraceRow, ...], why_none: str, page: str = "") -> rx.Component:
    """Render the content of `render_model_trace`, without its panel."""
    return render_rows(
        investigations,
        lambda trace: _investigation(trace, page),
        render_empty_state(why_none),
        class_name="model-traces",
    )


def render_cited_lines(lines: tuple[CitedLine, ...], page: str = "") -> rx.Component:
    """Render the lines that a model quoted, each with its source and as a link to the Investigate tab of `page`."""

    def citation(quoted: CitedLine) -> rx.Component:
        source = rx.el.small(quoted.source, ". ", rx.el.span("Open in Investigate"))
        return rx.el.li(rx.el.a(rx.el.code(quoted.line), source, href=f"{page}?tab=investigate&cite={quoted.key}"))

    return render_rows(lines, citation, class_name="cited")


def render_model_zone_note() -> rx.Component:
    """Tell a reader in another time zone how to read the times in a model's data, which is quoted unchanged."""
    is_other = (OperatorState.time_zone != "") & (OperatorState.time_zone != str(UTC))
    return rx.cond(is_other, render_muted_text(f"The times in the lines that the model read are in {UTC}."))


def render_suggestion(row: SuggestionRow, *controls: rx.Component, page: str = "") -> rx.Component:
    """Render a cause or another conclusion of a model, with its confidence, its reasoning and its citations."""
    title = [rx.el.strong(row.title), rx.cond(row.confidence != "", render_chip(row.confidence))]
    return rx.el.li(
        rx.cond(
            (row.explanation != "") | (row.check_next != "") | rx.Var.create(row.cited).bool(),
            render_expandable_line(
                title,
                rx.cond(row.explanation != "", rx.el.p(row.explanation)),
                render_cited_lines(row.cited, page),
                rx.cond(row.cited, render_model_zone_note()),
                rx.cond(row.check_next != "", rx.el.p(rx.el.strong("Check next (not verified): "), row.check_next)),
            ),
            rx.el.p(*title, class_name="row-line"),
        ),
        *controls,
    )


def _investigation(row: TraceRow, page: str) -> rx.Component:
    return rx.el.li(
        rx.el.h3(row.title, " ", rx.cond(row.running, render_chip("Running", "open", "status"))),
        rx.el.p(row.outcome),
        rx.el.p(
            rx.cond(row.model != "", rx.el.code(row.model)),
            rx.cond(row.source != "", render_provenance(row.kind, row.source)),
            rx.el.span(row.totals),
            class_name="row-meta",
        ),
        rx.cond(
            row.conclusion,
            rx.el.div(
                rx.el.h4("The model's conclusion"),
                render_rows(
                    row.conclusion,
                    lambda each: render_suggestion(each, page=page),
                    ordered=True,
                    class_name="suggested-causes",
                ),
                class_name="model-conclusion",
            ),
        ),
        render_expandable(
            "Show the steps",
            render_model_zone_note(),
            rx.foreach(row.examined, lambda examined: _render_investigation(examined, page)),
        ),
        key=row.title,
    )


def _render_investigation(row: ExaminedRow, page: str) -> rx.Component:
    return rx.el.div(
        rx.cond(row.service != "", rx.el.h4(row.service)),
        rx.el.ol(rx.foreach(row.steps, lambda step: _step(step, page))),
        class_name="examined",
    )


def _step(row: ModelStepRow, page: str) -> rx.Component:
    details = (rx.foreach(row.notes, lambda note: render_muted_text(note)), render_cited_lines(row.cited, page))
    has_details = rx.Var.create(row.notes).bool() | rx.Var.create(row.cited).bool()
    return rx.el.li(
        render_chip(row.label, row.kind),
        rx.el.div(
            rx.cond(has_details, render_expandable_line([row.title], *details), rx.el.p(row.title)),
            rx.cond(row.data != "", render_expandable(row.opens, rx.el.pre(row.data))),
        ),
        data_step=row.kind,
    )
