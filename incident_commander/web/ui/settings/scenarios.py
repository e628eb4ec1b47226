"""Builds /ops/practice, which starts scenarios, lists their incidents and ends all demo runs."""

import reflex as rx

from incident_commander.demo.simulator.scenarios import load_scenarios
from incident_commander.web.views.pages.address import PATHS

from ..components.operator import (
    render_checkbox,
    render_choice_field,
    render_control_outcome,
    render_operator_controls,
    render_text_field,
)
from ..components.panels import render_empty_state, render_event_button, render_muted_text, render_panel
from ..ops.controls_state import ControlState
from ..ops.frame import render_live_content, render_page_title
from ..ops.incident_list import render_incident_list
from ..ops.state import OpsState
from .frame import render_settings_frame


def render_scenarios_page() -> rx.Component:
    """Render the form that starts a demo incident, beside the demo's incidents."""
    nothing = render_empty_state("There are no demo incidents yet. Start a scenario to create one.")
    columns = rx.el.div(_render_form(), render_incident_list(PATHS["practice"], nothing), class_name="side-and-main")
    return render_settings_frame(PATHS["practice"], render_live_content(render_page_title("Demo scenarios"), columns))


def _render_form() -> rx.Component:
    scenarios = [("", "A random scenario"), *((each.name, each.title) for each in load_scenarios())]
    return render_panel(
        "Start a demo incident",
        render_muted_text(
            "It happens in a fictional online shop, does not affect your systems, and is left out of your results."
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
