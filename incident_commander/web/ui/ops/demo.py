"""The button that starts the demo incident, and the panel that shows it."""

import reflex as rx

from incident_commander.demo.simulator.scenarios import load_scenarios
from incident_commander.web.views.pages.demo import DemoStep

from ..components.charts import render_plot
from ..components.icons import render_icon
from ..components.panels import render_event_button
from ..demo.view import format_scenario_label
from .state import LiveState, OpsState

_TITLE = "The demo, step by step"
_CHOOSE = "Choose a scenario"


def render_demo_button(style: str = "primary") -> rx.Component:
    """Render the button that starts or joins the demo and navigates to /ops, with a menu of scenarios.

    `style` is the button's CSS class.
    """
    scenarios = (
        rx.el.button(
            rx.el.strong(format_scenario_label(scenario.name)),
            rx.el.span(scenario.title),
            type="button",
            on_click=OpsState.run_demo(scenario.name),
        )
        for scenario in load_scenarios()
    )
    return rx.el.div(
        render_event_button(
            render_icon("play"),
            rx.cond(OpsState.demo_starting, "Starting the demo…", "Run a demo incident"),
            style=style,
            aria_busy=OpsState.demo_starting,
            on_click=OpsState.run_demo(""),
        ),
        rx.el.details(
            rx.el.summary(render_icon("chevron-down"), class_name=style, aria_label=_CHOOSE, title=_CHOOSE),
            rx.el.div(*scenarios, class_name="demo-scenarios"),
            data_closes_on_choice=True,
        ),
        rx.cond(OpsState.demo_problem != "", rx.el.span(OpsState.demo_problem, class_name="problem", role="alert")),
        class_name="demo-button",
    )


def render_demo_panel() -> rx.Component:
    """Render the current or recent demo. Render nothing if there is none."""
    demo = LiveState.demo
    ending = rx.el.p(
        rx.el.strong(demo.saving),
        rx.el.a(
            "See the agents' reasoning", render_icon("arrow-right"), href=demo.reasoning_href, class_name="secondary"
        ),
        class_name="demo-ending",
    )
    return rx.cond(
        demo.state != "",
        rx.el.section(
            rx.el.h2(rx.cond(demo.href != "", rx.el.a(_TITLE, href=demo.href), _TITLE), id="demo-title"),
            rx.el.ol(rx.foreach(demo.steps, _step), class_name="demo-steps", aria_label="Steps"),
            rx.el.p(demo.sentence, class_name="demo-sentence", role="status"),
            rx.cond(demo.saving != "", ending),
            rx.el.div(
                rx.cond(LiveState.demo_plot.title != "", render_plot(LiveState.demo_plot)), class_name="demo-plot"
            ),
            id="demo-incident",
            class_name="panel demo-incident",
            data_state=demo.state,
            aria_labelledby="demo-title",
        ),
    )


def _step(step: DemoStep) -> rx.Component:
    return rx.el.li(
        step.label,
        rx.cond(step.state == "done", rx.el.span(render_icon("check"), role="img", aria_label="done")),
        data_state=step.state,
        aria_current=rx.cond(step.state == "active", "step", "false"),
    )
