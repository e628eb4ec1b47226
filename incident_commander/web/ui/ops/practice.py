"""The form on /ops/practice that starts a scenario, and the control that ends all practice runs."""

import reflex as rx

from incident_commander.demo.simulator.scenarios import load_scenarios

from ..components.operator import checkbox, choice, field, for_operators, outcome
from ..components.panels import event_button, muted, panel
from .controls_state import ControlState
from .state import OpsState


def scenario_form() -> rx.Component:
    """Render the panel to start a scenario."""
    scenarios = [("", "A random scenario"), *((each.name, each.title) for each in load_scenarios())]
    return panel(
        "Start a practice incident",
        muted(
            "Practice incidents happen in a simulated online shop. They do not affect your systems and are not "
            "included in the results for real incidents."
        ),
        rx.el.form(
            choice("Scenario", "scenario", scenarios, id="scenario"),
            field("Case number", "seed", id="seed", input_mode="numeric", placeholder="Random", max_length=10),
            muted("The same scenario and case number always give the same incident."),
            checkbox("Ask me to approve actions", name="approver", value="person"),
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
        rx.el.summary("Reset the practice data"),
        muted("This ends all practice runs. Their incidents stay in the list."),
        for_operators(
            event_button(
                "End all practice runs",
                style="danger",
                disabled=ControlState.busy != "",
                on_click=ControlState.reset_practice,
            ),
            to="end them",
            right="administer",
        ),
        outcome("practice"),
    )
