"""The top of /demo: the form to start a run, and the progress of the run."""

import reflex as rx

from ..components.panels import event_button, muted
from ..components.seed import seed_field
from .state import DemoState


def chooser() -> rx.Component:
    """Render the form that starts a run."""
    return rx.el.form(
        rx.el.div(
            rx.el.label("Scenario", html_for="demo-scenario"),
            rx.el.select(
                rx.foreach(DemoState.scenarios, lambda each: rx.el.option(each.label, value=each.name)),
                id="demo-scenario",
                value=DemoState.scenario,
                on_change=DemoState.choose,
                disabled=DemoState.running,
            ),
        ),
        rx.el.div(rx.el.label("Case number", html_for="demo-seed"), seed_field("demo", DemoState, "Another case")),
        rx.cond(
            DemoState.running,
            event_button("Stop this run", on_click=DemoState.cancel),
            rx.el.button("Run", type="submit", class_name="secondary"),
        ),
        rx.el.p(DemoState.seed_problem, id="demo-seed-note", class_name="demo-note problem", role="status"),
        on_submit=DemoState.run,
        reset_on_submit=False,
        id="demo-form",
        class_name="demo-form",
    )


def progress() -> rx.Component:
    """Render the progress of the current run, the error if the run failed, and any problems with the URL."""
    return rx.el.div(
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
            DemoState.running,
            rx.el.section(
                rx.el.h2("Running ", DemoState.scenario_label, ", case ", DemoState.seed),
                rx.el.progress(value=DemoState.share, max=100, aria_label="Progress of the run"),
                rx.el.p(DemoState.step, role="status", class_name="demo-step"),
                rx.el.ul(rx.foreach(DemoState.lines, lambda line: rx.el.li(line)), class_name="demo-lines"),
                class_name="panel demo-progress",
                id="demo-progress",
            ),
        ),
        rx.cond(
            DemoState.problem != "",
            rx.el.section(
                rx.el.p(rx.el.strong("The run did not finish. "), DemoState.problem),
                muted("Select Run to try again."),
                class_name="panel demo-problem",
                role="alert",
                id="demo-problem",
            ),
        ),
        class_name="demo-news",
    )
