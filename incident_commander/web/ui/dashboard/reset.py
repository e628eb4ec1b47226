"""Implements the Reset agents button, its confirmation dialog and its event handler."""

import reflex as rx

from incident_commander.core.access import validate_reason
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.texts import wording as text
from incident_commander.demo.runs.reset import reset_agents
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.operator import QuarantineRow

from ..components.dialogs import render_dialog, render_dialog_button
from ..components.icons import render_icon
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from ..operator import TOAST, Form, OperatorState, handle_form
from ..ops.state import LiveState

RESET = f"{TOAST}reset-agents"
RELEASE = "release-"
"""The prefix of the checkbox that releases a quarantined agent. The full name is the prefix plus the agent's name."""


class ResetState(OperatorState):
    @handle_form(RESET)
    async def reset_agents(self, operations: Operations, by: str, form: Form) -> str:
        """Remove injected faults, end demo runs, and release the quarantined agents that are selected in the
        form.
        """
        held = {each.voter for each in await operations.quarantine.list_active()}
        chosen = [voter for voter in VOTERS if voter in held and form[RELEASE + voter] in ("True", "on")]
        why = validate_reason(form["reason"], required=bool(chosen))
        await reset_agents(operations.database, operations.faults, operations.demos, by)
        for voter in chosen:
            await operations.quarantine.release(voter, by, why)
        if still := len(held) - len(chosen):
            return f"The agents were reset. The suspension of {text.format_count(still, 'agent')} continues."
        return "The agents were reset."


def render_reset_button() -> rx.Component:
    """Render the Reset agents button and its confirmation dialog for admins."""
    return rx.fragment(
        render_dialog_button(rx.fragment(render_icon("rotate-ccw"), "Reset agents"), "reset-agents", "quiet-button"),
        render_dialog(
            "reset-agents",
            "Reset the agents?",
            rx.el.p(
                "This removes all injected faults, ends all demo runs, and clears demo incidents from the "
                "cards. Real incidents, memory and the audit log are not changed."
            ),
            render_operator_controls(
                render_control_form(
                    rx.foreach(LiveState.quarantined, _release),
                    rx.cond(
                        LiveState.quarantined,
                        render_reason_field("Reason (required to release an agent)", required=False),
                    ),
                    render_submit_button("Reset agents", RESET, "danger"),
                    on_submit=ResetState.reset_agents,
                    reset=False,
                ),
                to="reset them",
                right="administer",
            ),
            render_control_error(RESET),
            id="reset-agents",
        ),
    )


def _release(row: QuarantineRow) -> rx.Component:
    return rx.el.label(
        rx.el.input(type="checkbox", name=f"{RELEASE}{row.voter}"),
        rx.el.span("Also release ", row.label, ", which is suspended, so that it votes in real incidents again."),
        class_name="tick wide",
        key=row.voter,
    )
