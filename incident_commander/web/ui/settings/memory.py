"""The memory panel, which shows what was learned from past incidents and has forms to correct or remove entries."""

import reflex as rx

from incident_commander.web.views.memory import CalibrationRow, MemoryRow, MemoryView, PatternRow, ReliabilityRow
from incident_commander.web.views.pages.address import INCIDENTS

from ..components.operator import (
    has_viewer_right,
    render_choice_field,
    render_control_form,
    render_control_outcome,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from ..components.panels import render_muted_text, render_placeholder, render_table
from ..ops.ai import render_aws_memory
from ..ops.incident.learning import render_learned_weights
from ..ops.memory_state import CAUSES, MemoryState
from ..ops.state import LiveState


def render_memory_panels() -> rx.Component:
    """Show what was learned, in separate panels for real and demo incidents."""
    return rx.el.div(
        render_muted_text(
            "The agents remember how each incident ended. In a similar incident, they give more weight to the "
            "earlier cause, and less weight to a fix that failed. Memory alone never confirms a "
            "cause or starts a fix."
        ),
        rx.cond(LiveState.memory, rx.fragment(rx.foreach(LiveState.memory, _world)), render_placeholder(4)),
        render_operator_controls(to="correct or remove incidents", right="administer"),
        render_control_outcome("memory"),
        render_learned_weights(),
        render_aws_memory(),
        id="memory",
        class_name="column",
    )


def _world(view: MemoryView) -> rx.Component:
    return rx.el.section(
        rx.el.header(
            rx.el.h2(view.label),
            class_name="panel-head",
        ),
        rx.el.p(view.summary, class_name="memory-summary"),
        rx.el.div(
            _part(
                "Causes and their fixes",
                "The most frequent causes, and how often each fix worked.",
                view.patterns,
                rx.el.ul(rx.foreach(view.patterns, _pattern), class_name="rows"),
            ),
            _part(
                "Remembered fixes",
                "A model wrote or chose these fixes, and they worked. Each is proposed again if the same problem "
                "comes back, and is removed if it fails.",
                view.fixes,
                rx.el.ul(rx.foreach(view.fixes, _render_remembered_fix), class_name="rows"),
            ),
            _part(
                "Latest incidents",
                "An admin can correct a wrong cause, or remove an incident from memory.",
                view.latest,
                rx.el.ul(rx.foreach(view.latest, _incident), class_name="rows"),
            ),
            _part(
                "Accuracy of votes",
                "This table shows how often each agent voted correctly. The error (Brier score) measures how far an "
                "agent's scores were from the outcomes. Lower is better.",
                view.agents,
                render_table(
                    ("Agent", "Right", "95% interval", "Error"), view.agents, _agent, class_name="memory-table"
                ),
            ),
            _part(
                "Scores and outcomes over time",
                "This table compares the scores of the causes that the agents found with how often they were right. "
                "The baseline is the error that you would get if every cause had the same score.",
                view.calibration,
                render_table(
                    ("Incidents", "Score", "Right", "Error", "Baseline"),
                    view.calibration,
                    _calibration,
                    class_name="memory-table",
                ),
            ),
            class_name="memory-parts",
        ),
        class_name="panel memory-world",
        data_world=view.world,
        key=view.world,
    )


def _part(title: str, meaning: str, shown: rx.Var[list[object]] | object, content: rx.Component) -> rx.Component:
    return rx.cond(shown, rx.el.div(rx.el.h3(title), rx.el.p(meaning, class_name="memory-meaning"), content))


def _pattern(row: PatternRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.cause, " (", row.count, ")"),
        render_muted_text(row.answer, rx.cond(row.acted, f": {row.success}", "")),
    )


def _agent(row: ReliabilityRow) -> rx.Component:
    return rx.el.tr(rx.el.td(row.agent), rx.el.td(row.held), rx.el.td(row.interval), rx.el.td(row.brier))


def _calibration(row: CalibrationRow) -> rx.Component:
    return rx.el.tr(
        rx.el.td(row.window), rx.el.td(row.stated), rx.el.td(row.right), rx.el.td(row.brier), rx.el.td(row.base)
    )


def _render_remembered_fix(row: MemoryRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.a(row.title, href=f"{INCIDENTS}{row.incident}")),
        render_muted_text(row.answer),
        rx.cond(
            has_viewer_right("administer"),
            render_control_form(
                render_hidden_field("fix", row.fix),
                render_reason_field("Reason to remove it"),
                render_submit_button("Remove this fix", "memory", "danger"),
                on_submit=MemoryState.forget_fix,
            ),
        ),
        key=row.fix,
    )


def _incident(row: MemoryRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.a(row.title, href=f"{INCIDENTS}{row.incident}")),
        render_muted_text(row.cause, ". ", row.answer, "."),
        rx.cond(row.correction != "", rx.el.p("Corrected: ", row.correction, class_name="memory-correction")),
        rx.cond(
            has_viewer_right("administer"),
            rx.el.details(
                rx.el.summary("Correct or remove"),
                render_control_form(
                    render_hidden_field("incident", row.incident),
                    render_choice_field("Cause", "fault", CAUSES),
                    rx.el.label(
                        rx.el.span("Service"), rx.el.input(name="service", max_length=128, auto_complete="off")
                    ),
                    render_reason_field(),
                    render_submit_button("Correct", "memory", "secondary"),
                    on_submit=MemoryState.correct,
                ),
                render_control_form(
                    render_hidden_field("incident", row.incident),
                    render_reason_field("Reason to remove it"),
                    render_submit_button("Remove", "memory", "danger"),
                    on_submit=MemoryState.forget,
                ),
            ),
        ),
        key=row.incident,
        data_incident=row.incident,
    )
