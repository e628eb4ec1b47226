"""The panel of what was learned from ended incidents, with the forms to correct or remove it."""

from typing import get_args

import reflex as rx

from ...domain.findings import FaultKind
from ...domain.texts.wording import sentence
from ...views.memory import CalibrationRow, MemoryRow, MemoryView, PatternRow, ReliabilityRow
from ..components.badges import provenance
from ..components.operator import choice, control_form, for_operators, hidden, outcome, reason, submit
from ..components.panels import empty, panel, table
from .ai import memory_of_aws
from .memory_state import NOTHING, MemoryState
from .state import LiveState

CAUSES = ((NOTHING, "nothing was wrong"), *((kind, sentence(kind)) for kind in get_args(FaultKind)))


def memory() -> rx.Component:
    """Patterns, accuracy of votes, calibration and newest incidents, separately for real and practice incidents."""
    return panel(
        "Memory",
        rx.el.p(
            "Similar earlier incidents count as evidence in the diagnosis, with a limited weight, and against actions "
            "that did not work. Memory alone never confirms a cause or starts an action.",
            class_name="muted",
        ),
        rx.cond(LiveState.memory, rx.fragment(rx.foreach(LiveState.memory, _world)), empty("Loading.")),
        memory_of_aws(),
        outcome("memory"),
        name="memory",
    )


def _world(view: MemoryView) -> rx.Component:
    return rx.el.div(
        rx.el.h3(view.label),
        rx.cond(view.world == "practice", provenance("simulated", "practice company")),
        rx.el.p(view.summary, class_name="memory-summary"),
        _part("Patterns", view.patterns, rx.el.ul(rx.foreach(view.patterns, _pattern), class_name="rows")),
        _part(
            "Accuracy of votes",
            view.agents,
            table(("Agent", "Right", "95 % interval", "Brier"), view.agents, _agent, class_name="memory-table"),
        ),
        _part(
            "Calibration over time",
            view.calibration,
            table(
                ("Judged", "Stated", "Right", "Brier", "Same for all"),
                view.calibration,
                _calibration,
                class_name="memory-table",
            ),
        ),
        _part("Newest", view.latest, rx.el.ul(rx.foreach(view.latest, _incident), class_name="rows")),
        class_name="memory-world",
        data_world=view.world,
        key=view.world,
    )


def _part(title: str, shown: rx.Var[list[object]] | object, content: rx.Component) -> rx.Component:
    return rx.cond(shown, rx.el.details(rx.el.summary(title), content))


def _pattern(row: PatternRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.count, " x ", row.cause), rx.el.p(row.answer, ": ", row.success, class_name="muted")
    )


def _agent(row: ReliabilityRow) -> rx.Component:
    return rx.el.tr(rx.el.td(row.agent), rx.el.td(row.held), rx.el.td(row.interval), rx.el.td(row.brier))


def _calibration(row: CalibrationRow) -> rx.Component:
    return rx.el.tr(
        rx.el.td(row.window), rx.el.td(row.stated), rx.el.td(row.right), rx.el.td(row.brier), rx.el.td(row.base)
    )


def _incident(row: MemoryRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.code(row.incident)),
        rx.el.p(row.cause, ". ", row.answer),
        rx.cond(row.correction != "", rx.el.p("Corrected: ", row.correction, class_name="memory-correction")),
        for_operators(
            rx.el.details(
                rx.el.summary("Correct or remove"),
                control_form(
                    hidden("incident", row.incident),
                    choice("Cause", "fault", CAUSES),
                    rx.el.label(
                        rx.el.span("Service"), rx.el.input(name="service", max_length=128, auto_complete="off")
                    ),
                    reason(),
                    submit("Correct", "memory", "secondary"),
                    on_submit=MemoryState.correct,
                ),
                control_form(
                    hidden("incident", row.incident),
                    reason("Reason to remove it"),
                    submit("Remove", "memory", "danger"),
                    on_submit=MemoryState.forget,
                ),
            ),
            to="correct or remove it",
            right="administer",
        ),
        key=row.incident,
        data_incident=row.incident,
    )
