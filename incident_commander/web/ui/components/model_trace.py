"""Shows the steps of a model's investigations on /transparency and on the incident page."""

from datetime import UTC

import reflex as rx

from incident_commander.web.views.model.suggestions import CitedLine, SuggestionRow
from incident_commander.web.views.model.trace import ExaminedRow, StepRow, TraceRow

from ..operator import OperatorState
from .badges import chip, provenance
from .panels import empty, expandable, line, muted, panel, rows


def model_trace(investigations: tuple[TraceRow, ...], why_none: str, page: str = "") -> rx.Component:
    """Render each step of a model's investigations, or the text `why_none` if there are no investigations.

    The steps are questions, model calls, tool calls, answers and rejected claims.

    Args:
        page: The path of the incident's page, on which citations open. It is empty on that page itself.
    """
    return panel(
        "Investigation by the model",
        rows(investigations, lambda trace: _investigation(trace, page), empty(why_none), class_name="model-traces"),
        name="model-trace",
    )


def cited(lines: tuple[CitedLine, ...], page: str = "") -> rx.Component:
    """Render the lines that a model quoted, each with its source and as a link to the Investigate tab of `page`."""

    def citation(quoted: CitedLine) -> rx.Component:
        source = rx.el.small(quoted.source, ". ", rx.el.span("Open in Investigate"))
        return rx.el.li(rx.el.a(rx.el.code(quoted.line), source, href=f"{page}?tab=investigate&cite={quoted.key}"))

    return rows(lines, citation, class_name="cited")


def models_zone() -> rx.Component:
    """Tell a reader in another time zone how to read the times in a model's data, which is quoted unchanged."""
    is_other = (OperatorState.time_zone != "") & (OperatorState.time_zone != str(UTC))
    return rx.cond(is_other, muted(f"The times in the lines that the model read are in {UTC}."))


def suggestion(row: SuggestionRow, *controls: rx.Component, page: str = "") -> rx.Component:
    """Render a cause or another conclusion of a model, with its confidence, its reasoning and its citations."""
    title = [rx.el.strong(row.title), rx.cond(row.confidence != "", chip(row.confidence))]
    return rx.el.li(
        rx.cond(
            (row.explanation != "") | (row.check_next != "") | rx.Var.create(row.cited).bool(),
            line(
                title,
                rx.cond(row.explanation != "", rx.el.p(row.explanation)),
                cited(row.cited, page),
                rx.cond(row.cited, models_zone()),
                rx.cond(row.check_next != "", rx.el.p(rx.el.strong("Check next (not verified): "), row.check_next)),
            ),
            rx.el.p(*title, class_name="row-line"),
        ),
        *controls,
    )


def _investigation(row: TraceRow, page: str) -> rx.Component:
    return rx.el.li(
        rx.el.h3(row.title, " ", rx.cond(row.running, chip("Running", "open", "status"))),
        rx.el.p(row.outcome),
        rx.el.p(
            rx.cond(row.model != "", rx.el.code(row.model)),
            rx.cond(row.source != "", provenance(row.kind, row.source)),
            rx.el.span(row.totals),
            class_name="row-meta",
        ),
        rx.cond(
            row.conclusion,
            rx.el.div(
                rx.el.h4("The model's conclusion"),
                rows(
                    row.conclusion,
                    lambda each: suggestion(each, page=page),
                    ordered=True,
                    class_name="suggested-causes",
                ),
                class_name="model-conclusion",
            ),
        ),
        expandable(
            "Show the steps", models_zone(), rx.foreach(row.examined, lambda examined: _examined(examined, page))
        ),
        key=row.title,
    )


def _examined(row: ExaminedRow, page: str) -> rx.Component:
    return rx.el.div(
        rx.cond(row.service != "", rx.el.h4(row.service)),
        rx.el.ol(rx.foreach(row.steps, lambda step: _step(step, page))),
        class_name="examined",
    )


def _step(row: StepRow, page: str) -> rx.Component:
    details = (rx.foreach(row.notes, lambda note: muted(note)), cited(row.cited, page))
    has_details = rx.Var.create(row.notes).bool() | rx.Var.create(row.cited).bool()
    return rx.el.li(
        chip(row.label, row.kind),
        rx.el.div(
            rx.cond(has_details, line([row.title], *details), rx.el.p(row.title)),
            rx.cond(row.data != "", expandable(row.opens, rx.el.pre(row.data))),
        ),
        data_step=row.kind,
    )
