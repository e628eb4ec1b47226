"""The button that starts the demo incident, and the panel that shows it."""

import reflex as rx

from incident_commander.web.views.pages.demo import DemoStep

from ..components.charts import render_plot
from ..components.icons import render_icon
from ..components.panels import render_event_button
from .state import LiveState, OpsState

_TITLE = "The demo, step by step"


def render_demo_button(style: str = "primary") -> rx.Component:
    """Render the button that starts or joins the demo and navigates to /ops. `style` is the button's CSS class."""
    return rx.el.span(
        render_event_button(
            render_icon("play"),
            rx.cond(OpsState.demo_starting, "Starting the demo…", "Run a demo incident"),
            style=style,
            aria_busy=OpsState.demo_starting,
            on_click=OpsState.run_demo,
        ),
        rx.cond(OpsState.demo_problem != "", rx.el.span(OpsState.demo_problem, class_name="problem", role="alert")),
        class_name="demo-button",
    )


def render_demo_panel() -> rx.Component:
    """Render the current or recent demo. Render nothing if there is none."""
    demo = LiveState.demo
    return rx.cond(
        demo.state != "",
        rx.el.section(
            rx.el.h2(rx.cond(demo.href != "", rx.el.a(_TITLE, href=demo.href), _TITLE), id="demo-title"),
            rx.el.ol(rx.foreach(demo.steps, _step), class_name="demo-steps", aria_label="Steps"),
            rx.el.p(demo.sentence, class_name="demo-sentence", role="status"),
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
