"""The panels of /ops that do not depend on the incident shown: silences, health, practice."""

import reflex as rx

from ...domain.health import HealthRow
from ...views.ops import SilenceRow
from ..components.badges import chip
from ..components.dialogs import opener
from ..components.operator import for_operators, outcome
from ..components.panels import empty, panel, placeholder, rows
from .controls_state import ControlState
from .people import command, silence
from .state import LiveState, OpsState


def silences() -> rx.Component:
    """The silences and maintenance windows that are in force or planned."""
    return panel(
        "Silences and maintenance windows",
        rows(LiveState.silences, _silence, empty("Nothing is silenced.")),
        silence(),
        name="silences",
        aside=opener("New silence", "silence"),
    )


def _silence(row: SilenceRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.cond(row.planned, chip("Planned"), chip("In force", "degraded", "status")),
            rx.el.strong(row.subject),
            command("End", "end-silence", silence=row.id),
            class_name="row-line",
        ),
        rx.el.p(rx.el.span(row.period), rx.el.span(row.by, ": ", row.reason), class_name="row-meta"),
    )


def health() -> rx.Component:
    """The health of this installation's dependencies."""
    return panel(
        "Health",
        rows(
            LiveState.health,
            _health,
            rx.cond(LiveState.loaded, empty("Nothing reported."), placeholder(3)),
            class_name="health",
        ),
        name="health",
    )


def _health(row: HealthRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(class_name="dot", aria_hidden="true"),
        rx.el.span(row.name, class_name="health-name"),
        rx.el.span(row.state, class_name="health-state"),
        rx.el.span(row.detail, class_name="health-detail"),
        data_state=row.state,
    )


def practice() -> rx.Component:
    """The form to start a practice scenario, and the control to end all practice runs."""
    return panel(
        "Practice company",
        rx.el.form(
            rx.el.label(
                rx.el.span("Scenario"),
                rx.el.select(
                    rx.el.option("Any", value=""),
                    rx.foreach(OpsState.scenarios, _scenario),
                    name="scenario",
                    id="scenario",
                ),
            ),
            rx.el.label(
                rx.el.span("Case number"),
                rx.el.input(
                    name="seed", id="seed", input_mode="numeric", placeholder="any", auto_complete="off", max_length=10
                ),
            ),
            rx.el.label(
                rx.el.input(type="checkbox", name="approver", value="person"),
                rx.el.span("I answer the approval requests"),
                class_name="tick",
            ),
            rx.el.button(
                rx.cond(OpsState.busy != "", OpsState.busy, "Start scenario"),
                type="submit",
                class_name="primary",
                disabled=OpsState.busy != "",
            ),
            on_submit=OpsState.start_scenario,
            reset_on_submit=False,
            class_name="practice-form",
        ),
        rx.el.p(
            rx.cond(
                OpsState.problem != "",
                rx.el.span(OpsState.problem, class_name="problem"),
                rx.el.span(OpsState.notice, " ", rx.cond(OpsState.started != "", rx.el.code(OpsState.started))),
            ),
            role="status",
            class_name="practice-notice",
        ),
        rx.el.p(rx.el.a("Make agents fail", href="/transparency?fail=own")),
        rx.el.details(
            rx.el.summary("Reset the practice data"),
            rx.el.p("This ends all practice runs. Incidents and the ledger are not changed."),
            for_operators(
                rx.el.button(
                    "End all practice runs",
                    type="button",
                    class_name="danger",
                    disabled=ControlState.busy != "",
                    on_click=ControlState.reset_practice,
                ),
                to="end them",
                right="administer",
            ),
            outcome("practice"),
        ),
        name="practice",
        aside=chip("simulated", "simulated", "clock"),
    )


def _scenario(name: str) -> rx.Component:
    return rx.el.option(name.replace("_", " "), value=name)
