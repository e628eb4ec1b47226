"""Shows an answer from an AI service, with the service's name and the source documents."""

import reflex as rx

from incident_commander.web.views.incident.insights import AnsweredBy, InsightRow, SourcePassageRow

from .badges import render_provenance
from .panels import render_empty_state, render_muted_text, render_rows


def render_insight(row: InsightRow) -> rx.Component:
    return rx.el.div(
        rx.el.h3(row.label),
        rx.el.ul(rx.foreach(row.answered, _render_answer_source), class_name="ai-answered"),
        rx.cond(row.text != "", rx.el.p(row.text)),
        render_rows(row.sources, _source, rx.cond(row.text == "", render_empty_state("Nothing relevant was found."))),
        rx.cond(
            row.steps,
            rx.el.details(rx.el.summary("Its trace"), rx.el.ol(rx.foreach(row.steps, rx.el.li), class_name="ai-found")),
        ),
        class_name="ai-world",
        data_insight=row.name,
        key=row.name,
    )


def _render_answer_source(row: AnsweredBy) -> rx.Component:
    return rx.el.li(
        rx.el.span(row.by),
        " ",
        render_provenance(row.kind, row.source),
        rx.cond(row.fell_back != "", render_muted_text("In place of ", row.fell_back)),
        data_by=row.by,
    )


def _source(row: SourcePassageRow) -> rx.Component:
    return rx.el.li(
        rx.cond(
            row.link != "",
            rx.el.p(rx.el.a(row.title, href=row.link, target="_blank", rel="noopener noreferrer nofollow")),
            rx.el.p(rx.el.strong(row.title), " ", rx.el.span(row.where, class_name="muted")),
        ),
        rx.cond(row.text != "", rx.el.p(row.text)),
        rx.cond(row.note != "", rx.el.p(row.note, class_name="row-meta")),
    )
