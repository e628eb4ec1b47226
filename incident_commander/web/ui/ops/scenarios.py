"""The form on /ops/practice that starts a scenario, and the control that ends all demo runs."""

import reflex as rx

from incident_commander.demo.simulator.scenarios import load_scenarios

from ..components.operator import (
    render_checkbox,
    render_choice_field,
    render_control_outcome,
    render_operator_controls,
    render_text_field,
)
from ..components.panels import render_event_button, render_muted_text, render_panel
from .controls_state import ControlState
from .state import OpsState


def render_scenario_form() -> rx.Component:
    """Render the panel to start a scenario."""
    scenarios = [("", "A random scenario"), *((each.name, each.title) for each in load_scenarios())]
    return render_panel(
        "Start a demo incident",
        render_muted_text(
            "Demo incidents happen in a simulated online shop. They do not affect your systems and are not "
            "included in the results for real incidents."
        ),
        rx.el.form(
            render_choice_field("Scenario", "scenario", scenarios, id="scenario"),
            render_text_field(
                "Case number", "seed", id="seed", input_mode="numeric", placeholder="Random", max_length=10
            ),
            render_muted_text("The same scenario and case number always give the same incident."),
            render_checkbox("Ask me to approve actions", name="approver", value="person"),
            rx.el.button(
                rx.cond(OpsState.busy != "", OpsState.busy, "Start scenario"),
                type="submit",
                class_name="primary",
                aria_disabled=OpsState.busy != "",
            ),
            on_submit=OpsState.start_scenario,
            reset_on_submit=False,
            class_name="control-form practice-form",
        ),
        rx.el.p(
            rx.cond(OpsState.problem != "", rx.el.span(OpsState.problem, class_name="problem"), OpsState.notice),
            role="status",
            class_name="practice-notice",
        ),
        rx.el.p(rx.el.a("See what happens when agents fail", href="/transparency?fail=own")),
        _reset(),
        name="practice",
    )


def _reset() -> rx.Component:
    return rx.el.details(
        rx.el.summary("Reset the demo data"),
        render_muted_text("This ends all demo runs. Their incidents stay in the list."),
        render_operator_controls(
            render_event_button(
                "End all demo runs",
                style="danger",
                disabled=ControlState.busy != "",
                on_click=ControlState.reset_practice,
            ),
            to="end them",
            right="administer",
        ),
        render_control_outcome("practice"),
    )
