"""The controls that choose and run a case on /demo, and the progress of a run."""

import reflex as rx

from incident_commander.demo.runs.demo import CASES

from ..components.panels import render_event_button, render_muted_text
from ..components.seed import render_seed_field
from .state import PATH, DemoState
from .view import format_scenario_label


def render_scenario_list() -> rx.Component:
    """Render the list of scenarios."""
    return rx.el.select(
        rx.foreach(DemoState.scenarios, lambda each: rx.el.option(each.label, value=each.name)),
        id="demo-scenario",
        aria_label="Scenario",
        value=DemoState.scenario,
        on_change=DemoState.choose,
        disabled=DemoState.running,
    )


def render_case_form() -> rx.Component:
    """Render the form that runs a case of the chosen scenario."""
    scenario, case = CASES[0]
    return rx.el.form(
        rx.el.h2("Run another case of this scenario"),
        rx.el.label("Case number", html_for="demo-seed"),
        render_seed_field("demo", DemoState, "Random"),
        rx.el.button("Run", type="submit", class_name="secondary", disabled=DemoState.running),
        rx.el.p(DemoState.seed_problem, id="demo-seed-note", class_name="demo-note problem", role="status"),
        rx.el.p(
            "Operations starts its demo with ",
            rx.el.a(f"{format_scenario_label(scenario)}, case {case}", href=f"{PATH}?scenario={scenario}&case={case}"),
            ".",
            id="demo-other-figures",
            class_name="demo-note",
        ),
        on_submit=DemoState.run,
        reset_on_submit=False,
        id="demo-form",
        class_name="panel demo-form",
    )


def render_run_progress() -> rx.Component:
    """Render the progress of the current run."""
    return rx.cond(
        DemoState.running,
        rx.el.section(
            rx.el.header(
                rx.el.h2("Running ", DemoState.scenario_label, ", case ", DemoState.seed),
                render_event_button("Stop this run", on_click=DemoState.cancel),
                class_name="panel-head",
            ),
            rx.el.progress(value=DemoState.share, max=100, aria_label="Progress of the run"),
            rx.el.p(DemoState.step, role="status", class_name="demo-step"),
            rx.el.ul(rx.foreach(DemoState.lines, lambda line: rx.el.li(line)), class_name="demo-lines"),
            class_name="panel demo-progress",
            id="demo-progress",
        ),
    )


def render_demo_problems() -> rx.Component:
    """Render any problems with the URL, and the error if a run failed."""
    return rx.fragment(
        rx.cond(
            DemoState.address_problems,
            rx.el.section(
                rx.el.strong("Part of this link could not be used."),
                rx.el.ul(rx.foreach(DemoState.address_problems, lambda problem: rx.el.li(problem))),
                class_name="panel demo-problem",
                role="alert",
                id="demo-address-problem",
            ),
        ),
        rx.cond(
            DemoState.problem != "",
            rx.el.section(
                rx.el.p(rx.el.strong("The run did not finish. "), DemoState.problem),
                render_muted_text("To try again, select Run at the bottom of the page."),
                class_name="panel demo-problem",
                role="alert",
                id="demo-problem",
            ),
        ),
    )
