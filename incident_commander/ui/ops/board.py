"""The panels of /ops that do not depend on the incident shown: silences, agents, health, practice."""

import reflex as rx

from ...domain.health import HealthRow
from ...views.board import AgentRow
from ...views.ops import SilenceRow
from ..components.badges import chip
from ..components.dialogs import opener
from ..components.operator import for_operators, outcome
from ..components.panels import empty, panel, placeholder, rows, scrollable, table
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


def agents() -> rx.Component:
    """The six agents with statistics of their recent runs."""
    return panel(
        "Agents",
        rx.cond(
            LiveState.agents,
            scrollable(
                table(
                    (
                        "Agent",
                        _number("Conf.", "Confidence of its last result"),
                        _number("Runs"),
                        _number("p50", "Half of its runs took at most this"),
                        _number("p95", "95% of its runs took at most this"),
                        _number("Failed"),
                    ),
                    LiveState.agents,
                    _agent,
                ),
                panel_name="agents",
            ),
            placeholder(6),
        ),
        name="agents",
    )


def _number(name: str, title: str | None = None) -> rx.Component:
    return rx.el.th(name, scope="col", title=title, class_name="number")


def _agent(row: AgentRow) -> rx.Component:
    return rx.fragment(
        rx.el.tr(
            rx.el.th(
                rx.el.span(row.label, title=row.work),
                rx.el.span(rx.el.span(class_name="dot", aria_hidden="true"), row.state_text, class_name="agent-state"),
                scope="row",
            ),
            rx.el.td(row.confidence_text, class_name="number"),
            rx.el.td(row.runs, class_name="number"),
            rx.el.td(row.p50_text, class_name="number"),
            rx.el.td(row.p95_text, class_name="number"),
            rx.el.td(row.failures, class_name="number", data_bad=row.failures > 0),
            data_agent=row.name,
            data_state=row.state,
        ),
        rx.cond(row.error != "", rx.el.tr(rx.el.td(row.error, col_span=6), class_name="agent-error")),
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
