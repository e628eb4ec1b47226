"""The part of the editor's preview that describes an import: a summary, its questions, and the folded details."""

import reflex as rx

from incident_commander.web.views.on_call.imports import FindingGroupRow, ImportReportView, QuestionRow

from ..components.operator import render_control_form, render_submit_button, render_text_field
from ..components.panels import (
    render_expandable,
    render_fact,
    render_first_rows,
    render_muted_text,
    render_rows,
)
from .editor_state import EDIT
from .import_state import ImportState

_DIFFERENCES_SHOWN = 5
MAX_OPEN_QUESTIONS = 3
"""More questions would fill the screen, so they are folded."""


def render_import_summary(report: ImportReportView) -> rx.Component:
    """Render what fits on one screen, with lost pages first. It has its own form, so it cannot be inside another."""
    routes = rx.el.div(
        rx.el.p(rx.el.strong(report.routes_verdict)),
        rx.foreach(report.first_pages, lambda text: rx.el.p(text)),
        class_name="on-call-problems",
        data_proven=rx.cond(report.are_routes_proven, "yes", "no"),
        data_lost_pages=report.has_lost_pages,
        role="status",
    )
    shifts = rx.el.div(
        rx.el.p(rx.el.strong(report.verdict)),
        class_name="on-call-problems",
        data_proven=rx.cond(report.is_proven, "yes", "no"),
    )
    answers = render_control_form(
        rx.foreach(report.questions, _question),
        render_submit_button("Use these matchers", EDIT, "secondary"),
        on_submit=ImportState.answer,
        reset=False,
        aria_label="Matchers",
    )
    is_open = rx.Var.create(report.questions).length() <= MAX_OPEN_QUESTIONS
    return rx.el.div(
        routes,
        shifts,
        rx.el.dl(
            rx.foreach(report.counts, lambda each: render_fact(each.heading, each.number)),
            class_name="import-counts",
        ),
        render_rows(report.open_points, rx.el.li, class_name="import-points"),
        rx.cond(report.questions, render_expandable(report.questions_title, answers, open=is_open, id="questions")),
        class_name="review",
    )


def render_import_report(report: ImportReportView) -> rx.Component:
    """Render the details of the report, folded, with what affects paging first."""
    shifts = render_expandable(
        "Differences in shifts",
        render_first_rows(report.differences, rx.el.li, _DIFFERENCES_SHOWN),
        render_first_rows(report.not_compared, rx.el.li, _DIFFERENCES_SHOWN),
    )
    return rx.fragment(
        rx.cond(report.pages, render_expandable("Who is paged for recent alerts", render_rows(report.pages, rx.el.li))),
        _findings("Findings that affect paging", report.urgent),
        _findings("Not available in Incident Commander", report.missing),
        rx.cond(rx.Var.create(report.differences).bool() | rx.Var.create(report.not_compared).bool(), shifts),
        _findings(report.other_title, report.other),
        rx.cond(report.unlisted != "", render_muted_text(report.unlisted)),
    )


def _question(question: QuestionRow) -> rx.Component:
    status_id = f"status-{question.id}"
    field = render_text_field(
        question.text,
        question.id,
        default_value=question.matcher,
        spell_check=False,
        aria_describedby=status_id,
        custom_attrs={"autoCapitalize": "none"},
    )
    status = rx.el.p(question.status, id=status_id, class_name="field-hint", data_answered=question.is_answered)
    return rx.fragment(field, status, key=question.id)


def _findings(title: str, groups: list[FindingGroupRow]) -> rx.Component:
    return rx.cond(groups, render_expandable(title, render_rows(groups, _group, class_name="import-findings")))


def _group(group: FindingGroupRow) -> rx.Component:
    return rx.el.li(
        rx.cond(group.title != "", rx.el.h3(group.title)),
        rx.foreach(group.problems, lambda each: rx.el.p(rx.el.strong(each.subjects), ": ", each.text)),
        rx.cond(group.more != "", render_muted_text(group.more)),
        render_muted_text("What to do: ", group.advice),
    )
